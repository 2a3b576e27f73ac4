"""The measurements of one system, with the limits that the default engine must keep."""

import argparse
import contextlib
import math
import subprocess
import tempfile
import uuid
from collections.abc import Iterator
from pathlib import Path

from lib.launcher import DEFAULT_ENGINE, ENGINES
from speed.experiments import say
from speed.fixed_rate.machine import Limits, Machine, execute
from speed.store.data import Data
from speed.store.server import Server

CLEAN_START_SECONDS_MAX, START_SECONDS_MAX, READ_PERCENT_MAX = 1, 10, 1
# These are multiples of the data.
SPACE_AT_REST_MAX, SPACE_AFTER_DELETIONS_MAX, SPACE_MAX = 3.5, 2.7, 4.7
# However little data is left, the log has `log_keep`, two partly used segments and two prepared ones.
KEPT_LOG_BYTES = 512 << 20
# The limits that are multiples of the data apply from this size on.
CHECKED_MB_MIN = 1000
GROWTH_MAX = 2
# The part of the data that is overwritten just before a kill or a power cut.
RECENT_PART = 0.05


class Measurement:
    def __init__(self, options: argparse.Namespace, system: str, program: Path) -> None:
        self.options, self.system, self.program = options, system, program
        # No engine of this program may refuse or lose a write.
        self.is_checked = system in ENGINES
        self.figures: dict[str, float] = {}
        self.failures: list[str] = []

    def record(self, name: str, value: float, limit: float = math.inf) -> None:
        self.figures[name] = value
        say(f"{self.system}: {name}: {value:,.2f}")
        if self.system == DEFAULT_ENGINE and value > limit:
            self.failures.append(f"{self.system}: {name} is {value:,.2f}, and may be at most {limit}")

    def if_large(self, limit: float) -> float:
        return limit if self.options.data_mb >= CHECKED_MB_MIN else math.inf

    @contextlib.contextmanager
    def serving(self, data: Data, disk_gib: float = 0, directives: str = "") -> Iterator[Server]:
        """Yields an empty server. Its disk has no limit of speed, which saves processor time."""
        disk_gib = disk_gib or max(16, 5 * data.size_bytes >> 30)
        limits = Limits(self.options.memory_mib, disk_gib, 125, 3000)
        with contextlib.ExitStack() as cleanup:
            scratch = cleanup.enter_context(tempfile.TemporaryDirectory(dir=self.options.directory))
            machine = Machine(cleanup, Path(scratch, self.system), limits, self.options.output, is_limited=False)
            server = Server(machine, self.program, self.system.removeprefix("baseline-"), directives)
            server.start()
            try:
                yield server
            finally:
                if machine.group.kills():
                    self.failures.append(f"{self.system} ran out of memory")
            if data.refusals and self.is_checked:
                self.failures.append(f"{self.system} refused {len(data.refusals)} pipelines: {data.refusals[0]}")

    def space_at_rest(self, server: Server, data: Data, name: str, limit: float) -> None:
        server.rest(self.if_large(limit) * data.size_bytes, self.options.rest if self.is_checked else 0)
        self.record(name, server.space() / data.size_bytes, self.if_large(limit))
        with contextlib.suppress(SystemExit):
            say("  MiB: " + execute("sh", "-c", 'cd "$0" && du -sm */ | xargs', server.machine.data))

    def fill(self, server: Server, data: Data) -> float:
        """Writes all keys, and returns the bytes written for each byte."""
        name, before = f"Filling {data.size_bytes / 1e6:,.0f} MB", server.written()
        say(f"{self.system}: {name}")
        self.record(f"{name}: SET /s", data.send(server.port, b"SET", data.first(1)))
        self.space_at_rest(server, data, f"{name}: space at rest", SPACE_AT_REST_MAX)
        execute("sync", "--file-system", server.machine.mount)
        written = (server.written() - before) / data.size_bytes
        self.record(f"{name}: bytes written for each byte", written)
        self.record(f"{name}: peak memory, MiB", server.peak_memory_mib(), self.options.memory_mib)
        self.record(f"{name}: processor seconds", server.machine.counters()["cpu_seconds"])
        return written

    def starts(self, server: Server, data: Data) -> None:
        cases = [
            ("a clean stop", server.stop, False, CLEAN_START_SECONDS_MAX),
            ("a power cut at rest", server.cut_power, False, START_SECONDS_MAX),
            ("a kill under load", server.machine.stop, True, START_SECONDS_MAX),
            ("a power cut under load", server.cut_power, True, START_SECONDS_MAX),
        ]
        for name, end, is_loaded, seconds_max in cases:
            if is_loaded:
                data.send(server.port, b"SET", data.sample(RECENT_PART))
            server.ask("SET", "last", token := uuid.uuid4().hex)
            end()
            # Only a kill keeps the page cache.
            if end != server.machine.stop:
                server.machine.attach_disk(is_limited=True)
            seconds, read_bytes = server.start()
            self.record(f"Start after {name}: seconds", seconds, seconds_max)
            percent_max = math.inf if is_loaded else self.if_large(READ_PERCENT_MAX)
            self.record(f"Start after {name}: % of the data read", 100 * read_bytes / data.size_bytes, percent_max)
            if self.is_checked and (server.ask("GET", "last"), server.ask("DBSIZE")) != (token, f":{data.keys + 2}"):
                raise SystemExit(f"{name} has lost an acknowledged write")
        server.stop()
        server.machine.attach_disk(is_limited=False)
        server.start()

    def space(self, server: Server, data: Data) -> None:
        before, times = server.written(), self.options.overwrites
        with server.watching_space() as samples:
            self.record("Overwrites: SET /s", data.send(server.port, b"SET", data.sample(times)))
            self.space_at_rest(server, data, "Overwrites: space at rest", SPACE_AT_REST_MAX)
        self.record("Overwrites: peak space", max(samples) / data.size_bytes, self.if_large(SPACE_MAX))
        self.record("Overwrites: bytes written for each byte", (server.written() - before) / data.size_bytes / times)
        data.send(server.port, b"DEL", data.first(0.9))
        left_max = SPACE_AFTER_DELETIONS_MAX / 10 + KEPT_LOG_BYTES / data.size_bytes
        self.space_at_rest(server, data, "Space after deleting nine tenths", left_max)

    def with_data(self) -> None:
        """Measures the parts that share one filling."""
        parts, data = self.options.parts, Data(self.options.data_mb * 1e6, self.options.value_bytes)
        with self.serving(data) as server:
            written = self.fill(server, data)
            if "starts" in parts:
                self.starts(server, data)
            if "space" in parts:
                self.space(server, data)
        if "growth" in parts:
            data = Data(10 * data.size_bytes, data.value_bytes)
            with self.serving(data) as server:
                growth = self.fill(server, data) / written
            self.record("Growth of the bytes written for each byte", growth, self.if_large(GROWTH_MAX))

    def volumes(self) -> None:
        data = Data(1e6, 100)
        with self.serving(data, disk_gib=1 / 8) as server:
            data.send(server.port, b"SET", data.first(1))
            self.record("1 MB on a volume of 128 MiB: MiB used", server.space() >> 20)
        data = Data(600e6, 50_000)
        cache = "--maxmemory 200mb --maxmemory-policy allkeys-lru"
        with self.serving(data, disk_gib=1, directives=cache) as server, server.watching_space() as samples:
            data.send(server.port, b"SET", data.first(1))
            server.ask("SAVE")
            data.send(server.port, b"SET", data.first(0.1))
        self.record("A cache of 200 MB on a volume of 1 GiB: peak MiB used", max(samples) >> 20)

    def run(self) -> None:
        parts = set(self.options.parts)
        steps = [
            (self.with_data, bool(parts - {"keys", "volumes"})),
            (self.volumes, "volumes" in parts and self.is_checked),
        ]
        for step in (step for step, is_selected in steps if is_selected):
            try:
                step()
            except (SystemExit, OSError, subprocess.TimeoutExpired) as error:
                self.failures.append(f"{self.system}: {error}")
                say(self.failures[-1])
