"""What one server runs on: a disk with limited speed, and a control group with limited memory."""

import contextlib
import os
import struct
import subprocess
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from lib.launcher import Process
from lib.processes import TICKS_PER_SECOND, cpu_seconds, resident_bytes, written_bytes
from speed.resources import ControlGroup

SECTOR_BYTES = 512
# The `struct usage` of limited_disk.c.
USAGE = struct.Struct("dd")


@dataclass(frozen=True)
class Limits:
    memory_mib: int
    disk_gib: float
    disk_mb_per_second: int
    disk_operations_per_second: int
    disk_latency_ms: float = 0.5


def execute(*words: object) -> str:
    result = subprocess.run([str(word) for word in words], capture_output=True, text=True, check=False)
    if result.returncode:
        raise SystemExit(f"{words[0]} failed: {result.stderr.strip()}")
    return result.stdout.strip()


class Machine:
    """`cleanup` removes the machine. The caller sets `command` before it starts the server."""

    def __init__(
        self, cleanup: contextlib.ExitStack, mount: Path, limits: Limits, logs: Path, is_limited: bool = True
    ) -> None:
        self.name, self.mount, self.data = mount.name, mount, mount / "data"
        self.log = logs / f"{self.name}.log"
        self.command: list[object] = []
        self.process: Process | None = None
        self.limits, self.image = limits, mount.with_suffix(".img")
        execute("truncate", f"--size={int(limits.disk_gib * 1024)}M", self.image)
        # A lazy initialization would write to the disk during the measurement.
        execute("mkfs.ext4", "-q", "-b", 4096, "-m", 0, "-E", "lazy_itable_init=0,lazy_journal_init=0", self.image)
        mount.mkdir()
        self.attached = cleanup.enter_context(contextlib.ExitStack())
        self.attach_disk(is_limited)
        group = ControlGroup(f"arakoon-bench-{os.getpid()}-{self.name}", limits.memory_mib << 20)
        self.group = cleanup.enter_context(group)
        cleanup.callback(self.stop)

    def attach_disk(self, is_limited: bool) -> None:
        """Mounts the disk anew, which empties its page cache."""
        self.attached.close()
        self.is_limited = is_limited
        file = self.limit_image() if is_limited else self.image
        self.device = Path(execute("losetup", "--find", "--show", "--direct-io=on", file))
        self.attached.callback(execute, "losetup", "--detach", self.device)
        # This is Linux's usual read-ahead of 128 KiB. A loop device may have much more.
        execute("blockdev", "--setra", 256, self.device)
        execute("mount", self.device, self.mount)
        self.attached.callback(execute, "umount", self.mount)

    def limit_image(self) -> Path:
        limited, program, limits = self.mount.with_suffix(".limited"), self.mount.with_name("limited_disk"), self.limits
        if not program.exists():
            execute("cc", "-O2", Path(__file__).with_name("limited_disk.c"), "-o", program, "-lfuse3", "-lm")
        limited.touch()
        speed = limits.disk_mb_per_second, limits.disk_operations_per_second, limits.disk_latency_ms
        usage = self.mount.with_suffix(".usage")
        usage.write_bytes(USAGE.pack(0, 0))
        disk = Process([program, self.image, limited, *speed, usage], self.log, own_group=True)
        self.attached.callback(disk.stop_cleanly)
        disk.wait_until(f"The disk of {self.name}", lambda: limited.stat().st_size)
        return limited

    def start(self) -> None:
        self.data.mkdir(exist_ok=True)
        self.process = Process(self.command, self.log, own_group=True, control_group=self.group.path)

    def stop(self) -> None:
        if self.process:
            self.process.stop()
            self.process = None
            poll(f"{self.name} has ended", lambda: not (self.group.path / "cgroup.procs").read_text())

    def stop_cleanly(self) -> None:
        if self.process:
            self.process.stop_cleanly()
            self.stop()

    def pid(self) -> int:
        """Ends the run if the server has ended."""
        if not self.process or self.process.poll() is not None:
            cause = "ran out of memory" if self.group.kills() else "has ended"
            raise SystemExit(f"{self.name} {cause}; see {self.log}")
        return self.process.pid

    def counters(self) -> dict[str, float]:
        """The disk's bytes include the journal of the file system, and those of the process do not."""
        process = {"cpu_seconds": cpu_seconds([self.pid()]), "process_written": written_bytes([self.pid()])}
        return {**process, **self.disk_counters()}

    def disk_counters(self) -> dict[str, int]:
        disk = [int(field) for field in Path("/sys/block", self.device.name, "stat").read_text().split()]
        return {
            "disk_written": disk[6] * SECTOR_BYTES,
            "disk_read": disk[2] * SECTOR_BYTES,
            "disk_operations": disk[0] + disk[4],
            "disk_reads": disk[0],
            "disk_read_ms": disk[3],
            "disk_writes": disk[4],
            "disk_write_ms": disk[7],
        }

    def disk_usage(self) -> dict[str, float]:
        """Returns how many seconds of its limits the limited disk has used: of each, and of both together."""
        operations, busy_seconds = USAGE.unpack(self.mount.with_suffix(".usage").read_bytes())
        disk = self.disk_counters()
        return {
            "operations": operations / self.limits.disk_operations_per_second,
            "bytes": (disk["disk_read"] + disk["disk_written"]) / 1e6 / self.limits.disk_mb_per_second,
            "busy": busy_seconds,
        }

    def used_bytes(self) -> int:
        space = os.statvfs(self.mount)
        return (space.f_blocks - space.f_bfree) * space.f_frsize

    def gauges(self) -> dict[str, float]:
        return {"resident": resident_bytes(self.pid()), "space": self.used_bytes()}

    def thread_milliseconds(self) -> Counter[str]:
        """Returns the processor time of the running threads, by name."""
        times: Counter[str] = Counter()
        for thread in Path(f"/proc/{self.pid()}/task").iterdir():
            with contextlib.suppress(OSError):
                name, fields = (thread / "stat").read_text().split("(", 1)[1].rsplit(")", 1)
                times[name] += sum(map(int, fields.split()[11:13])) * 1000 // TICKS_PER_SECOND
        return times


def poll(what: str, is_done: Callable[[], bool], seconds_max: int = 120) -> None:
    deadline = time.monotonic() + seconds_max
    while not is_done():
        if time.monotonic() > deadline:
            raise SystemExit(f"waited {seconds_max} s in vain until {what}")
        time.sleep(0.1)
