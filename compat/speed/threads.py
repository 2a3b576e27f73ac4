"""The processor time of a process's threads, in the scheduler's nanoseconds rather than in ticks."""

import os
import time
from contextlib import suppress
from pathlib import Path

# The kernel adds to a thread's time when the thread goes to sleep, which is shortly after a server has replied.
SETTLE_SECONDS = 0.001


def read_times(pid: int) -> dict[str, int]:
    """Returns the nanoseconds that each thread has run, by thread id."""
    time.sleep(SETTLE_SECONDS)
    times = {}
    for task in os.listdir(f"/proc/{pid}/task"):
        with (
            suppress(FileNotFoundError, ProcessLookupError),
            open(f"/proc/{pid}/task/{task}/schedstat", "rb", 0) as file,
        ):
            times[task] = int(file.read(100).split()[0])
    return times


class Stopwatch:
    """Measures the processor time of a process from now on. It misses threads that end meanwhile."""

    def __init__(self, pid: int) -> None:
        self.pid = pid
        self.before = read_times(pid)
        self.began = time.monotonic()

    def elapsed_seconds(self) -> float:
        return time.monotonic() - self.began

    def by_task(self) -> dict[str, float]:
        return {task: (ns - self.before.get(task, 0)) / 1000 for task, ns in read_times(self.pid).items()}

    def microseconds(self) -> float:
        return sum(self.by_task().values())

    def by_name(self) -> dict[str, float]:
        """Returns microseconds by thread name. The first thread is named `main`."""
        times: dict[str, float] = {}
        for task, microseconds in self.by_task().items():
            with suppress(FileNotFoundError, ProcessLookupError):
                name = Path(f"/proc/{self.pid}/task/{task}/comm").read_text().strip()
                name = "main" if task == str(self.pid) else name
                times[name] = times.get(name, 0) + microseconds
        return times


def wait_until_quiet(pid: int, seconds_max: float = 3) -> None:
    """Waits until a process uses less than a twentieth of a processor, or until the time is over."""
    deadline = time.monotonic() + seconds_max
    while time.monotonic() < deadline:
        watch = Stopwatch(pid)
        time.sleep(0.04)
        if watch.microseconds() < watch.elapsed_seconds() * 1e6 / 20:
            return
