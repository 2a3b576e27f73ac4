"""One run: one thread sends the load, and another takes samples.

The main thread causes the faults, because a node ends with the thread that has started it.
"""

import contextlib
import math
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from lib.cluster import ask
from speed.fixed_rate.generator import Connection, Waits, exchange, percentile
from speed.fixed_rate.machine import poll
from speed.fixed_rate.main import cell
from speed.fixed_rate.phase import STRETCH_SECONDS, say
from speed.fixed_rate.systems import IsDone, System
from speed.mixed.application import COUNTER, SCRIPT, Traffic
from speed.mixed.usage import (
    Meter,
    Usage,
    apply_share,
    describe_reads,
    describe_resources,
    describe_writes,
    signs_of_waits,
    total,
)

CONNECTIONS = 64
# The seconds of a run count from the start of its warm-up.
WARM_UP_SECONDS = 10
# The fractions of the measured time at which the faults are due.
SNAPSHOT_AT, KILL_AT, LOSS_AT = 0.15, 0.4, 0.75
DOWN_SECONDS, CATCH_UP_SECONDS_MAX = 3, 300
# A longer wait ends the run, because the backlog would only grow.
WAIT_SECONDS_MAX = 15
# A node with less free space than this may write additional snapshots.
FREE_GIB_MIN = 0.5
FRACTIONS = {"median": 0.5, "p99": 0.99, "longest": 1}
HALF_MINUTE, P99_MS_MAX = 30, 50
PHASES_WITHOUT_FAULT = {"steady", "snapshot"}


@dataclass(frozen=True)
class Sample:
    """One second. `absent` is the node that restarts or catches up."""

    phase: str
    nodes: list[Usage]
    absent: int | None


