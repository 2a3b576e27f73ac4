"""Workers whose waits end in unusual ways. Each job and each blocking command is accounted for."""

import asyncio
import contextlib
import math
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from lib.pipelined import Command, encode
from speed.compare.client import Client, RequestError
from speed.compare.driver import RETRY_SECONDS, Driver, Group, choice
from speed.compare.groups.traffic import COLD_KEYS

BLOCK_SECONDS, IDLE_BLOCK_SECONDS = 1, 6
# The manual promises an answer 10 s after the timeout. One more second is for the way.
ANSWER_DELAY_MAX = 11
PRODUCERS, JOB_RATE = 8, 50
# A worker that has waited this long is taken for idle.
IDLE_SECONDS = 0.25
# An aimed action follows its push after this time, so that it arrives later.
AIM_SECONDS = 0.001


class Jobs:
    """One queue with its workers. A job is lost if it was acknowledged, and neither arrived nor remains."""

    def __init__(self, driver: Driver, name: str, block_seconds: int = BLOCK_SECONDS) -> None:
        self.driver, self.name, self.key = driver, name, f"jobs:{name}:{next(driver.numbers)}"
        self.block_seconds = block_seconds
        self.acknowledged: set[int] = set()
        self.received: set[int] = set()
        # Each pop whose outcome no server can tell may have taken one job.
        self.uncertain_pops = 0
        self.unanswered_pops = 0
        self.workers: list[asyncio.Task[None]] = []
        self.is_over = False

    def pop(self) -> Command:
        """The timeouts vary, so that the workers do not all ask again at the same moment."""
        return ["BRPOP", self.key, f"{self.driver.random.uniform(0.7, 1) * self.block_seconds:.3f}"]

    def start(self, workers: list[Callable[[], Awaitable[Any]]]) -> None:
        """Each worker is a function that pops once. It outlasts the run, because an interruption could lose a job."""
        self.workers = [asyncio.create_task(self.work(it)) for it in workers]
        self.driver.checks.append(self.check)

    async def add_producers(self) -> None:
        producers = await self.driver.connect(PRODUCERS)
        self.driver.repeat(f"pushes for {self.name}", [partial(self.push, it) for it in producers], JOB_RATE)

    async def push(self, client: Client) -> None:
        number = next(self.driver.numbers)
        await client.call("LPUSH", self.key, number)
        self.acknowledged.add(number)

    async def work(self, pop: Callable[[], Awaitable[Any]]) -> None:
        while not self.is_over:
            try:
                async with asyncio.timeout(self.block_seconds + ANSWER_DELAY_MAX):
                    if popped := await pop():
                        self.received.add(int(popped[1]))
            except TimeoutError:
                self.unanswered_pops += 1
                self.uncertain_pops += 1
                return
            except RequestError as error:
                self.uncertain_pops += str(error).startswith("UNCERTAIN")
                await asyncio.sleep(RETRY_SECONDS)

    async def check(self, client: Client) -> dict[str, int]:
        self.is_over = True
        await asyncio.gather(*self.workers)
        missing = self.acknowledged - self.received - set(map(int, await client.call("LRANGE", self.key, 0, -1)))
        lost = max(0, len(missing) - self.uncertain_pops)
        return {f"lost jobs of {self.name}": lost, f"unanswered {self.name}": self.unanswered_pops}


class KnownWorker:
    """A worker whose id the administrators know. It waits again after their actions."""

    def __init__(self, jobs: Jobs) -> None:
        self.jobs, self.client = jobs, jobs.driver.client()
        self.id: int | None = None
        self.is_killed = False
        self.waits_since = math.inf

    async def pop(self) -> Any:
        if self.id is None:
            self.id, self.is_killed = await self.client.call("CLIENT", "ID"), False
        self.waits_since = time.monotonic()
        try:
            return await self.client.call(*self.jobs.pop())
        except RequestError:
            if not self.client.streams:
                # A connection that ends for another reason, such as a crash, can take a job with it.
                self.jobs.uncertain_pops += not self.is_killed
                self.id = None
            raise
        finally:
            self.waits_since = math.inf

    async def interrupt(self, administrator: Client) -> None:
        chance = self.jobs.driver.random
        if self.id is None:
            return
        if chance.random() < 0.7:
            self.is_killed = True
            await administrator.call("CLIENT", "KILL", "ID", self.id)
        else:
            await administrator.call("CLIENT", "UNBLOCK", self.id, chance.choice(["TIMEOUT", "ERROR"]))


