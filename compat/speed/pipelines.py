"""Measures one client's long pipelines that mix writes with reads, beside Redis."""

import contextlib
import socket
import statistics
import time
from dataclasses import dataclass
from typing import Any

from cluster import ask
from speed.experiments import Setting, say
from speed.load import VALUE_BYTES
from speed.processes import settle
from speed.servers import Redis
from speed.wire import command, connect

STEPS = 500
# The lowest acceptable ratio to Redis, without a delay between the nodes.
TARGET = 0.6
# Both servers echo this at the end of a pipeline, so the client need not parse the replies.
END = b"end of the pipeline"
WRITING_SCRIPT = "return redis.call('SET', KEYS[1], ARGV[1])"
VALUE = "v" * VALUE_BYTES


@dataclass(frozen=True)
class Load:
    """A pipeline that repeats `step`, each time with its own number in place of `{}`."""

    name: str
    step: list[list[str]]
    target: float | None = TARGET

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
    Load("MULTI, GET, INCR, EXEC", [["MULTI"], ["GET", "counter:{}"], ["INCR", "counter:{}"], ["EXEC"]], None),
    Load("SET", [["SET", "string:{}", VALUE]], None),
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


def run(address: str, pipeline: bytes, seconds: float) -> tuple[int, float]:
    """Sends one pipeline after another. Returns their number, and the mean time of one in ms."""
    with connect(address) as connection:
        count, started = 0, time.monotonic()
        while time.monotonic() - started < seconds:
            exchange(connection, pipeline)
            count += 1
        return count, 1000 * (time.monotonic() - started) / count


def applied_index(address: str) -> int:
    lines = ask(address, "INFO", "arakoon").splitlines()
    return next(int(line.split(":")[1]) for line in lines if line.startswith("applied_index:"))


def measure(setting: Setting, delay_ms: float | None) -> dict[str, Any]:
    """Returns a table for `report.py`. `delay_ms` is the round trip between the nodes."""
    rows = []
    with contextlib.ExitStack() as cleanup:
        redis = Redis(setting.directory / "beside-pipelines")
        cleanup.callback(redis.stop)
        cluster = setting.arakoon(int((delay_ms or 0) * 500))
        cleanup.callback(cluster.stop)
        pids = [process.pid for process in [redis.process, *cluster.processes]]
        for load in LOADS:
            pipeline, master = load.encode(), cluster.address()
            theirs, ours, entries = [], [], []
            for repetition in range(setting.repetitions):
                settle(pids, setting.settle_s)
                theirs.append(run(redis.address(), pipeline, setting.seconds)[1])
                settle(pids, setting.settle_s)
                before = applied_index(master)
                count, mean_ms = run(master, pipeline, setting.seconds)
                ours.append(mean_ms)
                entries.append((applied_index(master) - before) / count)
                say(f"{repetition + 1}: {load.name}: Redis {theirs[-1]:.2f} ms, Arakoon {mean_ms:.2f} ms")
            redis_ms, own_ms = statistics.median(theirs), statistics.median(ours)
            ratio, singles = redis_ms / own_ms, [one / other for one, other in zip(theirs, ours, strict=True)]
            target = None if delay_ms else load.target
            verdict = "" if target is None else f"{target}: {'met' if ratio >= target else 'MISSED'}"
            figures = [f"{redis_ms:.2f}", f"{own_ms:.2f}", f"{statistics.median(entries):.1f}", f"{ratio:.2f}"]
            rows.append([load.name, *figures, f"{min(singles):.2f} to {max(singles):.2f}", verdict])
    network = f", {delay_ms:g} ms between the nodes" if delay_ms else ""
    return {
        "title": f"One client's pipelines of {STEPS} steps{network}",
        "headings": ["Step", "Redis ms", "Arakoon ms", "Entries", "Ratio", "Ratio of single runs", "Target"],
        "rows": rows,
        "notes": f"Times and log entries are for one pipeline. They are medians of {setting.repetitions} runs of "
        f"{setting.seconds} s, in turns with Redis. The ratio is that of the rates.",
    }
