"""A Celery producer or worker for way_back.py, which describes the arguments."""

# The linters do not install the libraries.
# mypy: disable-error-code="import-not-found, untyped-decorator"

import itertools
import signal
import sys
import threading
import time
from pathlib import Path

from celery import Celery

ROLE, SERVER = sys.argv[1:3]
DIRECTORY = Path(sys.argv[3])
app = Celery("celery_way_back")


def note(file: str, job: str) -> None:
    with (DIRECTORY / f"celery.{file}").open("a") as output:
        output.write(f"{job} {SERVER}\n")


@app.task(name="run")
def run(job: str) -> str:
    note("ran", job)
    return job


def produce() -> None:
    stops = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stops.set())
    for number in itertools.count():
        job = f"{SERVER}-{number}"
        run.apply_async([job], countdown=None if number % 5 else 5)
        note("put", job)
        if stops.wait(0.02):
            return


while not (DIRECTORY / SERVER).exists():
    time.sleep(0.01)
app.conf.broker_url = app.conf.result_backend = (DIRECTORY / SERVER).read_text()
if ROLE == "produce":
    produce()
else:
    app.worker_main(["worker", "--pool=solo", "--without-mingle", "--loglevel=WARNING"])
