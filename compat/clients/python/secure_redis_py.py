"""redis-py as a restricted user over TLS, in plain, cluster and Sentinel mode."""

import sys
from typing import Any

# The linters do not install redis-py.
import redis  # type: ignore[import-not-found]
from protocol import NAME, NODES
from secure_protocol import AUTHORITY, PASSWORD, USER, check

SECURE = {"username": USER, "password": PASSWORD, "ssl": True, "ssl_ca_certs": AUTHORITY}
TIMEOUTS = {"socket_timeout": 5, "socket_connect_timeout": 2}
NO_RETRY = redis.retry.Retry(redis.backoff.NoBackoff(), 0)
RETRY = redis.retry.Retry(redis.backoff.ExponentialBackoff(cap=0.2, base=0.01), 20)


class Plain:
    """A plain client knows only one node, so after an error the application must try the next one."""

    def __init__(self) -> None:
        self.nodes = [redis.Redis(host, port, retry=NO_RETRY, **TIMEOUTS, **SECURE) for host, port in NODES]

    def execute_command(self, *words: str) -> Any:
        try:
            return self.nodes[0].execute_command(*words)
        except redis.RedisError:
            self.nodes.append(self.nodes.pop(0))
            raise


def cluster() -> Any:
    nodes = [redis.cluster.ClusterNode(host, port) for host, port in NODES]
    return redis.RedisCluster(startup_nodes=nodes, retry=RETRY, **TIMEOUTS, **SECURE)


def sentinel() -> Any:
    finder = redis.Sentinel(NODES, sentinel_kwargs={"retry": NO_RETRY, **TIMEOUTS, **SECURE})
    return finder.master_for(NAME, retry=RETRY, **TIMEOUTS, **SECURE)


client = Plain() if sys.argv[1] == "plain" else {"cluster": cluster, "sentinel": sentinel}[sys.argv[1]]()
check(lambda key, token: client.execute_command("APPEND", key, token), lambda key: client.execute_command("GET", key))
