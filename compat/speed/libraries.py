"""Installs the libraries of the programs in `programs/`, and runs those programs."""

import os
import select
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from clients import clients

SOURCES = Path(__file__).resolve().parent / "programs"
# The longest time that a program may take for its setup, its work or its checks.
PHASE_SECONDS_MAX = 600


@dataclass(frozen=True)
class Program:
    """A file in `programs/`, and the entry in the style of `clients.py` that installs its libraries."""

    file: str
    libraries: clients.Client

    def install(self) -> list[str]:
        """Installs the libraries, and returns the command that starts the program."""
        if reason := self.libraries.prepare():
            raise SystemExit(f"{self.libraries.name}: {reason}")
        if not self.file.endswith(".py"):
            shutil.copytree(SOURCES, self.node_directory(), dirs_exist_ok=True)
        return self.command()

    def node_directory(self) -> Path:
        """Node.js looks for libraries in the directories above the importing file."""
        return Path(self.libraries.command[-1]).parent / "speed"

    def command(self) -> list[str]:
        """Returns the command of the installed program."""
        if self.file.endswith(".py"):
            # As a module, so that a worker finds the functions of its jobs under the same name.
            module = Path(self.file).stem
            return [sys.executable, "-c", f"import {module}; {module}.main()"]
        return ["node", str(self.node_directory() / self.file)]

    def run(self, address: str, units: int, before: Callable[[], None], after: Callable[[], None]) -> None:
        """Runs the program, and calls `before` and `after` around its measured work. A failed check ends the run."""
        command = self.install()
        environment = {**os.environ, **self.libraries.environment}
        environment |= {"BENCH_URL": f"redis://{address}", "BENCH_UNITS": str(units)}
        with tempfile.TemporaryFile() as errors:
            process = subprocess.Popen(
                command,
                cwd=SOURCES,
                env=environment,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
                bufsize=0,
                start_new_session=True,
            )
            try:
                phases = [(b"ready\n", before), (b"done\n", after), (b"checked\n", lambda: None)]
                has_passed = all(pause_at(process, line, action) for line, action in phases)
            finally:
                # The group includes the program's workers.
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                process.communicate()
            if not has_passed:
                errors.seek(0)
                raise SystemExit(f"{self.file} failed or hung:\n{errors.read().decode(errors='replace')[-3000:]}")


def pause_at(process: subprocess.Popen[bytes], line: bytes, action: Callable[[], None]) -> bool:
    """Waits for this line of a program, runs the action, and lets the program continue. Returns whether it came."""
    assert process.stdin and process.stdout
    if not select.select([process.stdout], [], [], PHASE_SECONDS_MAX)[0] or process.stdout.readline() != line:
        return False
    action()
    process.stdin.write(b"\n")
    return True


def pinned(name: str) -> clients.Client:
    """Returns the libraries of a program of `compat/run programs`, so that both use the same versions."""
    found: clients.Client = next(it for it in clients.all_programs() if it.name == name)
    return found


BULLMQ = Program("bullmq_queue.mjs", pinned("BullMQ"))
