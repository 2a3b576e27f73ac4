"""Checks that nodes stay within their memory."""

import contextlib
import os
import random
import shutil
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from lib.cluster import ask
from lib.launcher import Cluster
from lib.wire import command, connect, exchange
from speed.experiments import Setting, say

GROUP_MIB, DATA_MB = 1024, 5000
# The size of a value, and the part of the data that values of this size make up.
MIX = [(100, 0.04), (1 << 10, 0.2), (10 << 10, 0.2), (100 << 10, 0.36), (1 << 20, 0.2)]
# A pipeline has about this many bytes of values, and at most this many commands.
PIPELINE_BYTES, PIPELINE_COMMANDS = 1 << 20, 1000
WAIT_SECONDS_MAX = 1800
NOISE = random.Random(1).randbytes(8 << 20)


@dataclass(frozen=True)
class Pipeline:
    """Keys with incompressible values of one size."""

    value_bytes: int
    numbers: range

    def pairs(self) -> Iterator[tuple[str, bytes]]:
        for number in self.numbers:
            offset = number * 1_000_003 % (len(NOISE) - self.value_bytes)
            yield f"{self.value_bytes}:{number:09}", NOISE[offset : offset + self.value_bytes]


def pipelines(data_mb: int) -> list[Pipeline]:
    """Returns all keys, with the sizes in random order."""
    found = []
    for value_bytes, part in MIX:
        keys = int(data_mb * 1e6 * part / value_bytes)
        step = min(PIPELINE_COMMANDS, PIPELINE_BYTES // value_bytes)
        found += [Pipeline(value_bytes, range(first, min(first + step, keys))) for first in range(0, keys, step)]
    random.Random(2).shuffle(found)
    return found


def write(cluster: Cluster, data: list[Pipeline]) -> None:
    with connect(cluster.nodes[cluster.master()]) as connection:
        for pipeline in data:
            exchange(connection, [command("SET", key, value) for key, value in pipeline.pairs()])


def read(cluster: Cluster, seat: int, data: list[Pipeline]) -> None:
    with connect(cluster.nodes[seat]) as connection, connection.makefile("rb") as replies:
        exchange(connection, [command("READONLY")])
        for pipeline in data:
            pairs = list(pipeline.pairs())
            connection.sendall(b"".join(command("GET", key) for key, _ in pairs))
            for key, value in pairs:
                header = replies.readline()
                if header != b"$%d\r\n" % len(value) or replies.read(len(value) + 2)[:-2] != value:
                    raise SystemExit(f"n{seat + 1} does not return the value of {key}: {header!r}")


def number(cluster: Cluster, seat: int, field: str) -> int:
    """Returns a field of INFO, or -1 if the node does not report it now."""
    lines = (ask(cluster.nodes[seat], "INFO", "arakoon") or "").splitlines()
    return next((int(line.split(":")[1]) for line in lines if line.startswith(f"{field}:")), -1)


def wait_until(cluster: Cluster, what: str, is_done: Callable[[], bool]) -> None:
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while not is_done():
        if any(cluster.process(seat).poll() is not None for seat in range(3)) or time.monotonic() > deadline:
            raise SystemExit(f"a node has ended or is too slow while waiting until {what}")
        time.sleep(0.2)


def wait_until_applied(cluster: Cluster) -> None:
    chosen = number(cluster, cluster.master(), "chosen_index")
    seats = range(len(cluster.nodes))
    wait_until(
        cluster, "all are up to date", lambda: all(number(cluster, it, "applied_index") >= chosen for it in seats)
    )


class ControlGroup:
    """A child of this process's memory control group, of version 1 or 2."""

    def __init__(self, name: str, limit_bytes: int) -> None:
        groups = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
        self.is_v1 = "memory" in groups
        parent = "memory" + groups["memory"] if self.is_v1 else groups[""].lstrip("/")
        self.path = Path("/sys/fs/cgroup") / parent / name
        self.limit_bytes = limit_bytes

    def __enter__(self) -> "ControlGroup":
        try:
            self.path.mkdir()
            (self.path / ("memory.limit_in_bytes" if self.is_v1 else "memory.max")).write_text(str(self.limit_bytes))
        except OSError as error:
            with contextlib.suppress(OSError):
                self.path.rmdir()
            raise SystemExit(f"cannot limit the memory of {self.path}: {error}; run this as root") from error
        # Swap would hide an excess. These files exist only if the kernel accounts for swap.
        swap, value = ("memory.memsw.limit_in_bytes", self.limit_bytes) if self.is_v1 else ("memory.swap.max", 0)
        if (self.path / swap).exists():
            (self.path / swap).write_text(str(value))
        return self

    def __exit__(self, *_: object) -> None:
        self.path.rmdir()

    def kills(self) -> int:
        lines = (self.path / ("memory.oom_control" if self.is_v1 else "memory.events")).read_text().splitlines()
        return sum(int(line.split()[1]) for line in lines if line.startswith("oom_kill "))


def take_peak(pid: int) -> str:
    """Returns the highest resident memory of a process since the last call, in MiB."""
    peak_kib = int(Path(f"/proc/{pid}/status").read_text().partition("VmHWM:")[2].split()[0])
    Path(f"/proc/{pid}/clear_refs").write_text("5")
    return f"{peak_kib / 1024:,.0f}"


def snapshot(cluster: Cluster) -> None:
    chosen = number(cluster, cluster.master(), "chosen_index")

    def is_written() -> bool:
        # A request is dropped while an earlier snapshot is being written, so it is repeated.
        if number(cluster, cluster.master(), "head_index") < chosen:
            ask(cluster.nodes[cluster.master()], "BGSAVE")
        return all(number(cluster, seat, "head_index") >= chosen for seat in range(len(cluster.nodes)))

    wait_until(cluster, "all have a snapshot", is_written)


def restart(cluster: Cluster, seat: int, *, wipes: bool) -> None:
    cluster.kill(seat)
    if wipes:
        shutil.rmtree(cluster.data(seat))
    cluster.start(seat)
    wait_until_applied(cluster)


def within_memory(setting: Setting, group_mib: int, data_mb: int) -> dict[str, Any]:
    """Returns a table for `report.py`. The run ends with an error if a node is killed."""
    data, rows = pipelines(data_mb), []
    with contextlib.ExitStack() as cleanup:
        names = [f"arakoon-bench-{os.getpid()}-{seat}" for seat in range(3)]
        groups = [cleanup.enter_context(ControlGroup(name, group_mib << 20)) for name in names]
        # Without `memory`, nodes with the same host would divide the group's limit among them.
        confined: dict[str, Any] = {"memory": f"{group_mib}MiB", "control_groups": [it.path for it in groups]}
        cluster = Cluster(setting.program, setting.directory, "2s", setting.engine, "default", **confined)
        cleanup.callback(cluster.stop)
        replica = (cluster.master() + 1) % 3
        phases: dict[str, Callable[[], None]] = {
            "write all keys": lambda: write(cluster, data),
            "read all keys": lambda: read(cluster, cluster.master(), data),
            "overwrite a quarter": lambda: write(cluster, data[::4]),
            "write a snapshot": lambda: snapshot(cluster),
            f"n{replica + 1} restarts after kill -9": lambda: restart(cluster, replica, wipes=False),
            f"n{replica + 1} catches up from nothing": lambda: restart(cluster, replica, wipes=True),
            f"read all keys from n{replica + 1}": lambda: read(cluster, replica, data),
        }
        for name, phase in phases.items():
            began = time.monotonic()
            try:
                phase()
                wait_until_applied(cluster)
            finally:
                if killed := [f"n{seat + 1}" for seat, group in enumerate(groups) if group.kills()]:
                    raise SystemExit(f"{name}: {', '.join(killed)} ran out of memory")
            peaks = [take_peak(cluster.process(seat).pid) for seat in range(3)]
            rows.append([name, f"{time.monotonic() - began:.0f}", *peaks])
            say("  ".join(rows[-1]))
    sizes = ", ".join(f"{part:.0%} of {value_bytes:,}" for value_bytes, part in MIX)
    return {
        "title": f"{data_mb:,} MB in control groups of {group_mib:,} MiB ({setting.engine})",
        "headings": ["Phase", "Seconds", "n1: peak MiB", "n2", "n3"],
        "rows": rows,
        "notes": f"No node was killed. {sum(len(it.numbers) for it in data):,} keys; the data is in values of "
        f"these sizes: {sizes} bytes.",
    }
