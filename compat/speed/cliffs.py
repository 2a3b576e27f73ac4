"""Searches for commands that take far more processor time than in Redis."""

import itertools
import random
import textwrap
import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from lib.launcher import Node, Redis, Server
from lib.pipelined import Command, Error
from speed.calls import MANY, TWIN, Call, fields, generate
from speed.experiments import Setting, say
from speed.shapes import CALLS_MAX, CONSUMERS, KEY, KEYSPACE, SHAPES, Shape, member
from speed.threads import Stopwatch, wait_until_quiet

FACTOR_MAX = 10
MICROSECONDS_MAX = 100
# A pipeline has as many calls as fit into this time.
PIPELINE_MICROSECONDS = 10_000
# Reads need no keys of their own, so their pipelines are longer. That spreads the fixed cost of a request further.
READS_MAX = 100
# A suspected cliff is measured up to this many more times, and the lowest time counts.
REPETITIONS = 2
# If its simplest form takes Redis this long, a command reads the whole key. Its other forms are then tried only if they
# have one of these words.
WHOLE_KEY_MICROSECONDS = 3000
LIMITING = {"COUNT", "LIMIT", "{small}", MANY, TWIN}
# The most elements that `MANY` stands for.
MANY_MAX = 6000
# Every second call of these commands undoes the one before it, so that they can be pipelined on one large key.
REVERSIBLE = {"RENAME", "RENAMENX"}
# A large key is restored when its size has changed by this fraction.
CHANGE_MAX = 0.05
# The value of `db` in `calls.py`, to which MOVE and COPY write.
OTHER_DATABASE = 3
PROGRESS_SECONDS = 10


@dataclass(frozen=True)
class Case:
    shape: Shape
    call: Call


@dataclass(frozen=True)
class Timing:
    microseconds: float
    # Whether one call changes a large key so much that a second would measure something else.
    destroys: bool = False


def small_shape(shape: Shape) -> Shape:
    return next(it for it in SHAPES if it.groups == shape.groups)


def applies(call: Call, shape: Shape) -> bool:
    return call.group in shape.groups if call.group else KEYSPACE not in shape.groups


def size_in(reply: Any) -> int:
    """Returns the size in a reply to a command of `Shape.size`. That of XINFO GROUPS counts pending entries."""
    if isinstance(reply, list):
        return sum(fields(group)["pending"] for group in reply)
    return reply if isinstance(reply, int) else 0


