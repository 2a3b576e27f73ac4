"""Clients that stop reading, or give up on a request."""

import asyncio
from dataclasses import dataclass
from functools import partial
from typing import Any

from lib.pipelined import Command, encode
from speed.compare.client import Client, RequestError
from speed.compare.driver import Driver, Group, choice
from speed.compare.groups.keys import COUNTER, HASH, MARKER
from speed.compare.groups.observers import LOCAL_READER

# What a stuck client's pipeline may contain, after the read that fills its socket.
REQUESTS: list[list[Command]] = [
    [["INCR", COUNTER]],
    [["GET", COUNTER]],
    [["HINCRBY", HASH, "stuck", 1]],
    [["MULTI"], ["INCR", COUNTER], ["HLEN", HASH], ["EXEC"]],
    [["EVAL", "return redis.call('INCR', KEYS[1])", 1, COUNTER]],
    [["BZPOPMIN", MARKER, 0.01]],
    [["BLPOP", "stuck:queue", 0.01]],
    [["XREAD", "BLOCK", 10, "STREAMS", "stuck:stream", "$"]],
    [["PUBLISH", "stuck:channel", "message"]],
    [["WAIT", 0, 10]],
]
BACKLOG_MESSAGE_BYTES = 50_000
# The seconds that a client waits before each attempt at a correction, and whether it reconnects after an error.
HABITS = [(0.1, False), (0.1, True), (1, True)]
PATIENCE_SECONDS = {"an error": None, "its own timeout": 1}


@dataclass(frozen=True)
class StuckClients(Group):
    """Clients that each send a pipeline of their own, and hang before they have read its replies."""

    clients: int = choice(40, 80)
    reply_bytes: int = choice(150_000, 300_000)
    in_bursts: bool = choice(False, True)

    async def prepare(self, driver: Driver) -> None:
        async def send(client: Client, pipeline: bytes) -> None:
            if client not in hanging:
                hanging.add(client)
                await client.write(pipeline)

        def draw_pipeline() -> bytes:
            requests = driver.random.sample(REQUESTS, driver.random.randint(1, 4))
            return encode([["GET", "stuck:page"], *(command for it in requests for command in it)])

        hanging: set[Client] = set()
        await driver.fill(["SET", "stuck:page", b"s" * self.reply_bytes])
        steps = [partial(send, it, draw_pipeline()) for it in await driver.connect(self.clients, is_stuck=True)]
        driver.repeat("stuck clients", steps, self.clients / 2, self.in_bursts)


@dataclass(frozen=True)
class StalledReaders(Group):
    """All connections of a large application that hangs, beside a client on the master's machine that reads."""

    clients: int = choice(1500, 3000)
    replies: int = choice(20, 8)
    reply_bytes: int = choice(50_000, 100_000)

    async def prepare(self, driver: Driver) -> None:
        read: Command = ["GET", "stalled:page"]

        async def stall() -> None:
            while reading:
                await reading.pop().write(encode([read] * self.replies))

        await driver.fill(["SET", "stalled:page", b"s" * self.reply_bytes])
        reading = await driver.connect(self.clients, is_stuck=True)
        driver.repeat("stalled readers", [stall], 1, in_bursts=True)
        [local] = await driver.connect(1, is_local=True)
        driver.repeat(LOCAL_READER, [partial(local.call, *read)], 10)


@dataclass(frozen=True)
class StuckSubscribers(Group):
    """The subscribers of a process that has hung a while ago."""

    subscribers: int = choice(600, 800)
    backlog_bytes: int = choice(300_000, 400_000)

    async def prepare(self, driver: Driver) -> None:
        await driver.connect(self.subscribers, ["SUBSCRIBE", "unread"], is_stuck=True)
        for _ in range(self.backlog_bytes // BACKLOG_MESSAGE_BYTES):
            await driver.fill(["PUBLISH", "unread", b"m" * BACKLOG_MESSAGE_BYTES])
            await asyncio.sleep(self.subscribers * BACKLOG_MESSAGE_BYTES / 300e6)
        publishers = await driver.connect(1)
        driver.repeat("unread messages", [partial(it.call, "PUBLISH", "unread", "more") for it in publishers], 2)


@dataclass(frozen=True)
class Correction:
    """A write, the one that takes it back, and a read with the result that must then stay. `KEY` is a placeholder."""

    write: str
    correction: str
    read: str
    expected: Any

    def name(self, patience: str) -> str:
        return f'"{self.correction}" undone by the "{self.write}" that a client gave up after {patience}'

    def on(self, key: str) -> list[Command]:
        return [it.replace("KEY", key).split() for it in (self.write, self.correction, self.read)]


CORRECTIONS = [
    Correction("SET KEY older", "SET KEY newer", "GET KEY", b"newer"),
    Correction("HSET KEY field older", "HSET KEY field newer", "HGET KEY field", b"newer"),
    Correction("SET KEY mine NX", "DEL KEY", "GET KEY", None),
    Correction("SET KEY mine NX", "DELEX KEY IFEQ mine", "GET KEY", None),
    Correction("RPUSH KEY job", "LREM KEY 0 job", "LLEN KEY", 0),
    Correction("SADD KEY member", "SREM KEY member", "SCARD KEY", 0),
    Correction("ZADD KEY 1 member", "ZREM KEY member", "ZCARD KEY", 0),
    # A pop that has been given up must not take a later job.
    Correction("BLPOP KEY 0.05", "RPUSH KEY job", "EXISTS KEY", 1),
]


@dataclass(frozen=True)
class Corrections(Group):
    """Clients that take back each write that fails. Half wait for the server's error, and half give up sooner."""

    async def prepare(self, driver: Driver) -> None:
        corrected: list[tuple[str, Correction, Command]] = []

        async def succeeds(client: Client, patience: str, reconnects: bool, command: Command) -> bool:
            try:
                async with asyncio.timeout(PATIENCE_SECONDS[patience]):
                    await client.call(*command)
            except TimeoutError:
                client.reset()
            except RequestError:
                if reconnects:
                    client.reset()
            else:
                return True
            return False

        async def write(client: Client, patience: str, kind: Correction, backoff: float, reconnects: bool) -> None:
            first, correction, read = kind.on(f"corrected:{next(driver.numbers)}")
            if not await succeeds(client, patience, reconnects, first):
                await asyncio.sleep(backoff)
                while not await succeeds(client, patience, reconnects, correction):
                    await asyncio.sleep(backoff)
                corrected.append((patience, kind, read))

        async def check(client: Client) -> dict[str, int]:
            replaced = {kind.name(patience): 0 for patience, kind, *_ in cases}
            for patience, kind, read in corrected:
                replaced[kind.name(patience)] += await client.call(*read) != kind.expected
            # Chance can decide which kinds a fault hits.
            return replaced | {"corrections undone": sum(replaced.values())}

        cases = [(patience, kind, *it) for patience in PATIENCE_SECONDS for kind in CORRECTIONS for it in HABITS]
        steps = [
            partial(write, client, *it) for client, it in zip(await driver.connect(len(cases)), cases, strict=True)
        ]
        driver.repeat("corrected writes", steps, 120)
        driver.checks.append(check)
