"""Samples what the servers use, through restarts and with threads that end, and describes it."""

import contextlib
import os
import time
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path

from lib.processes import TICKS_PER_SECOND, wanted_and_stolen_ticks
from speed.fixed_rate.machine import Machine

# Amounts by name. Those of threads are "read NAME" and "wrote NAME" in bytes, and "ran NAME" and "runnable NAME" in
# seconds.
Usage = defaultdict[str, float]
COMMAND_THREADS = ("apply", "load-ahead", "load", "io")
BACKGROUND_THREADS = ("snapshot", "flush", "check", "housekeeping", "read")


def total(parts: Iterable[Usage]) -> Usage:
    result: Usage = defaultdict(float)
    for part in parts:
        for name, amount in part.items():
            result[name] += amount
    return result


def read(path: str) -> str:
    with open(path, "rb", 0) as file:
        return file.read(1000).decode()


def disk_bytes(task: str, direction: str) -> int:
    return int(read(f"{task}/io").partition(f"\n{direction}_bytes:")[2].split()[0])


class Meter:
    def __init__(self, machine: Machine) -> None:
        self.machine = machine
        self.last: dict[tuple[str, str], float] = {}
        self.take()

    def growth(self, source: str, name: str, value: float) -> float:
        before, self.last[source, name] = self.last.get((source, name), 0), value
        return value - before

    def take(self) -> Usage:
        """Returns what was used since the last call."""
        processors = wanted_and_stolen_ticks()[0] / TICKS_PER_SECOND / (os.cpu_count() or 1)
        counters = {"seconds": time.monotonic(), "processors": processors}
        counters |= self.machine.disk_usage() | self.machine.disk_counters()
        usage = defaultdict(float, {name: self.growth("", name, value) for name, value in counters.items()})
        usage["space_seconds"] = self.machine.used_bytes() * usage["seconds"]
        if process := self.machine.process:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                self.add_process(f"/proc/{process.pid}", usage)
        return usage

    def add_process(self, process: str, usage: Usage) -> None:
        for task in map(str, Path(process, "task").iterdir()):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                ran_ns, runnable_ns, _ = map(int, read(f"{task}/schedstat").split())
                if ran := self.growth(task, "ran", ran_ns / 1e9):
                    name = read(f"{task}/comm").rstrip("0123456789 -\n")
                    usage[f"ran {name}"] += ran
                    usage[f"runnable {name}"] += self.growth(task, "runnable", runnable_ns / 1e9)
                    usage[f"read {name}"] += self.growth(task, "read", disk_bytes(task, "read"))
                    usage[f"wrote {name}"] += self.growth(task, "wrote", disk_bytes(task, "write"))
        # The counter of a process includes its threads that have ended.
        all_bytes = self.growth(process, "read", disk_bytes(process, "read"))
        usage["read ended"] = all_bytes - sum(by_thread(usage, "read").values())
        usage["resident_seconds"] = (
            int(read(f"{process}/statm").split()[1]) * os.sysconf("SC_PAGESIZE") * usage["seconds"]
        )


def by_thread(usage: Usage, kind: str) -> dict[str, float]:
    """The largest amount is first."""
    names = sorted((name for name in usage if name.startswith(f"{kind} ")), key=lambda name: -usage[name])
    return {name.partition(" ")[2]: usage[name] for name in names}


def describe_resources(usage: Usage) -> str:
    mean = defaultdict(float, {name: amount / usage["seconds"] for name, amount in usage.items()})
    return (
        f"disk {mean['busy']:.0%} (operations {mean['operations']:.0%}, bytes {mean['bytes']:.0%}), "
        f"{mean['disk_reads']:.0f} reads/s of {usage['disk_read_ms'] / max(1, usage['disk_reads']):.1f} ms, "
        f"writes {mean['disk_written'] / 1e6:.0f} MB/s, holds {mean['space_seconds'] / 1e9:.1f} GB; "
        f"{mean['resident_seconds'] / 2**20:.0f} MiB resident; {sum(by_thread(mean, 'ran').values()):.2f} cores"
        + (f" (apply {mean['ran apply']:.2f}, runnable {mean['runnable apply']:.2f})" if mean["ran apply"] else "")
    )


def describe_reads(usage: Usage) -> str:
    reads = {name: f"{name} {amount / 1e6:.1f}" for name, amount in by_thread(usage, "read").items() if amount >= 5e4}
    commands = ", ".join(text for name, text in reads.items() if name in COMMAND_THREADS)
    others = ", ".join(text for name, text in reads.items() if name not in COMMAND_THREADS)
    return "MB read: " + (" | ".join(filter(None, [commands, others])) or "none")


def describe_writes(usage: Usage) -> str:
    writes = (f"{name} {amount / 1e6:.1f}" for name, amount in by_thread(usage, "wrote").items() if amount >= 5e4)
    return "MB written: " + (", ".join(writes) or "none")


def signs_of_waits(usage: Usage) -> dict[str, float]:
    """Returns a figure for each resource, which grows when commands wait for it."""
    runnable = sum(amount for name, amount in by_thread(usage, "runnable").items() if name not in BACKGROUND_THREADS)
    return {
        "processor: runnable, ms/s": 1000 * runnable / usage["seconds"],
        "disk: ms a read": usage["disk_read_ms"] / max(1, usage["disk_reads"]),
        "ms a write": usage["disk_write_ms"] / max(1, usage["disk_writes"]),
        "page cache: misses, MB/s": sum(usage[f"read {name}"] for name in COMMAND_THREADS) / 1e6 / usage["seconds"],
    }


def apply_share(usage: Usage) -> float | None:
    """Returns the apply thread's share of the bytes read for commands, if there are any."""
    commands = sum(usage[f"read {name}"] for name in COMMAND_THREADS)
    return usage["read apply"] / commands if commands else None
