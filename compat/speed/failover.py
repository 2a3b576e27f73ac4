#!/usr/bin/env python3
"""Counts through a proxy while the master of three nodes is killed. No number may be lost or repeated."""

import argparse
import contextlib
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from lib import cluster as ports
from lib.launcher import Cluster, Proxy
from lib.pipelined import Client

# So many writes precede the kill, and so many follow it.
WRITES = 200
# A busy machine must neither end the lease, nor make the proxy give up.
LEASE, PROXY_TIMEOUT = "3s", "60s"


def start_proxy(cluster: Cluster) -> Proxy:
    log = Path(cluster.directory.name, "proxy.log")
    return Proxy(cluster.program, cluster.nodes, log, "--timeout", PROXY_TIMEOUT)


def count_through_kill(cluster: Cluster, proxy: Proxy) -> int:
    """Kills the master while a client writes, and returns its seat."""
    is_writing, is_killed = threading.Event(), threading.Event()

    def count() -> None:
        with contextlib.closing(Client(proxy.address)) as client:
            client.call("DEL", "failover")
            number, since_kill = 0, 0
            while since_kill < WRITES:
                number, since_kill = number + 1, since_kill + is_killed.is_set()
                if (reply := client.call("INCR", "failover")) != number:
                    raise SystemExit(f"INCR replies {reply} instead of {number}")
                if number == WRITES:
                    is_writing.set()

    with ThreadPoolExecutor(1) as pool:
        counting = pool.submit(count)
        counting.add_done_callback(lambda _: is_writing.set())
        try:
            is_writing.wait()
            master = cluster.master()
            cluster.kill(master)
        finally:
            is_killed.set()
        counting.result()
    return master


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("--port", type=int, default=24000, help="the first of 1000 ports that may be used")
    arguments = parser.parse_args()
    ports.PORTS = range(arguments.port, arguments.port + 1000)
    with contextlib.ExitStack() as cleanup:
        cluster = Cluster(arguments.program.resolve(), lease=LEASE)
        cleanup.callback(cluster.stop)
        proxy = start_proxy(cluster)
        cleanup.callback(proxy.stop)
        # The second kill leaves a majority only if the first node has caught up.
        for _ in range(2):
            killed = count_through_kill(cluster, proxy)
            print(f"failover: n{cluster.master() + 1} took over from n{killed + 1}, and the count is exact", flush=True)
            cluster.start(killed)
            cluster.wait_until_whole()


if __name__ == "__main__":
    main()
