"""Measures the pause of writes after the loss of the master, in the way of `--failover`."""

import signal
import statistics
from contextlib import ExitStack

from proxy import Proxy
from speed.experiments import Setting
from speed.failover import pauses
from speed.overview.turns import Findings, Schedule
from speed.report import Table


def measure(setting: Setting, schedule: Schedule, cleanup: ExitStack) -> Findings:
    cluster = setting.arakoon(cache="default")
    cleanup.callback(cluster.stop)
    proxy = Proxy(cluster)
    cleanup.callback(proxy.stop)
    faults = {
        "`kill -9`": (cluster.nodes, signal.SIGKILL),
        "`kill -9`, through the proxy": ([proxy.address], signal.SIGKILL),
        "Its machine falls silent": (cluster.nodes, signal.SIGSTOP),
    }
    rounds = schedule.repeat(lambda: {name: pauses(cluster, 1, *how)["writes"][0] for name, how in faults.items()})
    rows = []
    for name in faults:
        pauses_ms = [it[name] for it in rounds]
        rows.append([name, len(rounds), f"{statistics.median(pauses_ms):,.0f}", f"{max(pauses_ms):,.0f}"])
    headings = ["Loss of the master", "Failures", "Median, ms", "Longest, ms"]
    return Findings([Table("The time until the next write is acknowledged", headings, rows)])
