"""Large keys beside small ones."""

import random
import statistics
import time

from speed.load import VALUE_BYTES
from speed.processes import cpu_seconds, settle
from speed.wire import command, connect, once

VALUE = "x" * VALUE_BYTES
SMALL, LARGE = 100, 1_000_000
SMALL_STREAM, LARGE_STREAM = 1000, 10_000_000
# At most so much of a processor for one element of a large collection, of that for one of a small one.
COST_MAX, STREAM_RATE_MIN = 3, 0.8
# Elements in one command that fills a key.
AT_ONCE = 10_000
ADD_ENTRIES = "for i = ARGV[1], ARGV[2] do redis.call('xadd', KEYS[1], '1-' .. i, 'field', i) end"
# Commands that are sent together, and how many such blocks there are.
BLOCK, BLOCKS = 500, 100


def fill(connection, count, words):
    """`words(n)` is a command that adds n elements."""
    for first in range(0, count, AT_ONCE):
        once(connection, *words(min(AT_ONCE, count - first)))


class Filled:
    """Adds elements with numbers that go on."""

    def __init__(self):
        self.next = 0

    def numbers(self, count):
        first, self.next = self.next, self.next + count
        return range(first, self.next)


def elements_of(kind, key):
    """Commands that add elements, each with a number of its own."""
    filled = Filled()
    return {
        "hash": lambda n: ["hset", key, *(it for i in filled.numbers(n) for it in (f"field:{i:012}", VALUE))],
        "list": lambda n: ["rpush", key, *(VALUE for _ in filled.numbers(n))],
        "set": lambda n: ["sadd", key, *(f"member:{i:012}" for i in filled.numbers(n))],
        "sorted": lambda n: ["zadd", key, *(it for i in filled.numbers(n) for it in (i, f"member:{i:012}"))],
    }[kind]


# `KEY` is "small" or "large", `N` the number of one of its elements, `N12` the same in twelve digits.
COMMANDS = {
    "HGET": "hget KEY:hash field:N12",
    "HSET": "hset KEY:hash field:N12 VALUE",
    "SADD": "sadd KEY:set member:N12",
    "ZADD": "zadd KEY:sorted N member:N12",
    "ZRANK": "zrank KEY:sorted member:N12",
    "ZRANGE by index": "zrange KEY:sorted N N",
    "LINDEX": "lindex KEY:list N",
    "LSET": "lset KEY:list N VALUE",
    "LPUSH": "lpush KEY:list VALUE",
    "LINSERT": "linsert KEY:list after VALUE VALUE",
    "XRANGE of 10": "xrange KEY:stream 1-N + count 10",
    "XREADGROUP": "xreadgroup group group one count 1 streams KEY:stream >",
    "XADD": "xadd KEY:stream * field VALUE",
}
# Behind each block, so that keys keep their size and a group has something to read.
BEHIND = {
    "lpush": f"ltrim KEY:list {BLOCK} -1",
    "linsert": f"ltrim KEY:list {BLOCK} -1",
    "xreadgroup": "xgroup destroy KEY:stream group; xgroup create KEY:stream group 1-FROM",
    "xadd": "xtrim KEY:stream maxlen SIZE",
}
SIZES = {"small": (SMALL, SMALL_STREAM), "large": (LARGE, LARGE_STREAM)}


