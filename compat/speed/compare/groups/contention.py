"""Clients that work on the same keys."""

import asyncio
from dataclasses import dataclass
from functools import partial

from lib.pipelined import Command
from speed.compare.client import Client
from speed.compare.driver import Driver, Group, choice
from speed.compare.groups.keys import COUNTER, HASH, MARKER, QUEUE

RELEASE = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end"
LOCK_MS = 2000
# How long a client waits before it tries a held lock again.
BACKOFF_SECONDS = 0.02


@dataclass(frozen=True)
class Scripts(Group):
    clients: int = choice(120, 8, 40)
    scripts: int = choice(3, 1, 6)
    # These wait on one of the scripts' keys.
    idle_workers: int = choice(0, 1, 20)
    in_bursts: bool = choice(False, True)

    async def prepare(self, driver: Driver) -> None:
        def call(number: int) -> Command:
            field = f"script {number % self.scripts}"
            script = f"redis.call('EXISTS', KEYS[2], KEYS[3]) return redis.call('HINCRBY', KEYS[1], '{field}', 1)"
            return ["EVAL", script, 3, HASH, MARKER, QUEUE]

        workers, clients = await driver.connect(self.idle_workers), await driver.connect(self.clients)
        driver.serve("scripts", [partial(it.call, "BZPOPMIN", MARKER, 5) for it in workers])
        driver.repeat("scripts", [partial(it.call, *call(at)) for at, it in enumerate(clients)], 200, self.in_bursts)


@dataclass(frozen=True)
class Counters(Group):
    """Clients that increment the shared counter, beside others that read it."""

    writers: int = choice(60, 8)
    readers: int = choice(20, 1)
    read: str = choice("command", "transaction", "script", "pipeline")
    in_bursts: bool = choice(False, True)

    async def prepare(self, driver: Driver) -> None:
        reads: dict[str, list[Command]] = {
            "command": [["GET", COUNTER]],
            "transaction": [["MULTI"], ["GET", COUNTER], ["HLEN", HASH], ["EXEC"]],
            "script": [["EVAL", "return redis.call('GET', KEYS[1])", 1, COUNTER]],
            "pipeline": [["INCR", COUNTER], ["GET", COUNTER], ["TTL", COUNTER]],
        }
        writers, readers = await driver.connect(self.writers), await driver.connect(self.readers)
        driver.repeat("increments", [partial(it.call, "INCR", COUNTER) for it in writers], 150, self.in_bursts)
        driver.repeat(
            "reads of the counter", [partial(it.send, reads[self.read]) for it in readers], 50, self.in_bursts
        )


@dataclass(frozen=True)
class Locks(Group):
    clients: int = choice(16, 4, 60)
    locks: int = choice(4, 1)

    async def prepare(self, driver: Driver) -> None:
        async def hold(number: int, client: Client) -> None:
            lock = f"lock:{number % self.locks}"
            while not await client.call("SET", lock, number, "NX", "PX", LOCK_MS):
                await asyncio.sleep(BACKOFF_SECONDS)
            await client.call("EVAL", RELEASE, 1, lock, number)

        driver.repeat("locks", [partial(hold, *it) for it in enumerate(await driver.connect(self.clients))], 25)


@dataclass(frozen=True)
class Watches(Group):
    clients: int = choice(16, 4, 40)
    keys: int = choice(4, 1)

    async def prepare(self, driver: Driver) -> None:
        async def increment(number: int, client: Client) -> None:
            key = f"account:{number % self.keys}"
            while True:
                _, balance = await client.send([["WATCH", key], ["GET", key]])
                if (await client.send([["MULTI"], ["SET", key, int(balance or 0) + 1], ["EXEC"]]))[-1]:
                    return

        clients = await driver.connect(self.clients)
        driver.repeat("watched updates", [partial(increment, *it) for it in enumerate(clients)], 25)
