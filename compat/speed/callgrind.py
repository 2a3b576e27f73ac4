"""Runs a server under callgrind, and counts the instructions of all its threads."""

import contextlib
import ctypes
import errno
import platform
import re
import struct
import subprocess
import time
from collections import Counter
from pathlib import Path

from lib.launcher import Server
from lib.processes import install

# From linux/prctl.h, linux/seccomp.h and linux/filter.h.
PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, PR_GET_AUXV = 22, 38, 0x41555856
SECCOMP_MODE_FILTER, SECCOMP_RET_ERRNO, SECCOMP_RET_ALLOW = 2, 0x0005_0000, 0x7FFF_0000
BPF_LOAD, BPF_JUMP_IF_EQUAL, BPF_RETURN = 0x20, 0x15, 0x06
# Offsets in `struct seccomp_data`, on a little-endian processor.
CALL_NUMBER, FIRST_ARGUMENT = 0, 16
PRCTL_NUMBERS = {"x86_64": 157, "aarch64": 167}
VGDB_SECONDS_MAX = 120
IDLE_SECONDS = 1
# The numbers of callgrind's dumps.
IDLE_DUMP, LOAD_DUMP = 1, 2


def refuse_get_auxv() -> None:
    """Makes `prctl(PR_GET_AUXV)` fail in this process, as it does before Linux 6.4.

    Under valgrind 3.19, that call returns valgrind's own auxiliary vector, and rustix crashes on it.
    """
    instructions = [
        (BPF_LOAD, 0, 0, CALL_NUMBER),
        (BPF_JUMP_IF_EQUAL, 0, 3, PRCTL_NUMBERS[platform.machine()]),
        (BPF_LOAD, 0, 0, FIRST_ARGUMENT),
        (BPF_JUMP_IF_EQUAL, 0, 1, PR_GET_AUXV),
        (BPF_RETURN, 0, 0, SECCOMP_RET_ERRNO | errno.EINVAL),
        (BPF_RETURN, 0, 0, SECCOMP_RET_ALLOW),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *it) for it in instructions))
    program = ctypes.create_string_buffer(struct.pack("HP", len(instructions), ctypes.addressof(code)))
    prctl = ctypes.CDLL(None, use_errno=True).prctl
    prctl.argtypes = [ctypes.c_int, *[ctypes.c_ulong] * 4]
    filter_address = ctypes.addressof(program)
    if prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) or prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, filter_address, 0, 0):
        raise OSError(ctypes.get_errno(), "cannot install a seccomp filter")


class Callgrind:
    """Restarts a server under callgrind, which counts nothing before `start`."""

    def __init__(self, server: Server) -> None:
        if platform.machine() not in PRCTL_NUMBERS:
            raise SystemExit(f"instructions can be counted only on {' and '.join(PRCTL_NUMBERS)}")
        install("valgrind", "valgrind")
        self.server = server
        self.output = server.directory / "callgrind.out"
        self.pipes = f"--vgdb-prefix={server.directory / 'vgdb'}"
        options = ["--instr-atstart=no", "--separate-threads=yes", f"--callgrind-out-file={self.output}"]
        # An idle server executes few blocks, and must still notice a monitor command soon.
        options += [self.pipes, "--vgdb-poll=500"]
        # Valgrind runs one thread at a time. Without fair turns, a node's consensus thread lets its lease expire.
        options += ["--fair-sched=yes"]
        server.restart(["valgrind", "--tool=callgrind", *options], refuse_get_auxv)

    def monitor(self, *words: str) -> str:
        """Runs a monitor command of valgrind, without interrupting the server through ptrace."""
        command = ["vgdb", self.pipes, f"--pid={self.server.process.pid}", "--max-invoke-ms=0", *words]
        return subprocess.run(command, capture_output=True, text=True, check=True, timeout=VGDB_SECONDS_MAX).stdout

    def thread_names(self) -> dict[int, str]:
        """Returns the names of the running threads, by valgrind's number."""
        names = {}
        for number, task in re.findall(r"Thread (\d+): .*\(lwpid (\d+)\)", self.monitor("v.info", "scheduler")):
            with contextlib.suppress(OSError):
                names[int(number)] = Path(f"/proc/{self.server.process.pid}/task/{task}/comm").read_text().strip()
        return names | {1: "main"}

    def start(self) -> None:
        """First measures the idle server, whose timers would otherwise count for more on a slower machine."""
        self.monitor("instrumentation", "on")
        self.times = [time.monotonic()]
        time.sleep(IDLE_SECONDS)
        self.dump()

    def dump(self) -> None:
        self.monitor("dump")
        self.times.append(time.monotonic())

    def stop(self) -> None:
        self.dump()
        self.monitor("instrumentation", "off")

    def profiles(self, dump: int = LOAD_DUMP) -> list[tuple[str, Path]]:
        """Returns each thread's name, and the file with its profile."""
        names, files = self.thread_names(), sorted(self.output.parent.glob(f"{self.output.name}.{dump}-*"))
        return [(names.get(int(file.name.rsplit("-", 1)[1]), "ended"), file) for file in files]

    def totals(self, dump: int) -> Counter[str]:
        counts: Counter[str] = Counter()
        for name, file in self.profiles(dump):
            total = re.search(rb"^totals: (\d+)", file.read_bytes(), re.MULTILINE)
            counts[name] += int(total[1]) if total else 0
        return counts

    def instructions(self) -> Counter[str]:
        """Returns the counts between `start` and `stop` by thread name, less what each thread executes when idle."""
        began, loaded, ended = self.times
        scale = (ended - loaded) / (loaded - began)
        idle = Counter({name: round(count * scale) for name, count in self.totals(IDLE_DUMP).items()})
        if not (counts := self.totals(LOAD_DUMP) - idle):
            raise SystemExit(f"callgrind counted no instructions of {self.server.name}")
        return counts
