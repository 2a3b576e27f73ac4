"""Measures servers in alternating turns.

A turn is one load on one side. A round has a turn for every load and side, so that a slow minute of the machine
affects one turn of each load and not all turns of one. Only whole rounds count.
"""

import math
import statistics
import subprocess
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import TypeVar

from lib.processes import wanted_and_stolen_ticks
from speed.experiments import say
from speed.load import STOLEN_MAX
from speed.overview.sides import Side
from speed.report import Table

# Servers count as idle while they use less than this share of a core together.
IDLE_CORES_MAX = 0.3
SETTLE_STEP_SECONDS, SETTLE_SECONDS_MAX = 0.04, 5
# The modules of the benchmark report their failures with SystemExit.
FAILURES = (SystemExit, OSError, subprocess.SubprocessError)

Round = TypeVar("Round")
# Runs a load on a side for about so many seconds. Returns the operations done, and the seconds that they took.
Work = Callable[[Side, float], tuple[int, float]]


@dataclass
class Findings:
    """The result of one part."""

    tables: list[Table]
    # For the chart: Arakoon's rate as a multiple of another side's, by that side and then by load.
    ratios: dict[str, dict[str, float]] = field(default_factory=dict)


@dataclass
class Schedule:
    """How often and how long a part measures, and how that went."""

    rounds_max: int
    turn_seconds: float
    # No round begins that would end after this time of the monotonic clock.
    deadline: float = math.inf
    completed_rounds: int = 0
    disturbed_turns: int = 0
    failure: str = ""

    def repeat(self, one_round: Callable[[], Round]) -> list[Round]:
        """Returns the completed rounds. A failure after the first one is recorded instead of raised."""
        rounds: list[Round] = []
        began = time.monotonic()
        while len(rounds) < self.rounds_max:
            try:
                rounds.append(one_round())
            except FAILURES as error:
                if not rounds:
                    raise
                self.failure = str(error)
                break
            self.completed_rounds = len(rounds)
            if time.monotonic() + (time.monotonic() - began) / len(rounds) > self.deadline:
                break
        return rounds

    def describe(self) -> str:
        turns = f"medians of {self.completed_rounds} turns" if self.completed_rounds > 1 else "from one turn"
        disturbed = f" Other work disturbed {self.disturbed_turns} of all turns." if self.disturbed_turns else ""
        return f"The rates are {turns} of {self.turn_seconds:g} s.{disturbed}"


@dataclass(frozen=True)
class Turn:
    operations: int
    seconds: float
    # Of each of the side's processes, including the work that they do right after the load.
    processor_seconds: list[float]
    log_entries: int
    is_disturbed: bool

    def rate(self) -> float:
        return self.operations / self.seconds


@dataclass(frozen=True)
class Series:
    """The turns of one load on one side. Costs are means, because a median would hide an occasional flush."""

    turns: list[Turn]

    def rate(self) -> float:
        return statistics.median(turn.rate() for turn in self.turns)

    def per_operation(self, cost: Callable[[Turn], float]) -> float:
        return sum(map(cost, self.turns)) / sum(turn.operations for turn in self.turns)

    def total_us(self) -> float:
        return self.per_operation(lambda turn: 1e6 * sum(turn.processor_seconds))

    def master_us(self) -> float:
        return self.per_operation(lambda turn: 1e6 * turn.processor_seconds[0])

    def log_entries(self) -> float:
        return self.per_operation(lambda turn: turn.log_entries)


def rounded(value: float) -> str:
    """Returns three significant digits, since further ones would be noise."""
    return f"{float(f'{value:.3g}'):,.10g}"


def processor_seconds(pids: Iterable[int]) -> dict[int, float]:
    """Reads each process's CPU clock, which is finer than the ticks in /proc and includes threads that have ended."""
    try:
        # Python lacks clock_getcpuclockid(3). This is the id that it returns on Linux.
        return {pid: time.clock_gettime(~pid << 3 | 2) for pid in pids}
    except OSError:
        raise SystemExit("a server has exited") from None


def settle(pids: set[int]) -> None:
    """Waits until the servers are idle, so that work which one has put off does not slow the next."""
    deadline = time.monotonic() + SETTLE_SECONDS_MAX
    while time.monotonic() < deadline:
        before = sum(processor_seconds(pids).values())
        time.sleep(SETTLE_STEP_SECONDS)
        if sum(processor_seconds(pids).values()) - before < IDLE_CORES_MAX * SETTLE_STEP_SECONDS:
            return


def take_turn(work: Work, side: Side, seconds: float, pids: set[int]) -> Turn:
    entries, before, ticks = side.log_entries(), processor_seconds(pids), wanted_and_stolen_ticks()
    operations, seconds = work(side, seconds)
    if not operations:
        raise SystemExit(f"{side.name} completed no operation")
    wanted, stolen = (now - then for now, then in zip(wanted_and_stolen_ticks(), ticks, strict=True))
    others = sum(now - before[pid] for pid, now in processor_seconds(pids - set(side.pids)).items())
    settle(pids)
    used = [now - before[pid] for pid, now in processor_seconds(side.pids).items()]
    # INFO lags behind the replies for a moment, so it is read last.
    entries = side.log_entries() - entries
    return Turn(operations, seconds, used, entries, others > IDLE_CORES_MAX * seconds or stolen > STOLEN_MAX * wanted)


def in_turns(schedule: Schedule, loads: dict[str, tuple[Work, list[Side]]]) -> dict[str, dict[str, Series]]:
    """Warms up and measures each load on its sides. Returns the turns by the names of the load and the side."""
    pids = {pid for _, sides in loads.values() for side in sides for pid in side.pids}
    say("  warming up")
    for work, sides in loads.values():
        for side in sides:
            work(side, schedule.turn_seconds / 4)
    settle(pids)

    def one_round() -> dict[tuple[str, str], Turn]:
        turns = {}
        for name, (work, sides) in loads.items():
            for side in reversed(sides) if schedule.completed_rounds % 2 else sides:
                turn = take_turn(work, side, schedule.turn_seconds, pids)
                if turn.is_disturbed and schedule.rounds_max > 1:
                    say(f"  other work disturbed {side.name}, so its turn is repeated")
                    turn = take_turn(work, side, schedule.turn_seconds, pids)
                turns[name, side.name] = turn
            rates = "; ".join(f"{side.name} {rounded(turns[name, side.name].rate())}/s" for side in sides)
            say(f"  round {schedule.completed_rounds + 1} of {schedule.rounds_max}: {name}: {rates}")
        return turns

    rounds = schedule.repeat(one_round)
    schedule.disturbed_turns = sum(turn.is_disturbed for turns in rounds for turn in turns.values())
    return {
        name: {side.name: Series([turns[name, side.name] for turns in rounds]) for side in sides}
        for name, (_, sides) in loads.items()
    }
