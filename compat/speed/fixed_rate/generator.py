"""Sends requests when they are due, whether or not replies arrive, and measures each wait from that moment."""

import contextlib
import random
import select
import time
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from lib.wire import connect

# Values are incompressible. They have no line feed, so that replies can be counted by their lines.
NOISE = random.Random(1).randbytes(17 << 20).replace(b"\n", b"\0")
VALUE_BYTES_MAX = 1 << 20
KEY_BYTES, FIELD_BYTES, HASH_FIELDS = 16, 2, 10
FILL_BATCH = 1000
SILENCE_SECONDS_MAX = 120
PATTERNS = ("uniform", "skewed", "mixed")

# The number of requests for each wait in milliseconds.
Waits = dict[float, int]


@dataclass(frozen=True)
class Data:
    """Numbered values, each in a string or in a field of a hash."""

    values: int
    value_bytes: int
    in_hashes: bool = False

    def __str__(self) -> str:
        return f"{self.values}x{self.value_bytes}B" + ("-hashes" if self.in_hashes else "")

    def write_bytes(self) -> int:
        return KEY_BYTES + self.value_bytes + (FIELD_BYTES if self.in_hashes else 0)

    def total_bytes(self) -> int:
        return self.values * self.write_bytes()

    def name(self, number: int) -> bytes:
        if self.in_hashes:
            return b"$16\r\nkey:%012d\r\n$2\r\nf%d\r\n" % divmod(number, HASH_FIELDS)
        return b"$16\r\nkey:%012d\r\n" % number

    def writes(self, numbers: Iterable[int]) -> list[bytes]:
        size = self.value_bytes
        form = (b"*4\r\n$4\r\nHSET" if self.in_hashes else b"*3\r\n$3\r\nSET") + b"\r\n%%s$%d\r\n%%s\r\n" % size
        return [form % (self.name(it), NOISE[(at := random.getrandbits(24)) : at + size]) for it in numbers]

    def reads(self, numbers: Iterable[int]) -> list[bytes]:
        head = b"*3\r\n$4\r\nHGET\r\n" if self.in_hashes else b"*2\r\n$3\r\nGET\r\n"
        return [head + self.name(number) for number in numbers]

    def choose(self, count: int, pattern: str) -> list[int]:
        if pattern == "skewed":
            # The ranks follow Zipf's law with exponent 1. A large prime scatters them over the keys.
            return [int(self.values ** random.random()) * 2_654_435_761 % self.values for _ in range(count)]
        return [int(self.values * random.random()) for _ in range(count)]


class Connection:
    """A pipeline that never blocks. `waits` has an entry for each second in which requests were due."""

    def __init__(self, port: int) -> None:
        self.socket = connect(f"127.0.0.1:{port}")
        self.socket.setblocking(False)
        self.began = self.progress_at = time.monotonic()
        self.unsent, self.partial_line, self.is_in_value = bytearray(), b"", False
        self.missing_elements = 0
        # The due time and the number of missing replies, for each batch.
        self.pending: deque[tuple[float, int]] = deque()
        self.waits: defaultdict[int, Waits] = defaultdict(lambda: defaultdict(int))
        self.errors: Counter[str] = Counter()

    def fileno(self) -> int:
        return int(self.socket.fileno())

    def submit(self, requests: list[bytes], due: float) -> None:
        if requests:
            if not self.pending:
                self.progress_at = time.monotonic()
            self.pending.append((due, len(requests)))
            self.unsent += b"".join(requests)
            self.send()

    def send(self) -> None:
        with contextlib.suppress(BlockingIOError):
            del self.unsent[: self.socket.send(self.unsent)]

    def count_replies(self, received: bytes) -> int:
        """A reply that is null or an empty array counts as an error. An element of an array may be either."""
        *lines, self.partial_line = (self.partial_line + received).split(b"\n")
        replies = 0
        for line in lines:
            if self.is_in_value:
                self.is_in_value = False
            elif line in (b"$-1\r", b"*-1\r", b"*0\r"):
                if not self.missing_elements:
                    self.errors["a value is missing"] += 1
            elif line.startswith(b"$"):
                self.is_in_value = True
                continue
            elif line.startswith(b"*"):
                # The elements of a nested array take its place in the count.
                self.missing_elements = max(0, self.missing_elements - 1) + int(line[1:])
                continue
            elif line.startswith(b"-"):
                self.errors[line[1:80].decode(errors="replace").strip()] += 1
            if self.missing_elements:
                self.missing_elements -= 1
            replies += not self.missing_elements
        return replies

    def receive(self) -> None:
        received = self.socket.recv(1 << 16)
        self.progress_at = time.monotonic()
        if not received:
            raise SystemExit("the server closed the connection")
        replies = self.count_replies(received)
        while replies:
            due, missing = self.pending.popleft()
            count = min(replies, missing)
            self.waits[int(due)][round((self.progress_at - self.began - due) * 1000, 2)] += count
            replies -= count
            if count < missing:
                self.pending.appendleft((due, missing - count))


def exchange(connections: list[Connection], seconds_max: float) -> None:
    """Waits for one event on the connections, and handles it."""
    readable, writable, _ = select.select(connections, [it for it in connections if it.unsent], [], seconds_max)
    for connection in readable:
        connection.receive()
    for connection in writable:
        connection.send()
    if any(it.pending and time.monotonic() - it.progress_at > SILENCE_SECONDS_MAX for it in connections):
        raise SystemExit(f"the server has not replied for {SILENCE_SECONDS_MAX} s")


class Generator:
    """The load of one phase. Reads have their own connection, so that they do not queue behind writes."""

    def __init__(self, port: int, data: Data) -> None:
        self.data, self.writer, self.reader = data, Connection(port), Connection(port)
        self.connections = [self.writer, self.reader]
        self.began = self.writer.began = self.reader.began

    def elapsed(self) -> float:
        return time.monotonic() - self.began

    def drain(self) -> None:
        while self.writer.pending or self.reader.pending:
            exchange(self.connections, 1)

    def fill(self) -> None:
        """Writes all values in ascending order, one batch at a time."""
        for first in range(0, self.data.values, FILL_BATCH):
            batch = self.data.writes(range(first, min(first + FILL_BATCH, self.data.values)))
            self.drain()
            self.writer.submit(batch, self.elapsed())
        self.drain()

    def run(self, rate: int, pattern: str, batch_rate: int, is_over: Callable[[float], bool]) -> None:
        """Sends `rate` writes a second in `batch_rate` batches. The mixed pattern adds as many reads."""
        batch = 0
        while not is_over(due := batch / batch_rate):
            count = (batch + 1) * rate // batch_rate - batch * rate // batch_rate
            writes = self.data.writes(self.data.choose(count, pattern))
            reads = self.data.reads(self.data.choose(count, pattern)) if pattern == "mixed" else []
            while True:
                exchange(self.connections, max(0, due - self.elapsed()))
                if self.elapsed() >= due:
                    break
            self.writer.submit(writes, due)
            self.reader.submit(reads, due)
            batch += 1
        self.drain()

    def close(self) -> None:
        for connection in self.connections:
            connection.socket.close()


def percentile(parts: Iterable[Waits], fraction: float) -> float | None:
    """Returns the wait that this fraction of the requests did not exceed, or None without requests."""
    waits = sorted(item for part in parts for item in list(part.items()))
    remaining = fraction * sum(count for _, count in waits)
    for wait, count in waits:
        remaining -= count
        if remaining <= 0:
            return wait
    return None
