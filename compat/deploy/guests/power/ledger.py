"""The clients' writes, and the check that a node holds each acknowledged one exactly once.

Each writer numbers its transactions, and counts them in a key. That count and the seed determine all its other keys.
"""

import contextlib
import itertools
import socket
import threading
import uuid
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from random import Random

from deploy.guests.power.nodes import Cluster, Unavailable, ask, connected
from lib.machines import Failure, expect
from lib.pipelined import Client, Command

WRITERS = 3
# Writers pause between transactions, so that a guest has processor time for its background work.
PAUSE_SECONDS = 0.02
# A transaction overwrites the strings and the document of one slot. All slots together hold about 7 MiB.
SLOTS = 48
VALUE_BYTES = [8, 100, 600, 5000, 14000, 30000]
# These documents never change. They make a rebuild of the index take several log entries.
FIXED_DOCUMENTS = 1500
WORDS = ["amber", "birch", "cedar", "delta", "ember", "flint", "grove"]


class Lost(Failure):
    """Something that was acknowledged before the cut is missing after it."""


@dataclass(frozen=True)
class Counts:
    """The number of transactions of each writer."""

    acknowledged: tuple[int, ...]
    sent: tuple[int, ...]


def text(number: int) -> str:
    return f"{WORDS[number % len(WORDS)]} number{number} group{number % 100}"


def fixed_documents() -> dict[str, str]:
    return {f"document:fixed:{number}": text(number) for number in range(FIXED_DOCUMENTS)}


def ask_master(names: Sequence[str], *commands: Command) -> object:
    for name in names[1:]:
        with contextlib.suppress(Unavailable):
            return ask(name, *commands)
    return ask(names[0], *commands)


class Ledger:
    def __init__(self, cluster: Cluster, random: Random) -> None:
        self.cluster = cluster
        self.noise = random.randbytes(1 << 20)
        self.acknowledged, self.sent = [0] * WRITERS, [0] * WRITERS
        self.clients: dict[int, Client] = {}

    def counts(self) -> Counts:
        return Counts(tuple(self.acknowledged), tuple(self.sent))

    def strings(self, writer: int, number: int) -> dict[str, bytes]:
        random = Random(number * WRITERS + writer)
        starts = {size: random.randrange(len(self.noise) - size) for size in VALUE_BYTES}
        return {f"string:{number % SLOTS}:{writer}:{size}": self.noise[at : at + size] for size, at in starts.items()}

    def transaction(self, writer: int, number: int) -> list[Command]:
        return [
            ["MULTI"],
            ["INCR", f"count:{writer}"],
            ["RPUSH", f"numbers:{writer}", number],
            ["HSET", f"document:{writer}:{number % SLOTS}", "text", text(number)],
            *(("SET", key, value) for key, value in self.strings(writer, number).items()),
            ["EXEC"],
        ]

    def create_index(self) -> None:
        """Writes the index and the fixed documents. It must precede all transactions."""
        names = self.cluster.names
        documents = [["HSET", key, "text", value] for key, value in fixed_documents().items()]
        self.cluster.wait("the documents are written", lambda: ask_master(names, *documents, ["PING"]))
        create = ["FT.CREATE", "words", "PREFIX", "1", "document:", "SCHEMA", "text", "TEXT"]
        self.cluster.wait("the index exists", lambda: ask_master(names, ["FT._LIST"]) or ask_master(names, create))
        self.cluster.wait("the index is filled", lambda: ask_master(names, ["FT.SEARCH", "words", WORDS[0]]))

    def write(self, writer: int, names: Sequence[str], stop: threading.Event) -> None:
        for name in itertools.cycle(names):
            with contextlib.suppress(Unavailable), connected(name) as client:
                self.clients[writer] = client
                while not stop.is_set():
                    # WATCH keeps a transaction with an unknown outcome and its repetition from both being applied.
                    count = int(client.run([["WATCH", f"count:{writer}"], ["GET", f"count:{writer}"]])[1] or 0)
                    check_count(name, writer, count, self.counts())
                    self.sent[writer] = count + 1
                    if client.run(self.transaction(writer, count + 1))[-1]:
                        self.acknowledged[writer] = count + 1
                    stop.wait(PAUSE_SECONDS)
            if stop.wait(0.1):
                return

    @contextlib.contextmanager
    def writing(self, *names: str) -> Iterator[None]:
        """Keeps all writers busy on whichever of these nodes is the master."""
        stop = threading.Event()
        with ThreadPoolExecutor(WRITERS) as pool:
            writers = [pool.submit(self.write, writer, names, stop) for writer in range(WRITERS)]
            try:
                yield
            finally:
                stop.set()
                # A killed guest does not close its connections.
                for client in list(self.clients.values()):
                    with contextlib.suppress(OSError):
                        client.socket.shutdown(socket.SHUT_RDWR)
                for writer in writers:
                    writer.result()

    def wait_for(self, transactions: int) -> None:
        goal = sum(self.acknowledged) + transactions
        self.cluster.wait("more writes are acknowledged", lambda: sum(self.acknowledged) >= goal, pause=0.01)

    def check(self, counts: Counts, *names: str) -> None:
        """Checks that these nodes accept a write, and that the own copy of each has the right data."""
        token = uuid.uuid4().bytes
        self.cluster.wait("the cluster accepts a write", lambda: ask_master(names, ["SET", "probe", token]))
        for name in names:
            self.cluster.wait(f"{name} has caught up", partial(self.check_node, counts, name, token))

    def check_node(self, counts: Counts, name: str, token: bytes) -> bool:
        with connected(name) as client:
            if client.run([["READONLY"], ["GET", "probe"]])[1] != token:
                return False
            strings: dict[str, bytes] = {}
            documents, other_keys = fixed_documents(), 1
            for writer in range(WRITERS):
                count = int(client.call("GET", f"count:{writer}") or 0)
                check_count(name, writer, count, counts)
                numbers = list(map(int, client.call("LRANGE", f"numbers:{writer}", 0, -1)))
                expect(numbers == list(range(1, count + 1)), f"{name} has skipped or repeated a transaction")
                other_keys += 2 if count else 0
                for number in numbers[-SLOTS:]:
                    strings |= self.strings(writer, number)
                    documents[f"document:{writer}:{number % SLOTS}"] = text(number)
            # Before the first transaction, the index and its documents may be incomplete.
            if any(counts.sent):
                for key, value in zip(strings, client.run([["GET", key] for key in strings], 100), strict=True):
                    expect(value == strings[key], f"{name} has a wrong value in {key}")
                check_documents(name, client, documents)
                expect(client.call("DBSIZE") == len(strings) + len(documents) + other_keys, f"{name} has other keys")
        return True


def check_count(name: str, writer: int, count: int, counts: Counts) -> None:
    found = f"{name} has {count} transactions of writer {writer}"
    if count < counts.acknowledged[writer]:
        raise Lost(f"{found}, but {counts.acknowledged[writer]} were acknowledged")
    expect(count <= counts.sent[writer], f"{found}, but only {counts.sent[writer]} were sent")


def check_documents(name: str, client: Client, documents: dict[str, str]) -> None:
    for word in WORDS:
        total, *hits = client.call("FT.SEARCH", "words", word, "LIMIT", 0, len(documents))
        found = {key.decode(): fields[1].decode() for key, fields in zip(hits[::2], hits[1::2], strict=True)}
        expected = {key: value for key, value in documents.items() if value.startswith(word)}
        expect((total, found) == (len(expected), expected), f"{name} finds wrong documents for the word {word}")
