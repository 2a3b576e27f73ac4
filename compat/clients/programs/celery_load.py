"""A load for compat/speed/train: `python -m celery_load URL TASKS` runs so many tasks, and gets their results."""

# The linters do not install the library.
# mypy: disable-error-code="import-not-found"

import sys

from celery import Celery
from celery.contrib.testing.worker import start_worker

TASKS_AT_ONCE = 20


def add(left: int, right: int) -> int:
    return left + right


def main() -> None:
    url, count = sys.argv[1], int(sys.argv[2])
    app = Celery("celery_load", broker=url, backend=url)
    task = app.task(add)
    with start_worker(app, perform_ping_check=False, shutdown_timeout=60):
        for first in range(0, count, TASKS_AT_ONCE):
            numbers = range(first, first + TASKS_AT_ONCE)
            results = [task.delay(number, 1) for number in numbers]
            if [result.get(timeout=60) for result in results] != [number + 1 for number in numbers]:
                sys.exit("a task has a wrong result")


if __name__ == "__main__":
    main()
