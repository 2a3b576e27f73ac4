"""The servers that are compared. Each runs until the end of an `ExitStack`."""

import functools
import shutil
import subprocess
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path

from cluster import PROJECT
from proxy import Proxy
from speed import standalone
from speed.experiments import Setting
from speed.pipelines import applied_index
from speed.processes import wait_for
from speed.servers import Etcd

ARAKOON, PROXY, ONE_REDIS, THREE_REDIS, ETCD = "Arakoon", "proxy", "one Redis", "three Redis", "etcd"


@dataclass(frozen=True)
class Side:
    """One side of a comparison."""

    name: str
    address: str
    # The master comes first.
    pids: list[int]
    version: str = ""
    log_entries: Callable[[], int] = lambda: 0


@functools.cache
def find(script: str, *arguments: str) -> str:
    """Returns the path of a program, which this script of `.ci/` installs if necessary."""
    done = subprocess.run([PROJECT / ".ci" / script, *arguments], stdout=subprocess.PIPE, text=True, check=True)
    return done.stdout.strip()


def redis_program() -> str:
    return find("find-server", "redis-8")


def etcd_program() -> str:
    return shutil.which("etcd") or find("find-conda", "etcd", "etcd")


def one_redis(setting: Setting, cleanup: ExitStack) -> Side:
    redis = cleanup.enter_context(standalone.Redis(setting.directory, redis_program()))
    return Side(ONE_REDIS, redis.address, [redis.process.pid], redis.client.info("server", "redis_version"))


def three_redis(setting: Setting, cleanup: ExitStack) -> Side:
    """Starts a master and two replicas, and returns once all three sync the master's writes."""
    servers = [cleanup.enter_context(standalone.Redis(setting.directory, redis_program())) for _ in range(3)]
    master, *replicas = servers
    master.client.call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    for replica in replicas:
        replica.client.call("REPLICAOF", "127.0.0.1", master.port)
    probe = [["SET", "replicated", "yes"], ["WAITAOF", "1", "2", "100"], ["WAITAOF", "1", "2", "100"]]
    wait_for("Redis' replication", lambda: master.client.run(probe)[-1] == [1, 2], master.process)
    pids = [server.process.pid for server in servers]
    return Side(THREE_REDIS, master.address, pids, master.client.info("server", "redis_version"))


def three_etcd(setting: Setting, cleanup: ExitStack) -> Side:
    etcd = Etcd(Path(setting.directory, "etcd"), etcd_program())
    cleanup.callback(etcd.stop)
    # A graceful stop waits for seconds to transfer the leadership.
    for process in etcd.processes:
        cleanup.callback(process.kill)
    return Side(ETCD, etcd.address(), [pid for pids in etcd.parts().values() for pid in pids], etcd.version())


def three_nodes(setting: Setting, cleanup: ExitStack, with_proxy: bool = False, round_trip_ms: int = 0) -> list[Side]:
    """Returns the master's port, and then a proxy if one is wanted."""
    cluster = setting.arakoon(round_trip_ms * 500, cache="default")
    cleanup.callback(cluster.stop)
    master, pids = cluster.address(), [pid for pids in cluster.parts().values() for pid in pids]
    distance = f", {round_trip_ms} ms" if round_trip_ms else ""
    direct = Side(ARAKOON + distance, master, pids, log_entries=lambda: applied_index(master))
    if not with_proxy:
        return [direct]
    proxy = Proxy(cluster)
    cleanup.callback(proxy.stop)
    return [direct, replace(direct, name=PROXY + distance, address=proxy.address, pids=[*pids, proxy.process.pid])]