class Data:
    """The shapes on one server, which calls may change and which are then restored."""

    def __init__(self, server: Server, shapes: Iterable[Shape]) -> None:
        self.server = server
        self.serials = itertools.count(1)
        self.choices = random.Random(0)
        self.shapes: list[Shape] = []
        self.sizes: dict[str, int] = {}
        self.full_sizes: dict[str, int] = {}
        for shape in shapes:
            self.create(shape)
        server.client.call("SET", "dumped", 1)
        self.dump: bytes = server.client.call("DUMP", "dumped")

    def select(self, shape: Shape) -> None:
        self.server.client.call("SELECT", shape.database)

    def create(self, shape: Shape) -> None:
        """Creates a shape, unless the server lacks its type, as Redis without modules lacks JSON."""
        self.select(shape)
        first, *rest = shape.fill(shape.elements, shape.original())
        if isinstance(self.server.client.send([first])[0], Error) and isinstance(self.server, Redis):
            return
        self.server.client.run(rest)
        self.shapes.append(shape)
        self.restore(shape, shape.keys())
        self.sizes[shape.name] = self.full_sizes[shape.name] = self.size(shape)

    def size(self, shape: Shape) -> int:
        commands = [[shape.keys()[0] if word == KEY else word for word in words] for words in shape.size]
        return sum(map(size_in, self.server.client.send(commands)))

    def restore(self, shape: Shape, keys: Sequence[str]) -> None:
        if KEYSPACE not in shape.groups:
            copied = self.server.client.run(["COPY", shape.original(), key, "REPLACE"] for key in keys)
            if 0 in copied:
                raise SystemExit(f"{self.server.name} has no data for the {shape.name}")

    def commands(self, case: Case, count: int) -> list[Command]:
        shape = case.shape
        commands: list[Command] = []
        for at, key in zip(range(count), itertools.cycle(shape.keys())):
            number = self.choices.randint(1, shape.elements - 2)
            values = {"n": number, "m": number + 2, "consumer": number % CONSUMERS, "serial": next(self.serials)}
            keys = {"key": key, "new": f"new:{at}", "small": small_shape(shape).keys()[-1]}
            if case.call.command in REVERSIBLE and at % 2:
                keys |= {"key": f"new:{at - 1}", "new": shape.keys()[(at - 1) % len(shape.keys())]}
            command: list[Any] = []
            for word in case.call.words:
                if word == MANY:
                    chosen = self.choices.sample(range(1, shape.elements + 1), min(MANY_MAX, shape.elements))
                    command += map(member, chosen)
                elif word == "{dump}":
                    command.append(self.dump)
                else:
                    command.append(word.format(**values, **keys, elements=shape.elements, twin=shape.original()))
            commands.append(command)
        return commands

    def clean_up(self, case: Case, count: int) -> bool:
        """Undoes the writes of this many calls where they matter, and returns whether they destroyed a large key."""
        shape, client = case.shape, self.server.client
        if not case.call.writes:
            return False
        cleaning: list[Command] = [["DEL", *(f"new:{at}" for at in range(count))]]
        if case.call.command in ("MOVE", "COPY"):
            cleaning += [["SELECT", OTHER_DATABASE], ["FLUSHDB"], ["SELECT", shape.database]]
        client.run(cleaning)
        if "{small}" in case.call.words:
            self.restore(small_shape(shape), small_shape(shape).keys()[-1:])
        if not shape.size:
            self.restore(shape, shape.keys()[:count])
            return False
        before, full, size = self.sizes[shape.name], self.full_sizes[shape.name], self.size(shape)
        self.sizes[shape.name] = size
        if abs(size - full) > CHANGE_MAX * full:
            self.restore(shape, shape.keys())
            self.sizes[shape.name] = full
        return abs(size - before) > CHANGE_MAX * full

    def send(self, case: Case, count: int) -> Timing | Error:
        count += count % 2 if case.call.command in REVERSIBLE else 0
        commands = self.commands(case, count)
        watch = Stopwatch(self.server.process.pid)
        try:
            replies = self.server.client.send(commands)
        except TimeoutError:
            call = " ".join(case.call.words)
            raise SystemExit(f"{self.server.name} has not answered {call} on the {case.shape.name}") from None
        microseconds = watch.microseconds() / count
        destroys = self.clean_up(case, count)
        return next((it for it in replies if isinstance(it, Error)), Timing(microseconds, destroys))

    def is_valid(self, case: Case) -> bool:
        self.select(case.shape)
        [reply] = self.server.client.send(self.commands(case, 1))
        self.clean_up(case, 1)
        return not isinstance(reply, Error)

    def time(self, case: Case) -> Timing | Error:
        """Times one call, and then a pipeline unless that call was slow or destructive."""
        self.select(case.shape)
        calls_max = CALLS_MAX if case.call.writes else READS_MAX
        if not case.shape.is_large:
            return self.send(case, calls_max)
        single = self.send(case, 1)
        if isinstance(single, Error) or single.destroys or single.microseconds > PIPELINE_MICROSECONDS / 2:
            return single
        many = self.send(case, min(calls_max, int(PIPELINE_MICROSECONDS / max(1, single.microseconds))))
        return single if isinstance(many, Error) else Timing(many.microseconds)


class Progress:
    def __init__(self, name: str, total: int) -> None:
        self.name, self.total, self.done, self.shown = name, total, 0, time.monotonic()

    def step(self) -> None:
        self.done += 1
        if time.monotonic() > self.shown + PROGRESS_SECONDS:
            self.shown = time.monotonic()
            say(f"{self.name}: {self.done:,} of {self.total:,} cases")


