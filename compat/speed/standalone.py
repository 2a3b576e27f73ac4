"""Single servers that can be restarted on their data, also under a tool such as valgrind."""

import os
import shutil
import subprocess
import tempfile
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Self

from cluster import ask, free_ports
from speed.pipelined import Client
from speed.processes import install, wait_for

START_SECONDS_MAX = 180
# The sizes of caches and memtables follow from this, so it must not depend on the machine.
NODE_MEMORY = "4GiB"
# The node sets these itself by re-executing, which would escape valgrind. See src/subcommands/cli/allocator.rs.
ALLOCATOR = {"MIMALLOC_PURGE_DELAY": "10000", "MIMALLOC_ALLOW_THP": "1"}


class Server(ABC):
    """A server that runs within a `with` block, at whose end its data is removed."""

    # The name of the thread that executes writes, or None for the main thread.
    writing_thread: str | None = None
    process: subprocess.Popen[bytes]
    client: Client

    def __init__(self, name: str, parent: Path) -> None:
        self.name = name
        self.directory = Path(tempfile.mkdtemp(prefix="standalone-", dir=parent)).resolve()
        [self.port] = free_ports(1)
        self.address = f"127.0.0.1:{self.port}"

    @abstractmethod
    def command(self) -> list[str]: ...

    @abstractmethod
    def is_ready(self) -> bool: ...

    def start(self, tool: Sequence[str] = (), before_exec: Callable[[], None] | None = None) -> None:
        output = self.directory / "output"
        with output.open("wb") as file:
            self.process = subprocess.Popen(
                [*tool, *self.command()],
                stdin=subprocess.DEVNULL,
                stdout=file,
                stderr=file,
                env={**os.environ, **ALLOCATOR},
                preexec_fn=before_exec,
            )
        try:
            wait_for(self.name, self.is_ready, self.process, START_SECONDS_MAX)
        except BaseException as error:
            self.kill()
            if isinstance(error, SystemExit):
                raise SystemExit(f"{error}:\n{output.read_text(errors='replace')[-2000:]}") from None
            raise
        self.client = Client(self.address)

    def restart(self, tool: Sequence[str] = (), before_exec: Callable[[], None] | None = None) -> None:
        """Stops gracefully, which flushes a node's memtables, and starts again."""
        self.client.close()
        self.process.terminate()
        self.process.wait(START_SECONDS_MAX)
        self.start(tool, before_exec)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.client.close()
        self.kill()
        shutil.rmtree(self.directory)


class Node(Server):
    """A standalone node."""

    writing_thread = "apply"
    memory = NODE_MEMORY

    def __init__(self, name: str, parent: Path, program: Path, engine: str) -> None:
        super().__init__(name, parent)
        self.program, self.engine = program.resolve(), engine

    def command(self) -> list[str]:
        options = {"port": self.port, "dir": self.directory / "data", "engine": self.engine, "memory": self.memory}
        options["exit-with-parent"] = os.getpid()
        return [str(self.program), "serve", *(f"--{name}={value}" for name, value in options.items())]

    def is_ready(self) -> bool:
        return bool(ask(self.address, "AK.PROGRESS") == ":1")


class Redis(Server):
    """Redis, by default the one in the path. It syncs every write, and never rewrites its file."""

    def __init__(self, parent: Path, program: str = "redis-server") -> None:
        install(program, "redis-server")
        super().__init__("Redis", parent)
        self.program = program

    def command(self) -> list[str]:
        command = [self.program, "--port", str(self.port), "--bind", "127.0.0.1", "--dir", str(self.directory)]
        command += ["--save", "", "--appendonly", "yes", "--appendfsync", "always"]
        return [*command, "--auto-aof-rewrite-percentage", "0"]

    def is_ready(self) -> bool:
        return bool(ask(self.address, "PING") == "+PONG")
