"""Measures what a restricted user and TLS cost, as ratios to a cluster that has neither."""

import contextlib
import math
import random
import signal
import statistics
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

from cluster import Cluster
from secure_cluster import USER, SecureCluster
from speed.experiments import KEYS, Setting, say
from speed.load import ArakoonBench, Workload
from speed.processes import settle

WORKLOADS = [
    Workload("GET, 50 clients", "get", 50),
    Workload("GET, 50 clients, pipeline 16", "get", 50, 16),
    Workload("SET, 50 clients", "set", 50),
    Workload("SET, 50 clients, pipeline 16", "set", 50, 16),
]
# The lowest acceptable ratios to the baseline.
USER_TARGET, TLS_TARGET = 0.95, 0.7
# The longest wait before a run, while the clusters flush.
SETTLE_SECONDS_MAX = 3
# The time in which all loads connect, including their TLS handshakes.
WARMUP_SECONDS = 1
# The time for which one load runs alone. The speed of a virtual machine can change severalfold from one second to the
# next, so only short turns give all clusters the same machine.
TURN_SECONDS = 0.05


@dataclass
class Side:
    """One kind of cluster in the comparison, and the rates of its runs by workload."""

    name: str
    start: Callable[[], Cluster]
    target: float | None = None
    rates: dict[str, list[float]] = field(default_factory=dict)


def define_sides(setting: Setting, baseline: Path | None, *, user_only: bool) -> list[Side]:
    """Returns the kinds of cluster to compare. The first is the baseline."""
    shape: dict[str, Any] = {"parent": setting.directory, "engine": setting.engine, "cache": setting.cache}
    sides = [Side("open, baseline program", partial(Cluster, baseline.resolve(), **shape))] if baseline else []
    sides.append(Side("open", partial(Cluster, setting.program, **shape)))
    user = Side("restricted user", partial(SecureCluster, setting.program, tls=False, **shape), USER_TARGET)
    tls = Side("restricted user, TLS", partial(SecureCluster, setting.program, tls=True, **shape), TLS_TARGET)
    return [sides[0], user] if user_only else [*sides, user, tls]


def master_address(cluster: Cluster) -> str:
    return str(cluster.nodes[cluster.master()])


def prepare(setting: Setting, cluster: Cluster) -> ArakoonBench:
    """Fills the cluster, and returns its load generator, which is always the program under test."""
    options: list[str] = []
    if isinstance(cluster, SecureCluster):
        cluster.create_user("~key:*")
        options = ["--user", USER, "--pass", cluster.user_password]
        options += ["--tls", "--cacert", str(cluster.authority)] if cluster.tls else []
    ArakoonBench(setting.program, 1, 0, KEYS, [*options, "--clients", "1"]).fill(master_address(cluster))
    return ArakoonBench(setting.program, setting.seconds, WARMUP_SECONDS, KEYS, options)


def run_in_turns(commands: list[list[str]], seconds: float) -> list[str]:
    """Starts the loads together, lets one run at a time after the warm-up, and returns their outputs."""
    loads = [subprocess.Popen(it, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) for it in commands]
    try:
        time.sleep(WARMUP_SECONDS * 0.9)
        for load in loads:
            load.send_signal(signal.SIGSTOP)
        deadline = time.monotonic() + seconds + 60
        while time.monotonic() < deadline and any(load.poll() is None for load in loads):
            # In a fixed order, one load would always follow the same cluster's background work.
            for load in random.sample(loads, len(loads)):
                load.send_signal(signal.SIGCONT)
                time.sleep(TURN_SECONDS)
                load.send_signal(signal.SIGSTOP)
    finally:
        for load in loads:
            load.send_signal(signal.SIGCONT)
    outputs = [load.communicate() for load in loads]
    for load, (_, errors) in zip(loads, outputs, strict=True):
        if load.returncode != 0:
            raise SystemExit(f"A load has failed:\n{errors[-2000:]}")
    return [output for output, _ in outputs]


def measure_once(setting: Setting, sides: list[Side], repetition: int) -> None:
    """Runs every workload on new clusters, because two clusters of one program can differ by a tenth all their life."""
    first = repetition % len(sides)
    sides = sides[first:] + sides[:first]
    with contextlib.ExitStack() as cleanup:
        clusters = []
        for side in sides:
            clusters.append(side.start())
            cleanup.callback(clusters[-1].stop)
        loads = [(prepare(setting, cluster), cluster) for cluster in clusters]
        processes: list[Any] = [process for cluster in clusters for process in cluster.processes]
        for workload in WORKLOADS:
            settle([process.pid for process in processes], SETTLE_SECONDS_MAX)
            commands = [load.command(master_address(cluster), workload) for load, cluster in loads]
            for side, output in zip(sides, run_in_turns(commands, setting.seconds), strict=True):
                figures = ArakoonBench.figures(output)
                if figures["errors"] and not setting.errors_allowed:
                    raise SystemExit(f"{side.name}, {workload.name}: errors {figures['errors']}")
                # Each load has run for an equal share of the time.
                rate = float(figures["per_second"]) * len(sides)
                side.rates.setdefault(workload.name, []).append(rate)
                say(f"{repetition + 1}: {workload.name}: {side.name} {rate:.0f}/s")


def median_bounds(values: list[float]) -> tuple[float, float] | None:
    """Returns the range that holds the true median with a confidence of 95%, whatever the distribution is."""
    count, ordered = len(values), sorted(values)
    # The median is below the value at `rank` only if at most `rank` of the values fell below it.
    ranks = [rank for rank in range(count) if sum(math.comb(count, it) for it in range(rank + 1)) <= 0.025 * 2**count]
    return (ordered[ranks[-1]], ordered[-1 - ranks[-1]]) if ranks else None


def median_interval(values: list[float]) -> str:
    bounds = median_bounds(values)
    return f"{bounds[0]:.2f} to {bounds[1]:.2f}" if bounds else "too few runs"


def row(workload: Workload, side: Side, baseline: Side) -> list[str]:
    rates, base_rates = side.rates[workload.name], baseline.rates[workload.name]
    cells = [workload.name, side.name, f"{statistics.median(rates):,.0f}"]
    if side is baseline:
        return [*cells, "", "", "", ""]
    singles = [rate / base for rate, base in zip(rates, base_rates, strict=True)]
    ratio = statistics.median(singles)
    verdict = "" if side.target is None else f"{side.target}: {'met' if ratio >= side.target else 'MISSED'}"
    return [*cells, f"{ratio:.2f}", median_interval(singles), f"{min(singles):.2f} to {max(singles):.2f}", verdict]


def compare(setting: Setting, baseline: Path | None, *, user_only: bool) -> dict[str, Any]:
    """Returns a table for `report.py`. `baseline` is another program to compare with, such as an earlier release."""
    sides = define_sides(setting, baseline, user_only=user_only)
    for repetition in range(setting.repetitions):
        measure_once(setting, sides, repetition)
    return {
        "title": "A restricted user and TLS beside an open cluster",
        "headings": ["Load", "Cluster", "Commands /s", "Ratio", "95% interval", "Ratio of single runs", "Target"],
        "rows": [row(workload, side, sides[0]) for workload in WORKLOADS for side in sides],
        "notes": f"Medians of {setting.repetitions} runs of {setting.seconds} s, in which the clusters take turns of "
        f"{TURN_SECONDS * 1000:.0f} ms. "
        f'Ratios are to the cluster "{sides[0].name}". TLS covers both clients and peers.',
    }
