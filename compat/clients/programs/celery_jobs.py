"""Celery: tasks and results."""

import sys

from celery import Celery, chord
from jobs import Worker, note, through_a_failover
from protocol import NAME, NODES, URL, feature, same

nodes = ";".join(f"sentinel://{host}:{port}" for host, port in NODES)
options = {"master_name": NAME, "socket_timeout": 5, "socket_connect_timeout": 0.5}
app = Celery("celery_jobs", broker=URL or nodes, backend=URL or nodes)
if not URL:
    app.conf.broker_transport_options = options
    app.conf.result_backend_transport_options = options
    app.conf.broker_connection_retry_on_startup = True


@app.task
def run(token):
    note(token)
    return token


@app.task
def add(left, right):
    return left + right


@app.task
def total(numbers):
    return sum(numbers)


def results():
    same(add.delay(1, 2).get(timeout=30), 3)
    same(add.apply_async((1, 2), countdown=1).get(timeout=30), 3)
    same(chord([add.s(n, n) for n in range(10)])(total.s()).get(timeout=30), 90)


def run_and_get(token: str) -> None:
    """`get` waits for a message, and reads the stored result only when it subscribes."""
    same(run.delay(token).get(timeout=30), token)


def course():
    worker = Worker([sys.executable, "-m", "celery", "-A", "celery_jobs", "worker", "--pool=solo", "-l", "ERROR"])
    feature("results, countdown, chord", results)
    through_a_failover(run_and_get if URL else run.delay, worker)
