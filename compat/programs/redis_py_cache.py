"""redis-py with its client-side cache, which must follow the writes of another client."""

# The linters do not install the libraries.
# mypy: disable-error-code="import-not-found"

import time
from typing import Any

from protocol import URL, Writes, feature, same
from redis import Redis, RedisError
from redis.cache import CacheConfig
from sentinel import client

WRITER = client()


def caching_client() -> Any:
    options = {"protocol": 3, "cache_config": CacheConfig()}
    return Redis.from_url(URL, **options) if URL else client(**options)


def read(reader: Any, key: str) -> Any:
    """Reads through the cache, after a request that it cannot answer.

    The invalidations of all acknowledged writes precede the reply to that request, so the value must be current.
    """
    reader.dbsize()
    return reader.get(key)


def hits_and_invalidations(reader: Any, key: str) -> None:
    def entry() -> Any:
        [found] = [entry for name, entry in reader.get_cache().collection.items() if name.redis_keys == (key,)]
        return found

    for value in [b"first", b"second"]:
        WRITER.set(key, value)
        same(read(reader, key), value)
        stored = entry()
        # A miss would replace the entry.
        same((read(reader, key), entry() is stored), (value, True))
    WRITER.delete(key)
    same(read(reader, key), None)


def write_and_read(reader: Any) -> None:
    """Each write changes a key that the reader has cached, while the master is killed."""
    writes, stale = Writes(), []
    while writes.going_on():
        token = writes.next()
        try:
            WRITER.append("cached tokens", token)
            if not (read(reader, "cached tokens") or b"").endswith(token.encode()):
                stale.append(token)
            writes.done(token)
        except RedisError as error:
            writes.fail(token, error)
        time.sleep(0.005)
    writes.judge(WRITER.get("cached tokens").decode())
    feature("no stale value during a failover", lambda: same(stale, []))


def course() -> None:
    reader, idle_reader = caching_client(), caching_client()
    feature("hits, invalidations", lambda: hits_and_invalidations(reader, "cached before"))
    WRITER.set("cached by an idle client", "old")
    same(read(idle_reader, "cached by an idle client"), b"old")
    write_and_read(reader)

    def after_failover() -> None:
        # The node that knew of the idle client's cache is gone.
        WRITER.set("cached by an idle client", "new")
        same(read(idle_reader, "cached by an idle client"), b"new")
        hits_and_invalidations(reader, "cached after")

    feature("all after a failover", after_failover)
