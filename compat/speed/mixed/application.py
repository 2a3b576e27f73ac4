"""The data and the commands of an application, as a seed determines them."""

import itertools
import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from speed.fixed_rate.generator import NOISE

PIPELINE_MAX = 20
ELEMENTS_PER_COMMAND = 1000
# What a key or an element counts as data beside its value: its name, score or id.
NAME_BYTES = 16
SCORE_MAX = 1 << 20
# The stored sessions live this much longer, so that few expire while the servers restart.
RESTART_SECONDS = 15
COUNTER = b"visits"
SCRIPT = b"for _, id in ipairs(ARGV) do redis.call('hincrby', id, 'visits', 1) end return redis.call('incr', KEYS[1])"
# For each kind of key, the ranges of its weight in the data, of its elements, and of an element's bytes.
RANGES = {
    "string": ((25, 50), (1, 1), (800, 8000)),
    "hash": ((25, 50), (8, 40), (80, 400)),
    "list": ((8, 20), (50, 500), (150, 1000)),
    "stream": ((2, 5), (100, 2000), (400, 1500)),
    "zset": ((1, 3), (2000, 200_000), (32, 64)),
    "set": ((1, 2), (50, 5000), (32, 64)),
}


def encode(*words: bytes | int) -> bytes:
    texts = [b"%d" % word if isinstance(word, int) else word for word in words]
    return b"*%d\r\n" % len(texts) + b"".join([b"$%d\r\n%s\r\n" % (len(text), text) for text in texts])


def between(chance: random.Random, low: float, high: float) -> float:
    """Each doubling within the range is equally likely."""
    return float(low * (high / low) ** chance.random())


def noise(chance: random.Random, mean_bytes: int) -> bytes:
    start = chance.getrandbits(24)
    return NOISE[start : start + int(mean_bytes * (0.5 + chance.random()))]


def session(number: int) -> bytes:
    return b"session:%016x" % (number * 0x9E3779B97F4A7C15 % (1 << 64))


@dataclass(frozen=True)
class Keys:
    """The keys of one type."""

    kind: str
    count: int
    elements: int
    element_bytes: int

    def __str__(self) -> str:
        return f"{self.kind} {self.count:,} x {self.elements:,} x {self.element_bytes:,} B"

    def name(self, number: int) -> bytes:
        return b"%s:%09d" % (self.kind.encode(), number)

    def member(self, key: int, number: int) -> bytes:
        start = (key * self.elements + number) * 67 % (1 << 24)
        return NOISE[start : start + self.element_bytes]

    def add(self, chance: random.Random, key: int, elements: range) -> list[bytes]:
        """Returns the commands that write these elements. They append to a list or a stream."""
        name = self.name(key)
        if self.kind == "set":
            return [encode(b"SADD", name, *[self.member(key, number) for number in elements])]
        if self.kind == "zset":
            scored = [(b"%d" % chance.randrange(SCORE_MAX), self.member(key, number)) for number in elements]
            return [encode(b"ZADD", name, *itertools.chain(*scored))]
        values = [noise(chance, self.element_bytes) for _ in elements]
        if self.kind == "hash":
            fields = zip([b"field:%010d" % number for number in elements], values, strict=True)
            return [encode(b"HSET", name, *itertools.chain(*fields))]
        if self.kind == "stream":
            return [encode(b"XADD", name, b"MAXLEN", self.elements, b"*", b"event", value) for value in values]
        return [encode(b"RPUSH" if self.kind == "list" else b"SET", name, *values)]

    def filling(self, chance: random.Random) -> Iterator[bytes]:
        for key, first in itertools.product(range(self.count), range(0, self.elements, ELEMENTS_PER_COMMAND)):
            yield from self.add(chance, key, range(first, min(first + ELEMENTS_PER_COMMAND, self.elements)))


def choose_data(seed: int, total_bytes: float) -> dict[str, Keys]:
    chance = random.Random(f"data {seed}")
    chosen = {kind: [between(chance, *bounds) for bounds in ranges] for kind, ranges in sorted(RANGES.items())}
    bytes_per_weight, data = total_bytes / sum(weight for weight, _, _ in chosen.values()), {}
    for kind, (weight, elements, size) in chosen.items():
        all_elements = max(1, weight * bytes_per_weight / (round(size) + NAME_BYTES))
        count = max(1, round(all_elements / round(elements)))
        data[kind] = Keys(kind, count, round(all_elements / count), round(size))
    return data


