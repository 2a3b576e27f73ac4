"""Measures a write with AK.ONCE, and a write that a feed covers, beside the plain write."""

import statistics
from typing import Any

from cluster import ask
from speed.experiments import KEYS, Setting, say
from speed.load import VALUE_BYTES, RedisBenchmark, Workload
from speed.processes import settle

# The lowest acceptable ratio to the plain rate.
TARGET = 0.6
CLIENTS = 50
PIPELINES = [1, 16]
REPETITIONS = 3
SECONDS = 20
# The longest wait for the nodes' background work before a measurement.
SETTLE_SECONDS_MAX = 1
FEED_LENGTH = 100_000
# redis-benchmark replaces each placeholder with a number of its own, so three of them make an id unique.
ID = "__rand_int__" * 3
SET = ("SET", "key:__rand_int__", "v" * VALUE_BYTES)
PLAIN, WITH_FEED = "plain", "with a feed"
VARIANTS = {PLAIN: SET, "with AK.ONCE": ("AK.ONCE", ID, *SET), WITH_FEED: SET}


def measure_rate(setting: Setting, pipeline: int, variant: str) -> float:
    """Returns the rate of one run on a new cluster, so that no run pays for the flushes of another."""
    load = RedisBenchmark(setting.program, setting.seconds, setting.warmup, KEYS)
    cluster = setting.arakoon()
    try:
        settle([process.pid for process in cluster.processes], min(setting.settle_s, SETTLE_SECONDS_MAX))
        if variant == WITH_FEED:
            options = ["PREFIX", "key:", "VALUES", "MAXLEN", str(FEED_LENGTH)]
            if (reply := ask(cluster.address(), "AK.FEED", "CREATE", "feed", *options, timeout=30)) != "+OK":
                raise SystemExit(f"AK.FEED CREATE got the reply {reply}")
        name = f"SET {variant}, pipeline {pipeline}"
        figures, _ = load.run(cluster, Workload(name, "set", CLIENTS, pipeline, words=VARIANTS[variant]))
    finally:
        cluster.stop()
    rate: float = figures["per_second"]
    say(f"{name}: {rate:.0f}/s")
    return rate


def measure_rates(setting: Setting) -> dict[tuple[int, str], list[float]]:
    """Returns the rates of all runs, by pipeline length and variant."""
    rates: dict[tuple[int, str], list[float]] = {}
    turns = [(pipeline, variant) for pipeline in PIPELINES for variant in VARIANTS]
    for pipeline, variant in turns * setting.repetitions:
        rates.setdefault((pipeline, variant), []).append(measure_rate(setting, pipeline, variant))
    return rates


def measure(setting: Setting) -> dict[str, Any]:
    """Returns a table for `report.py`."""
    rates, rows = measure_rates(setting), []
    for (pipeline, variant), runs in rates.items():
        rate = statistics.median(runs)
        ratio = rate / statistics.median(rates[pipeline, PLAIN])
        verdict = "" if variant == PLAIN else f"{TARGET}: {'met' if ratio >= TARGET else 'MISSED'}"
        rows.append([f"SET {variant}", str(pipeline), f"{rate:.0f}", f"{ratio:.2f}", verdict])
    return {
        "title": f"AK.ONCE and a feed, {CLIENTS} clients",
        "headings": ["Load", "Pipeline", "Per second", "Ratio to plain", "Target"],
        "rows": rows,
        "notes": f"Rates are medians of {setting.repetitions} runs of {setting.seconds} s, each on a new cluster. "
        f"Every id is new. The feed has the values, and keeps {FEED_LENGTH} entries.",
    }
