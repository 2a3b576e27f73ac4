"""taskiq: tasks in a stream with a consumer group, and their results."""

import asyncio
import sys

from jobs import Worker, note, through_a_failover
from protocol import NAME, NODES, URL, feature, same
from taskiq_redis import RedisAsyncResultBackend, RedisAsyncSentinelResultBackend, RedisStreamBroker, RedisStreamSentinelBroker

if URL:
    broker = RedisStreamBroker(URL).with_result_backend(RedisAsyncResultBackend(URL))
else:
    broker = RedisStreamSentinelBroker(NODES, NAME).with_result_backend(RedisAsyncSentinelResultBackend(NODES, NAME))


@broker.task
async def run(token):
    note(token)


@broker.task
async def add(left, right):
    return left + right


async def results():
    task = await add.kiq(1, 2)
    same((await task.wait_result(timeout=30)).return_value, 3)


def course():
    worker = Worker([sys.executable, "-m", "taskiq", "worker", "taskiq_jobs:broker", "--workers", "1"])
    loop = asyncio.new_event_loop()
    loop.run_until_complete(broker.startup())
    feature("results", lambda: loop.run_until_complete(results()))
    through_a_failover(lambda token: loop.run_until_complete(run.kiq(token)), worker)
