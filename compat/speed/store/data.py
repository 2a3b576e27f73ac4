"""Keys in random order with incompressible values, and the clients that send them.

All commands of a pipeline have the same length. So a pipeline is built column by column, without work for each key.
"""

import functools
import itertools
import random
import socket
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

KEY_BYTES = 16
CLIENTS = 8
PIPELINE_BYTES, PIPELINE_COMMANDS_MAX = 256 << 10, 500
REPLY_SECONDS_MAX = 120
PING, PONG = b"*1\r\n$4\r\nPING\r\n", b"+PONG\r\n"


@functools.cache
def noise() -> memoryview:
    return memoryview(random.Random(1).randbytes(64 << 20))


class Data:
    """The keys form numbered batches. Those of one batch are spread over the whole keyspace."""

    def __init__(self, size_bytes: float, value_bytes: int) -> None:
        self.value_bytes, pair_bytes = value_bytes, KEY_BYTES + value_bytes
        self.batch_keys = max(1, min(PIPELINE_COMMANDS_MAX, PIPELINE_BYTES // pair_bytes))
        self.batches = max(1, round(size_bytes / pair_bytes / self.batch_keys))
        self.keys = self.batches * self.batch_keys
        self.size_bytes = self.keys * pair_bytes
        self.noise = noise()
        # The first wrong reply of each pipeline that had to be repeated.
        self.refusals: list[str] = []

    def pipeline(self, name: bytes, batch: int) -> bytearray:
        is_set = name == b"SET"
        before = b"*%d\r\n$3\r\n%s\r\n$%d\r\n" % (2 + is_set, name, KEY_BYTES)
        after = b"\r\n$%d\r\n" % self.value_bytes if is_set else b""
        width = len(before) + KEY_BYTES + len(after) + self.value_bytes * is_set + 2
        start = random.randrange(len(self.noise) - width * self.batch_keys)
        commands = bytearray(self.noise[start : start + width * self.batch_keys])
        for offset, text in ((0, before), (len(before) + KEY_BYTES, after), (width - 2, b"\r\n")):
            for column, byte in enumerate(text, offset):
                commands[column::width] = bytes([byte]) * self.batch_keys
        keys = random.Random(batch).randbytes(self.batch_keys * KEY_BYTES // 2).hex().encode()
        for column in range(KEY_BYTES):
            commands[len(before) + column :: width] = keys[column::KEY_BYTES]
        commands += PING
        return commands

    def exchange(self, connection: socket.socket, name: bytes, batch: int) -> None:
        """Repeats a pipeline until all its commands succeed. A missing key ends the run."""
        found_bytes = len(b"$%d\r\n\r\n" % self.value_bytes) + self.value_bytes
        reply_bytes = {b"SET": len(b"+OK\r\n"), b"DEL": len(b":1\r\n"), b"GET": found_bytes}[name]
        deadline = time.monotonic() + REPLY_SECONDS_MAX
        while True:
            connection.sendall(self.pipeline(name, batch))
            replies = bytearray()
            while not replies.endswith(PONG):
                if not (received := connection.recv(1 << 16)):
                    raise SystemExit("the server has closed a connection")
                replies += received
            if len(replies) == reply_bytes * self.batch_keys + len(PONG):
                return
            wrong = next((line for line in replies.split(b"\r\n") if line.startswith((b"-", b"$-1"))), replies)
            self.refusals.append(wrong[:100].decode(errors="replace"))
            if name == b"GET" or time.monotonic() > deadline:
                raise SystemExit(f"{name.decode()} gets the reply {self.refusals[-1]}")
            time.sleep(0.2)

    def send(self, port: int, name: bytes, batches: Iterator[int], seconds_max: float = float("inf")) -> float:
        """Sends this command for each key of the batches, and returns the commands a second."""
        began = time.monotonic()

        def client(_: int) -> int:
            sent = 0
            with socket.create_connection(("127.0.0.1", port), REPLY_SECONDS_MAX) as connection:
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                for batch in itertools.takewhile(lambda _: time.monotonic() < began + seconds_max, batches):
                    self.exchange(connection, name, batch)
                    sent += self.batch_keys
            return sent

        with ThreadPoolExecutor(CLIENTS) as pool:
            try:
                return sum(pool.map(client, range(CLIENTS))) / (time.monotonic() - began)
            finally:
                # After an error or a signal, this ends the other clients.
                seconds_max = 0

    def first(self, part: float) -> Iterator[int]:
        return iter(range(int(self.batches * part)))

    def sample(self, part: float) -> Iterator[int]:
        """Returns random batches, which may repeat, with this multiple of the data."""
        return iter(random.choices(range(self.batches), k=max(1, int(self.batches * part))))
