#!/usr/bin/env python3
"""Checks that a distant Redis catches up with a busy master in one copy, and prints what it costs that node.

The run needs root, because it delays the replica's packets in a network namespace of its own.
"""

import argparse
import contextlib
import os
import random
import statistics
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from way_back import has_everything, info, wait_for

from lib.cluster import target_directory
from lib.launcher import LOOPBACK, Cluster, Redis
from lib.pipelined import Client, Command
from speed.compare.link import FAR_HOST, Link, Quality

VALUE_BYTES = 1000
BATCH_KEYS = 1000
# Redis acknowledges once a second, so a replica that keeps up lags by up to that time and a round trip.
CAUGHT_UP_MS = 2000
CATCH_UP_S_MAX = 1800
# The run fails if the writer has reached less than this part of its rate.
RATE_REACHED_MIN = 0.95


def write(number: int) -> Command:
    return ["SET", f"key:{number}", random.randbytes(VALUE_BYTES)]


class Writer(threading.Thread):
    """Overwrites random keys at a fixed rate. A slow reply makes the next pipeline longer."""

    def __init__(self, address: str, keys: int, rate: int) -> None:
        super().__init__(daemon=True)
        self.client, self.keys, self.rate = Client(address), keys, rate
        self.stops, self.written = threading.Event(), 0
        self.latencies_ms: list[float] = []

    def run(self) -> None:
        began = time.monotonic()
        while not self.stops.wait(0.002):
            due = min(int((time.monotonic() - began) * self.rate) - self.written, self.rate)
            commands = [write(random.randrange(self.keys)) for _ in range(due)]
            sent = time.monotonic()
            self.client.run(commands, pipeline=self.rate)
            self.latencies_ms += [1000 * (time.monotonic() - sent)] * due
            self.written += due


def processor_s(node: str) -> float:
    fields = info(node, "cpu")
    return float(fields["used_cpu_sys"]) + float(fields["used_cpu_user"])


def measure(name: str, node: str, writer: Writer, is_over: Callable[[float], bool]) -> float:
    """Prints the node's figures for the time until `is_over`, which gets the seconds so far. Returns the rate."""
    began, used_s, first = time.monotonic(), processor_s(node), writer.written
    memory = backlog = 0
    for second in range(1, CATCH_UP_S_MAX):
        time.sleep(1)
        fields = info(node, "arakoon")
        memory = max(memory, int(info(node, "memory").get("used_memory_rss", 0)))
        backlog = max(backlog, int(fields.get("stream_backlog_bytes", 0)))
        if not writer.is_alive():
            raise SystemExit("a write has failed")
        if is_over(seconds := time.monotonic() - began):
            break
        if second % 30 == 0:
            print(f"  after {seconds:.0f} s: {fields.get('stream_replica0', 'no replica')}", flush=True)
    else:
        raise SystemExit(f"{name}: not over after {CATCH_UP_S_MAX} s")
    latencies, used_s = writer.latencies_ms[first:], processor_s(node) - used_s
    percentiles = statistics.quantiles(latencies, n=100)
    print(
        f"{name}: {seconds:.0f} s, {len(latencies) / seconds:.0f} writes/s, p50 {percentiles[49]:.1f} ms, "
        f"p99 {percentiles[98]:.1f} ms; the node used {used_s:.1f} s of processor time "
        f"({1e6 * used_s / len(latencies):.0f} µs a write), {memory >> 20} MiB of memory, "
        f"and a backlog of {backlog >> 20} MiB",
        flush=True,
    )
    return len(latencies) / seconds


def is_caught_up(node: str) -> bool:
    fields = info(node, "arakoon").get("stream_replica0", "state=none").split(",")
    replica = dict(field.split("=") for field in fields)
    return replica["state"] == "online" and int(replica["lag_ms"]) < CAUGHT_UP_MS


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, help="the arakoon program")
    parser.add_argument("--redis", default="redis-server", help="the program of Redis or Valkey")
    parser.add_argument("--megabytes", type=int, default=2000, help="the size of the values")
    parser.add_argument("--rate", type=int, default=5000, help="writes a second")
    parser.add_argument("--round-trip-ms", type=int, default=80)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--memory", default="1GiB", help="the memory of each node")
    parser.add_argument("--seconds", type=int, default=60, help="the time without and with a replica")
    parser.add_argument("--in-namespace", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if not arguments.in_namespace:
        os.execvp("unshare", ["unshare", "--net", sys.executable, *sys.argv, "--in-namespace"])
    keys, quality = arguments.megabytes * 1_000_000 // VALUE_BYTES, Quality(arguments.round_trip_ms)
    batches = [range(first, min(first + BATCH_KEYS, keys)) for first in range(0, keys, BATCH_KEYS)]
    with contextlib.ExitStack() as cleanup:
        (parent := target_directory() / "redis-catch-up").mkdir(parents=True, exist_ok=True)
        Link(cleanup, parent, quality).set(quality)
        program, size, memory = arguments.program.resolve(), arguments.nodes, arguments.memory
        cluster = Cluster(program, parent, "5s", cache="default", memory=memory, size=size, advertised_host=LOOPBACK)
        cleanup.callback(cluster.stop)
        redis = cleanup.enter_context(Redis(parent, arguments.redis))
        redis.client.call("CONFIG", "SET", "propagation-error-behavior", "panic", "appendonly", "no")
        client = Client(node := cluster.address())
        for batch in batches:
            client.run(map(write, batch))
            if batch.stop % 200_000 == 0:
                print(f"{batch.stop} of {keys} keys are written", flush=True)

        writer = Writer(node, keys, arguments.rate)
        writer.start()
        measure("Without a replica", node, writer, lambda seconds: seconds >= arguments.seconds)
        redis.client.call("REPLICAOF", FAR_HOST, node.split(":")[1])
        rate = measure("Catching up", node, writer, lambda _: is_caught_up(node))
        measure("With a replica", node, writer, lambda seconds: seconds >= arguments.seconds)
        writer.stops.set()
        writer.join()

        wait_for("the replica has everything", lambda: has_everything(node, 0))
        reads = (["MGET", *(f"key:{number}" for number in batch)] for batch in batches)
        is_equal = all(client.call(*read) == redis.client.call(*read) for read in reads)
        copies = int(info(node, "arakoon")["stream_copies"])
    print(f"The replica has needed {copies} full copy, and its {keys} values {'are equal' if is_equal else 'DIFFER'}.")
    if rate < RATE_REACHED_MIN * arguments.rate:
        raise SystemExit(f"the writer has reached only {rate:.0f} writes/s during the catch-up")
    sys.exit(not is_equal or copies != 1)


if __name__ == "__main__":
    main()
