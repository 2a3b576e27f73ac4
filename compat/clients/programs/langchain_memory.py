"""LangChain: chat history, the exact and the semantic cache of a model's replies, and vector stores."""

# The linters do not install the libraries.
# mypy: disable-error-code="import-not-found"

from functools import partial
from typing import Any

from embedding import distance, embed, embed_all
from langchain_core.embeddings import Embeddings
from langchain_core.language_models import FakeListLLM
from langchain_redis import RedisCache, RedisChatMessageHistory, RedisSemanticCache, RedisVectorStore
from protocol import NAME, NODES, URL, failover, feature, same
from redisvl.query.filter import Num, Tag

SERVER = URL or f"redis+sentinel://{','.join(f'{host}:{port}' for host, port in NODES)}/{NAME}"
PRODUCTS = {
    "a": ("sweet red apple", {"kind": "fruit", "price": 2}),
    "b": ("green apple", {"kind": "fruit", "price": 1}),
    "c": ("fast red car", {"kind": "sports car", "price": 90000}),
    "d": ("rain and sun", {"kind": "weather", "price": 0}),
}
CHAT = [("human", "Is the red apple sweet?"), ("ai", 'Yes, "süß".'), ("human", "And the green one?")]


class WordCounts(Embeddings):  # type: ignore[misc]
    def embed_documents(self, texts: list[str]) -> list[list[float]]:
        return embed_all(texts)

    def embed_query(self, text: str) -> list[float]:
        return embed(text)


def history(session: str) -> Any:
    # The library can read the definition of an existing index only in RESP2.
    return RedisChatMessageHistory(session, redis_url=SERVER, ttl=3600, protocol=2)


def messages(chat: Any) -> list[tuple[str, str]]:
    return [(message.type, message.content) for message in chat.messages]


def chat_history() -> None:
    chat, other = history("user-1"), history("user-2")
    for speaker, text in CHAT:
        (chat.add_user_message if speaker == "human" else chat.add_ai_message)(text)
    other.add_user_message("A red car, please.")
    same((messages(chat), len(chat), len(other)), (CHAT, 3, 1))
    same([found["content"] for found in chat.search_messages("red apple green")], [CHAT[0][1], CHAT[2][1]])
    other.clear()
    same((messages(other), len(chat)), ([], 3))


def model(cache: Any) -> Any:
    """Returns a model that gives its next reply whenever the cache misses."""
    return FakeListLLM(responses=["first", "second", "third"], cache=cache)


def exact_cache() -> Any:
    return RedisCache(redis_url=SERVER, ttl=3600, prefix="replies")


def semantic_cache() -> Any:
    return RedisSemanticCache(WordCounts(), redis_url=SERVER, distance_threshold=0.2, name="similar-replies")


def caches(cache: Any, repeated: str) -> None:
    llm = model(cache)
    same([llm.invoke(prompt) for prompt in ("red apple", "red car", repeated)], ["first", "second", "first"])
    cache.clear()
    same(llm.invoke("red apple"), "third")


def vector_store(storage: str) -> Any:
    schema = [{"name": "kind", "type": "tag"}, {"name": "price", "type": "numeric"}]
    return RedisVectorStore(
        WordCounts(), redis_url=SERVER, index_name=f"shop-{storage}", storage_type=storage, metadata_schema=schema
    )


def texts(documents: Any) -> list[str]:
    return [document.page_content for document in documents]


def nearest(store: Any) -> None:
    found = store.similarity_search_with_score("red apple", k=3)
    expected = [(*PRODUCTS[key], distance("red apple", PRODUCTS[key][0])) for key in "abc"]
    same([(document.page_content, document.metadata, round(score, 4)) for document, score in found], expected)


def vectors(storage: str) -> None:
    store = vector_store(storage)
    store.add_texts([text for text, _ in PRODUCTS.values()], [it for _, it in PRODUCTS.values()], ids=list(PRODUCTS))
    nearest(store)
    search = partial(store.similarity_search, "red apple")
    same(texts(search(filter=Tag("kind") == "sports car")), ["fast red car"])
    same(texts(search(filter=(Tag("kind") != "weather") & (Num("price") < 2))), ["green apple"])
    same(texts(search(distance_threshold=0.55)), ["sweet red apple", "green apple"])
    diverse = store.max_marginal_relevance_search("red apple", k=2, lambda_mult=0.1)
    same(texts(diverse), ["sweet red apple", "rain and sun"])
    same(texts(store.as_retriever(search_kwargs={"k": 1}).invoke("sun")), ["rain and sun"])
    same(store.delete(["d"]), True)
    same(texts(store.get_by_ids(["b", "d"])), ["green apple"])
    same(len(search(k=10)), 3)


def after_restart() -> None:
    same(messages(history("user-1")), CHAT)
    same([model(exact_cache()).invoke("red apple"), model(semantic_cache()).invoke("apple, red")], ["third"] * 2)
    for storage in ("hash", "json"):
        nearest(RedisVectorStore.from_existing_index(f"shop-{storage}", WordCounts(), redis_url=SERVER))


def course() -> None:
    feature("chat history", chat_history)
    feature("cache", lambda: caches(exact_cache(), "red apple"))
    feature("semantic cache", lambda: caches(semantic_cache(), "a sweet red apple"))
    feature("vectors in hashes", lambda: vectors("hash"))
    feature("vectors in JSON", lambda: vectors("json"))
    chat, store = history("counting"), vector_store("hash")

    def converse(number: int) -> None:
        chat.add_user_message(f"message {number}")
        same(len(chat), number)
        store.add_texts([f"sun {number}"], ids=["latest"])
        same(texts(store.similarity_search("sun", k=1)), [f"sun {number}"])

    failover(converse)
    feature("all after a failover", after_restart)
