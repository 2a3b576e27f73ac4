"""Measures `arakoon proxy` beside HAProxy, and a node's own proxy beside its client port."""

import contextlib
import itertools
import random
import signal
import statistics
import subprocess
import time
from typing import Any

from lib.launcher import HAProxy
from lib.processes import cpu_seconds, settle
from speed.experiments import KEYS, Setting, say
from speed.load import BASIC_WORKLOADS, ArakoonBench

# The lowest acceptable ratios to HAProxy, by command.
TARGETS = {"get": 0.8, "set": 0.7}
# The lowest acceptable ratio of the master's own proxy to its client port, without pipelining.
OWN_TARGET = 0.8
SIDES = ["direct", "HAProxy", "proxy"]
# The longest wait before a run, while the clusters flush.
SETTLE_SECONDS_MAX = 3
# The time in which all loads connect, including their TLS handshakes.
WARMUP_SECONDS = 1
# The time for which one load runs alone. The speed of a virtual machine can change severalfold from one second to the
# next, so only short turns give all loads the same machine.
TURN_SECONDS = 0.05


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


def beside_haproxy(setting: Setting) -> dict[str, Any]:
    """Returns a table for `report.py` with the rates of one master: directly, and through each proxy."""
    rates: dict[tuple[str, str], list[float]] = {}
    # The processor time of each proxy for one command, in microseconds.
    costs: dict[tuple[str, str], list[float]] = {}
    with contextlib.ExitStack() as cleanup:
        cluster = setting.arakoon()
        cleanup.callback(cluster.stop)
        proxy = cluster.start_proxy()
        cleanup.callback(proxy.stop)
        load = ArakoonBench(setting.program, setting.seconds, WARMUP_SECONDS, KEYS)
        master = cluster.address()
        load.fill(master)
        haproxy = cleanup.enter_context(HAProxy(setting.directory, master))
        pids = {"HAProxy": haproxy.process.pid, "proxy": proxy.process.pid}
        for repetition, workload in itertools.product(range(setting.repetitions), BASIC_WORKLOADS):
            settle(cluster.pids(), SETTLE_SECONDS_MAX)
            before = {side: cpu_seconds([pid]) for side, pid in pids.items()}
            commands = [load.command(address, workload) for address in [master, haproxy.address, proxy.address]]
            for side, output in zip(SIDES, run_in_turns(commands, setting.seconds), strict=True):
                figures = ArakoonBench.figures(output)
                if figures["errors"] and not setting.errors_allowed:
                    raise SystemExit(f"{side}, {workload.name}: errors {figures['errors']}")
                # Each load has run for an equal share of the time.
                rate = float(figures["per_second"]) * len(SIDES)
                rates.setdefault((workload.name, side), []).append(rate)
                say(f"{repetition + 1}: {workload.name}: {side} {rate:.0f}/s")
                if side in pids:
                    count = max(1, figures["per_second"] * (setting.seconds + WARMUP_SECONDS))
                    used_s = cpu_seconds([pids[side]]) - before[side]
                    costs.setdefault((workload.name, side), []).append(used_s * 1e6 / count)
            if cluster.address() != master:
                raise SystemExit("The master has changed during the run; use a quieter machine.")

    rows = []
    for workload in BASIC_WORKLOADS:
        name, target = workload.name, TARGETS[workload.command]
        singles = [ours / other for ours, other in zip(rates[name, "proxy"], rates[name, "HAProxy"], strict=True)]
        ratio = statistics.median(singles)
        row = [name, *(f"{statistics.median(rates[name, side]):,.0f}" for side in SIDES)]
        row += [f"{ratio:.2f}", f"{min(singles):.2f} to {max(singles):.2f}", verdict(str(target), ratio >= target)]
        rows.append([*row, " and ".join(f"{statistics.median(costs[name, side]):.1f}" for side in pids)])
    return {
        "title": "The proxy beside HAProxy in TCP mode",
        "headings": ["Load", "Direct /s", "HAProxy /s", "Proxy /s", "Ratio", "Single runs", "Target", "Processor µs"],
        "rows": rows,
        "notes": f"Medians of {setting.repetitions} runs of {setting.seconds} s, in which the loads take turns of "
        f"{TURN_SECONDS * 1000:.0f} ms. The ratio is the proxy's to HAProxy. The last column has the processor time "
        "of HAProxy and of the proxy for one command.",
    }


def own_proxy(setting: Setting) -> dict[str, Any]:
    """Returns a table for `report.py` with the rates of the master's client port and of its own proxy."""
    rates: dict[str, list[list[float]]] = {}
    with contextlib.ExitStack() as cleanup:
        cluster = setting.arakoon(own_proxies=True)
        cleanup.callback(cluster.stop)
        load, seat = ArakoonBench(setting.program, setting.seconds, WARMUP_SECONDS, KEYS), cluster.master()
        load.fill(cluster.nodes[seat])
        addresses = [cluster.nodes[seat], cluster.proxies[seat]]
        for repetition, workload in itertools.product(range(setting.repetitions), BASIC_WORKLOADS):
            settle(cluster.pids(), SETTLE_SECONDS_MAX)
            outputs = run_in_turns([load.command(address, workload) for address in addresses], setting.seconds)
            figures = [ArakoonBench.figures(output) for output in outputs]
            if any(it["errors"] for it in figures) and not setting.errors_allowed:
                raise SystemExit(f"{workload.name}: errors {[it['errors'] for it in figures]}")
            # Each load has run for an equal share of the time.
            direct, own = (float(it["per_second"]) * len(addresses) for it in figures)
            rates.setdefault(workload.name, []).append([direct, own, own / direct])
            say(f"{repetition + 1}: {workload.name}: client port {direct:.0f}/s, own proxy {own:.0f}/s")
            if cluster.master() != seat:
                raise SystemExit("The master has changed during the run; use a quieter machine.")
    rows = []
    for workload in BASIC_WORKLOADS:
        direct, own, ratio = (statistics.median(column) for column in zip(*rates[workload.name], strict=True))
        target = verdict(str(OWN_TARGET), ratio >= OWN_TARGET) if workload.pipeline == 1 else ""
        rows.append([workload.name, f"{direct:,.0f}", f"{own:,.0f}", f"{ratio:.2f}", target])
    return {
        "title": "The master's own proxy beside its client port",
        "headings": ["Load", "Client port /s", "Own proxy /s", "Ratio", "Target"],
        "rows": rows,
        "notes": f"Medians of {setting.repetitions} runs of {setting.seconds} s, in which the loads take turns of "
        f"{TURN_SECONDS * 1000:.0f} ms.",
    }


def verdict(target: str, is_met: bool) -> str:
    return f"{target}: {'met' if is_met else 'MISSED'}"