class Sweep:
    """The cases whose description contains `only`, and their times on both servers."""

    def __init__(self, setting: Setting, only: str) -> None:
        self.setting = setting
        self.theirs: dict[tuple[str, Call], Timing | Error] = {}
        self.ours: dict[tuple[str, Call], Timing | Error] = {}
        with self.node() as node:
            calls, self.left_out = generate(node.client)
            cases = [Case(shape, call) for shape in SHAPES for call in calls if applies(call, shape)]
            cases = [it for it in cases if only.lower() in f"{it.call.command} on {it.shape.name}".lower()]
            if not cases:
                raise SystemExit(f'no case has "{only}" in its name, such as "GETBIT on string of 4 MiB"')
            # A call is valid if it succeeds on the small shape of its group. Large shapes are compared with that too.
            small = {(small_shape(it.shape).name, it.call): Case(small_shape(it.shape), it.call) for it in cases}
            data = Data(node, [it for it in SHAPES if not it.is_large])
            valid = {name: case for name, case in small.items() if data.is_valid(case)}
        large = [it for it in cases if it.shape.is_large and (small_shape(it.shape).name, it.call) in valid]
        self.cases = [*valid.values(), *large]
        self.invalid = sorted({it.call.command for it in cases} - {it.call.command for it in self.cases})
        self.shapes = [shape for shape in SHAPES if any(it.shape is shape for it in self.cases)]

    def node(self) -> Node:
        return Node("Arakoon", self.setting.directory, self.setting.program, self.setting.engine)

    def time_redis(self) -> str:
        """Times the cases, drops those that would only read a whole key once more, and returns Redis' version."""
        with Redis(self.setting.directory) as redis:
            data, progress = Data(redis, self.shapes), Progress("Redis", len(self.cases))
            reads_whole_key: dict[tuple[str, str], bool] = {}
            kept = []
            for case in self.cases:
                progress.step()
                shape, call = case.shape, case.call
                if reads_whole_key.get((shape.name, call.command)) and LIMITING.isdisjoint(call.words):
                    continue
                timing = data.time(case) if shape in data.shapes else Error("unknown type")
                if shape.is_large and isinstance(timing, Timing):
                    reads_whole_key.setdefault((shape.name, call.command), timing.microseconds > WHOLE_KEY_MICROSECONDS)
                self.theirs[shape.name, call] = timing
                kept.append(case)
            self.cases = kept
            return redis.client.info("server", "redis_version")

    def time_node(self) -> None:
        def order(case: Case) -> tuple[bool, ...]:
            # A restored key is in the memtables, so the calls that make a restore necessary come last.
            theirs = self.theirs[case.shape.name, case.call]
            return case.shape.is_large, case.call.writes, isinstance(theirs, Error) or theirs.destroys

        with self.node() as node:
            data, progress = Data(node, self.shapes), Progress("Arakoon", len(self.cases))
            node.restart()
            confirmed = set()
            for case in sorted(self.cases, key=order):
                progress.step()
                name, command = (case.shape.name, case.call), (case.shape.name, case.call.command)
                self.ours[name] = best = data.time(case)
                for _ in range(REPETITIONS):
                    if isinstance(best, Error) or not self.is_cliff(case) or command in confirmed:
                        break
                    # The time may include background work, such as the deletion of an earlier call's result.
                    wait_until_quiet(node.process.pid)
                    if isinstance(again := data.time(case), Timing) and again.microseconds < best.microseconds:
                        self.ours[name] = best = again
                if self.is_cliff(case):
                    confirmed.add(command)

    def has_counterpart(self, case: Case) -> bool:
        return isinstance(self.theirs[case.shape.name, case.call], Timing)

    def times(self, case: Case) -> tuple[float, float] | None:
        """Returns our time and Redis'. For a call that Redis refuses, our time on a small key takes its place."""
        ours, other = self.ours[case.shape.name, case.call], self.theirs[case.shape.name, case.call]
        if isinstance(other, Error):
            other = self.ours[small_shape(case.shape).name, case.call]
            if isinstance(ours, Timing) and isinstance(other, Timing) and ours.destroys:
                # A single call pays for a whole commit, as the whole pipeline on small keys does.
                other = Timing(other.microseconds * CALLS_MAX)
        if isinstance(ours, Error) or isinstance(other, Error):
            return None
        return ours.microseconds, max(1, other.microseconds)

    def is_cliff(self, case: Case) -> bool:
        times = self.times(case)
        return times is not None and times[0] > max(MICROSECONDS_MAX, FACTOR_MAX * times[1])

    def rows(self, cases: Iterable[Case]) -> list[list[str]]:
        """Returns a row for each command and shape with a cliff, for the first form that has one."""
        rows: dict[tuple[str, str], list[str]] = {}
        for case in filter(self.is_cliff, cases):
            ours, other = self.times(case) or (0, 1)
            call = str(case.call).replace(":06", "").replace(":012", "")
            row = [call, case.shape.name, f"{ours:,.0f}", f"{other:,.0f}", f"{ours / other:,.0f}"]
            rows.setdefault((case.shape.name, case.call.command), row)
        return list(rows.values())

    def refusals(self) -> list[str]:
        """Describes the commands that Redis executes, and the node refuses."""
        found = {}
        for case in filter(self.has_counterpart, self.cases):
            if isinstance(reply := self.ours[case.shape.name, case.call], Error):
                found[f"{case.call.command} on the {case.shape.name}"] = reply.message[:60]
        return [f"{name} ({message})" for name, message in found.items()]


