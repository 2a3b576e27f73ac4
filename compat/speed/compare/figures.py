"""The figures of a run, and when one program's are worse than another's."""

import itertools
import statistics
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from speed.compare.driver import Record
from speed.compare.groups.observers import BYSTANDER, LOCAL_BYSTANDER, LOCAL_READER, SHARER, TRANSACTION_READER

# The values by subject, such as a role of clients, and by the name of their `Measure`.
Figures = dict[str, dict[str, float]]


@dataclass(frozen=True)
class Measure:
    """A value is worse than another if it is above `factor` times that one, plus `slack`."""

    name: str
    factor: float
    slack: float
    is_more_better: bool = False

    def excess(self, old: Sequence[float], new: Sequence[float]) -> float:
        """Returns how many times the limit is reached in the mildest pair of runs, or 0 if the values overlap."""
        high, low = (old, new) if self.is_more_better else (new, old)
        if min(high) <= max(low):
            return 0
        return min(one / (self.factor * other + self.slack) for one, other in zip(high, low, strict=True))


OPERATIONS = Measure("operations", 1.25, 5, is_more_better=True)
MEDIAN_WAIT = Measure("median wait in ms", 1.5, 5)
LONGEST_WAIT = Measure("longest wait in ms", 2, 50)
ERRORS = Measure("errors", 2, 10)
HALF_SERVED = Measure("ms until half are served after the fault", 1.5, 250)
ALL_SERVED = Measure("ms until all are served after the fault", 1.5, 500)
ENTRIES = Measure("log entries for each operation", 1.25, 0.03)
LOG_BYTES = Measure("log bytes for each operation", 1.5, 100)
PROCESSOR = Measure("processor µs for each operation", 1.3, 20)
MEMORY = Measure("peak memory in MiB", 1.5, 64)
WRONG = Measure("count", 3, 0.1)
MEASURES = {
    it.name: it
    for it in (
        WRONG,
        LONGEST_WAIT,
        ALL_SERVED,
        HALF_SERVED,
        OPERATIONS,
        MEDIAN_WAIT,
        ERRORS,
        ENTRIES,
        LOG_BYTES,
        PROCESSOR,
        MEMORY,
    )
}
# A run that cannot be completed has only this figure.
FAILED: Figures = {"failed runs": {WRONG.name: 1}}


@dataclass(frozen=True)
class Usage:
    """What the servers have used."""

    processor_seconds: float
    # By the kind of server.
    peak_bytes: Mapping[str, int]
    log_entries: int
    # This is measured only without a fault.
    log_bytes: int


def summarize(records: Mapping[str, Record], usage: Usage, wrong: Mapping[str, int], has_fault: bool) -> Figures:
    figures: Figures = {name: {WRONG.name: count} for name, count in {"failed runs": 0, **wrong}.items()}
    for role, record in records.items():
        figures[role] = {ERRORS.name: record.errors.total()}
        if record.errors:
            print(f"Errors of {role}: {dict(record.errors)}", file=sys.stderr)
        if record.waits:
            figures[role] |= {
                OPERATIONS.name: record.completed,
                MEDIAN_WAIT.name: statistics.median(record.waits) * 1e3,
            }
        if role in (BYSTANDER, LOCAL_BYSTANDER, LOCAL_READER, SHARER, TRANSACTION_READER):
            figures[role][LONGEST_WAIT.name] = max(record.waits) * 1e3
        if record.recoveries:
            figures[role][ALL_SERVED.name] = max(record.recoveries) * 1e3
    figures |= {name: {MEMORY.name: peak / 2**20} for name, peak in usage.peak_bytes.items()}
    if has_fault:
        waits = [it * 1e3 for record in records.values() for it in record.recoveries]
        figures["clients"] = {HALF_SERVED.name: statistics.median(waits)}
    else:
        # A fault would decide these more than the program does.
        operations = max(1, sum(it.completed for it in records.values()))
        entries, microseconds = usage.log_entries / operations, usage.processor_seconds * 1e6 / operations
        figures["servers"] = {
            ENTRIES.name: entries,
            LOG_BYTES.name: usage.log_bytes / operations,
            PROCESSOR.name: microseconds,
        }
    return figures


@dataclass(frozen=True)
class Difference:
    """One figure in each run of both programs."""

    subject: str
    measure: Measure
    old: list[float]
    new: list[float]

    def excess(self) -> float:
        return self.measure.excess(self.old, self.new)

    def __str__(self) -> str:
        old, new = (
            ", ".join(f"{it:,.{0 if it >= 10 or it % 1 == 0 else 2}f}" for it in side) for side in (self.old, self.new)
        )
        return f"{self.subject}, {self.measure.name}: {old} -> {new}"


def differences(old: Sequence[Figures], new: Sequence[Figures]) -> list[Difference]:
    """Returns each figure from the pairs of runs that have it, the gravest kinds first."""
    found = []
    for name, measure in MEASURES.items():
        for subject in dict.fromkeys(itertools.chain(*old)):
            pairs = [pair for pair in zip(old, new, strict=True) if all(name in it.get(subject, {}) for it in pair)]
            if pairs:
                sides = ([it[subject][name] for it in side] for side in zip(*pairs, strict=True))
                found.append(Difference(subject, measure, *sides))
    return found
