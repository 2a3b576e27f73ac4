"""BullMQ and Celery with their defaults, in several processes. An operation is a job, until its worker has run it.

A process prints `ready` when it has connected. A producer sends a job for each number on its stdin. The process that
sees the job's end prints its number, or `failed NUMBER`.
"""

import asyncio
import contextlib
import os
import signal
import tempfile
from dataclasses import dataclass
from functools import partial

from speed.compare.client import RequestError
from speed.compare.driver import Driver, Group, choice
from speed.libraries import SOURCES, Program, pinned

BULLMQ = Program("bullmq_processes.mjs", pinned("BullMQ"))
CELERY = Program("celery_processes.py", pinned("Celery"))
WORKER_PROCESSES = 2


async def start(driver: Driver, role: str, program: Program, *arguments: object) -> asyncio.StreamWriter:
    """Starts one process, and returns its stdin when it is ready."""
    environment = {**os.environ, **program.libraries.environment}
    environment["BENCH_URL"] = f"redis://{driver.addresses.application[0]}"
    command = ["setpriv", "--pdeathsig", "KILL", *program.command(), *map(str, arguments)]
    pipe = asyncio.subprocess.PIPE
    errors = driver.cleanup.enter_context(tempfile.TemporaryFile())  # noqa: SIM115
    process = await asyncio.create_subprocess_exec(
        *command, cwd=SOURCES, env=environment, stdin=pipe, stdout=pipe, stderr=errors, process_group=0
    )
    output, numbers = process.stdout, process.stdin
    assert output and numbers

    async def stop() -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        await process.wait()

    async def listen() -> None:
        line = await output.readline()
        if line.strip().isdigit():
            return driver.arrived(int(line))
        raise RequestError("a job has failed" if line else "a process has exited")

    driver.cleanup.push_async_callback(stop)
    if await output.readline() != b"ready\n":
        errors.seek(0)
        raise RuntimeError(f"{program.file} does not start:\n{errors.read().decode(errors='replace')[-2000:]}")
    driver.serve(role, [listen])
    return numbers


async def send_job(driver: Driver, producer: asyncio.StreamWriter) -> None:
    async with driver.delivery() as number:
        producer.write(b"%d\n" % number)


@dataclass(frozen=True)
class BullMQ(Group):
    workers: int = choice(40, 8)
    # The jobs that the application has under way at most.
    tasks: int = choice(20, 4, 60)
    in_bursts: bool = choice(False, True)

    async def prepare(self, driver: Driver) -> None:
        role = "BullMQ jobs"
        workers = [start(driver, role, BULLMQ, self.workers // WORKER_PROCESSES) for _ in range(WORKER_PROCESSES)]
        producer, *_ = await asyncio.gather(start(driver, role, BULLMQ), *workers)
        driver.repeat(role, [partial(send_job, driver, producer)] * self.tasks, 80, self.in_bursts)


@dataclass(frozen=True)
class Celery(Group):
    """The producer also waits for each task's result."""

    tasks: int = choice(8, 2)

    async def prepare(self, driver: Driver) -> None:
        role = "Celery tasks"
        workers = [start(driver, role, CELERY, f"worker{it}") for it in range(WORKER_PROCESSES)]
        producer, *_ = await asyncio.gather(start(driver, role, CELERY), *workers)
        driver.repeat(role, [partial(send_job, driver, producer)] * self.tasks, 10)


# The caller installs these before it prepares such a group.
LIBRARIES: dict[type[Group], Program] = {BullMQ: BULLMQ, Celery: CELERY}
