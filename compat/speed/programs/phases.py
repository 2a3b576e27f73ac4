"""The phases of a measured program.

A program gets its server in BENCH_URL, and the number of its units of work in BENCH_UNITS. It warms up with a tenth as
many, and prints `ready`. It does the work, and prints `done`. It checks the results, and prints `checked`. After each
of these lines it waits for a line on stdin.
"""

import math
import os
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

URL = os.environ["BENCH_URL"]
UNITS = int(os.environ["BENCH_UNITS"])
WARM_UP_UNITS = math.ceil(UNITS / 10)
# The threads of a program that serves requests. Each uses a connection of its own.
THREADS = 8


def same(found: object, expected: object) -> None:
    if found != expected:
        raise AssertionError(f"expected {expected!r:.500}, found {found!r:.500}")


def pause(line: str) -> None:
    print(line, flush=True)
    if not sys.stdin.readline():
        sys.exit(1)


def measure(work: Callable[[range], None], check: Callable[[range], None]) -> None:
    """`work` does the units with the given numbers. `check` raises unless the server holds the results of all."""
    everything = range(WARM_UP_UNITS + UNITS)
    work(everything[:WARM_UP_UNITS])
    pause("ready")
    work(everything[WARM_UP_UNITS:])
    pause("done")
    check(everything)
    pause("checked")


def concurrently(unit: Callable[[int], None], numbers: range) -> None:
    with ThreadPoolExecutor(THREADS) as pool:
        list(pool.map(unit, numbers))
