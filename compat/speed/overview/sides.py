"""The servers that are compared. Each runs until the end of an `ExitStack`."""

import functools
import shutil
import subprocess
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path

from lib.cluster import PROJECT, ask
from lib.launcher import Etcd, Kvrocks, Redis
from speed.experiments import Setting

ARAKOON, PROXY, ONE_REDIS, THREE_REDIS, ETCD = "Arakoon", "proxy", "one Redis", "three Redis", "etcd"
KVROCKS = "Kvrocks"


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


def kvrocks_program() -> str:
    return find("find-server", "kvrocks")


def one_kvrocks(setting: Setting, cleanup: ExitStack) -> Side:
    server = cleanup.enter_context(Kvrocks(setting.directory, kvrocks_program()))
    return Side(KVROCKS, server.address, [server.process.pid], server.client.info("server", "kvrocks_version"))


def one_redis(setting: Setting, cleanup: ExitStack) -> Side:
    redis = cleanup.enter_context(Redis(setting.directory, redis_program()))
    return Side(ONE_REDIS, redis.address, [redis.process.pid], redis.client.info("server", "redis_version"))


def three_redis(setting: Setting, cleanup: ExitStack) -> Side:
    """Starts a master and two replicas, and returns once all three sync the master's writes."""
    servers = [cleanup.enter_context(Redis(setting.directory, redis_program())) for _ in range(3)]
    master, *replicas = servers
    master.client.call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    for replica in replicas:
        replica.client.call("REPLICAOF", "127.0.0.1", master.port)
    probe = [["SET", "replicated", "yes"], ["WAITAOF", "1", "2", "100"], ["WAITAOF", "1", "2", "100"]]
    master.process.wait_until("Redis' replication", lambda: master.client.run(probe)[-1] == [1, 2])
    pids = [server.process.pid for server in servers]
    return Side(THREE_REDIS, master.address, pids, master.client.info("server", "redis_version"))


def three_etcd(setting: Setting, cleanup: ExitStack) -> Side:
    etcd = Etcd(cleanup, etcd_program(), Path(setting.directory, "etcd"))
    leader = etcd.leaders()[0]
    pids = [etcd.processes[(leader + step) % 3].pid for step in range(3)]
    return Side(ETCD, etcd.clients[leader], pids, etcd.status(leader)["version"])


def applied_index(address: str) -> int:
    lines = ask(address, "INFO", "arakoon").splitlines()
    return next(int(line.split(":")[1]) for line in lines if line.startswith("applied_index:"))


def three_nodes(setting: Setting, cleanup: ExitStack, with_proxy: bool = False, round_trip_ms: int = 0) -> list[Side]:
    """Returns the master's port, and then a proxy if one is wanted."""
    cluster = setting.arakoon(round_trip_ms * 500, cache="default")
    cleanup.callback(cluster.stop)
    master, pids = cluster.address(), cluster.pids()
    distance = f", {round_trip_ms} ms" if round_trip_ms else ""
    direct = Side(ARAKOON + distance, master, pids, log_entries=lambda: applied_index(master))
    if not with_proxy:
        return [direct]
    proxy = cluster.start_proxy()
    cleanup.callback(proxy.stop)
    return [direct, replace(direct, name=PROXY + distance, address=proxy.address, pids=[*pids, proxy.process.pid])]
