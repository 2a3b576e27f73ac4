"""Huey: tasks, results, delays, priorities."""

import sys

from huey import PriorityRedisHuey
from jobs import Worker, note, through_a_failover
from protocol import feature, same
from sentinel import client

huey = PriorityRedisHuey("jobs", connection_pool=client().connection_pool)


@huey.task()
def run(token):
    note(token)


@huey.task()
def add(left, right):
    return left + right


def results():
    same(add(1, 2)(blocking=True, timeout=30), 3)
    same(add.schedule((3, 4), delay=1)(blocking=True, timeout=30), 7)
    same(add(5, 6, priority=9)(blocking=True, timeout=30), 11)


def course():
    worker = Worker([sys.executable, "-m", "huey.bin.huey_consumer", "huey_jobs.huey", "-q"])
    feature("results, delay, priority", results)
    through_a_failover(run, worker)
