"""The data on which `cliffs.py` tries each command: small keys, and large ones of each shape."""

import json
import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from lib.pipelined import Command, in_chunks

FEW, MANY = 10, 100_000
MIB = 1 << 20
CONSUMERS = 100
EXPIRING_KEYS = 200_000
# The most writes in a pipeline. Each gets a small key of its own.
CALLS_MAX = 20
# The group of the commands that name no key.
KEYSPACE = "keyspace"
# Stands for the key in the commands of `Shape.size`.
KEY = "{key}"


@dataclass(frozen=True)
class Shape:
    """A kind of data. Its elements are numbered from 1, as `calls.py` expects."""

    name: str
    # The groups in COMMAND DOCS whose commands apply to it.
    groups: Sequence[str]
    elements: int
    # Returns the commands that create it with this many elements under this key.
    fill: Callable[[int, str], Sequence[Command]]
    # Commands whose replies add up to its size. Without them, the shape has a key for each call of a pipeline, and
    # those are restored after every write.
    size: Sequence[Command] = ()
    is_large: bool = True
    database: int = 0

    def keys(self) -> list[str]:
        return [f"{self.name}:{number}" for number in range(1 if self.size else CALLS_MAX)]

    def original(self) -> str:
        """Returns the key from which the others are copied. No call changes it."""
        return f"original:{self.name}"


def member(number: int) -> str:
    return f"m:{number:06}"


def noise(length: int) -> bytes:
    return random.Random(length).randbytes(length)


def numbers(count: int) -> range:
    return range(1, count + 1)


def digits(count: int, key: str) -> list[Command]:
    return [["SET", key, "1" * count]]


def long_string(count: int, key: str) -> list[Command]:
    return [["SET", key, noise(count)]]


def sparse_bitmap(count: int, key: str) -> list[Command]:
    return [["SETBIT", key, bit, 1] for bit in range(8 * count - 1, 0, -count // 2)]


def hyperloglog(count: int, key: str) -> list[Command]:
    return in_chunks(["PFADD", key], ([member(it)] for it in numbers(count)))


def list_of(count: int, key: str) -> list[Command]:
    return in_chunks(["RPUSH", key], ([member(it)] for it in numbers(count)))


def list_of_mib(count: int, key: str) -> list[Command]:
    return [["RPUSH", key, noise(MIB)]] * count


def set_of(count: int, key: str) -> list[Command]:
    return in_chunks(["SADD", key], ([member(it)] for it in numbers(count)))


def hash_of(count: int, key: str) -> list[Command]:
    return in_chunks(["HSET", key], ([member(it), it] for it in numbers(count)))


def hash_of_mib(count: int, key: str) -> list[Command]:
    return [["HSET", key, member(it), noise(MIB)] for it in numbers(count)]


def sorted_set(count: int, key: str) -> list[Command]:
    return in_chunks(["ZADD", key], ([it, member(it)] for it in numbers(count)))


def places(count: int, key: str) -> list[Command]:
    """Returns a grid with about a kilometre between its points."""
    return in_chunks(
        ["GEOADD", key], ([10 + it % 300 / 100, 50 + it // 300 / 100, member(it)] for it in numbers(count))
    )


def stream(count: int, key: str) -> list[Command]:
    """Returns a stream whose group has `count` pending entries, and a few more that are still to be delivered."""
    consumers = min(count, CONSUMERS)
    at_once = min(10, count // consumers)
    reading = ["COUNT", str(at_once), "STREAMS", key, ">"]
    commands: list[Command] = [["XADD", key, f"{it}-0", "field", it] for it in numbers(count + consumers)]
    commands.append(["XGROUP", "CREATE", key, "group", 0])
    commands += [["XREADGROUP", "GROUP", "group", f"c{it % consumers}", *reading] for it in range(count // at_once)]
    return commands


def document(count: int, key: str) -> list[Command]:
    return [["JSON.SET", key, "$", json.dumps({"list": [*numbers(count)], "number": 1, "text": "a", "flag": True})]]


def expiring_keys(count: int, _: str) -> list[Command]:
    return [["SET", member(it), it, "EX", 100_000 + it] for it in numbers(count)]


STRING = ["string", "bitmap"]
# The first shape of each group is small.
SHAPES = [
    Shape("small string", STRING, FEW, digits, is_large=False),
    Shape("string of 4 MiB", STRING, 4 * MIB, long_string, [["STRLEN", KEY]]),
    Shape("sparse bitmap of 4 MiB", STRING, 4 * MIB, sparse_bitmap, [["STRLEN", KEY]]),
    Shape("small HyperLogLog", ["hyperloglog"], FEW, hyperloglog, is_large=False),
    Shape("dense HyperLogLog", ["hyperloglog"], MANY, hyperloglog),
    Shape("small list", ["list"], FEW, list_of, is_large=False),
    Shape("list of 100,000", ["list"], MANY, list_of, [["LLEN", KEY]]),
    Shape("list with values of 1 MiB", ["list"], FEW, list_of_mib, [["LLEN", KEY]]),
    Shape("small set", ["set"], FEW, set_of, is_large=False),
    Shape("set of 100,000", ["set"], MANY, set_of, [["SCARD", KEY]]),
    Shape("small hash", ["hash"], FEW, hash_of, is_large=False),
    Shape("hash of 100,000", ["hash"], MANY, hash_of, [["HLEN", KEY]]),
    Shape(
        "hash with values of 1 MiB", ["hash"], FEW, hash_of_mib, [["HSTRLEN", KEY, member(it)] for it in numbers(FEW)]
    ),
    Shape("small sorted set", ["sorted-set"], FEW, sorted_set, is_large=False),
    Shape("sorted set of 100,000", ["sorted-set"], MANY, sorted_set, [["ZCARD", KEY]]),
    Shape("small geo index", ["geo"], FEW, places, is_large=False),
    Shape("geo index of 100,000", ["geo"], MANY, places, [["ZCARD", KEY]]),
    Shape("small stream", ["stream"], FEW, stream, is_large=False),
    Shape("stream with 100,000 pending", ["stream"], MANY, stream, [["XLEN", KEY], ["XINFO", "GROUPS", KEY]]),
    Shape("small document", ["json"], FEW, document, is_large=False),
    Shape("document with 10,000 numbers", ["json"], 10_000, document),
    Shape("few keys", [KEYSPACE], FEW, expiring_keys, is_large=False, database=1),
    Shape("200,000 keys with TTLs", [KEYSPACE], EXPIRING_KEYS, expiring_keys, database=2),
]
