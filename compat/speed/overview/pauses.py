"""Measures the pause of writes after the loss of the master, while one client writes and one reads."""

import contextlib
import itertools
import random
import signal
import statistics
import threading
import time
from collections.abc import Iterator

from lib import wire
from lib.launcher import Cluster
from speed.experiments import Setting, say
from speed.overview.turns import Findings, Schedule
from speed.report import Table

# How long a direct client waits for a silent node before it tries the next.
SILENCE_TIMEOUT_SECONDS = 0.05
REQUESTS = {
    "writes": (wire.command("SET", "written", 1), b"+OK\r\n"),
    "reads": (wire.command("EXISTS", "no"), b":0\r\n"),
}


class Client(threading.Thread):
    """Repeats one request every millisecond, and tries the next address after each error."""

    def __init__(self, kind: str, addresses: list[str], timeout: float) -> None:
        super().__init__(daemon=True)
        self.kind, self.addresses, self.timeout = kind, addresses, timeout
        self.stopping = threading.Event()
        # When each successful request was sent, and when its reply arrived.
        self.successes: list[tuple[float, float]] = []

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


def pause_of_writes(cluster: Cluster, addresses: list[str], fault: signal.Signals) -> float:
    """Sends `fault` to the master, and returns the pause in ms. The cluster is whole again afterwards."""
    with clients(addresses, SILENCE_TIMEOUT_SECONDS if fault == signal.SIGSTOP else 30) as running:
        time.sleep(random.uniform(1, 1.2))
        seat = cluster.master()
        fault_at = time.monotonic()
        cluster.process(seat).send_signal(fault)
        for client in running:
            client.await_success(fault_at + 0.02)
    pauses_ms = {client.kind: client.pause_ms(fault_at) for client in running}
    say(f"  {fault.name}: " + ", ".join(f"{kind} {ms:.0f} ms" for kind, ms in pauses_ms.items()))
    cluster.kill(seat)
    cluster.start(seat)
    cluster.wait_until_whole(600)
    return pauses_ms["writes"]


def measure(setting: Setting, schedule: Schedule, cleanup: contextlib.ExitStack) -> Findings:
    cluster = setting.arakoon(cache="default")
    cleanup.callback(cluster.stop)
    proxy = cluster.start_proxy()
    cleanup.callback(proxy.stop)
    faults = {
        "`kill -9`": (cluster.nodes, signal.SIGKILL),
        "`kill -9`, through the proxy": ([proxy.address], signal.SIGKILL),
        "Its machine falls silent": (cluster.nodes, signal.SIGSTOP),
    }
    rounds = schedule.repeat(lambda: {name: pause_of_writes(cluster, *how) for name, how in faults.items()})
    rows = []
    for name in faults:
        pauses_ms = [it[name] for it in rounds]
        rows.append([name, len(rounds), f"{statistics.median(pauses_ms):,.0f}", f"{max(pauses_ms):,.0f}"])
    headings = ["Loss of the master", "Failures", "Median, ms", "Longest, ms"]
    return Findings([Table("The time until the next write is acknowledged", headings, rows)])
