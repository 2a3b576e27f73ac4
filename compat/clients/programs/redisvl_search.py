"""RedisVL: its kinds of query on hashes and JSON, its bulk changes, semantic cache, message history and router."""

# The linters do not install the libraries.
# mypy: disable-error-code="import-not-found"

from array import array
from typing import Any

from embedding import DIMENSIONS, distance, embed
from protocol import NAME, NODES, URL, failover, feature, same
from redisvl.extensions.cache.llm import SemanticCache
from redisvl.extensions.message_history import SemanticMessageHistory
from redisvl.extensions.router import Route, SemanticRouter
from redisvl.index import SearchIndex
from redisvl.query import (
    AggregateHybridQuery,
    CountQuery,
    FilterQuery,
    HybridQuery,
    TextQuery,
    VectorQuery,
    VectorRangeQuery,
)
from redisvl.query.filter import Num, Tag, Text
from redisvl.utils.vectorize import CustomVectorizer

SERVER = URL or f"redis+sentinel://{','.join(f'{host}:{port}' for host, port in NODES)}/{NAME}"
PRODUCTS = [
    {"sku": "a", "title": "sweet red apple", "kind": "fruit", "price": 2.5},
    {"sku": "b", "title": "green apple", "kind": "fruit", "price": 1},
    {"sku": "c", "title": "fast red car", "kind": "sports car", "price": 90000},
    {"sku": "d", "title": "rain and sun", "price": 0},
]
VECTORIZER = CustomVectorizer(embed)


def define_index(storage: str) -> Any:
    vector = {"dims": DIMENSIONS, "distance_metric": "cosine", "algorithm": "flat" if storage == "hash" else "hnsw"}
    fields = [
        {"name": "sku", "type": "tag"},
        {"name": "title", "type": "text"},
        {"name": "kind", "type": "tag", "attrs": {"index_missing": True}},
        {"name": "price", "type": "numeric", "attrs": {"sortable": True}},
        {"name": "embedding", "type": "vector", "attrs": vector},
    ]
    index = {"name": f"products-{storage}", "prefix": f"product-{storage}", "storage_type": storage}
    return SearchIndex.from_dict({"index": index, "fields": fields}, redis_url=SERVER)


def load(index: Any, products: list[dict[str, Any]]) -> None:
    def with_vector(product: dict[str, Any]) -> dict[str, Any]:
        vector = embed(product["title"])
        return {**product, "embedding": vector if index.storage_type.value == "json" else array("f", vector).tobytes()}

    index.load(products, id_field="sku", preprocess=with_vector)


def skus(rows: Any) -> str:
    return "".join(row["sku"] for row in rows)


def by_price(index: Any, condition: Any) -> str:
    return skus(index.query(FilterQuery(condition, return_fields=["sku"], sort_by="price")))


def nearest(index: Any) -> None:
    rows = index.query(VectorQuery(embed("red apple"), "embedding", ["sku"], num_results=3))
    expected = [(it["sku"], distance("red apple", str(it["title"]))) for it in PRODUCTS[:3]]
    same([(row["sku"], round(float(row["vector_distance"]), 4)) for row in rows], expected)


def queries(index: Any) -> None:
    # Half of the documents are older than the index.
    load(index, PRODUCTS[:2])
    index.create()
    load(index, PRODUCTS[2:])
    same((index.name in index.listall(), int(index.info()["num_docs"])), (True, 4))
    same(index.query(CountQuery(Tag("kind") == "fruit")), 2)
    conditions = [
        (Tag("kind") == ["fruit", "sports car"], "bac"),
        (Tag("kind") != "fruit", "dc"),
        (Tag("kind") % "sp*", "c"),
        (Tag("kind").is_missing(), "d"),
        (Num("price").between(1, 2.5), "ba"),
        ((Num("price") > 2.5) | (Num("price") == 0), "dc"),
        (Text("title") == "red apple", "a"),
        ((Text("title") % "app*") & (Num("price") != 1), "a"),
    ]
    for condition, expected in conditions:
        same((str(condition), by_price(index, condition)), (str(condition), expected))
    pages = index.paginate(FilterQuery(Num("price") >= 0, ["sku"], sort_by=("price", "DESC")), page_size=3)
    same([skus(page) for page in pages], ["cab", "d"])
    words = TextQuery("red apple", "title", filter_expression=Num("price") > 2, return_fields=["sku"], stopwords=None)
    same(skus(index.query(words)), "ac")
    nearest(index)
    apple = embed("red apple")
    filtered = VectorQuery(apple, "embedding", ["sku"], filter_expression=Num("price") < 2)
    within = VectorRangeQuery(apple, "embedding", ["sku"], distance_threshold=0.55)
    same([skus(rows) for rows in index.batch_query([filtered, within])], ["bd", "ab"])