def by_size(setting, say):
    """One element of a collection of a million beside one of a hundred; the same of streams. What counts is the
    master's processor time, for streams the rate."""
    cluster = setting.arakoon(cache="default")
    rows = []
    try:
        with connect(cluster.address()) as connection:
            for size, (elements, entries) in SIZES.items():
                for kind in ("hash", "list", "set", "sorted"):
                    say(f"fills a {size} {kind}")
                    fill(connection, elements, elements_of(kind, f"{size}:{kind}"))
                say(f"fills a {size} stream")
                fill_stream(connection, f"{size}:stream", entries)
                once(connection, "xgroup", "create", f"{size}:stream", "group", "0")
            settle([process.pid for process in cluster.processes], 120)
            # What was drained comes from the engine at first, which is not what is compared.
            for words in ("hvals large:hash", "lrange large:list 0 -1", "smembers large:set", "zrange large:sorted 0 -1"):
                connection.sendall(command(*words.split()) + command("ping"))
                answered(connection, words)
            for name, words in COMMANDS.items():
                seen = both_sizes(setting, cluster, connection, words)
                (small_us, small_rate), (large_us, large_rate) = seen
                cost, rate = large_us / small_us, large_rate / small_rate
                passes = rate >= STREAM_RATE_MIN if name.startswith("X") else cost <= COST_MAX
                rows.append([name, f"{small_us:.1f}", f"{large_us:.1f}", f"{cost:.2f}", f"{small_rate:,.0f}",
                             f"{large_rate:,.0f}", f"{rate:.2f}", "pass" if passes else "MISS"])
                say("  ".join(rows[-1]))
        return {
            "title": "Large keys beside small ones",
            "headings": [f"Blocks of {BLOCK:,}", "small: us", "large: us", "Ratio", "small: /s", "large: /s", "Ratio", ""],
            "rows": rows,
            "notes": f"Processor time of the master for a command. Collections have {SMALL} and {LARGE:,} elements, "
                     f"streams {SMALL_STREAM:,} and {LARGE_STREAM:,} entries; default caches. Wanted: at most {COST_MAX} times the time, "
                     f"for streams at least {STREAM_RATE_MIN} of the rate.",
        }
    finally:
        cluster.stop()


def blocks_of(words, size):
    choose, stream = random.Random(1), "stream" in words
    count = SIZES[size][stream]

    def one(line):
        number = str(choose.randrange(count) + stream)
        values = {"KEY": size, "N12": number.zfill(12), "N": number, "VALUE": VALUE, "SIZE": count,
                  "FROM": choose.randrange(max(1, count - BLOCK))}
        for name, value in values.items():
            line = line.replace(name, str(value))
        return command(*line.split())

    behind = [it for it in BEHIND.get(words.split()[0], "").split(";") if it]
    return [b"".join(map(one, [*[words] * BLOCK, *behind, "ping"])) for _ in range(BLOCKS)]


def both_sizes(setting, cluster, connection, words):
    """For each size the master's processor time for a command, in us, and how many were answered in a second: medians
    of turns, which alternate."""
    master, sides = cluster.parts()["master"], [(blocks_of(words, size), []) for size in SIZES]
    for _ in range(setting.repetitions):
        for blocks, turns in sides:
            began, cpu, done = time.monotonic(), cpu_seconds(master), 0
            while time.monotonic() < began + setting.seconds:
                connection.sendall(blocks[done % BLOCKS])
                answered(connection, words)
                done += 1
            count = done * BLOCK
            turns.append(((cpu_seconds(master) - cpu) * 1e6 / count, count / (time.monotonic() - began)))
    return [[statistics.median(it) for it in zip(*turns)] for _, turns in sides]


def answered(connection, words):
    """Waits for the PONG behind a block's replies."""
    # As behind the reply before.
    last, failure = b"\r\n", b"\r\n-"
    while not last.endswith(b"+PONG\r\n"):
        more = connection.recv(1 << 18)
        if not more:
            raise SystemExit(f"the server closed the connection after {words}")
        replies = last + more
        if failure in replies:
            raise SystemExit(f"{words}: {replies[replies.index(failure):][:200]!r}")
        last = replies[-16:]


def fill_stream(connection, key, count):
    """Ids are 1-1, 1-2 and so on, so that a random one can be asked for."""
    for first in range(1, count + 1, AT_ONCE):
        last = min(first + AT_ONCE, count + 1) - 1
        once(connection, "eval", ADD_ENTRIES, 1, key, first, last)
