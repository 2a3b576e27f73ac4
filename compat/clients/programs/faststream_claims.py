"""FastStream, whose consumers take over the messages of dead consumers with XREADGROUP CLAIM."""

# The linters do not install the libraries, so their decorators have no types.
# mypy: disable-error-code="import-not-found, untyped-decorator"

import asyncio
import os
import signal
import sys
import time
from collections.abc import Callable
from typing import Any

from faststream.redis import RedisBroker, RedisSentinelBroker, RedisStreamMessage, StreamSub
from protocol import NAME, NODES, URL, Writes, feature_async, same
from redis import RedisError

GROUP = "workers"
# It is longer than a failover, so that no message is taken from a consumer that only waits for the new master.
IDLE_MS = 3000
WAIT_S_MAX = 20


def new_broker() -> Any:
    if URL:
        return RedisBroker(URL, logger=None)
    timeouts = {"socket_timeout": 0.5, "socket_connect_timeout": 0.5}
    return RedisSentinelBroker(sentinels=NODES, sentinel_master_name=NAME, sentinel_kwargs=timeouts, logger=None)


async def wait_until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + WAIT_S_MAX
    while not condition() and time.monotonic() < deadline:
        await asyncio.sleep(0.05)


async def die_with_a_message(stream: str) -> None:
    """Publishes a message, and kills this process while it handles that message."""
    broker = new_broker()

    @broker.subscriber(stream=StreamSub(stream, group=GROUP, consumer="dead"))
    async def handle(body: str) -> None:
        os.kill(os.getpid(), signal.SIGKILL)

    await broker.start()
    await broker.publish("abandoned", stream=stream)
    await asyncio.sleep(WAIT_S_MAX)


async def abandon_a_message(stream: str) -> None:
    consumer = await asyncio.create_subprocess_exec(sys.executable, __file__, stream, stdin=asyncio.subprocess.DEVNULL)
    same(await consumer.wait(), -signal.SIGKILL)


async def start_consumer(stream: str) -> tuple[Any, list[tuple[str, int, int]]]:
    """Returns a broker, and the list of its messages, each with its earlier deliveries and its idle time in ms."""
    broker, handled = new_broker(), []

    @broker.subscriber(stream=StreamSub(stream, group=GROUP, consumer="alive", claim_min_idle_time=IDLE_MS))
    async def handle(body: str, message: RedisStreamMessage) -> None:
        handled.append((body, message.raw_message["delivery_counts"][0], message.raw_message["idle_times"][0]))

    await broker.start()
    return broker, handled


async def claims(stream: str) -> None:
    broker, handled = await start_consumer(stream)
    try:
        await wait_until(lambda: bool(handled))
        await broker.publish("new", stream=stream)
        await wait_until(lambda: len(handled) > 1)
    finally:
        await broker.stop()
    seen = [(body, deliveries, idle_ms >= IDLE_MS) for body, deliveries, idle_ms in handled]
    same(seen, [("abandoned", 1, True), ("new", 0, False)])


async def publish_through_a_failover() -> None:
    broker, handled = await start_consumer("stream of jobs")
    writes = Writes()
    while writes.going_on():
        token = writes.next()
        try:
            await broker.publish(token, stream="stream of jobs")
            writes.done(token)
        except RedisError as error:
            writes.fail(token, error)
        await asyncio.sleep(0.02)
    await wait_until(lambda: set(writes.acknowledged) <= {body for body, _, _ in handled})
    await broker.stop()
    writes.judge("".join(body for body, _, _ in handled))


async def run() -> None:
    await abandon_a_message("stream before")
    await feature_async("claims from a dead consumer", lambda: claims("stream before"))
    await abandon_a_message("stream across")
    await publish_through_a_failover()
    await feature_async("claims after a failover", lambda: claims("stream across"))


def course() -> None:
    asyncio.run(run())


if __name__ == "__main__":
    asyncio.run(die_with_a_message(sys.argv[1]))
