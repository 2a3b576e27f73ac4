"""redis-py with its client-side cache, which must follow the writes of another client."""

# The linters do not install the libraries.
# mypy: disable-error-code="import-not-found"

import time
from typing import Any

from protocol import NODES, URL, Writes, feature, same
from redis import Redis, RedisError
from redis.backoff import ExponentialBackoff
from redis.cache import CacheConfig, DefaultCache
from redis.cluster import ClusterNode, RedisCluster
from redis.retry import Retry
from sentinel import client

WRITER = client()


class Reader:
    """A client with a cache of its own."""

    def __init__(self) -> None:
        self.cache = DefaultCache(CacheConfig())
        if URL:
            self.client = Redis.from_url(URL, protocol=3, cache=self.cache)
        else:
            # With Sentinel, redis-py closes a caching connection after each command, and so never has a hit.
            nodes = [ClusterNode(host, port) for host, port in NODES]
            retry = Retry(ExponentialBackoff(cap=0.2, base=0.01), 20)
            self.client = RedisCluster(startup_nodes=nodes, retry=retry, protocol=3, cache=self.cache)

    def read(self, key: str) -> Any:
        """Reads through the cache, after a read that is never cached.

        The invalidations of all acknowledged writes precede the reply to that read, so the value must be current.
        """
        self.client.ttl("another key")
        return self.client.get(key)

    def entry(self, key: str) -> Any:
        entries = [entry for name, entry in self.cache.collection.items() if name.redis_keys == (key,)]
        same(len(entries), 1)
        return entries[0]


def hits_and_invalidations(reader: Reader, key: str) -> None:
    for value in [b"first", b"second"]:
        WRITER.set(key, value)
        same(reader.read(key), value)
        stored = reader.entry(key)
        # A miss would replace the entry.
        same((reader.read(key), reader.entry(key) is stored), (value, True))
    WRITER.delete(key)
    same(reader.read(key), None)


def write_and_read(reader: Reader) -> None:
    """Each write changes a key that the reader has cached, while the master is killed."""
    writes, stale = Writes(), []
    while writes.going_on():
        token = writes.next()
        try:
            WRITER.append("cached tokens", token)
            if not (reader.read("cached tokens") or b"").endswith(token.encode()):
                stale.append(token)
            writes.done(token)
        except RedisError as error:
            writes.fail(token, error)
        time.sleep(0.005)
    writes.judge(WRITER.get("cached tokens").decode())
    feature("no stale value during a failover", lambda: same(stale, []))


def course() -> None:
    reader, idle_reader = Reader(), Reader()
    feature("hits, invalidations", lambda: hits_and_invalidations(reader, "cached before"))
    WRITER.set("cached by an idle client", "old")
    same(idle_reader.read("cached by an idle client"), b"old")
    write_and_read(reader)

    def after_failover() -> None:
        # The node that knew of the idle client's cache is gone.
        WRITER.set("cached by an idle client", "new")
        same(idle_reader.read("cached by an idle client"), b"new")
        hits_and_invalidations(reader, "cached after")

    feature("all after a failover", after_failover)
