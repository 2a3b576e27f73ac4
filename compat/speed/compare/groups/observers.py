"""The clients that every situation has. They show what the other clients and the conditions do to a modest one."""

from dataclasses import dataclass
from functools import partial

from speed.compare.client import Client
from speed.compare.driver import Driver, Group
from speed.compare.groups.keys import COUNTER

BYSTANDER, LOCAL_BYSTANDER, SHARER = "bystander", "bystander on the master's machine", "client that shares a key"
TRANSACTION_READER, LOCAL_READER = "reader in a transaction", "reader beside stalled readers"
RATE = 20
# Every pool has connections that are open and unused.
IDLE_CONNECTIONS = 10
# Further clients read values of these sizes, so many times a second.
PAGE_RATES = {20_000: 10, 500_000: 2}


@dataclass(frozen=True)
class Observers(Group):
    async def prepare(self, driver: Driver) -> None:
        async def own_key(client: Client, key: str) -> None:
            await client.call("SET", key, "value")
            await client.call("GET", key)

        [bystander, sharer, reader], [local] = await driver.connect(3), await driver.connect(1, is_local=True)
        driver.repeat(BYSTANDER, [partial(own_key, bystander, "observer:far")], RATE)
        driver.repeat(LOCAL_BYSTANDER, [partial(own_key, local, "observer:local")], RATE)
        driver.repeat(SHARER, [partial(sharer.call, "INCR", COUNTER)], RATE)
        driver.repeat(TRANSACTION_READER, [partial(reader.send, [["MULTI"], ["GET", "observer:none"], ["EXEC"]])], RATE)
        for size, rate in PAGE_RATES.items():
            await driver.fill(["SET", f"observer:{size}", b"p" * size])
            steps = [partial(it.call, "GET", f"observer:{size}") for it in await driver.connect(1)]
            driver.repeat(f"reader of {size // 1000} KB", steps, rate)
        await driver.connect(IDLE_CONNECTIONS)
