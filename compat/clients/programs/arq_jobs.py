"""arq: jobs, results, delays."""

import asyncio
import sys

import arq
from arq.connections import RedisSettings
from jobs import Worker, note, through_a_failover
from protocol import NAME, NODES, URL, feature, same

SETTINGS = RedisSettings.from_dsn(URL) if URL else RedisSettings(host=NODES, sentinel=True, sentinel_master=NAME)


async def run(_, token):
    note(token)


async def add(_, left, right):
    return left + right


class WorkerSettings:
    functions = [run, add]
    redis_settings = SETTINGS
    poll_delay = 0.05
    job_timeout = 2


async def results(pool):
    same(await (await pool.enqueue_job("add", 1, 2)).result(timeout=30), 3)
    same(await (await pool.enqueue_job("add", 3, 4, _defer_by=1)).result(timeout=30), 7)


def course():
    worker = Worker([sys.executable, "-m", "arq", "arq_jobs.WorkerSettings"])
    loop = asyncio.new_event_loop()
    pool = loop.run_until_complete(arq.create_pool(SETTINGS))
    feature("results, delay", lambda: loop.run_until_complete(results(pool)))
    through_a_failover(lambda token: loop.run_until_complete(pool.enqueue_job("run", token)), worker)
