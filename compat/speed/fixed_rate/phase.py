"""Runs one phase of a load, and samples the servers every second."""

import contextlib
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from speed.fixed_rate.generator import Data, Generator, percentile
from speed.fixed_rate.systems import IsDone, System

# The default seconds of each scenario. For a background task they are a limit: its phase ends with the task.
SCENARIOS = {"quiet": 20, "steady": 150, "snapshot": 900, "backup": 900, "catch-up": 900}
STRETCH_SECONDS = 10
# A server is idle if it uses less than this in each of several seconds.
IDLE = {"cpu_seconds": 0.1, "disk_written": 1 << 19, "disk_read": 1 << 19}
IDLE_SECONDS, REST_SECONDS_MAX = 3, 300
# The timeline's columns for each server, with the sampled field and its unit.
SERVER_COLUMNS = {
    "written_mb": ("disk_written", 1e6),
    "read_mb": ("disk_read", 1e6),
    "operations": ("disk_operations", 1),
    "cores": ("cpu_seconds", 1),
    "resident_mb": ("resident", 1e6),
    "snapshot": ("snapshot", 1),
}


@dataclass(frozen=True)
class Phase:
    scenario: str
    rate: int = 0
    seconds: int = 0
    pattern: str = "uniform"

    def __str__(self) -> str:
        return f"{self.scenario}-{self.rate}-{self.pattern}" if self.rate else self.scenario


FILL = Phase("fill")


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


class Sampler:
    """Each sample has, for every server, its gauges and the growth of its counters since the previous sample."""

    def __init__(self, system: System) -> None:
        self.system = system
        self.counters = [machine.counters() for machine in system.machines]
        self.samples: list[list[dict[str, float]]] = []

    def take(self) -> list[dict[str, float]]:
        before, self.counters = self.counters, [machine.counters() for machine in self.system.machines]
        sample = [
            {name: value - before[node][name] for name, value in self.counters[node].items()}
            | machine.gauges()
            | {"snapshot": self.system.is_writing_snapshot(node)}
            for node, machine in enumerate(self.system.machines)
        ]
        self.samples.append(sample)
        return sample


def rest(system: System, counters: tuple[str, ...] = tuple(IDLE)) -> None:
    """Waits until the servers have finished their background work."""
    sampler, idle_seconds = Sampler(system), 0
    for second in range(1, REST_SECONDS_MAX + 1):
        time.sleep(1)
        is_busy = any(it["snapshot"] or any(it[name] > IDLE[name] for name in counters) for it in sampler.take())
        idle_seconds = 0 if is_busy else idle_seconds + 1
        if idle_seconds == IDLE_SECONDS:
            say(f"  the servers are idle after {second} s")
            return
    raise SystemExit(f"the servers are still busy after {REST_SECONDS_MAX} s without a load")


class Measurement:
    """The calling thread generates the load. Two more threads take the samples and watch the background task."""

    def __init__(self, system: System, data: Data, phase: Phase) -> None:
        self.system, self.data, self.phase = system, data, phase
        if phase.scenario == "quiet":
            rest(system)
        self.master = system.master()
        self.threads_before = system.machines[self.master].thread_milliseconds()
        tasks = {"snapshot": system.snapshot, "backup": system.backup, "catch-up": system.catch_up}
        self.task: IsDone | None = tasks[phase.scenario]() if phase.scenario in tasks else None
        self.sampler, self.load = Sampler(system), Generator(system.load_port, data)
        self.began_at, self.own_seconds_before = time.time(), time.process_time()
        self.has_ended = threading.Event()

    def run(self, batch_rate: int, timeline: Path) -> dict[str, Any]:
        with contextlib.closing(self.load), ThreadPoolExecutor() as pool:
            sampling, task = pool.submit(self.sample), pool.submit(self.watch_task)

            def is_over(due: float) -> bool:
                return due >= self.phase.seconds or task.done() or sampling.done()

            try:
                if self.phase == FILL:
                    self.load.fill()
                else:
                    self.load.run(self.phase.rate, self.phase.pattern, batch_rate, is_over)
                seconds = self.load.elapsed()
            finally:
                self.has_ended.set()
                wait([sampling])
                self.write_timeline(timeline)
                # The end of a server explains a failure better than the load's own error does.
                sampling.result()
            return self.summary(seconds) | {"is_unfinished": bool(self.task) and not task.result()}

    def watch_task(self) -> bool:
        while not self.has_ended.wait(1):
            if self.task and self.task():
                return True
        return False

    def sample(self) -> None:
        second = 1
        while not self.has_ended.wait(second - self.load.elapsed()):
            self.sampler.take()
            if second % STRETCH_SECONDS == 0:
                waits = [self.load.writer.waits.get(it, {}) for it in range(second - STRETCH_SECONDS, second)]
                writes = sum(sum(it.values()) for it in waits)
                say(f"  {second} s: {writes} writes, median {percentile(waits, 0.5)}, p99 {percentile(waits, 0.99)} ms")
            second += 1
        self.sampler.take()

    def write_timeline(self, path: Path) -> None:
        header = ["utc", "second", "writes", "median_ms", "p99_ms", "longest_ms"]
        rows: list[list[object]] = [
            [*header, *(f"{it.name}_{name}" for it in self.system.machines for name in SERVER_COLUMNS)]
        ]
        for second, sample in enumerate(self.sampler.samples):
            waits = self.load.writer.waits.get(second, {})
            clock = time.strftime("%T", time.gmtime(self.began_at + second))
            costs = [f"{round(it[name] / unit, 2):g}" for it in sample for name, unit in SERVER_COLUMNS.values()]
            rows.append(
                [clock, second, sum(waits.values()), *(percentile([waits], it) or "-" for it in (0.5, 0.99, 1)), *costs]
            )
        path.write_text("".join("\t".join(map(str, row)) + "\n" for row in rows))

    def summary(self, seconds: float) -> dict[str, Any]:
        """The costs are those of the server that was the master when the phase began."""
        own_seconds = time.process_time() - self.own_seconds_before
        waits, machine = list(self.load.writer.waits.values()), self.system.machines[self.master]
        samples = [sample[self.master] for sample in self.sampler.samples]
        client_bytes = sum(sum(it.values()) for it in waits) * self.data.write_bytes()
        starts = range(0, len(waits) - STRETCH_SECONDS + 1, STRETCH_SECONDS)
        stretches = [percentile(waits[start : start + STRETCH_SECONDS], 0.99) for start in starts]
        return {
            "server": self.system.name,
            "data": str(self.data),
            "phase": str(self.phase),
            "seconds": seconds,
            "median_ms": percentile(waits, 0.5),
            "p99_ms": percentile(waits, 0.99),
            "longest_ms": percentile(waits, 1),
            "best_stretch_p99_ms": min(filter(None, stretches), default=None),
            "read_p99_ms": percentile(self.load.reader.waits.values(), 0.99),
            "cores": sum(it["cpu_seconds"] for it in samples) / seconds,
            "process_amplification": sum(it["process_written"] for it in samples) / client_bytes,
            "disk_amplification": sum(it["disk_written"] for it in samples) / client_bytes,
            "space_amplification": samples[-1]["space"] / self.data.total_bytes(),
            "resident_mib": max(it["resident"] for it in samples) / (1 << 20),
            "errors": dict(self.load.writer.errors + self.load.reader.errors),
            "master": machine.name,
            "has_new_master": self.system.master() != self.master,
            "thread_ms": dict((machine.thread_milliseconds() - self.threads_before).most_common()),
            "generator_cores": own_seconds / seconds,
        }
