"""RedBeat: Celery's periodic tasks, whose schedule and lock are in Redis."""

import sys
import time

from celery import Celery
from jobs import RAN, Worker, note
from protocol import NAME, NODES, URL, failover, feature
from redbeat import RedBeatSchedulerEntry

nodes = ";".join(f"sentinel://{host}:{port}" for host, port in NODES)
app = Celery("redbeat_schedule", broker=URL or nodes)
if not URL:
    app.conf.broker_transport_options = {"master_name": NAME, "socket_timeout": 5, "socket_connect_timeout": 0.5}
    app.conf.broker_connection_retry_on_startup = True
    app.conf.redbeat_redis_url = "redis-sentinel://"
    app.conf.redbeat_redis_options = {"sentinels": NODES, "service_name": NAME, "socket_timeout": 5}
app.conf.redbeat_lock_timeout = 5


@app.task
def tick():
    note("tick;")


def goes_on():
    before, deadline = RAN.stat().st_size, time.monotonic() + 30
    while RAN.stat().st_size < before + 3 * len("tick;"):
        if time.monotonic() > deadline:
            raise AssertionError("nothing runs any more")
        time.sleep(0.05)


def course():
    celery = [sys.executable, "-m", "celery", "-A", "redbeat_schedule"]
    worker = Worker([*celery, "worker", "--pool=solo", "-l", "ERROR"])
    RedBeatSchedulerEntry("ticks", tick.name, 0.5, app=app).save()
    beat = Worker([*celery, "beat", "-S", "redbeat.RedBeatScheduler", "--max-interval", "1", "-l", "ERROR"], "scheduler")
    feature("periodic tasks", goes_on)
    failover()
    feature("periodic tasks after a failover", goes_on)
    beat.stop()
    worker.stop()