def hybrid(index: Any) -> None:
    query = AggregateHybridQuery(
        "car", "title", embed("red apple"), "embedding", alpha=0.1, return_fields=["sku"], stopwords=None
    )
    same(skus(index.query(query)), "cabd")

    def fused(**options: Any) -> Any:
        vector = embed("red apple")
        return index.query(HybridQuery("car", "title", vector, "embedding", stopwords=None, **options))

    same(skus(fused(return_fields=["sku"], num_results=2)), "ac")
    linear = {"combination_method": "LINEAR", "linear_alpha": 0.9, "yield_combined_score_as": "score"}
    rows = fused(return_fields=["sku"], yield_text_score_as="text", yield_vsim_score_as="vector", **linear)
    same(skus(rows), "cabd")
    same(round(float(rows[0]["score"]), 6), round(0.9 * float(rows[0]["text"]) + 0.1 * float(rows[0]["vector"]), 6))
    near = {"vector_search_method": "RANGE", "range_radius": 0.55, "combination_method": "RRF", "rrf_window": 2}
    same(skus(fused(return_fields=["sku"], filter_expression=Tag("kind") == "fruit", **near)), "ab")


def bulk_changes(index: Any) -> None:
    same(index.update_by_filter(Tag("kind") == "fruit", {"price": 7}, batch_size=1).processed, 2)
    same(sorted(by_price(index, Num("price") == 7)), ["a", "b"])
    same(index.drop_by_filter(Num("price") < 1).processed, 1)
    same((bool(index.fetch("d")), index.query(CountQuery(Num("price") >= 0))), (False, 3))


def cache() -> Any:
    return SemanticCache("answers", vectorizer=VECTORIZER, redis_url=SERVER, distance_threshold=0.2, ttl=3600)


def history() -> Any:
    return SemanticMessageHistory("talk", session_tag="user-1", vectorizer=VECTORIZER, redis_url=SERVER)


def router() -> Any:
    routes = [
        Route(name="food", references=["sweet apple", "green apple"], distance_threshold=0.5),
        Route(name="weather", references=["rain", "sun"], distance_threshold=0.5),
    ]
    return SemanticRouter("topics", routes, vectorizer=VECTORIZER, redis_url=SERVER)


def cached() -> None:
    same([[hit["response"] for hit in cache().check(it)] for it in ("a sweet red apple", "red car")], [["Yes."], []])


def remembered() -> None:
    same(history().get_recent(top_k=2, as_text=True), ["A fast car.", "Sun."])
    same(history().get_relevant("rain", as_text=True), ["Will it rain?"])


def routed() -> None:
    same([router()(text).name for text in ("an apple", "the sun", "a car")], ["food", "weather", None])


def course() -> None:
    hashes, documents = define_index("hash"), define_index("json")

    def caching() -> None:
        cache().store("red apple", "Yes.")
        cached()

    def remembering() -> None:
        talk = history()
        for text in ("Will it rain?", "A fast car.", "Sun."):
            talk.add_message({"role": "user", "content": text})
        remembered()

    def reprice(number: int) -> None:
        for index in (hashes, documents):
            load(index, [{"sku": "e", "title": "sun", "price": -number}])
            same([by_price(index, Num("price") == -number), by_price(index, Num("price") == 1 - number)], ["e", ""])

    def after_restart() -> None:
        for index in (hashes, documents):
            existing = SearchIndex.from_existing(index.name, redis_url=SERVER)
            same(existing.schema.to_dict(), index.schema.to_dict())
            nearest(existing)
            existing.delete()
            same((index.exists(), bool(index.fetch("a"))), (False, False))
        cached()
        remembered()
        routed()

    def change_both() -> None:
        bulk_changes(hashes)
        bulk_changes(documents)

    feature("queries on hashes", lambda: queries(hashes))
    feature("queries on JSON", lambda: queries(documents))
    feature("text with vectors", lambda: hybrid(hashes))
    feature("text with vectors on JSON", lambda: hybrid(documents))
    feature("changes by filter", change_both)
    feature("semantic cache", caching)
    feature("message history", remembering)
    feature("router", routed)
    failover(reprice)
    feature("all after a failover", after_restart)
