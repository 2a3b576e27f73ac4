"""Measures `arakoon proxy` beside HAProxy, a node's own proxy, and the pause of a client when the master is killed."""

import contextlib
import itertools
import random
import statistics
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from cluster import Cluster, ask, free_ports
from proxy import Proxy
from speed import wire
from speed.experiments import KEYS, Setting, say
from speed.load import ArakoonBench
from speed.processes import cpu_seconds, install, settle, wait_for
from speed.security import SETTLE_SECONDS_MAX, TURN_SECONDS, WARMUP_SECONDS, WORKLOADS, run_in_turns

# The lowest acceptable ratios to HAProxy, by command.
TARGETS = {"get": 0.8, "set": 0.7}
# How much longer than the election a client of the proxy may wait.
EXTRA_PAUSE_MS_MAX = 100
KILLS_PER_REPETITION = 2
# The lowest acceptable ratio of the master's own proxy to its client port, without pipelining.
OWN_TARGET = 0.8
SIDES = ["direct", "HAProxy", "proxy"]
HAPROXY_CONFIG = """\
global
    maxconn 1000
defaults
    mode tcp
    timeout connect 1s
    timeout client 1h
    timeout server 1h
listen master
    bind {address}
    server master {master}
"""


def start_haproxy(master: str, directory: Path, cleanup: contextlib.ExitStack) -> tuple[str, int]:
    """Returns the address and the process id of an HAProxy in front of `master`."""
    install("haproxy", "haproxy")
    address, config = f"127.0.0.1:{free_ports(1)[0]}", directory / "haproxy.cfg"
    config.write_text(HAPROXY_CONFIG.format(address=address, master=master))
    process = cleanup.enter_context(subprocess.Popen(["haproxy", "-q", "-db", "-f", config]))
    cleanup.callback(process.kill)
    wait_for("HAProxy", lambda: ask(address, "PING") == "+PONG", process)
    return address, process.pid


def start_cluster_and_proxy(setting: Setting, cleanup: contextlib.ExitStack) -> tuple[Any, Proxy]:
    cluster = setting.arakoon()
    cleanup.callback(cluster.stop)
    proxy = Proxy(cluster)
    cleanup.callback(proxy.stop)
    return cluster, proxy


def beside_haproxy(setting: Setting) -> dict[str, Any]:
    """Returns a table for `report.py` with the rates of one master: directly, and through each proxy."""
    rates: dict[tuple[str, str], list[float]] = {}
    # The processor time of each proxy for one command, in microseconds.
    costs: dict[tuple[str, str], list[float]] = {}
    with contextlib.ExitStack() as cleanup:
        cluster, proxy = start_cluster_and_proxy(setting, cleanup)
        load = ArakoonBench(setting.program, setting.seconds, WARMUP_SECONDS, KEYS)
        master = cluster.address()
        load.fill(master)
        haproxy, haproxy_pid = start_haproxy(master, setting.directory, cleanup)
        pids = {"HAProxy": haproxy_pid, "proxy": proxy.process.pid}
        for repetition, workload in itertools.product(range(setting.repetitions), WORKLOADS):
            settle([process.pid for process in cluster.processes], SETTLE_SECONDS_MAX)
            before = {side: cpu_seconds([pid]) for side, pid in pids.items()}
            commands = [load.command(address, workload) for address in [master, haproxy, proxy.address]]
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
    for workload in WORKLOADS:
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
        shape = (setting.program, setting.directory, "500ms", setting.engine, setting.cache)
        cluster: Any = Cluster(*shape, own_proxies=True)
        cleanup.callback(cluster.stop)
        load, seat = ArakoonBench(setting.program, setting.seconds, WARMUP_SECONDS, KEYS), cluster.master()
        load.fill(cluster.nodes[seat])
        addresses = [cluster.nodes[seat], cluster.proxies[seat]]
        for repetition, workload in itertools.product(range(setting.repetitions), WORKLOADS):
            settle([process.pid for process in cluster.processes], SETTLE_SECONDS_MAX)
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
    for workload in WORKLOADS:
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


def count(address: str, key: str, stopping: threading.Event) -> list[float]:
    """Increments a counter on one connection, which must stay exact, and returns the times of the replies."""
    times: list[float] = []
    with wire.connect(address) as connection:
        while not stopping.wait(0.001):
            reply = wire.once(connection, "INCR", key)
            times.append(time.monotonic())
            if reply != b":%d\r\n" % len(times):
                raise SystemExit(f"INCR number {len(times)} got the reply {reply!r}")
    return times


def kill_master(cluster: Cluster) -> tuple[int, float, float]:
    """Kills the master. Returns its seat, the time of the kill, and the time at which another node serves."""
    seat = cluster.master()
    with contextlib.ExitStack() as cleanup:
        others = [cleanup.enter_context(wire.connect(it)) for it in cluster.nodes if it != cluster.nodes[seat]]
        killed_at = time.monotonic()
        cluster.kill(seat)
        while all(wire.once(connection, "AK.PROGRESS") != b":1\r\n" for connection in others):
            if time.monotonic() > killed_at + 30:
                raise SystemExit("No master was elected within 30 s.")
            time.sleep(0.002)
        return seat, killed_at, time.monotonic()


def pauses(setting: Setting) -> dict[str, Any]:
    """Returns a table for `report.py` with the election's time and a client's pause, both for the same kills."""
    elections_ms, pauses_ms = [], []
    with contextlib.ExitStack() as cleanup, ThreadPoolExecutor(1) as pool:
        cluster, proxy = start_cluster_and_proxy(setting, cleanup)
        for number in range(setting.repetitions * KILLS_PER_REPETITION):
            stopping = threading.Event()
            counting = pool.submit(count, proxy.address, f"counter{number}", stopping)
            try:
                time.sleep(random.uniform(0.5, 1))
                seat, killed_at, elected_at = kill_master(cluster)
                time.sleep(0.2)
            finally:
                stopping.set()
            times = counting.result()
            # A reply that was on its way at the kill does not end the pause.
            gaps = [(later - earlier, later) for earlier, later in itertools.pairwise(times) if later > killed_at]
            elections_ms.append((elected_at - killed_at) * 1000)
            pauses_ms.append((max(gaps)[1] - killed_at) * 1000)
            say(f"{number + 1}: kill -9: election {elections_ms[-1]:.0f} ms, pause {pauses_ms[-1]:.0f} ms")
            cluster.start(seat)
            cluster.wait_until_whole()
    extra_ms = [pause - election for pause, election in zip(pauses_ms, elections_ms, strict=True)]
    target = verdict(f"{EXTRA_PAUSE_MS_MAX} ms", max(extra_ms) <= EXTRA_PAUSE_MS_MAX)
    rows = [("Election", elections_ms, ""), ("Pause", pauses_ms, ""), ("Pause beyond the election", extra_ms, target)]
    return {
        "title": "A client of the proxy after kill -9 of the master",
        "headings": ["Time", "Median ms", "Longest ms", "Target"],
        "rows": [[name, f"{statistics.median(ms):.0f}", f"{max(ms):.0f}", note] for name, ms, note in rows],
        "notes": f"{len(pauses_ms)} kills. The election lasts from the kill until another node serves, and the pause "
        "until the client gets its next reply. The client never retries or reconnects, and its counter stayed exact.",
    }
