"""A RESP2 client that sends pipelines and parses their replies."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from lib.wire import command, connect

Command = Sequence[str | bytes | int | float]
# The commands that `Client.run` sends at once. Their replies must fit into the server's output buffer.
PIPELINE_MAX = 1000


@dataclass(frozen=True)
class Error:
    """An error reply."""

    message: str


def encode(commands: Iterable[Command]) -> bytes:
    return b"".join(command(*words) for words in commands)


class Client:
    """One connection. Strings in replies are bytes."""

    def __init__(self, address: str) -> None:
        self.socket = connect(address)
        self.input = self.socket.makefile("rb", buffering=1 << 16)

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def read(self) -> Any:
        line = self.input.readline()
        kind, rest = line[:1], line[1:-2]
        if kind == b"$":
            return None if rest == b"-1" else self.input.read(int(rest) + 2)[:-2]
        if kind == b"*":
            return None if rest == b"-1" else [self.read() for _ in range(int(rest))]
        if kind == b":":
            return int(rest)
        if kind == b"+":
            return rest
        if kind == b"-":
            return Error(rest.decode(errors="replace"))
        raise SystemExit(f"unexpected reply: {line[:100]!r}" if line else "the server closed the connection")

    def send(self, commands: Sequence[Command]) -> list[Any]:
        """Sends one pipeline, and returns its replies, which may be errors."""
        self.socket.sendall(encode(commands))
        return [self.read() for _ in commands]

    def run(self, commands: Iterable[Command], pipeline: int = PIPELINE_MAX) -> list[Any]:
        """Sends the commands in pipelines of this length, and returns the replies. An error ends the run."""
        waiting, replies = list(commands), []
        for first in range(0, len(waiting), pipeline):
            replies += self.send(waiting[first : first + pipeline])
        for words, reply in zip(waiting, replies, strict=True):
            if isinstance(reply, Error):
                raise SystemExit(f"{words[0]!r} failed: {reply.message}")
        return replies

    def call(self, *words: str | bytes | int | float) -> Any:
        return self.run([words])[0]

    def info(self, section: str, field: str) -> str:
        """Returns one field of INFO."""
        lines: list[str] = self.call("INFO", section).decode().splitlines()
        return next(line.split(":", 1)[1] for line in lines if line.startswith(f"{field}:"))


def in_chunks(prefix: Command, elements: Iterable[Command], length: int = 1000) -> list[Command]:
    """Returns commands that start with `prefix`, and together have all these elements as arguments."""
    rest = list(elements)
    starts = range(0, len(rest), length)
    return [[*prefix, *(word for element in rest[at : at + length] for word in element)] for at in starts]
