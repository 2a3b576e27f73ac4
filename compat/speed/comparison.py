"""Gives two programs the same work in short turns, and finds the loads that have become slower."""

import contextlib
import math
import os
import random
import select
import signal
import statistics
import subprocess
import time
from collections.abc import Callable, Generator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from speed.experiments import Setting, say
from speed.processes import settle
from speed.threads import Stopwatch

REPETITIONS = 9
SECONDS = 1
# The longest wait for background work after a load. Its processor time counts for that load.
SETTLE_SECONDS_MAX = 1
# The time for which one load runs alone. The speed of a virtual machine can change severalfold from one second to the
# next, so only short turns give all clusters the same machine.
TURN_SECONDS = 0.05

# Each step is one turn.
Work = Generator[None, None, None]


@dataclass(frozen=True)
class Side:
    """The servers of one program."""

    address: str
    pids: Sequence[int]
    # What redis-benchmark needs to log in.
    options: Sequence[str] = ()


@dataclass(frozen=True)
class Load:
    name: str
    # Does this many units of work.
    work: Callable[[Side, int], Work]
    # The units of the first run, which shows how many fit into a measurement.
    units_min: int


@dataclass(frozen=True)
class Group:
    """Loads that run one after another on the same servers."""

    start: Callable[[Setting, Path, contextlib.ExitStack], Side]
    loads: Sequence[Load]


@dataclass(frozen=True)
class Cost:
    """The microseconds for one unit of work."""

    elapsed: float
    processor: float


def process_work(command: Sequence[str], turn_seconds: float) -> Work:
    """Runs a program, which is stopped between its turns."""
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as process:
        ended = os.pidfd_open(process.pid)
        try:
            while not select.select([ended], [], [], turn_seconds)[0]:
                process.send_signal(signal.SIGSTOP)
                yield
                process.send_signal(signal.SIGCONT)
            errors = process.communicate()[1]
            if process.returncode != 0:
                raise SystemExit(f"{' '.join(command)[:300]} has failed:\n{errors[-2000:]}")
        finally:
            os.close(ended)
            process.kill()


def repeated_work(step: Callable[[], object], count: int) -> Work:
    deadline = time.monotonic() + TURN_SECONDS
    for _ in range(count):
        if time.monotonic() > deadline:
            yield
            deadline = time.monotonic() + TURN_SECONDS
        step()


def run(load: Load, sides: Sequence[Side], units: int) -> list[Cost]:
    """Lets the sides take turns until each has done its work, and returns their costs."""
    watches = [[Stopwatch(pid) for pid in side.pids] for side in sides]
    seconds = [0.0] * len(sides)
    with contextlib.ExitStack() as cleanup:
        works = {at: cleanup.enter_context(contextlib.closing(load.work(it, units))) for at, it in enumerate(sides)}
        while works:
            # In a fixed order, one side would always follow the same side's background work.
            for at in random.sample(list(works), len(works)):
                began = time.monotonic()
                try:
                    next(works[at])
                except StopIteration:
                    del works[at]
                seconds[at] += time.monotonic() - began
    settle([pid for side in sides for pid in side.pids], SETTLE_SECONDS_MAX)
    used = [sum(watch.microseconds() for watch in of_side) for of_side in watches]
    return [Cost(elapsed * 1e6 / units, processor / units) for elapsed, processor in zip(seconds, used, strict=True)]


def measure_group(setting: Setting, baseline: Path, group: Group) -> dict[str, list[list[Cost]]]:
    """Returns the costs of the baseline and of the program in each run, by load."""
    units: dict[str, int] = {}
    costs: dict[str, list[list[Cost]]] = {}
    for repetition in range(setting.repetitions):
        # The servers are new each time, because the speed of two identical clusters can differ by a tenth.
        with contextlib.ExitStack() as cleanup:
            order = -1 if repetition % 2 else 1
            programs = [baseline.resolve(), setting.program][::order]
            sides = [group.start(setting, program, cleanup) for program in programs][::order]
            settle([pid for side in sides for pid in side.pids], setting.settle_s)
            for load in group.loads:
                if load.name not in units:
                    both_seconds = sum(it.elapsed for it in run(load, sides, load.units_min)) / 1e6
                    units[load.name] = max(load.units_min, round(setting.seconds / both_seconds))
                old, new = pair = run(load, sides, units[load.name])
                costs.setdefault(load.name, []).append(pair)
                say(f"{repetition + 1}: {load.name}: {new.elapsed:,.1f} µs, baseline {old.elapsed:,.1f} µs")
    return costs


def median_bounds(values: list[float]) -> tuple[float, float] | None:
    """Returns the range that holds the true median with a confidence of 95%, whatever the distribution is."""
    count, ordered = len(values), sorted(values)
    # The median is below the value at `rank` only if at most `rank` of the values fell below it.
    ranks = [rank for rank in range(count) if sum(math.comb(count, it) for it in range(rank + 1)) <= 0.025 * 2**count]
    return (ordered[ranks[-1]], ordered[-1 - ranks[-1]]) if ranks else None


def ratio_cells(ratios: list[float]) -> list[str]:
    """Returns the median, its interval, and whether all of that lies on one side of 1."""
    median, bounds = f"{statistics.median(ratios):.2f}", median_bounds(ratios)
    if not bounds:
        return [median, "too few runs", ""]
    low, high = bounds
    return [median, f"{low:.2f} to {high:.2f}", "MORE" if low > 1 else "less" if high < 1 else ""]


def row(name: str, runs: list[list[Cost]]) -> list[str]:
    elapsed = [new.elapsed / old.elapsed for old, new in runs]
    processor = [new.processor / old.processor for old, new in runs]
    microseconds = statistics.median(new.elapsed for _, new in runs)
    return [name, f"{microseconds:,.1f}", *ratio_cells(elapsed), *ratio_cells(processor)]


def measure(setting: Setting, baseline: Path, groups: Sequence[Group], only: str) -> dict[str, Any]:
    """Returns a table for `report.py` of the loads with `only` in their names."""
    chosen = [Group(group.start, [it for it in group.loads if only in it.name]) for group in groups]
    if not any(group.loads for group in chosen):
        names = "; ".join(load.name for group in groups for load in group.loads)
        raise SystemExit(f'no load has "{only}" in its name; there are: {names}')
    costs = [measure_group(setting, baseline, group) for group in chosen if group.loads]
    return {
        "title": "Time for the same work, as a ratio to the baseline's",
        "headings": ["Load", "µs", "Elapsed", "95% interval", "", "Processor", "95% interval", ""],
        "rows": [row(name, runs) for of_group in costs for name, runs in of_group.items()],
        "notes": f"Medians of {setting.repetitions} runs of about {setting.seconds} s, each on new clusters, which "
        f"take turns of {TURN_SECONDS * 1000:.0f} ms or more. Processor time is that of all servers, also while they "
        "wait. About one ratio in fifty is marked MORE by chance, so repeat such a load with --only.",
    }
