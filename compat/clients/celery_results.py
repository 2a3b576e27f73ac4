#!/usr/bin/env python3
"""Checks that Celery's callers get every result through the proxy, while masters are killed and a processor is busy.

A caller sends SUBSCRIBE and queues its task without waiting for the confirmation, so it depends on the order of
arrival. Run this with a Python that has `celery[redis]`.
"""

# The linters do not install the libraries.
# mypy: disable-error-code="import-not-found, untyped-decorator"

import argparse
import contextlib
import multiprocessing
import os
import sys
import time
from pathlib import Path

from celery import Celery
from celery.exceptions import TimeoutError as ResultTimeoutError

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from lib.launcher import Cluster, Process

CALLERS = 4
CHUNK = 250
PATIENCE_S = 30
KILL_EVERY_S = 10

app = Celery("celery_results")


@app.task(name="double")
def double(number: int) -> int:
    return 2 * number


def count_results(numbers: range) -> int:
    """Runs the tasks one after another, and returns how many gave their result."""
    results = 0
    for number in numbers:
        with contextlib.suppress(ResultTimeoutError):
            results += double.delay(number).get(timeout=PATIENCE_S) == 2 * number
    return results


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="the arakoon program")
    parser.add_argument("--tasks", type=int, default=20_000)
    arguments = parser.parse_args()
    with contextlib.ExitStack() as cleanup:
        cluster = Cluster(arguments.program)
        cleanup.callback(cluster.stop)
        proxy = cluster.start_proxy()
        cleanup.callback(proxy.stop)
        os.environ["CELERY_BROKER_URL"] = os.environ["CELERY_RESULT_BACKEND"] = f"redis://{proxy.address}"
        worker = ["-m", "celery", f"--workdir={Path(__file__).parent}", "--app=celery_results", "worker", "-c", 2]
        for command in (worker, ["-c", "while True: pass"]):
            log = Path(cluster.directory.name) / "celery.log"
            cleanup.callback(Process([sys.executable, *command], log, own_group=True).stop)
        pool = cleanup.enter_context(multiprocessing.Pool(CALLERS))
        chunks = [range(first, min(first + CHUNK, arguments.tasks)) for first in range(0, arguments.tasks, CHUNK)]
        counts: list[int] = []
        calls = [pool.apply_async(count_results, [chunk], callback=counts.append) for chunk in chunks]
        kills = 0
        while not all(call.ready() for call in calls):
            time.sleep(KILL_EVERY_S)
            master = cluster.master()
            cluster.kill(master)
            cluster.start(master)
            cluster.wait_until_whole()
            kills += 1
            print(f"{sum(counts)} results of {len(counts) * CHUNK} tasks, {kills} kills", flush=True)
        results = sum(call.get() for call in calls)
    print(f"{results} of {arguments.tasks} results arrived.")
    sys.exit(results != arguments.tasks)


if __name__ == "__main__":
    main()
