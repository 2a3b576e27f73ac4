"""Measures real programs whose concurrent tasks share a connection. `../programs/turns.mjs` has their protocol."""

import json
import select
import subprocess
from contextlib import ExitStack

from speed.experiments import Setting
from speed.libraries import Program, pinned
from speed.overview import sides
from speed.overview.sides import ONE_REDIS, PROXY, Side
from speed.overview.turns import Findings, Schedule, Work, in_turns, rounded
from speed.report import Table

ROUND_TRIP_MS = 2
# How much longer than its turn a program may take, for its setup and its checks.
EXTRA_SECONDS_MAX = 30
SOCKET_IO = Program("socket_io_tasks.mjs", pinned("Socket.IO"))
BULLMQ = Program("bullmq_tasks.mjs", pinned("BullMQ"))
# Each program, and its arguments.
PROGRAMS = {
    "Socket.IO broadcast": (SOCKET_IO, ["channels"]),
    "Socket.IO broadcast, streams": (SOCKET_IO, ["streams"]),
    "BullMQ job": (BULLMQ, ["50"]),
    "BullMQ job, 200 tasks": (BULLMQ, ["200"]),
    "ioredis save and publish": (Program("ioredis_tasks.mjs", SOCKET_IO.libraries), []),
}


def install() -> dict[str, list[str]]:
    """Returns the command of each program."""
    return {name: [*program.install(), *arguments] for name, (program, arguments) in PROGRAMS.items()}


def start(name: str, command: list[str], cleanup: ExitStack) -> Work:
    process = cleanup.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0))
    cleanup.callback(process.kill)

    def run(side: Side, seconds: float) -> tuple[int, float]:
        assert process.stdin and process.stdout
        process.stdin.write(f"redis://{side.address} {seconds}\n".encode())
        is_readable = select.select([process.stdout], [], [], seconds + EXTRA_SECONDS_MAX)[0]
        if not is_readable or not (line := process.stdout.readline()):
            raise SystemExit(f"{name} {'failed' if is_readable else 'hangs'} on {side.name}")
        result = json.loads(line)
        return result["operations"], result["seconds"]

    return run


def measure(setting: Setting, schedule: Schedule, cleanup: ExitStack) -> Findings:
    redis = sides.one_redis(setting, cleanup)
    near = sides.three_nodes(setting, cleanup, with_proxy=True)
    far = sides.three_nodes(setting, cleanup, with_proxy=True, round_trip_ms=ROUND_TRIP_MS)
    works = {name: start(name, command, cleanup) for name, command in install().items()}
    # Redis is the fastest side, so the JIT compiler finishes soonest there.
    for work in works.values():
        work(redis, 2 * schedule.turn_seconds)
    measured = in_turns(schedule, {name: (work, [*near, redis, *far]) for name, work in works.items()})
    rows = []
    for name, series in measured.items():
        theirs = series[ONE_REDIS].rate()
        for label, ways in ((name, near), (f"The same with {ROUND_TRIP_MS} ms", far)):
            rows.append([label, rounded(theirs) if ways is near else ""])
            for ours in (series[way.name] for way in ways):
                rows[-1] += [rounded(ours.rate()), f"{ours.rate() / theirs:.2f}", f"{ours.log_entries():.2f}"]
    table = Table(
        f"Programs with concurrent tasks, beside one Redis {redis.version}",
        ["Operation", "Redis /s", "Node's port /s", "Ratio", "Entries", "Proxy /s", "Ratio", "Entries"],
        rows,
        f"{schedule.describe()} A program has 50 tasks unless stated. The log entries are those of one operation. "
        f"The {ROUND_TRIP_MS} ms are a round trip between the nodes, which the single Redis does not pay.",
    )
    ratios = {f"{name} (proxy)": it[PROXY].rate() / it[ONE_REDIS].rate() for name, it in measured.items()}
    return Findings([table], {ONE_REDIS: ratios})
