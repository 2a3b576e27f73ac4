"""One process of a Celery application: the worker that the argument names, or else the producer.

compare/groups/programs.py describes its input and output.
"""

# The linters do not install the libraries.
# mypy: disable-error-code="import-not-found, untyped-decorator"

import os
import signal
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from celery import Celery, signals

URL = os.environ["BENCH_URL"]
# A worker redirects its stdout to its log, and prints a banner.
OUTPUT = os.dup(sys.stdout.fileno())
THREADS = 8

app = Celery("celery_processes", broker=URL, backend=URL)


@app.task
def echo(number: int) -> int:
    return number


def say(line: object) -> None:
    os.write(OUTPUT, f"{line}\n".encode())


def call(number: int) -> None:
    try:
        say(echo.delay(number).get())
    except Exception:
        say(f"failed {number}")


def exit_with_input() -> None:
    sys.stdin.read()
    os.killpg(0, signal.SIGKILL)


def main() -> None:
    os.dup2(sys.stderr.fileno(), sys.stdout.fileno())
    if sys.argv[1:]:

        @signals.worker_ready.connect
        def on_ready(**_: object) -> None:
            threading.Thread(target=exit_with_input, daemon=True).start()
            say("ready")

        # The default number of processes would depend on the machine.
        app.worker_main(["worker", "--concurrency=2", f"--hostname={sys.argv[1]}"])
    else:
        app.finalize()
        say("ready")
        pool = ThreadPoolExecutor(THREADS)
        for line in sys.stdin:
            pool.submit(call, int(line))
        exit_with_input()
