"""Measures the master's processor time and the log's bytes for one unit of a real program's work, beside Redis."""

import struct
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from clients.clients import python_program
from lib.launcher import Redis
from lib.pipelined import Client
from speed.experiments import Setting, say
from speed.libraries import BULLMQ, Program, pinned
from speed.report import mark
from speed.threads import Stopwatch, wait_until_quiet

RATIO_MAX = 3
IDLE_SECONDS = 0.5
# --short does this fraction of the work.
SHORT = 0.1
# A node has this many I/O threads on a machine with eight cores.
IO_THREADS = 6
# The size of a segment's header, and a record's header with the length of its body and the segment's id.
# docs/internals/formats.md describes both.
SEGMENT_HEADER_BYTES = 4096
RECORD_HEADER = struct.Struct("<8xI4xQ8x")

REDIS_PY = python_program("redis-py", "", "redis==8.1.0")
BITMAPIST = python_program("bitmapist", "", "bitmapist==3.119", "redis==5.3.1")
# Each program, and the units of work that are measured.
PROGRAMS = {
    "BullMQ: a job": (BULLMQ, 1000),
    "Celery: a task and its result": (Program("celery_tasks.py", pinned("Celery")), 300),
    "RQ: a job": (Program("rq_queue.py", pinned("RQ")), 100),
    "Rate limiter: a request": (Program("rate_limiter.mjs", pinned("rate-limiter-flexible")), 10_000),
    "Sessions: a request": (Program("site_sessions.mjs", pinned("connect-redis")), 2000),
    "Leaderboard: a score, its rank, the top ten": (Program("leaderboard.py", REDIS_PY), 2000),
    "Consumer group: a message": (Program("consumer_group.py", REDIS_PY), 2000),
    "bitmapist: an event": (Program("bitmapist_events.py", BITMAPIST), 1000),
    "WATCH: a transfer": (Program("watched_transfers.py", REDIS_PY), 1000),
}


@dataclass(frozen=True)
class Master:
    """The server that a program talks to."""

    address: str
    pid: int
    log_bytes: Callable[[], int]
    log_entries: Callable[[], int] = lambda: 0


@dataclass
class Cost:
    """What one unit of work costs. Times are in microseconds."""

    by_thread: dict[str, float] = field(default_factory=dict)
    log_bytes: float = 0
    log_entries: float = 0

    def total(self) -> float:
        return sum(self.by_thread.values())

    def busiest_thread(self) -> tuple[str, float]:
        """Returns the busiest thread on a machine with eight cores, and its time."""
        times = {name: it for name, it in self.by_thread.items() if not name.startswith("io ")}
        times["I/O"] = (self.total() - sum(times.values())) / IO_THREADS
        return max(times.items(), key=lambda it: it[1])


def record_bytes(segment: Path) -> int:
    """Returns the size of a segment's records. The file's size would not do, because it is preallocated."""
    total = 0
    with segment.open("rb") as file:
        file.seek(SEGMENT_HEADER_BYTES)
        while len(header := file.read(RECORD_HEADER.size)) == RECORD_HEADER.size:
            body_bytes, segment_id = RECORD_HEADER.unpack(header)
            if segment_id != int(segment.stem):
                break
            total += RECORD_HEADER.size + body_bytes
            file.seek(body_bytes, 1)
    return total


def log_bytes(directory: Path) -> int:
    """Returns the bytes that a node has logged since it was created."""
    segments = sorted(directory.glob("*.log"))
    if not segments or int(segments[0].stem) != 1:
        raise SystemExit("the log was compacted during a measurement; give the program fewer units of work")
    return sum(map(record_bytes, segments))


@contextmanager
def new_cluster(setting: Setting, program: Path) -> Iterator[Master]:
    cluster = setting.arakoon(cache="default", program=program.resolve())
    try:
        seat = cluster.master()
        with closing(Client(cluster.nodes[seat])) as client:
            yield Master(
                cluster.nodes[seat],
                cluster.process(seat).pid,
                lambda: log_bytes(cluster.data(seat) / "log"),
                lambda: int(client.info("replication", "master_repl_offset")),
            )
    finally:
        cluster.stop()


@contextmanager
def new_redis(setting: Setting) -> Iterator[Master]:
    with Redis(setting.directory) as redis:
        yield Master(
            redis.address, redis.process.pid, lambda: int(redis.client.info("persistence", "aof_current_size"))
        )


