"""Clients that send jobs and messages to waiting clients. An operation lasts until its receivers have it."""

from dataclasses import dataclass
from functools import partial

from lib.pipelined import Command
from speed.compare.client import Client
from speed.compare.driver import Driver, Group, choice
from speed.compare.groups.keys import HASH, QUEUE

RATE = 100
# A worker asks again after this time, as those of most libraries do.
BLOCK_SECONDS = 2
# The messages and bytes that all subscribers together get in a second.
MESSAGES_PER_SECOND, MESSAGE_BYTES_PER_SECOND = 1000, 10_000_000
STREAM = "events"


@dataclass(frozen=True)
class Queue(Group):
    producers: int = choice(40, 1, 8)
    workers: int = choice(40, 2, 300)
    pop: str = choice("BRPOP", "BLMOVE", "BZPOPMIN")
    push: str = choice("command", "transaction", "script")
    in_bursts: bool = choice(False, True)

    def pushing(self, number: int) -> list[Command]:
        name, *values = ["ZADD", str(number), str(number)] if self.pop == "BZPOPMIN" else ["LPUSH", str(number)]
        if self.push == "script":
            script = f"redis.call('HINCRBY', KEYS[2], 'jobs', 1) return redis.call('{name}', KEYS[1], unpack(ARGV))"
            return [["EVAL", script, 2, QUEUE, HASH, *values]]
        push = [name, QUEUE, *values]
        return [push] if self.push == "command" else [["MULTI"], ["HINCRBY", HASH, "jobs", 1], push, ["EXEC"]]

    async def prepare(self, driver: Driver) -> None:
        async def produce(client: Client) -> None:
            async with driver.delivery() as number:
                await client.send(self.pushing(number))

        async def work(client: Client) -> None:
            if self.pop != "BLMOVE":
                if popped := await client.call(self.pop, QUEUE, BLOCK_SECONDS):
                    driver.arrived(int(popped[1]))
            elif job := await client.call("BLMOVE", QUEUE, "queue:active", "RIGHT", "LEFT", BLOCK_SECONDS):
                await client.call("LREM", "queue:active", 1, job)
                driver.arrived(int(job))

        driver.serve("jobs", [partial(work, it) for it in await driver.connect(self.workers)])
        driver.repeat(
            "jobs", [partial(produce, it) for it in await driver.connect(self.producers)], RATE, self.in_bursts
        )


@dataclass(frozen=True)
class Streams(Group):
    writers: int = choice(40, 1, 8)
    # The members of one consumer group.
    consumers: int = choice(8, 1, 40)
    # These read only new entries, with `$`.
    followers: int = choice(4, 0, 1)
    in_bursts: bool = choice(False, True)

    async def prepare(self, driver: Driver) -> None:
        block: Command = ["BLOCK", BLOCK_SECONDS * 1000, "STREAMS", STREAM]

        async def write(client: Client) -> None:
            async with driver.delivery() as number:
                await client.call("XADD", STREAM, "MAXLEN", "~", 1000, "*", "number", number)

        async def consume(name: int, client: Client) -> None:
            for _, entries in await client.call("XREADGROUP", "GROUP", "group", name, "COUNT", 10, *block, ">") or []:
                await client.call("XACK", STREAM, "group", *(entry_id for entry_id, _ in entries))
                for _, (_, number) in entries:
                    driver.arrived(int(number))

        await driver.fill(["XGROUP", "CREATE", STREAM, "group", "$", "MKSTREAM"])
        role = "stream entries"
        driver.serve(role, [partial(consume, *it) for it in enumerate(await driver.connect(self.consumers))])
        driver.serve(role, [partial(it.call, "XREAD", *block, "$") for it in await driver.connect(self.followers)])
        driver.repeat(role, [partial(write, it) for it in await driver.connect(self.writers)], RATE, self.in_bursts)


@dataclass(frozen=True)
class Subscribers(Group):
    subscribers: int = choice(10, 200, 1000)
    message_bytes: int = choice(100, 5000, 50_000)
    publishers: int = choice(8, 1)

    async def prepare(self, driver: Driver) -> None:
        async def publish(client: Client) -> None:
            async with driver.delivery(self.subscribers) as number:
                await client.call("PUBLISH", "news", str(number).ljust(self.message_bytes))

        async def listen(client: Client) -> None:
            [message] = await client.receive(1)
            driver.arrived(int(message[2][:20]))

        subscribers = await driver.connect(self.subscribers, ["SUBSCRIBE", "news"])
        driver.serve("messages", [partial(listen, it) for it in subscribers])
        rate = min(MESSAGES_PER_SECOND, MESSAGE_BYTES_PER_SECOND / self.message_bytes) / self.subscribers
        # More publishers than messages in a second would all send their first message at once.
        publishers = await driver.connect(min(self.publishers, max(1, int(rate))))
        driver.repeat("messages", [partial(publish, it) for it in publishers], rate)