class Traffic:
    """Generates commands that keep the size of the data, and that never get a null or empty reply."""

    def __init__(self, seed: int, data: dict[str, Keys], rate: int, pipeline: int | None) -> None:
        self.data, self.rate, self.pipeline = data, rate, pipeline
        self.chance = chance = random.Random(f"traffic {seed}")
        self.skew, self.single_share = chance.uniform(0.9, 1.2), chance.uniform(0.3, 0.7)
        self.lifetime, self.session_bytes = round(between(chance, 60, 300)), round(between(chance, 200, 2000))
        self.script_keys = chance.randint(1, 4)
        # Each action is a read and a write. These are the typical weights.
        typical: dict[Callable[[], list[bytes]], float] = {
            self.string: 4,
            self.hash: 5,
            self.sorted_set: 2,
            self.queue: 1,
            self.set: 1,
            self.stream: 1,
            self.script: 1,
            self.login: 2,
            self.renewal: 2,
        }
        weights = {action: weight * between(chance, 0.5, 2) for action, weight in typical.items()}
        self.shares = {action: weight / sum(weights.values()) for action, weight in weights.items()}
        # A queue's action has twice as many commands as the others.
        logins_per_second = rate / 2 * self.shares[self.login] / (1 + self.shares[self.queue])
        self.sessions = self.live_sessions = max(1, round(logins_per_second * self.lifetime))

    def __str__(self) -> str:
        shares = ", ".join(f"{action.__name__} {share:.0%}" for action, share in self.shares.items())
        lengths = (
            f"pipelines of {self.pipeline}" if self.pipeline else f"{self.single_share:.0%} of requests are single"
        )
        return (
            f"{shares}; Zipf exponent {self.skew:.2f}; {self.live_sessions:,} sessions of {self.session_bytes} B for "
            f"{self.lifetime} s; {self.script_keys} undeclared keys; {lengths}"
        )

    def setup(self) -> Iterator[bytes]:
        """Writes the sessions that the load would have left, so that they expire at a steady rate from the start."""
        yield encode(b"SET", COUNTER, 0)
        for number in range(self.live_sessions):
            left_ms = round(1000 * (RESTART_SECONDS + self.lifetime * number / self.live_sessions))
            yield encode(b"SET", session(number), noise(self.chance, self.session_bytes), b"PX", left_ms)

    def teardown(self) -> Iterator[bytes]:
        for first in range(0, self.sessions, ELEMENTS_PER_COMMAND):
            yield encode(b"DEL", *map(session, range(first, first + ELEMENTS_PER_COMMAND)))

    def requests(self) -> Iterator[tuple[float, list[bytes]]]:
        """Yields single commands and pipelines without end, each with the second at which it is due."""
        actions, weights = list(self.shares), list(itertools.accumulate(self.shares.values()))
        mean_length = self.single_share + (1 - self.single_share) * (2 + PIPELINE_MAX) / 2
        mean_length = self.pipeline or mean_length
        due, commands = 0.0, list[bytes]()
        while True:
            length = 1 if self.chance.random() < self.single_share else self.chance.randint(2, PIPELINE_MAX)
            length = self.pipeline or length
            while len(commands) < length:
                commands += self.chance.choices(actions, cum_weights=weights)[0]()
            yield due, commands[:length]
            del commands[:length]
            due += self.chance.expovariate(self.rate / mean_length)

    def rank(self, count: int) -> int:
        """Returns a number below `count` by Zipf's law."""
        power = 1 - self.skew
        return min(count, int((1 + self.chance.random() * ((count + 1) ** power - 1)) ** (1 / power))) - 1

    def pick(self, count: int) -> int:
        # A large prime scatters the popular numbers.
        return self.rank(count) * 2_654_435_761 % count

    def key(self, kind: str) -> bytes:
        return self.data[kind].name(self.pick(self.data[kind].count))

    def member(self, kind: str) -> tuple[bytes, bytes]:
        keys = self.data[kind]
        key = self.pick(keys.count)
        return keys.name(key), keys.member(key, self.pick(keys.elements))

    def write(self, kind: str) -> list[bytes]:
        keys = self.data[kind]
        element = self.pick(keys.elements)
        return keys.add(self.chance, self.pick(keys.count), range(element, element + 1))

    def string(self) -> list[bytes]:
        return [encode(b"GET", self.key("string")), *self.write("string")]

    def hash(self) -> list[bytes]:
        return [encode(b"HGETALL", self.key("hash")), *self.write("hash")]

    def sorted_set(self) -> list[bytes]:
        key, member = self.member("zset")
        reads = [encode(b"ZSCORE", *self.member("zset")), encode(b"ZREVRANGE", self.key("zset"), 0, 9)]
        return [self.chance.choice(reads), encode(b"ZINCRBY", key, self.chance.randint(1, 1000), member)]

    def queue(self) -> list[bytes]:
        key, job = self.key("list"), noise(self.chance, self.data["list"].element_bytes)
        newest = encode(b"LRANGE", self.key("list"), -10, -1)
        return [newest, encode(b"RPUSH", key, job), encode(b"LPOP", key), encode(b"LLEN", key)]

    def set(self) -> list[bytes]:
        change = self.chance.choice([b"SADD", b"SREM"])
        return [encode(b"SISMEMBER", *self.member("set")), encode(change, *self.member("set"))]

    def stream(self) -> list[bytes]:
        return [encode(b"XREVRANGE", self.key("stream"), b"+", b"-", b"COUNT", 5), *self.write("stream")]

    def script(self) -> list[bytes]:
        keys = [self.key("hash") for _ in range(self.script_keys)]
        return [encode(b"GET", COUNTER), encode(b"EVAL", SCRIPT, 1, COUNTER, *keys)]

    def login(self) -> list[bytes]:
        self.sessions += 1
        value = noise(self.chance, self.session_bytes)
        user = encode(b"HGET", self.key("hash"), b"field:%010d" % 0)
        return [user, encode(b"SET", session(self.sessions - 1), value, b"EX", self.lifetime)]

    def renewal(self) -> list[bytes]:
        """Recent sessions are the popular ones. One may have expired, which MGET reports within an array."""
        key = session(self.sessions - 1 - self.rank(self.live_sessions))
        return [encode(b"MGET", key), encode(b"EXPIRE", key, self.lifetime)]
