"""Measures the waits of an application's load at a fixed rate, on servers with limited disks and memory.

A seed chooses the types, sizes, skew, lifetimes and scripts. Three nodes also go through a snapshot, a kill of the
master and the catch-up of an emptied replica.
This needs root, loop devices, FUSE, a C compiler and libfuse3-dev. compat/README.md has the method.
"""

import argparse
import contextlib
import itertools
import os
import random
import signal
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

from lib.cluster import target_directory
from lib.launcher import DEFAULT_ENGINE, ENGINES
from speed.fixed_rate.generator import Connection, exchange
from speed.fixed_rate.machine import Limits, Machine, execute, poll
from speed.fixed_rate.main import find_program, positive
from speed.fixed_rate.phase import rest, say
from speed.fixed_rate.systems import Arakoon, SingleKvrocks, System
from speed.mixed.application import Traffic, choose_data
from speed.mixed.run import Run

BATCH_BYTES = 1 << 20
# The manual advises five times the stored rows, which are larger than the data. Less causes further snapshots.
DISK_TO_DATA, DISK_GIB_MIN = 6, 5


def seeds(text: str) -> list[int]:
    return [int(word) for word in text.split(",")]


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser("compat/bench --mixed", description=__doc__)
    add = parser.add_argument
    add("--seeds", type=seeds, default=[1], help="such as 1,2; the first one also chooses the data [1]")
    add("--factor", type=float, default=3, help="the data as a multiple of a server's memory [%(default)s]")
    add("--memory-mib", type=positive, default=256, help="for each server and its page cache [%(default)s]")
    add("--seconds", type=positive, default=120, help="of each run, after its warm-up [%(default)s]")
    add("--rate", type=positive, default=2000, help="commands a second [%(default)s]")
    add("--pipeline", type=positive, help="commands in each request [1 to 20, at random]")
    add("--no-faults", action="store_true", help="request no snapshot, and stop no node")
    add("--server", choices=[*ENGINES, "kvrocks"], default=DEFAULT_ENGINE, help="[%(default)s]")
    add("--nodes", type=int, choices=[1, 3], help="[3, and 1 for Kvrocks]")
    add("--program", type=Path, action="append", help="can be repeated, oldest first [a build of this tree]")
    add("--disk-gib", type=float, help="each disk's size [5, and at least six times the data]")
    add("--directory", type=Path, help="for the disks' images, best in memory [the temporary directory]")
    add("--output", type=Path, help="for logs and timelines [below target/mixed]")
    options = parser.parse_args(words)
    if not options.factor >= 0.01:
        parser.error("--factor is at least 0.01")
    if options.server == "kvrocks" and options.nodes == 3:
        parser.error("Kvrocks runs as one server")
    for path in filter(None, [*(options.program or []), options.directory]):
        if not path.exists():
            parser.error(f"{path} does not exist")
    options.nodes = options.nodes or (1 if options.server == "kvrocks" else 3)
    data_gib = options.factor * options.memory_mib / 1024
    options.disk_gib = options.disk_gib or max(DISK_GIB_MIN, DISK_TO_DATA * data_gib)
    name = f"{time.strftime('%Y%m%d-%H%M%S')}-{os.getpid()}"
    options.output = (options.output or target_directory() / "mixed" / name).resolve()
    return options


def batches(commands: Iterable[bytes]) -> Iterator[list[bytes]]:
    batch, size = [], 0
    for command in commands:
        batch.append(command)
        size += len(command)
        if size >= BATCH_BYTES:
            yield batch
            batch, size = [], 0
    yield batch


def write(system: System, commands: Iterable[bytes]) -> None:
    """Generates each batch while the servers work on the previous one."""
    connection = Connection(system.load_port)
    with connection.socket:
        for batch in itertools.chain(batches(commands), [list[bytes]()]):
            while connection.pending:
                exchange([connection], 1)
            if connection.errors:
                raise SystemExit(f"cannot write the data: {', '.join(connection.errors)}")
            connection.submit(batch, 0)


def create_system(cleanup: contextlib.ExitStack, options: argparse.Namespace, program: Path) -> System:
    scratch = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="arakoon-bench-", dir=options.directory))
    limits = Limits(options.memory_mib, options.disk_gib, 125, 3000)
    mounts = [Path(scratch, f"n{node + 1}").resolve() for node in range(options.nodes)]
    machines = [Machine(cleanup, mount, limits, options.output, is_limited=False) for mount in mounts]
    for machine in machines:
        if not machine.group.is_v1:
            # Version 2 would charge the new pages of an image in memory to the server that writes them.
            execute("fallocate", "--length", machine.image.stat().st_size, machine.image)
    return (SingleKvrocks if options.server == "kvrocks" else Arakoon)(cleanup, options.server, program, machines)


def measure(options: argparse.Namespace, system: System, programs: list[Path]) -> None:
    data = choose_data(options.seeds[0], options.factor * (options.memory_mib << 20))
    began, chance = time.monotonic(), random.Random(options.seeds[0])
    system.start()
    for keys in data.values():
        write(system, keys.filling(chance))
        say(f"  filled after {time.monotonic() - began:.0f} s: {keys}")
    if isinstance(system, Arakoon):
        # Otherwise the log of the filling could cause a snapshot as soon as the load starts.
        poll("the snapshot is written", system.snapshot(), 900)
    # The background check reads for minutes, and starts again with the node.
    rest(system, ("cpu_seconds", "disk_written"))
    teardown: Iterable[bytes] = []
    for number, (program, seed) in enumerate(itertools.product(programs, options.seeds), 1):
        traffic = Traffic(seed, data, options.rate, options.pipeline)
        write(system, itertools.chain(teardown, traffic.setup()))
        system.stop()
        for machine in system.machines:
            machine.attach_disk(is_limited=True)
        system.program = program
        system.start()
        pids = [machine.pid() for machine in system.machines]
        say(f"The load starts at {time.strftime('%T', time.gmtime())} UTC: processes {pids}, ports {system.ports}")
        run = Run(system, traffic, options.seconds, has_faults=not options.no_faults)
        run.run()
        run.write_timeline(options.output / f"timeline-{number}.txt")
        print(f"\n{program}, {options.server}, seed {seed}: {traffic}\n\n{run.report()}", flush=True)
        if run.errors:
            sys.exit("\n".join(f"{count} times: {error}" for error, count in run.errors.items()))
        teardown = traffic.teardown()


def main(words: list[str]) -> None:
    options = parse(words)
    if os.geteuid() != 0 or not Path("/usr/include/fuse3").exists():
        sys.exit("Install Debian's libfuse3-dev, and run this as root.")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    # The sampling thread delays the load by at most this many seconds at a time.
    sys.setswitchinterval(0.0005)
    programs = [program.absolute() for program in options.program or [find_program(options.server)]]
    options.output.mkdir(parents=True, exist_ok=True)
    say(f"The timelines and logs are in {options.output}.")
    with contextlib.ExitStack() as cleanup:
        measure(options, create_system(cleanup, options, programs[0]), programs)