class Meter:
    """Measures a server between `start` and `stop`, without what it uses while its clients are idle."""

    def __init__(self, master: Master, units: int) -> None:
        self.master, self.units = master, units
        self.cost = Cost()

    def start(self) -> None:
        wait_until_quiet(self.master.pid)
        idle = Stopwatch(self.master.pid)
        time.sleep(IDLE_SECONDS)
        self.idle_per_second = {name: it / idle.elapsed_seconds() for name, it in idle.by_name().items()}
        self.log_bytes, self.log_entries = self.master.log_bytes(), self.master.log_entries()
        self.watch = Stopwatch(self.master.pid)

    def stop(self) -> None:
        # The work that the server has put off counts too.
        wait_until_quiet(self.master.pid)
        seconds = self.watch.elapsed_seconds()
        for name, microseconds in self.watch.by_name().items():
            self.cost.by_thread[name] = max(0, microseconds - self.idle_per_second.get(name, 0) * seconds) / self.units
        self.cost.log_bytes = (self.master.log_bytes() - self.log_bytes) / self.units
        self.cost.log_entries = (self.master.log_entries() - self.log_entries) / self.units


def costs_of(setting: Setting, name: str, is_short: bool) -> dict[str, Cost]:
    """Runs a program on each server in turn. Every run gets a new server."""
    program, units = PROGRAMS[name]
    units = round(units * SHORT) if is_short else units
    program.install()
    servers = {"Redis": new_redis(setting), "Arakoon": new_cluster(setting, setting.program)}
    if setting.baseline:
        servers["Baseline"] = new_cluster(setting, setting.baseline)
    costs = {}
    for server, starting in servers.items():
        with starting as master:
            meter = Meter(master, units)
            program.run(master.address, units, meter.start, meter.stop)
        costs[server] = meter.cost
        threads = ", ".join(f"{thread} {it:,.0f}" for thread, it in meter.cost.by_thread.items() if it >= 1)
        say(f"{name}: {server} {meter.cost.total():,.0f} µs ({threads})")
    return costs


def cost_table(costs: dict[str, dict[str, Cost]], redis_version: str) -> dict[str, Any]:
    servers, rows = list(next(iter(costs.values()))), []
    for name, of in costs.items():
        ratio = of["Arakoon"].total() / of["Redis"].total()
        times = [f"{of[server].total():,.0f}" for server in servers]
        sizes = [f"{of[server].log_bytes:,.0f}" for server in servers]
        rows.append([name, *times, f"{ratio:.1f}", mark(ratio <= RATIO_MAX), *sizes])
    return {
        "title": f"Real programs: the master of three nodes beside one Redis {redis_version} that syncs every write",
        "headings": [
            "Unit of work",
            *(f"{server} µs" for server in servers),
            "Ratio",
            f"At most {RATIO_MAX}",
            *(f"{server} log bytes" for server in servers),
        ],
        "rows": rows,
        "notes": "Times are the processor time of all threads, less that of the idle server. The libraries have their "
        "default settings. Redis' log is its append-only file.",
    }


def ceiling_table(costs: dict[str, dict[str, Cost]]) -> dict[str, Any]:
    rows = []
    for name, of in costs.items():
        (thread, ours), theirs = of["Arakoon"].busiest_thread(), of["Redis"].by_thread["main"]
        entries = f"{of['Arakoon'].log_entries:.2f}"
        rows.append([name, entries, thread, f"{ours:,.0f}", f"{theirs:,.0f}", f"{theirs / ours:.2f}"])
    return {
        "title": "Estimate: the ceiling with a machine of eight cores for each node",
        "headings": ["Unit of work", "Log entries", "Busiest thread", "Its µs", "Redis' main µs", "Of Redis' rate"],
        "rows": rows,
        "notes": f"This is an estimate, not a measured rate. The time for I/O is divided among {IO_THREADS} threads. "
        "The estimate omits contention and the latency of commits, and includes only the flushes that fall into these "
        "short runs. More clients put more commands into a log entry, which makes each cheaper.",
    }


def measure(setting: Setting, only: str, is_short: bool) -> list[dict[str, Any]]:
    """Returns tables for `report.py` of the programs with `only` in their names."""
    names = [name for name in PROGRAMS if only.lower() in name.lower()]
    if not names:
        raise SystemExit(f'no program has "{only}" in its name; there are: {"; ".join(PROGRAMS)}')
    with Redis(setting.directory) as redis:
        redis_version = redis.client.info("server", "redis_version")
    costs = {name: costs_of(setting, name, is_short) for name in names}
    return [cost_table(costs, redis_version), ceiling_table(costs)]
