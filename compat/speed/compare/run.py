"""Runs one program through one situation. `main.py` starts this in network and mount namespaces of its own.

    python3 -m speed.compare.run PROGRAM ENGINE SEED DIRECTORY

It prints `ready` when its clients are connected, and waits for a line with the time of the start. It then prints its
figures as one line of JSON. Each group of clients has a process of its own, so that none waits for another's code.
"""

import asyncio
import contextlib
import json
import multiprocessing
import os
import resource
import signal
import sys
import time
from collections import Counter
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any

from lib.processes import cpu_seconds, settle
from speed.compare import figures
from speed.compare.driver import Addresses, Driver, Group, Schedule
from speed.compare.groups.observers import Observers
from speed.compare.servers import Servers
from speed.compare.situation import SECONDS_BEFORE_FAULT, Situation, draw

REPLY_SECONDS_MAX = 60
SETTLE_SECONDS_MAX = 2


async def drive(group: Group, addresses: Addresses, seed: int, parent: Connection) -> None:
    async with Driver(addresses, f"{seed} {group}") as driver:
        await group.prepare(driver)
        parent.send(None)
        await driver.run(await asyncio.to_thread(parent.recv))
        parent.send(driver.records)
        await asyncio.to_thread(parent.recv)
        wrong: Counter[str] = Counter()
        for counts in await asyncio.gather(*map(driver.check, driver.checks)):
            wrong.update(counts)
        parent.send(wrong)
        # Clients that left now would change what the servers do before the other groups' checks.
        await asyncio.to_thread(parent.recv)


def group_process(group: Group, addresses: Addresses, seed: int, parent: Connection, others: list[Connection]) -> None:
    # Without other copies of the parent's ends, this process notices when the parent has gone.
    for it in others:
        it.close()
    # The observers' waits should be the servers' doing, and not the scheduler's.
    os.nice(-5 if isinstance(group, Observers) else 0)
    with contextlib.suppress(EOFError, ConnectionError):
        asyncio.run(drive(group, addresses, seed, parent))


class Groups:
    """The processes of a situation's clients."""

    def __init__(self, cleanup: contextlib.ExitStack, situation: Situation, addresses: Addresses) -> None:
        self.situation, self.pipes = situation, list[Connection]()
        for group in situation.groups:
            ours, theirs = multiprocessing.Pipe()
            self.pipes.append(ours)
            arguments = group, addresses, situation.seed, theirs, self.pipes
            process = multiprocessing.get_context("fork").Process(target=group_process, args=arguments)
            process.start()
            theirs.close()
            cleanup.callback(process.kill)
            cleanup.callback(process.join, 2)
            cleanup.callback(ours.close)

    def send(self, message: object) -> None:
        for pipe in self.pipes:
            pipe.send(message)

    def receive(self) -> list[Any]:
        messages = []
        for group, pipe in zip(self.situation.groups, self.pipes, strict=True):
            if not pipe.poll(REPLY_SECONDS_MAX):
                raise SystemExit(f"{group} hangs")
            try:
                messages.append(pipe.recv())
            except EOFError:
                raise SystemExit(f"{group} has failed") from None
        return messages


def peak_bytes(pid: int) -> int:
    return int(Path(f"/proc/{pid}/status").read_text().partition("VmHWM:")[2].split()[0]) * 1024


def sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - time.monotonic()))


def measure(situation: Situation, servers: Servers, groups: Groups) -> figures.Figures:
    groups.receive()
    settle(servers.pids(), SETTLE_SECONDS_MAX if situation.has_heavy_setup() else 0)
    print("ready", flush=True)
    start, fault = float(sys.stdin.readline()), situation.fault
    fault_end = start + SECONDS_BEFORE_FAULT + fault.seconds if fault else None
    schedule = Schedule(start, start + situation.seconds(), fault_end)
    servers.link.set(situation.link)
    groups.send(schedule)
    entries = servers.log_entries()
    sleep_until(start)
    processor_seconds = cpu_seconds(servers.pids())
    if fault:
        sleep_until(start + SECONDS_BEFORE_FAULT)
        servers.inject(fault)
    log_bytes = 0 if fault else servers.log_bytes_until(schedule.end)
    sleep_until(schedule.end)
    pids = servers.pids()
    peaks = {"nodes": max(map(peak_bytes, pids[: situation.nodes]))}
    peaks |= {"proxy": peak_bytes(pids[-1])} if servers.proxy else {}
    usage = figures.Usage(cpu_seconds(pids) - processor_seconds, peaks, servers.log_entries() - entries, log_bytes)
    records = {role: record for of_group in groups.receive() for role, record in of_group.items()}
    groups.send(None)
    wrong = {name: count for of_group in groups.receive() for name, count in of_group.items()}
    return figures.summarize(records, usage, wrong, has_fault=bool(fault))


def main() -> None:
    program, engine, seed, directory = sys.argv[1:]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    situation = draw(int(seed))
    with contextlib.ExitStack() as cleanup:
        servers = Servers(cleanup, Path(program), engine, situation, Path(directory))
        print(json.dumps(measure(situation, servers, Groups(cleanup, situation, servers.addresses()))), flush=True)


if __name__ == "__main__":
    main()
