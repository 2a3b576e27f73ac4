"""SAQ: jobs, results, delays."""

import asyncio
import sys
import time

from jobs import Worker, note, through_a_failover
from protocol import URL, feature, same
from saq.queue.redis import RedisQueue
from sentinel import client_async

queue = RedisQueue(client_async())


async def run(_, token):
    note(token)


async def add(_, left, right):
    return left + right


# Jobs that are not begun soon after they were taken are swept, and tried again if they may be. A sweep that meets
# a job while it is being taken makes it run twice, so the run with only a URL keeps the default of a minute.
settings = {"queue": queue, "functions": [run, add], "timers": {} if URL else {"sweep": 5}}


async def results():
    same(await queue.apply("add", left=1, right=2, timeout=30, retries=3), 3)
    same(await queue.apply("add", left=3, right=4, scheduled=time.time() + 1, timeout=30, retries=3), 7)


def course():
    worker = Worker([sys.executable, "-m", "saq", "saq_jobs.settings"])
    loop = asyncio.new_event_loop()
    feature("results, delay", lambda: loop.run_until_complete(results()))
    through_a_failover(lambda token: loop.run_until_complete(queue.enqueue("run", token=token, retries=3)), worker)
