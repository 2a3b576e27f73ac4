"""What one server runs on: a disk with limited speed, and a control group with limited memory."""

import contextlib
import os
import signal
import subprocess
import time
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from speed.processes import TICKS_PER_SECOND, cpu_seconds, resident_bytes, wait_for, written_bytes
from speed.resources import ControlGroup

SECTOR_BYTES = 512


@dataclass(frozen=True)
class Limits:
    memory_mib: int
    disk_gib: int
    disk_mb_per_second: int
    disk_operations_per_second: int


def execute(*words: object) -> str:
    result = subprocess.run([str(word) for word in words], capture_output=True, text=True, check=False)
    if result.returncode:
        raise SystemExit(f"{words[0]} failed: {result.stderr.strip()}")
    return result.stdout.strip()


def spawn(words: Sequence[object], log: Path) -> subprocess.Popen[bytes]:
    """Starts a process in a session of its own, so that Ctrl-C cannot end a disk before its server."""
    with log.open("ab") as output:
        command = [str(word) for word in words]
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True)


def kill(process: subprocess.Popen[bytes]) -> None:
    """Ends a process from `spawn` with its children, such as a rewrite of Redis."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


class Machine:
    """`cleanup` removes the machine. The caller sets `command` before it starts the server."""

    def __init__(self, cleanup: contextlib.ExitStack, mount: Path, limits: Limits, logs: Path) -> None:
        self.name, self.mount, self.data = mount.name, mount, mount / "data"
        self.log = logs / f"{self.name}.log"
        self.command: list[object] = []
        self.process: subprocess.Popen[bytes] | None = None
        self.device = self.mount_disk(cleanup, limits)
        group = ControlGroup(f"arakoon-bench-{os.getpid()}-{self.name}", limits.memory_mib << 20)
        self.group = cleanup.enter_context(group)
        cleanup.callback(self.stop)

    def mount_disk(self, cleanup: contextlib.ExitStack, limits: Limits) -> Path:
        image, limited = self.mount.with_suffix(".img"), self.mount.with_suffix(".limited")
        program = self.mount.with_name("limited_disk")
        if not program.exists():
            execute("cc", "-O2", Path(__file__).with_name("limited_disk.c"), "-o", program, "-lfuse3", "-lm")
        execute("truncate", f"--size={limits.disk_gib}G", image)
        # A lazy initialization would write to the disk during the measurement.
        execute("mkfs.ext4", "-q", "-m", "0", "-E", "lazy_itable_init=0,lazy_journal_init=0", image)
        limited.touch()
        disk = spawn([program, image, limited, limits.disk_mb_per_second, limits.disk_operations_per_second], self.log)
        cleanup.callback(disk.wait)
        cleanup.callback(disk.terminate)
        wait_for(f"the disk of {self.name}", lambda: limited.stat().st_size, disk)
        device = execute("losetup", "--find", "--show", "--direct-io=on", limited)
        cleanup.callback(execute, "losetup", "--detach", device)
        self.mount.mkdir()
        execute("mount", device, self.mount)
        cleanup.callback(execute, "umount", self.mount)
        return Path(device)

    def start(self) -> None:
        self.data.mkdir(exist_ok=True)
        # The process joins the group first, because memory stays with the group that allocated it.
        joining = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', self.group.path / "cgroup.procs"]
        self.process = spawn([*joining, *self.command], self.log)

    def stop(self) -> None:
        if self.process:
            kill(self.process)
            self.process = None
            poll(f"{self.name} has ended", lambda: not (self.group.path / "cgroup.procs").read_text())

    def pid(self) -> int:
        """Ends the run if the server has ended."""
        if not self.process or self.process.poll() is not None:
            cause = "ran out of memory" if self.group.kills() else "has ended"
            raise SystemExit(f"{self.name} {cause}; see {self.log}")
        return self.process.pid

    def counters(self) -> dict[str, float]:
        """The disk's bytes include the journal of the file system, and those of the process do not."""
        disk = [int(field) for field in Path("/sys/block", self.device.name, "stat").read_text().split()]
        return {
            "cpu_seconds": cpu_seconds([self.pid()]),
            "process_written": written_bytes([self.pid()]),
            "disk_written": disk[6] * SECTOR_BYTES,
            "disk_read": disk[2] * SECTOR_BYTES,
            "disk_operations": disk[0] + disk[4],
        }

    def gauges(self) -> dict[str, float]:
        space = os.statvfs(self.mount)
        return {"resident": resident_bytes(self.pid()), "space": (space.f_blocks - space.f_bfree) * space.f_frsize}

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
