"""Clients that bring bytes, connections or long commands, on keys of their own."""

import contextlib
import hashlib
import random
from dataclasses import dataclass
from functools import partial

from lib.pipelined import Command, in_chunks
from speed import by_type, pipelines
from speed.compare.client import Client
from speed.compare.driver import Driver, Group, choice

LARGE_BYTES_PER_SECOND = 6_000_000
COLD_KEYS, COLD_VALUE_BYTES = 40_000, 1000
# A script with this many iterations runs for about a tenth of a second.
LONG_SCRIPT = "for _ = 1, 10000000 do end return redis.call('INCR', KEYS[1])"


@dataclass(frozen=True)
class LargeValues(Group):
    value_bytes: int = choice(20_000, 200_000, 1_000_000, 10_000_000)
    command: str = choice("GET", "GET", "SET")

    async def prepare(self, driver: Driver) -> None:
        value, rate = driver.random.randbytes(self.value_bytes), LARGE_BYTES_PER_SECOND / self.value_bytes
        await driver.fill(["SET", "large", value])
        words: Command = ["GET", "large"] if self.command == "GET" else ["SET", "large", value]
        clients = await driver.connect(min(20, max(1, int(rate))))
        driver.repeat("large values", [partial(it.call, *words) for it in clients], rate)


@dataclass(frozen=True)
class ShortConnections(Group):
    clients: int = choice(10, 40)
    in_bursts: bool = choice(False, True)

    async def prepare(self, driver: Driver) -> None:
        async def visit(number: int, client: Client) -> None:
            with contextlib.closing(client):
                await client.call("GET", f"session:{number}")
                await client.call("SET", f"session:{number}", "state", "EX", 60)

        steps = [partial(visit, it, driver.client()) for it in range(self.clients)]
        driver.repeat("short connections", steps, 40, self.in_bursts)


@dataclass(frozen=True)
class DataTypes(Group):
    """The loads of `by_type.py`, mixed."""

    pipeline: int = choice(1, 16)

    async def prepare(self, driver: Driver) -> None:
        scripts = by_type.TWO_CALLS, by_type.TWO_READS
        loads = by_type.commands(*(hashlib.sha1(it.encode()).hexdigest() for it in scripts))
        await driver.fill(*in_chunks(["RPUSH", "full"], [[by_type.VALUE]] * 20_000))

        async def send(client: Client, generator: random.Random) -> None:
            chosen, number = generator.choices(loads, k=self.pipeline), str(generator.randrange(10_000))
            await client.send([[word.replace("__rand_int__", number) for word in it] for it in chosen])

        clients = await driver.connect(20, *(["SCRIPT", "LOAD", it] for it in scripts))
        steps = [partial(send, it, random.Random(at)) for at, it in enumerate(clients)]
        driver.repeat("data types", steps, 200 if self.pipeline == 1 else 25)


@dataclass(frozen=True)
class LongPipelines(Group):
    """One of the loads of `pipelines.py`."""

    load: str = choice(*(it.name for it in pipelines.LOADS))

    async def prepare(self, driver: Driver) -> None:
        commands = next(it for it in pipelines.LOADS if it.name == self.load).commands()
        driver.repeat("long pipelines", [partial(it.send, commands) for it in await driver.connect(2)], 2)


@dataclass(frozen=True)
class Maintenance(Group):
    """Rare and heavy commands, in a database of their own."""

    task: str = choice("long script", "FLUSHDB", "KEYS", "BGSAVE")

    async def prepare(self, driver: Driver) -> None:
        keys = in_chunks(["MSET"], ([f"key:{it}", it] for it in range(2000)))
        tasks: dict[str, list[Command]] = {
            "long script": [["EVAL", LONG_SCRIPT, 1, "report"]],
            "FLUSHDB": [*keys, ["FLUSHDB"]],
            "KEYS": [*keys, ["KEYS", "key:1*"]],
            "BGSAVE": [*keys, ["BGSAVE", "SCHEDULE"]],
        }
        driver.repeat(
            "maintenance", [partial(it.send, tasks[self.task]) for it in await driver.connect(1, ["SELECT", 1])], 1
        )


@dataclass(frozen=True)
class ManyClients(Group):
    """Thousands of clients, each of which rarely sends a request."""

    clients: int = choice(2000, 3000)

    async def prepare(self, driver: Driver) -> None:
        clients = await driver.connect(self.clients)
        driver.repeat("many clients", [partial(it.call, "GET", f"user:{at}") for at, it in enumerate(clients)], 200)


def cold_data() -> list[Command]:
    generator = random.Random(0)
    return in_chunks(["MSET"], ([f"cold:{it}", generator.randbytes(COLD_VALUE_BYTES)] for it in range(COLD_KEYS)), 200)


@dataclass(frozen=True)
class ColdKeys(Group):
    """Clients of `cold_data`, which the servers have on a slow disk."""

    command: str = choice("GET", "APPEND")

    async def prepare(self, driver: Driver) -> None:
        async def touch(client: Client, generator: random.Random) -> None:
            key = f"cold:{generator.randrange(COLD_KEYS)}"
            await (client.call("GET", key) if self.command == "GET" else client.call("APPEND", key, "more"))

        steps = [partial(touch, it, random.Random(at)) for at, it in enumerate(await driver.connect(20))]
        driver.repeat("cold keys", steps, 100)
