"""Dramatiq: messages, results, delays."""

import sys

import dramatiq
from dramatiq.brokers.redis import RedisBroker
from dramatiq.results import Results
from dramatiq.results.backends import RedisBackend
from jobs import Worker, note, through_a_failover
from protocol import feature, same
from sentinel import client

broker = RedisBroker(client=client(), heartbeat_timeout=5000)
broker.add_middleware(Results(backend=RedisBackend(client=client())))
dramatiq.set_broker(broker)


@dramatiq.actor
def run(token):
    note(token)


@dramatiq.actor(store_results=True)
def add(left, right):
    return left + right


def results():
    same(add.send(1, 2).get_result(block=True, timeout=30_000), 3)
    same(add.send_with_options(args=(3, 4), delay=500).get_result(block=True, timeout=30_000), 7)


def course():
    worker = Worker([sys.executable, "-m", "dramatiq", "dramatiq_jobs", "--processes", "1", "--threads", "2"])
    feature("results, delay", results)
    through_a_failover(run.send, worker)
