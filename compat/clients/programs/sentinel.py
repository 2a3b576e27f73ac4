"""redis-py's client as docs/reference/direct-connections.md recommends it, for programs that take one."""

import redis
import redis.asyncio
from protocol import NAME, NODES, URL
from redis.asyncio.retry import Retry as AsyncRetry
from redis.backoff import ExponentialBackoff, NoBackoff
from redis.retry import Retry


def client(**options):
    if URL:
        return redis.Redis.from_url(URL)
    ask_once = {"socket_timeout": 0.5, "socket_connect_timeout": 0.5, "retry": Retry(NoBackoff(), 0)}
    finder = redis.Sentinel(NODES, sentinel_kwargs=ask_once)
    retry = Retry(ExponentialBackoff(cap=0.1, base=0.02), 6)
    return finder.master_for(NAME, **{"socket_timeout": 5, "socket_connect_timeout": 0.5, "retry": retry, **options})


def client_async(**options):
    if URL:
        return redis.asyncio.Redis.from_url(URL)
    ask_once = {"socket_timeout": 0.5, "socket_connect_timeout": 0.5, "retry": AsyncRetry(NoBackoff(), 0)}
    finder = redis.asyncio.Sentinel(NODES, sentinel_kwargs=ask_once)
    retry = AsyncRetry(ExponentialBackoff(cap=0.1, base=0.02), 6)
    return finder.master_for(NAME, **{"socket_timeout": 5, "socket_connect_timeout": 0.5, "retry": retry, **options})