class Run:
    def __init__(self, system: System, traffic: Traffic, seconds: int, has_faults: bool) -> None:
        self.system, self.traffic, self.seconds, self.has_faults = system, traffic, seconds, has_faults
        self.samples: list[Sample] = []
        self.waits: defaultdict[int, Waits] = defaultdict(lambda: defaultdict(int))
        self.send_delays: Waits = defaultdict(int)
        self.errors: Counter[str] = Counter()
        self.scripts, self.killed_at, self.is_catching_up = 0, math.inf, False
        self.absent: int | None = None
        self.has_ended = threading.Event()
        self.began = time.monotonic()

    def elapsed(self) -> float:
        return time.monotonic() - self.began

    def run(self) -> None:
        with contextlib.ExitStack() as cleanup, ThreadPoolExecutor() as pool:
            connections = [Connection(self.system.load_port) for _ in range(CONNECTIONS)]
            for connection in connections:
                cleanup.enter_context(connection.socket)
                connection.began, connection.waits, connection.errors = self.began, self.waits, self.errors
            tasks = [pool.submit(self.sample), pool.submit(self.send, connections)]
            for task in tasks:
                task.add_done_callback(lambda _: self.has_ended.set())
            try:
                self.cause_faults()
            except (SystemExit, OSError) as error:
                self.errors[str(error)] += 1
            finally:
                self.has_ended.set()
        self.errors.update(str(task.exception()) for task in tasks if task.exception())
        counter = ask(f"127.0.0.1:{self.system.load_port}", "GET", COUNTER.decode(), timeout=30)
        if counter != str(self.scripts):
            self.errors[f"the counter is {counter} after {self.scripts} scripts"] += 1

    def send(self, idle: list[Connection]) -> None:
        """A request takes an idle connection, or else queues on the one with the fewest requests."""
        busy: list[Connection] = []
        for due, commands in self.traffic.requests():
            while True:
                exchange(busy, max(0, due - self.elapsed()))
                idle += [connection for connection in busy if not connection.pending]
                busy = [connection for connection in busy if connection.pending]
                if self.elapsed() >= due:
                    break
            if self.has_ended.is_set():
                break
            if any(due - connection.pending[0][0] > WAIT_SECONDS_MAX for connection in busy):
                self.errors[f"a request has waited {WAIT_SECONDS_MAX} s: the servers do not keep up"] += 1
                self.has_ended.set()
                break
            if idle:
                busy.append(idle.pop())
            self.send_delays[round((self.elapsed() - due) * 1000, 1)] += len(commands)
            min(busy, key=lambda connection: len(connection.pending)).submit(commands, due)
            self.scripts += sum(SCRIPT in command for command in commands)
        while any(connection.pending for connection in busy):
            exchange(busy, 1)

    def pause(self, seconds: float) -> None:
        """Fails if a server or the load has ended."""
        has_ended = self.has_ended.wait(seconds)
        for machine in self.system.machines:
            machine.pid()
        if has_ended:
            raise SystemExit("the load has ended early")

    def wait_until(self, fraction: float) -> None:
        while (left := WARM_UP_SECONDS + round(fraction * self.seconds) - self.elapsed()) > 0:
            self.pause(min(1, left))

    def wait_for_node(self, node: int, has_caught_up: IsDone) -> None:
        def is_back() -> bool:
            self.pause(0.5)
            return has_caught_up()

        event = f"{self.system.machines[node].name} has caught up"
        poll(event, is_back, CATCH_UP_SECONDS_MAX)
        self.absent, self.is_catching_up = None, False
        self.announce(event)

    def announce(self, event: str) -> None:
        say(f"{self.elapsed():.0f} s: {event}")

    def cause_faults(self) -> None:
        """Returns when the run is over."""
        system, machines = self.system, self.system.machines
        if len(machines) > 1 and self.has_faults:
            self.wait_until(SNAPSHOT_AT)
            self.announce("a snapshot is requested")
            system.snapshot()
            self.wait_until(KILL_AT)
            # The kill delays the requests that are under way, so they should belong to its second.
            self.pause(0.5)
            self.absent = master = system.master()
            self.killed_at = int(self.elapsed())
            self.announce(f"the master {machines[master].name} is killed")
            machines[master].stop()
            time.sleep(DOWN_SECONDS)
            machines[master].start()
            self.wait_for_node(master, lambda: system.has_caught_up(master))
            self.wait_until(LOSS_AT)
            self.absent, self.is_catching_up = system.replica(), True
            self.announce(f"{machines[self.absent].name} loses its data")
            self.wait_for_node(self.absent, system.catch_up())
        self.wait_until(1)

    def phase(self, second: int) -> str:
        if second < WARM_UP_SECONDS:
            return "warm-up"
        if 0 <= second - self.killed_at < 10:
            return "10 s after the kill"
        if self.is_catching_up:
            return "catch-up"
        if 10 <= second - self.killed_at < 40:
            return "the following 30 s"
        return "snapshot" if any(map(self.system.is_writing_snapshot, self.present())) else "steady"

    def present(self) -> list[int]:
        return [node for node in range(len(self.system.machines)) if node != self.absent]

    def sample(self) -> None:
        meters = [Meter(machine) for machine in self.system.machines]
        while not self.has_ended.is_set():
            second, absent = len(self.samples), self.absent
            time.sleep(max(0, second + 1 - self.elapsed()))
            nodes = [meter.take() for meter in meters]
            self.samples.append(Sample(self.phase(second), nodes, self.absent if absent is None else absent))
            if len(self.samples) % STRETCH_SECONDS == 0:
                say(self.describe(range(len(self.samples))[-STRETCH_SECONDS:], self.stages()))

    def stages(self) -> dict[int, str]:
        """Returns the mean times of a write's stages in the last ten seconds, and the expired keys, by node."""
        texts = {}
        for node in self.present():
            if stages := self.system.info(node, "arakoon").get("write_stages_us"):
                pairs = (stage.split("=") for stage in stages.split(","))
                times = ", ".join(f"{name} {int(us) / 1000:.1f}" for name, us in pairs)
                texts[node] = f"; ms: {times}; {self.system.info(node, 'stats').get('expired_keys')} expired so far"
        return texts

    def usage(self, node: int, seconds: Iterable[int]) -> Usage:
        return total(self.samples[second].nodes[node] for second in seconds)

    def figures(self, seconds: Iterable[int]) -> dict[str, str]:
        seconds = list(seconds)
        waits, usage = [self.waits.get(second, {}) for second in seconds], self.usage(0, seconds)
        return {
            "replies": f"{sum(sum(part.values()) for part in waits):,}",
            **{f"{name} ms": cell(percentile(waits, fraction)) or "-" for name, fraction in FRACTIONS.items()},
            "processors": f"{usage['processors'] / usage['seconds']:.0%}",
        }

    def describe(self, seconds: range, notes: dict[int, str]) -> str:
        phases = ", ".join(dict.fromkeys(self.samples[second].phase for second in seconds))
        figures = ", ".join(f"{name} {text}" for name, text in self.figures(seconds).items())
        lines = [f"{seconds.start} to {seconds.stop} s ({phases}): {figures}"]
        for node, machine in enumerate(self.system.machines):
            usage = self.usage(node, seconds)
            lines += [
                f"  {machine.name} {describe_resources(usage)}",
                f"     {describe_writes(usage)}",
                f"     {describe_reads(usage)}{notes.get(node, '')}",
            ]
        return "\n".join(lines)

    def write_timeline(self, path: Path) -> None:
        path.write_text("".join(self.describe(range(at, at + 1), {}) + "\n" for at in range(len(self.samples))))

    def half_minutes(self, measured: range) -> list[str]:
        """Returns a table of the half minutes, and the worst of those without a fault."""
        rows, p99s = [], []
        for start in measured[::HALF_MINUTE]:
            seconds = range(start, min(start + HALF_MINUTE, measured.stop))
            phases = dict.fromkeys(self.samples[second].phase for second in seconds)
            usages = [self.usage(node, seconds) for node in range(len(self.system.machines))]
            signs = [signs_of_waits(usage) for usage in usages]
            row = {"from second": str(start), "phases": ", ".join(phases), **self.figures(seconds)}
            row["disks"] = " ".join(f"{usage['busy'] / usage['seconds']:.0%}" for usage in usages)
            for name in ("snapshot", "flush"):
                row[f"{name} writes, MB"] = " ".join(f"{usage[f'wrote {name}'] / 1e6:.0f}" for usage in usages)
            rows.append(row | {name: " ".join(f"{node[name]:.1f}" for node in signs) for name in signs[0]})
            p99 = percentile([self.waits.get(second, {}) for second in seconds], 0.99)
            if p99 is not None and len(seconds) == HALF_MINUTE and phases.keys() <= PHASES_WITHOUT_FAULT:
                p99s.append(p99)
        table: list[Iterable[str]] = [rows[0], ["---"] * len(rows[0]), *(row.values() for row in rows)]
        verdict = "No whole half minute was without a fault."
        if p99s:
            missed = sum(p99 > P99_MS_MAX for p99 in p99s)
            verdict = (
                f"Of {len(p99s)} half minutes without a fault, {missed} had a p99 above {P99_MS_MAX} ms. "
                f"The highest was {cell(max(p99s))} ms."
            )
        return [*(f"| {' | '.join(cells)} |" for cells in table), "", verdict]

    def report(self) -> str:
        measured, nodes = range(WARM_UP_SECONDS, len(self.samples)), range(len(self.system.machines))
        if not measured:
            return "The run ended during its warm-up."
        phases = {"all": list(measured)}
        for second in measured:
            phases.setdefault(self.samples[second].phase, []).append(second)
        lines = [
            "| Phase | Seconds | Commands | Median, ms | p99 | Longest | Processors | Disks |",
            "|---" + "|---:" * 7 + "|",
        ]
        for phase, seconds in phases.items():
            usages = [self.usage(node, seconds) for node in nodes]
            disks = " ".join(f"{usage['busy'] / usage['seconds']:.0%}" for usage in usages)
            cells = [phase, f"{usages[0]['seconds']:.0f}", *self.figures(seconds).values(), disks]
            lines.append(f"| {' | '.join(cells)} |")
        notes = {}
        for node in nodes:
            share = apply_share(self.usage(node, (at for at in measured if self.samples[at].absent != node)))
            if share is not None:
                notes[node] = f"; the apply thread made {share:.1%} of the reads for commands"
        delay = (
            f"The generator sent 99% of the commands within {percentile([self.send_delays], 0.99)} ms of their time."
        )
        verdict = (
            "The run has failed." if self.errors else f"No command failed, and {self.scripts:,} scripts ran once each."
        )
        used_bytes = max(usage["space_seconds"] / usage["seconds"] for sample in self.samples for usage in sample.nodes)
        if self.system.machines[0].limits.disk_gib - used_bytes / 2**30 < FREE_GIB_MIN:
            verdict += " A disk was nearly full, which adds background work; raise --disk-gib."
        return "\n".join([*lines, "", *self.half_minutes(measured), "", self.describe(measured, notes), delay, verdict])
