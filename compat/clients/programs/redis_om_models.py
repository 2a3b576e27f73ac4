"""redis-om: models in hashes and in JSON, with migrations, queries, updates and nearest neighbours."""

# The linters do not install the libraries, so the base classes of the models are unknown.
# mypy: disable-error-code="import-not-found, misc, call-arg"

from array import array
from datetime import date
from typing import Any

from embedding import DIMENSIONS, distance, embed
from protocol import URL, failover, feature, same
from redis_om import (
    EmbeddedJsonModel,
    Field,
    HashModel,
    JsonModel,
    KNNExpression,
    Migrator,
    VectorFieldOptions,
    get_redis_connection,
)
from sentinel import client

DATABASE = get_redis_connection(url=URL) if URL else client(decode_responses=True)
VECTOR = VectorFieldOptions.flat(VectorFieldOptions.TYPE.FLOAT32, DIMENSIONS, VectorFieldOptions.DISTANCE_METRIC.COSINE)


class Customer(HashModel, index=True):
    name: str = Field(index=True)
    email: str = Field(index=True)
    age: int = Field(index=True, sortable=True)
    joined: date = Field(index=True)
    bio: str = Field(index=True, full_text_search=True)

    class Meta:
        database = DATABASE


class Address(EmbeddedJsonModel, index=True):
    city: str = Field(index=True)

    class Meta:
        embedded = True
        database = DATABASE


class Shop(JsonModel, index=True):
    name: str = Field(index=True)
    address: Address
    goods: list[str] = Field(index=True)
    is_open: bool = Field(index=True)
    rating: float = Field(index=True, sortable=True)
    embedding: list[float] = Field(vector_options=VECTOR)
    score: float | None = Field(None, index=False)

    class Meta:
        database = DATABASE


# On the class, a field is a term of a query and does not have its declared type.
CUSTOMER: Any = Customer
SHOP: Any = Shop


def customers(*conditions: Any) -> list[str]:
    return [it.name for it in Customer.find(*conditions).sort_by("age").all()]


def shops(*conditions: Any) -> list[str]:
    return [it.name for it in Shop.find(*conditions).sort_by("-rating").all()]


def hash_models() -> None:
    ann = Customer(name="Ann", email="ann@example.org", age=38, joined=date(2020, 1, 2), bio="Grows red apples").save()
    Customer(name="Bob", email="bob@example.com", age=25, joined=date(2024, 5, 6), bio="Has a red car").save()
    Customer(name="Anna Lee", email="lee@example.org", age=61, joined=date(2022, 3, 4), bio="Likes rain").save()
    same(Customer.get(ann.pk), ann)
    same(Customer.find(CUSTOMER.email == "ann@example.org").first(), ann)
    same(customers(), ["Bob", "Ann", "Anna Lee"])
    same(customers((CUSTOMER.age < 30) | (CUSTOMER.name == "Anna Lee")), ["Bob", "Anna Lee"])
    same(customers(~(CUSTOMER.name == "Bob") & (CUSTOMER.age <= 38)), ["Ann"])
    same(customers(CUSTOMER.name << ["Ann", "Bob"]), ["Bob", "Ann"])
    same(customers(CUSTOMER.joined > date(2021, 1, 1)), ["Bob", "Anna Lee"])
    same(customers(CUSTOMER.bio % "red"), ["Bob", "Ann"])
    same([it.name for it in Customer.find().sort_by("age").page(offset=1, limit=1)], ["Ann"])
    same(Customer.find(CUSTOMER.age == 25).values("name").all(), [{"name": "Bob"}])
    ann.update(age=70)
    same((customers(CUSTOMER.age > 60), Customer.find(CUSTOMER.age == 38).count()), (["Anna Lee", "Ann"], 0))


def parts_of_tags() -> None:
    same(customers(CUSTOMER.name.startswith("Ann")), ["Anna Lee", "Ann"])
    same(customers(CUSTOMER.email.endswith(".com")), ["Bob"])
    same(customers(CUSTOMER.name.contains("nna")), ["Anna Lee"])


def json_models() -> None:
    for name, city, goods, rating in [
        ("Orchard", "New York", ["red apple", "sweet apple"], 4.5),
        ("Garage", "New York", ["red car"], 3.0),
        ("Market", "Ghent", ["green apple", "red apple", "rain"], 4.75),
        ("Kiosk", "Ghent", ["sun"], 1.0),
    ]:
        fields = {"goods": goods, "rating": rating, "is_open": rating > 4, "embedding": embed(" ".join(goods))}
        Shop(pk=name, name=name, address=Address(city=city), **fields).save()
    same(Shop.get("Market").goods, ["green apple", "red apple", "rain"])
    same(shops(SHOP.address.city == "New York"), ["Orchard", "Garage"])
    same(shops(SHOP.goods << "red apple"), ["Market", "Orchard"])
    same(shops(SHOP.is_open == False, SHOP.rating > 1), ["Garage"])  # noqa: E712
    same(Shop.find(SHOP.name == "Garage").values("address__city").all(), [{"address__city": "New York"}])
    Shop.find(SHOP.address.city == "Ghent").update(is_open=False)
    same(shops(SHOP.is_open == True), ["Orchard"])  # noqa: E712
    same((Shop.find(SHOP.rating < 2).delete(), sorted(Shop.all_pks())), (1, ["Garage", "Market", "Orchard"]))


def nearest() -> None:
    knn = KNNExpression(2, SHOP.embedding, SHOP.score, array("f", embed("sweet apple")).tobytes())
    found = Shop.find(SHOP.address.city == "New York", knn=knn).all()
    expected = [("Orchard", distance("sweet apple", "red apple sweet apple")), ("Garage", 1)]
    same([(it.name, round(it.score, 4)) for it in found], expected)


def birthday(number: int) -> None:
    Customer.find(CUSTOMER.name == "Ann").update(age=70 + number)
    same(customers(CUSTOMER.age == 70 + number), ["Ann"])
    Shop.get("Garage").update(rating=-number)
    same(shops(SHOP.rating == -number), ["Garage"])


def after_restart() -> None:
    migrator = Migrator()
    migrator.detect_migrations()
    same(migrator.migrations, [])
    same((customers(), shops()), (["Bob", "Anna Lee", "Ann"], ["Market", "Orchard", "Garage"]))
    nearest()


def course() -> None:
    Migrator().run()
    feature("hash models", hash_models)
    feature("parts of tags", parts_of_tags)
    feature("JSON models", json_models)
    feature("nearest neighbours", nearest)
    failover(birthday)
    feature("all after a failover", after_restart)