@dataclass(frozen=True)
class DrainedWorkers(Group):
    """Workers that administrators kill or unblock. An action may wait for a pop, so its time is not compared."""

    workers: int = choice(4, 12)
    actions_per_second: int = choice(20, 5)

    async def prepare(self, driver: Driver) -> None:
        await self.interrupt_at_random(driver)
        for _ in range(self.workers):
            await self.interrupt_behind_pushes(driver)

    async def interrupt_at_random(self, driver: Driver) -> None:
        async def administer(client: Client) -> None:
            await asyncio.sleep(driver.random.uniform(0, 2) * len(workers) / self.actions_per_second)
            await driver.random.choice(workers).interrupt(client)

        jobs = Jobs(driver, "workers interrupted at random")
        workers = [KnownWorker(jobs) for _ in range(self.workers)]
        jobs.start([it.pop for it in workers])
        await jobs.add_producers()
        driver.serve("administrators", [partial(administer, it) for it in await driver.connect(len(workers))])

    async def interrupt_behind_pushes(self, driver: Driver) -> None:
        """Adds a queue with one idle worker. Chance would rarely hit the moment in which its job is in flight."""

        async def race() -> None:
            while time.monotonic() < worker.waits_since + IDLE_SECONDS:
                await asyncio.sleep(IDLE_SECONDS / 5)
            for result in await asyncio.gather(jobs.push(producer), administer(), return_exceptions=True):
                if result:
                    raise result

        async def administer() -> None:
            await asyncio.sleep(AIM_SECONDS)
            await worker.interrupt(administrator)

        jobs = Jobs(driver, "workers interrupted behind a push")
        worker, (producer, administrator) = KnownWorker(jobs), await driver.connect(2)
        jobs.start([worker.pop])
        driver.serve("administrators", [race])


@dataclass(frozen=True)
class ClosingWorkers(Group):
    """Workers that close their sending side behind each pop, as `nc -N` does, and idle ones that leave."""

    workers: int = choice(4, 12)
    departures_per_second: int = choice(2, 10)

    async def prepare(self, driver: Driver) -> None:
        jobs = Jobs(driver, "half-closed workers")

        async def pop(client: Client) -> Any:
            with contextlib.closing(client):
                await client.write(encode([jobs.pop()]))
                await client.close_sending_side()
                return (await client.receive(1))[0]

        async def leave(client: Client) -> None:
            with contextlib.closing(client):
                await client.write(encode([["BRPOP", "idle:departures", 0]]))
                await asyncio.sleep(0.2)

        jobs.start([partial(pop, driver.client()) for _ in range(self.workers)])
        await jobs.add_producers()
        steps = [partial(leave, driver.client(["PING"])) for _ in range(self.departures_per_second)]
        driver.repeat("departing workers", steps, self.departures_per_second)


@dataclass(frozen=True)
class KeylessScripts(Group):
    """Scripts that compute their keys, beside idle workers whose queues they never touch."""

    idle_workers: int = choice(600, 100, 300)
    idle_queues: int = choice(60, 8, 20)
    # The keys of `ColdKeys` that each call reads, which exist only in some situations.
    reads: int = choice(1, 20)

    async def prepare(self, driver: Driver) -> None:
        # No node can load these keys ahead, because they depend on the time.
        key = f"'cold:' .. (redis.call('TIME')[2] + i * 997) % {COLD_KEYS}"
        call = ["EVAL", f"redis.call('INCR', 'keyless') for i = 1, {self.reads} do redis.call('GET', {key}) end", "0"]
        queues = [f"idle:queue:{number}" for number in range(self.idle_queues)]
        idle = await driver.connect(self.idle_workers)
        driver.serve("idle workers", [partial(it.call, "BRPOP", *queues, 0) for it in idle])
        jobs = Jobs(driver, "idle workers with a timeout", IDLE_BLOCK_SECONDS)

        async def pop(client: Client) -> Any:
            return await client.call(*jobs.pop())

        jobs.start([partial(pop, it) for it in await driver.connect(12)])
        driver.repeat("scripts without keys", [partial(it.call, *call) for it in await driver.connect(4)], 20)