def paragraphs(*texts: str) -> str:
    return "\n\n".join(textwrap.fill(text, 120, break_on_hyphens=False) for text in texts)


def summary(cases: Sequence[Case], rows: Sequence[object]) -> str:
    commands, pairs = {it.call.command for it in cases}, {(it.call.command, it.shape.name) for it in cases}
    return (
        f"{len(rows)} of {len(pairs):,} pairs of a command and a shape. They were tried in {len(cases):,} cases of "
        f"{len(commands)} commands."
    )


def measure(setting: Setting, only: str) -> list[dict[str, Any]]:
    """Returns tables for `report.py`."""
    sweep = Sweep(setting, only)
    version = sweep.time_redis()
    sweep.time_node()
    timed = [it for it in sweep.cases if sweep.times(it)]
    shared = [it for it in timed if sweep.has_counterpart(it)]
    own = [it for it in timed if not sweep.has_counterpart(it) and it.shape.is_large]
    shared_rows, own_rows = sweep.rows(shared), sweep.rows(own)
    limits = f"over {MICROSECONDS_MAX} µs, and over {FACTOR_MAX} times"
    lists = {
        "No valid call could be generated for": sweep.invalid,
        "Left out, because they would change later results": sweep.left_out,
        "Refused, although Redis executes them": sweep.refusals(),
    }
    return [
        {
            "title": f"Calls that take {limits} the processor time of Redis {version}",
            "headings": ["Call", "Data", "Arakoon µs", "Redis µs", "Factor"],
            "rows": shared_rows,
            "notes": paragraphs(
                f"{summary(shared, shared_rows)} Times are those of all threads of a standalone node "
                f"({setting.engine}), for each call of a pipeline of up to {CALLS_MAX} writes or {READS_MAX} reads. "
                "A call that destroys a large key is sent alone, so its time includes a commit on both servers.",
                *(f"{what}: {', '.join(names)}." for what, names in lists.items() if names),
            ),
        },
        {
            "title": f"Calls that this Redis lacks, and that take {limits} their time on a small key",
            "headings": ["Call", "Data", "Arakoon µs", "Small key µs", "Factor"],
            "rows": own_rows,
            "notes": summary(own, own_rows),
        },
    ]
