"""Measures what a restricted user and TLS cost, as ratios to a cluster that has neither."""

import contextlib
import statistics
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from cluster import Cluster
from secure_cluster import USER, SecureCluster
from speed.experiments import KEYS, Setting, say
from speed.load import ArakoonBench, Workload, execute
from speed.processes import settle

WORKLOADS = [
    Workload("GET, 50 clients", "get", 50),
    Workload("GET, 50 clients, pipeline 16", "get", 50, 16),
    Workload("SET, 50 clients", "set", 50),
    Workload("SET, 50 clients, pipeline 16", "set", 50, 16),
]
# The lowest acceptable ratios to the baseline.
USER_TARGET, TLS_TARGET = 0.95, 0.7
# The longest wait before a run, while the previous cluster flushes. It keeps the whole comparison under four minutes.
SETTLE_SECONDS_MAX = 0.5


@dataclass
class Side:
    """One cluster of the comparison, and the rates of its runs by workload."""

    name: str
    cluster: Cluster
    load: ArakoonBench
    target: float | None
    rates: dict[str, list[float]] = field(default_factory=dict)

    def address(self) -> str:
        return str(self.cluster.nodes[self.cluster.master()])

    def measure(self, workload: Workload, errors_allowed: bool) -> float:
        figures = self.load.figures(execute(self.load.command(self.address(), workload)))
        if figures["errors"] and not errors_allowed:
            raise SystemExit(f"{self.name}, {workload.name}: errors {figures['errors']}")
        rate = float(figures["per_second"])
        self.rates.setdefault(workload.name, []).append(rate)
        return rate


def start_sides(setting: Setting, baseline: Path | None, cleanup: contextlib.ExitStack) -> list[Side]:
    """Starts and fills the clusters. The first is the baseline. All get their load from the program under test."""
    sides: list[Side] = []
    shape: dict[str, Any] = {"parent": setting.directory, "engine": setting.engine, "cache": setting.cache}

    def add(name: str, cluster: Cluster, target: float | None = None) -> None:
        cleanup.callback(cluster.stop)
        options: list[str] = []
        if isinstance(cluster, SecureCluster):
            cluster.create_user("~key:*")
            options = ["--user", USER, "--pass", cluster.user_password]
            options += ["--tls", "--cacert", str(cluster.authority)] if cluster.tls else []
        # The warm-up keeps the TLS handshakes out of the measurement.
        warmup = 1 if "--tls" in options else 0
        side = Side(name, cluster, ArakoonBench(setting.program, setting.seconds, warmup, KEYS, options), target)
        ArakoonBench(setting.program, 1, 0, KEYS, [*options, "--clients", "1"]).fill(side.address())
        sides.append(side)

    if baseline:
        add("open, baseline program", Cluster(baseline.resolve(), **shape))
    add("open", Cluster(setting.program, **shape))
    add("restricted user", SecureCluster(setting.program, tls=False, **shape), USER_TARGET)
    add("restricted user, TLS", SecureCluster(setting.program, tls=True, **shape), TLS_TARGET)
    return sides


def row(workload: Workload, side: Side, baseline: Side) -> list[str]:
    rates, base_rates = side.rates[workload.name], baseline.rates[workload.name]
    cells = [workload.name, side.name, f"{statistics.median(rates):,.0f}"]
    if side is baseline:
        return [*cells, "", "", ""]
    ratio = statistics.median(rates) / statistics.median(base_rates)
    singles = [rate / base for rate, base in zip(rates, base_rates, strict=True)]
    verdict = "" if side.target is None else f"{side.target}: {'met' if ratio >= side.target else 'MISSED'}"
    return [*cells, f"{ratio:.2f}", f"{min(singles):.2f} to {max(singles):.2f}", verdict]


def compare(setting: Setting, baseline: Path | None) -> dict[str, Any]:
    """Returns a table for `report.py`. `baseline` is another program to compare with, such as an earlier release."""
    with contextlib.ExitStack() as cleanup:
        sides = start_sides(setting, baseline, cleanup)
        processes: list[Any] = [process for side in sides for process in side.cluster.processes]
        pids = [process.pid for process in processes]
        for repetition in range(setting.repetitions):
            # The order rotates, so that no cluster always runs right after the same one's writes.
            first = repetition % len(sides)
            for workload in WORKLOADS:
                for side in sides[first:] + sides[:first]:
                    settle(pids, SETTLE_SECONDS_MAX)
                    rate = side.measure(workload, setting.errors_allowed)
                    say(f"{repetition + 1}: {workload.name}: {side.name} {rate:.0f}/s")
    return {
        "title": "A restricted user and TLS beside an open cluster",
        "headings": ["Load", "Cluster", "Commands /s", "Ratio", "Ratio of single runs", "Target"],
        "rows": [row(workload, side, sides[0]) for workload in WORKLOADS for side in sides],
        "notes": f"Medians of {setting.repetitions} interleaved runs of {setting.seconds} s. "
        f'Ratios are to the cluster "{sides[0].name}". TLS covers both clients and peers.',
    }
