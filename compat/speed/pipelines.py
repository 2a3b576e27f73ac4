"""One client's long pipelines that mix writes with reads."""

import socket
from dataclasses import dataclass

from speed.load import VALUE_BYTES
from speed.wire import command

STEPS = 500
# The server echoes this at the end of a pipeline, so the client need not parse the replies.
END = b"end of the pipeline"
WRITING_SCRIPT = "return redis.call('SET', KEYS[1], ARGV[1])"
VALUE = "v" * VALUE_BYTES


@dataclass(frozen=True)
class Load:
    """A pipeline that repeats `step`, each time with its own number in place of `{}`."""

    name: str
    step: list[list[str]]

    def encode(self) -> bytes:
        commands = (
            command(*(word.replace("{}", str(number)) for word in words))
            for number in range(STEPS)
            for words in self.step
        )
        return b"".join([*commands, command("ECHO", END)])


LOADS = [
    Load("SET + GET", [["SET", "string:{}", VALUE], ["GET", "string:{}"]]),
    Load("INCR + TTL", [["INCR", "counter:{}"], ["TTL", "counter:{}"]]),
    Load("ZADD + ZCARD", [["ZADD", "scores", "INCR", "1", "member:{}"], ["ZCARD", "scores"]]),
    Load("EVAL that writes", [["EVAL", WRITING_SCRIPT, "1", "script:{}", VALUE]]),
    Load("MULTI, GET, INCR, EXEC", [["MULTI"], ["GET", "counter:{}"], ["INCR", "counter:{}"], ["EXEC"]]),
    Load("SET", [["SET", "string:{}", VALUE]]),
]


def exchange(connection: socket.socket, pipeline: bytes) -> None:
    connection.sendall(pipeline)
    replies = b""
    while not replies.endswith(END + b"\r\n"):
        more = connection.recv(1 << 20)
        if not more:
            raise SystemExit("the server closed the connection during a pipeline")
        replies += more
    if (at := (b"\n" + replies).find(b"\n-")) >= 0:
        raise SystemExit(f"a pipeline got an error: {replies[at : at + 200]!r}")
