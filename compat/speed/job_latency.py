"""Times a job from its push to its arrival at an idle worker.

The nodes' syncs are slow, so the time shows how many rounds of consensus a job needs.
"""

import contextlib
import select
import statistics
import time
from pathlib import Path
from typing import Any

from lib.launcher import Cluster, slow_syncs
from lib.pipelined import Client, encode
from speed.experiments import Setting, say

SYNC_MS, WORKERS, JOBS = 2, 40, 200
# The pause before each push, in which all nodes finish the previous job.
IDLE_SECONDS = 0.005
WAIT_SECONDS_MAX = 30
POP = encode([["BRPOP", "jobs", 0]])


def await_idle_workers(producer: Client) -> None:
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while int(producer.info("clients", "blocked_clients")) != WORKERS:
        if time.monotonic() > deadline:
            raise SystemExit("the workers do not block")
        time.sleep(0.001)
    time.sleep(IDLE_SECONDS)


def time_jobs(setting: Setting, program: Path, environment: dict[str, str]) -> list[float]:
    """Returns the milliseconds of each job on a new cluster."""
    with contextlib.ExitStack() as cleanup:
        cluster = Cluster(program, setting.directory, "3s", setting.engine, environment=lambda _: environment)
        cleanup.callback(cluster.stop)
        master = cluster.address()
        producer, *clients = (cleanup.enter_context(contextlib.closing(Client(master))) for _ in range(1 + WORKERS))
        workers, times = {it.socket: it for it in clients}, []
        for socket in workers:
            socket.sendall(POP)
        for job in range(JOBS):
            await_idle_workers(producer)
            began = time.perf_counter()
            producer.socket.sendall(encode([["LPUSH", "jobs", job]]))
            ready, _, _ = select.select(list(workers), [], [], WAIT_SECONDS_MAX)
            times.append((time.perf_counter() - began) * 1000)
            if len(ready) != 1 or workers[ready[0]].read() != [b"jobs", b"%d" % job] or producer.read() != 1:
                raise SystemExit(f"job {job} has not reached exactly one worker")
            ready[0].sendall(POP)
        return times


def measure(setting: Setting) -> dict[str, Any]:
    """Returns a table for `report.py`."""
    programs = {"This program": setting.program} | ({"Baseline": setting.baseline} if setting.baseline else {})
    times: dict[str, list[float]] = {name: [] for name in programs}
    syncs = slow_syncs(setting.directory, SYNC_MS)
    for _ in range(setting.repetitions):
        for name, program in programs.items():
            turn = time_jobs(setting, program.resolve(), syncs)
            say(f"{name}: a median of {statistics.median(turn):.2f} ms")
            times[name] += turn
    medians = {name: statistics.median(all_times) for name, all_times in times.items()}
    rows = [[name, f"{medians[name]:.2f}", f"{statistics.quantiles(it, n=100)[-1]:.2f}"] for name, it in times.items()]
    notes = f"{WORKERS} workers in BRPOP, and three nodes whose syncs take {SYNC_MS} ms longer."
    if setting.baseline:
        notes += f" The median is {medians['This program'] / medians['Baseline']:.2f} of the baseline's."
    return {
        "title": "From a push to its idle worker",
        "headings": ["Program", "Median, ms", "99th percentile, ms"],
        "rows": rows,
        "notes": notes,
    }
