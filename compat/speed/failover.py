"""Measures the pause after the loss of the master, and what stalls, distance and idleness cost a cluster."""

import contextlib
import itertools
import random
import re
import signal
import statistics
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from cluster import ask
from proxy import Proxy
from speed import wire
from speed.experiments import Setting, say

DATA_MIB = 1024
REPETITIONS = 11
PARTS = ("kill", "memory", "silence", "stall", "distance", "idle")
TARGETS_MS = {"directly": 100, "through the proxy": 130}
STALL_SECONDS = 0.3
ROUND_TRIP_US = 30_000
VALUE_BYTES, VALUES_PER_CALL = 4096, 256
# How long a direct client waits for a silent node before it tries the next.
SILENCE_TIMEOUT_SECONDS = 0.05
REQUESTS = {
    "writes": (wire.command("SET", "written", 1), b"+OK\r\n"),
    "reads": (wire.command("EXISTS", "no"), b":0\r\n"),
}

# A figure's name, its value, and its target if it has one.
Figure = tuple[str, str, str]


class Client(threading.Thread):
    """Repeats one request every millisecond, and tries the next address after each error."""

    def __init__(self, kind: str, addresses: list[str], timeout: float) -> None:
        super().__init__(daemon=True)
        self.kind, self.addresses, self.timeout = kind, addresses, timeout
        self.stopping = threading.Event()
        # When each successful request was sent, and when its reply arrived.
        self.successes: list[tuple[float, float]] = []
        self.errors = 0

    def run(self) -> None:
        request, expected = REQUESTS[self.kind]
        for address in itertools.cycle(self.addresses):
            with contextlib.suppress(OSError), wire.connect(address) as connection:
                connection.settimeout(self.timeout)
                while not self.stopping.wait(0.001):
                    sent_at = time.monotonic()
                    connection.sendall(request)
                    if connection.recv(4096) != expected:
                        break
                    self.successes.append((sent_at, time.monotonic()))
            if self.stopping.wait(0.001):
                return
            self.errors += 1

    def await_success(self, sent_after: float) -> None:
        while not self.successes or self.successes[-1][0] < sent_after:
            if time.monotonic() > sent_after + 60:
                raise SystemExit(f"No {self.kind} have succeeded for 60 s.")
            time.sleep(0.02)

    def pause_ms(self, fault_at: float) -> float:
        """A reply that was on its way at the fault does not end the pause, so the longest gap does."""
        replies = [fault_at, *(replied_at for _, replied_at in self.successes if replied_at > fault_at)]
        _, resumed_at = max((later - earlier, later) for earlier, later in itertools.pairwise(replies))
        return (resumed_at - fault_at) * 1000


@contextlib.contextmanager
def clients(addresses: list[str], timeout: float) -> Iterator[list[Client]]:
    started = [Client(kind, addresses, timeout) for kind in REQUESTS]
    try:
        for client in started:
            client.start()
        for client in started:
            client.await_success(time.monotonic())
        yield started
    finally:
        for client in started:
            client.stopping.set()


def pauses(
    cluster: Any,
    times: int,
    addresses: list[str],
    fault: signal.Signals = signal.SIGKILL,
    prepare: Callable[[], None] = lambda: None,
) -> dict[str, list[float]]:
    """Sends `fault` to the master so many times. Returns the pauses of writes and of reads, in ms."""
    measured: dict[str, list[float]] = {kind: [] for kind in REQUESTS}
    for number in range(times):
        prepare()
        with clients(addresses, SILENCE_TIMEOUT_SECONDS if fault == signal.SIGSTOP else 30) as running:
            time.sleep(random.uniform(1, 1.2))
            seat = cluster.master()
            fault_at = time.monotonic()
            cluster.processes[seat].send_signal(fault)
            for client in running:
                client.await_success(fault_at + 0.02)
        for client in running:
            measured[client.kind].append(client.pause_ms(fault_at))
        say(f"{number + 1}: {fault.name}: " + ", ".join(f"{kind} {ms[-1]:.0f} ms" for kind, ms in measured.items()))
        cluster.kill(seat)
        cluster.start(seat)
        cluster.wait_until_whole(600)
    return measured


def pause_figures(what: str, measured: dict[str, list[float]], target_ms: int | None = None) -> Iterator[Figure]:
    for kind, ms in measured.items():
        median = statistics.median(ms)
        target = f"{target_ms}: {'met' if median <= target_ms else 'MISSED'}" if target_ms else ""
        yield f"{what}: ms without {kind}", f"{median:.0f} ({max(ms):.0f})", target


def after_kills(cluster: Any, times: int) -> Iterator[Figure]:
    proxy = Proxy(cluster)
    try:
        for (way, target_ms), addresses in zip(TARGETS_MS.items(), [cluster.nodes, [proxy.address]], strict=True):
            yield from pause_figures(f"kill -9, {way}", pauses(cluster, times, addresses), target_ms)
    finally:
        proxy.stop()


