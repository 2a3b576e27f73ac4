"""Compares two clusters that differ in their engine or in their number of keys: rates, memory, disk and starts."""

import contextlib
import shutil
import subprocess
import time
from collections import Counter
from dataclasses import dataclass
from functools import partial
from typing import Any

from lib.cluster import ask
from lib.launcher import Cluster
from lib.processes import resident_bytes, settle
from speed.experiments import Setting, say
from speed.load import BASIC_WORKLOADS, VALUE_BYTES, ArakoonBench, Workload, execute
from speed.overview.sides import Side
from speed.overview.turns import Schedule, in_turns, rounded

MANY_KEYS, FEW_KEYS = 10_000_000, 100_000
START_SECONDS_MAX = 1800


@dataclass(frozen=True)
class Variant:
    engine: str
    keys: int

    def __str__(self) -> str:
        return f"{self.engine}, {self.keys:,} keys"


def disk_bytes(cluster: Cluster) -> int:
    """Returns the size of the largest node's files."""
    # Files may vanish while they are counted, so the exit code means nothing.
    du = subprocess.run(["du", "-sB1", *map(cluster.data, range(3))], capture_output=True, text=True, check=False)
    return max(int(line.split()[0]) for line in du.stdout.splitlines())


def start_after_kill(cluster: Cluster, keys: int, *, without_store: bool) -> float:
    """Kills all nodes, and returns the seconds from their start until one returns a value."""
    for seat in range(3):
        cluster.kill(seat)
    for seat in range(3) if without_store else ():
        shutil.rmtree(cluster.data(seat) / "store")
    began = time.monotonic()
    for seat in range(3):
        cluster.start(seat)
    key = f"key:{keys // 2:012}"

    def has_value(node: str) -> bool:
        reply = ask(node, "GET", key) or ""
        return len(reply) == VALUE_BYTES and not reply.startswith("-")

    while not any(map(has_value, cluster.nodes)):
        if time.monotonic() > began + START_SECONDS_MAX:
            raise SystemExit(f"no node returns a value within {START_SECONDS_MAX} s after kill -9 of all")
        time.sleep(0.02)
    seconds = time.monotonic() - began
    cluster.wait_until_whole(START_SECONDS_MAX)
    return seconds


def measure(setting: Setting, base: Variant, other: Variant) -> dict[str, Any]:
    """Returns a table for `report.py`."""
    variants = {str(it): it for it in (base, other)}
    if len(variants) < 2:
        raise SystemExit(f"choose another number of keys than {base.keys}, with which it is compared")
    clusters: dict[str, Cluster] = {}
    figures: dict[str, list[float]] = {}
    errors: Counter[str] = Counter()

    def record(name: str, value: float) -> None:
        figures.setdefault(name, []).append(value)

    def run(workload: Workload, side: Side, seconds: float) -> tuple[int, float]:
        # `arakoon bench` takes whole seconds.
        seconds = max(1, round(seconds))
        load = ArakoonBench(setting.program, seconds, 0, variants[side.name].keys)
        result = load.figures(execute(load.command(side.address, workload)))
        errors.update({f"{code} with {side.name}": count for code, count in result["errors"].items()})
        return round(result["per_second"] * seconds), seconds

    with contextlib.ExitStack() as cleanup:
        for name, variant in variants.items():
            say(f"Filling {name}")
            cluster = clusters[name] = setting.arakoon(engine=variant.engine)
            cleanup.callback(cluster.stop)
            ArakoonBench(setting.program, 1, 0, variant.keys).fill(cluster.address())
            settle(cluster.pids(), setting.settle_s)
        sides = [Side(name, cluster.address(), cluster.pids()) for name, cluster in clusters.items()]
        schedule = Schedule(setting.repetitions, setting.seconds)
        measured = in_turns(schedule, {it.name: (partial(run, it), sides) for it in BASIC_WORKLOADS})
        if schedule.failure:
            raise SystemExit(schedule.failure)
        for name, series in measured.items():
            figures[f"{name}: /s"] = [it.rate() for it in series.values()]
            figures[f"{name}: µs of all nodes"] = [it.total_us() for it in series.values()]
        for name, cluster in clusters.items():
            say(f"Restarting {name}")
            record("A node's memory, MiB", max(map(resident_bytes, cluster.pids())) / 2**20)
            record("A node's files, MiB", disk_bytes(cluster) / 2**20)
            start = partial(start_after_kill, cluster, variants[name].keys)
            record("Service resumes after kill -9 of all nodes, s", start(without_store=False))
            record("The same after the loss of all their stores", start(without_store=True))
    refused = "; ".join(f"{count:,} times {what}" for what, count in errors.items()) or "none"
    return {
        "title": f"Three nodes: {other} beside {base}",
        "headings": ["Measurement", *variants, "Ratio"],
        "rows": [[name, rounded(one), rounded(two), f"{two / one:.2f}"] for name, (one, two) in figures.items()],
        "notes": f"{schedule.describe()} The load comes from `arakoon bench`, with random keys and values of "
        f"{VALUE_BYTES} bytes. The cache is {setting.cache}. Memory and files are those of the largest node after the "
        f"loads, and each start is measured once. Error replies: {refused}.",
    }
