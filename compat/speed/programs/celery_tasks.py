"""Celery. A unit is a task that is sent and run, and whose result is fetched."""

# The linters do not install the libraries.
# mypy: disable-error-code="import-not-found, untyped-decorator"

import subprocess
import sys

from celery import Celery
from phases import URL, measure, same

app = Celery("celery_tasks", broker=URL, backend=URL)
results: list[int] = []


@app.task
def double(number: int) -> int:
    return 2 * number


def work(numbers: range) -> None:
    sent = [double.delay(number) for number in numbers]
    results.extend(task.get(timeout=120) for task in sent)


def check(numbers: range) -> None:
    same(results, [2 * number for number in numbers])


def main() -> None:
    # The default number of processes would depend on the machine.
    command = [sys.executable, "-m", "celery", "--app=celery_tasks", "worker", "--concurrency=2"]
    worker = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=sys.stderr)
    try:
        measure(work, check)
    finally:
        worker.terminate()