def with_full_memory(cluster: Any, times: int, data_mib: int) -> Iterator[Figure]:
    """The kernel closes a killed process' connections only after it has freed its memory."""
    keys = range((data_mib << 20) // VALUE_BYTES)
    calls = [keys[first : first + VALUES_PER_CALL] for first in keys[::VALUES_PER_CALL]]
    with wire.connect(cluster.address()) as connection:
        for call in calls:
            wire.exchange(connection, [wire.command("SET", key, random.randbytes(VALUE_BYTES)) for key in call])
    memory_mib: dict[str, list[int]] = {"Rss": [], "AnonHugePages": []}

    def fill_cache() -> None:
        seat = cluster.master()
        with wire.connect(cluster.nodes[seat]) as connection, connection.makefile("rb") as replies:
            for call in calls:
                connection.sendall(wire.command("MGET", *call))
                if (header := replies.readline()) != b"*%d\r\n" % len(call):
                    raise SystemExit(f"MGET got the reply {header!r}")
                replies.read(len(call) * (len(b"$%d\r\n\r\n" % VALUE_BYTES) + VALUE_BYTES))
        text = Path(f"/proc/{cluster.processes[seat].pid}/smaps_rollup").read_text()
        for field, values in memory_mib.items():
            values.append(int(re.findall(rf"^{field}: +(\d+) kB", text, re.MULTILINE)[0]) >> 10)

    yield from pause_figures(f"kill -9 with {data_mib} MiB", pauses(cluster, times, cluster.nodes, prepare=fill_cache))
    resident, huge = (statistics.median(values) for values in memory_mib.values())
    yield "The master's resident MiB then, and those in huge pages", f"{resident:.0f}, {huge:.0f}", ""


def epoch(cluster: Any) -> int:
    return int(re.findall(r"^ballot:(\d+)", ask(cluster.address(), "INFO", "arakoon") or "", re.MULTILINE)[0])


def under_stalls(cluster: Any, times: int, where: str) -> Iterator[Figure]:
    """Stops the master, the replicas and all nodes in turn, after a time without stalls."""
    master, first_epoch = cluster.master(), epoch(cluster)
    replicas = [seat for seat in range(3) if seat != master]
    with clients([cluster.nodes[seat] for seat in [master, *replicas]], 30) as running:
        time.sleep(3)
        for client in running:
            ms = [(replied_at - sent_at) * 1000 for sent_at, replied_at in client.successes]
            slow = statistics.quantiles(ms, n=100)[-1]
            yield f"Steady {client.kind} {where}: p50 and p99 in ms", f"{statistics.median(ms):.2f}, {slow:.2f}", ""
        for _, seats in itertools.product(range(times), [[master], replicas, [master, *replicas]]):
            for action, seconds in [(signal.SIGSTOP, STALL_SECONDS), (signal.SIGCONT, random.uniform(0.7, 0.8))]:
                for seat in seats:
                    cluster.processes[seat].send_signal(action)
                time.sleep(seconds)
    counts = f"{epoch(cluster) - first_epoch}, {sum(client.errors for client in running)}"
    yield f"{3 * times} stalls of {STALL_SECONDS * 1000:.0f} ms {where}: elections, errors", counts, ""


def while_idle(cluster: Any, seconds: int) -> Iterator[Figure]:
    def used_ms() -> float:
        tasks = [task for process in cluster.processes for task in Path(f"/proc/{process.pid}/task").iterdir()]
        return sum(int((task / "schedstat").read_text().split()[0]) for task in tasks) / 1e6

    time.sleep(3)
    before_ms = used_ms()
    time.sleep(seconds)
    yield "Idle: processor ms per second of three nodes", f"{(used_ms() - before_ms) / seconds:.1f}", ""


def measure_part(setting: Setting, program: Path, part: str, data_mib: int) -> list[Figure]:
    times = setting.repetitions
    cluster = setting.arakoon(
        ROUND_TRIP_US // 2 if part == "distance" else 0,
        f"{data_mib * 3 // 2}MiB" if part == "memory" else None,
        program,
    )
    parts: dict[str, Callable[[], Iterator[Figure]]] = {
        "kill": lambda: after_kills(cluster, times),
        "memory": lambda: with_full_memory(cluster, times, data_mib),
        "silence": lambda: pause_figures("Silent master", pauses(cluster, times, cluster.nodes, signal.SIGSTOP)),
        "stall": lambda: under_stalls(cluster, times, "on one machine"),
        "distance": lambda: under_stalls(cluster, times, f"with a round trip of {ROUND_TRIP_US // 1000} ms"),
        "idle": lambda: while_idle(cluster, 4 * setting.seconds),
    }
    try:
        return list(parts[part]())
    finally:
        cluster.stop()


def measure(setting: Setting, data_mib: int, only: str) -> dict[str, Any]:
    """Returns a table for `report.py`, with a column for the baseline if there is one."""
    programs = [setting.program, *([setting.baseline.resolve()] if setting.baseline else [])]
    rows = []
    for part in [only] if only else PARTS:
        sides = [measure_part(setting, program, part, data_mib) for program in programs]
        for figures in zip(*sides, strict=True):
            name, _, target = figures[0]
            rows.append([name, *(value for _, value, _ in figures), target])
    return {
        "title": "Failover, stalls and idleness with the default lease",
        "headings": ["Measurement", *["Arakoon", "Baseline"][: len(programs)], "Target"],
        "rows": rows,
        "notes": "A pause lasts from the signal until a client gets its next reply: the median of "
        f"{setting.repetitions}, and the longest in parentheses. One client writes and one reads, each every "
        "millisecond. A direct client tries the next node after an error, or after "
        f"{SILENCE_TIMEOUT_SECONDS * 1000:.0f} ms if the master is silent.",
    }
