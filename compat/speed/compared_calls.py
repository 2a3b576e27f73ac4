"""Times the calls of `cliffs.py` on two programs in turns, and lists those that have become slower."""

import random
import statistics
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from lib.launcher import Node
from speed.cliffs import LIMITING, WHOLE_KEY_MICROSECONDS, Case, Data, Progress, Sweep, Timing
from speed.experiments import Setting
from speed.threads import wait_until_quiet

# A call is repeated as long as the ratio of its lowest times is above this. It is listed if that lasts for all runs.
RATIO_MAX = 1.2
# One run is not enough: the first has cold caches, and other work can slow down any of them.
RUNS_MIN, RUNS_MAX = 3, 15
# Every fifth run first waits for background work, such as the deletion of an earlier call's result.
QUIET_EVERY = 5


def time_in_turns(case: Case, sides: Sequence[Data], refused: set[str]) -> list[list[float]]:
    """Returns the microseconds of the baseline and of the program in each run, or nothing if one refuses the call.

    `refused` gets the calls that only the baseline executes.
    """
    runs: list[list[float]] = []
    while len(runs) < RUNS_MIN or (len(runs) < RUNS_MAX and ratio(runs) > RATIO_MAX):
        if len(runs) % QUIET_EVERY == QUIET_EVERY - 1:
            for side in sides:
                wait_until_quiet(side.server.process.pid)
        timings = {at: sides[at].time(case) for at in random.sample(range(len(sides)), len(sides))}
        runs.append([it.microseconds for _, it in sorted(timings.items()) if isinstance(it, Timing)])
        if len(runs[-1]) < len(sides):
            if isinstance(timings[0], Timing):
                refused.add(f"{case.call.command} on the {case.shape.name}")
            return []
    return runs


def lowest(runs: Sequence[Sequence[float]]) -> list[float]:
    return [max(0.1, min(of_side)) for of_side in zip(*runs, strict=True)]


def ratio(runs: Sequence[Sequence[float]]) -> float:
    old, new = lowest(runs)
    return new / old


def measure(setting: Setting, baseline: Path, only: str) -> list[dict[str, Any]]:
    """Returns tables for `report.py`."""
    sweep = Sweep(setting, only)
    first_ratios: dict[str, list[float]] = {shape.name: [] for shape in sweep.shapes}
    reads_whole_key, slower, refused = set(), [], set[str]()
    with Node("Baseline", setting.directory, baseline, setting.engine) as old, sweep.node() as new:
        sides, progress = [Data(it, sweep.shapes) for it in (old, new)], Progress("Both", len(sweep.cases))
        old.restart()
        new.restart()
        for case in sorted(sweep.cases, key=lambda it: (it.shape.is_large, it.call.writes)):
            progress.step()
            pair = case.shape.name, case.call.command
            if pair in reads_whole_key and LIMITING.isdisjoint(case.call.words):
                continue
            if not (runs := time_in_turns(case, sides, refused)):
                continue
            if max(lowest(runs)) > WHOLE_KEY_MICROSECONDS:
                reads_whole_key.add(pair)
            # Only slow-looking calls are repeated, so later runs would make the shape look faster than it is.
            first_ratios[case.shape.name].append(ratio(runs[:RUNS_MIN]))
            if ratio(runs) > RATIO_MAX:
                times = (f"{it:,.1f}" for it in lowest(runs))
                slower.append([str(case.call), case.shape.name, *times, f"{ratio(runs):.2f}"])
    means = [[name, str(len(it)), f"{statistics.geometric_mean(it):.2f}"] for name, it in first_ratios.items() if it]
    return [
        {
            "title": "Processor time of all calls, as a ratio to the baseline's",
            "headings": ["Data", "Calls", "Geometric mean"],
            "rows": means,
            "notes": f"The lowest times of {RUNS_MIN} runs, for all threads of a standalone node. Refused, although "
            f"the baseline executes them: {', '.join(sorted(refused)) or 'none'}.",
        },
        {
            "title": f"Calls that take over {RATIO_MAX} times the processor time of the baseline",
            "headings": ["Call", "Data", "Baseline µs", "Arakoon µs", "Ratio"],
            "rows": slower,
            "notes": f"The lowest times of {RUNS_MAX} runs in turns. Chance lists a few calls, so trust those that a "
            "second sweep lists too.",
        },
    ]
