"""RQ: jobs, results, dependencies."""

import sys
import time

from jobs import Worker, note, through_a_failover
from protocol import feature, same
from rq import Queue, SimpleWorker
from sentinel import client


def add(left, right):
    return left + right


def results(queue):
    first = queue.enqueue(add, 1, 2)
    second = queue.enqueue(add, 3, 4, depends_on=first)
    deadline = time.monotonic() + 30
    while second.return_value() is None and time.monotonic() < deadline:
        time.sleep(0.05)
    same([first.return_value(), second.return_value()], [3, 7])


def run_jobs():
    SimpleWorker([Queue(connection=client())], connection=client()).work(logging_level="ERROR")


def course():
    queue = Queue(connection=client())
    worker = Worker([sys.executable, "-c", "import rq_jobs; rq_jobs.run_jobs()"])
    feature("results, dependencies", lambda: results(queue))
    through_a_failover(lambda token: queue.enqueue(note, token, result_ttl=0), worker)
