"""Measures the waits of a load at a fixed rate, on three servers that each have a limited disk and limited memory.

    compat/bench --fixed-rate
    compat/bench --fixed-rate --servers sled quiet:1000 backup:1000 steady:5000:60:skewed
    compat/bench --fixed-rate --all-workloads

The servers are filled once, and the phases then run in order. A phase is SCENARIO[:RATE[:SECONDS[:PATTERN]]].

    quiet      waits until the servers are idle; later phases with its rate and pattern are compared with it
    steady     only the load
    snapshot   the load until a requested snapshot is written
    backup     the load until a full backup is taken
    catch-up   the load until an emptied replica has caught up

RATE is in writes a second. PATTERN is uniform, skewed (Zipf's law), or mixed (a read for each write).
This needs root, loop devices, FUSE, a C compiler and libfuse3-dev.
"""

import argparse
import contextlib
import json
import os
import random
import signal
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

from lib.cluster import PROJECT, build, target_directory
from lib.launcher import DEFAULT_ENGINE, ENGINES
from speed.fixed_rate.generator import PATTERNS, VALUE_BYTES_MAX, Data
from speed.fixed_rate.machine import Limits, Machine, execute
from speed.fixed_rate.phase import FILL, SCENARIOS, Measurement, Phase, say
from speed.fixed_rate.systems import SYSTEMS

PHASES = ["quiet:1000", "steady:1000", "snapshot:1000", "backup:1000", "catch-up:1000", "steady:5000"]
COLUMNS = {
    "server": "Server",
    "data": "Data",
    "phase": "Phase",
    "seconds": "Seconds",
    "median_ms": "Median, ms",
    "p99_ms": "p99",
    "longest_ms": "Longest",
    "p99_to_quiet": "p99 / quiet",
    "best_stretch_p99_ms": "p99 of the best 10 s",
    "read_p99_ms": "p99 of reads",
    "cores": "Cores",
    "process_amplification": "Bytes written for each byte",
    "disk_amplification": "The same at the disk",
    "space_amplification": "Space / data",
    "resident_mib": "Resident, MiB",
}


def positive(text: str) -> int:
    if int(text) <= 0:
        raise argparse.ArgumentTypeError(f"{text} is not above 0")
    return int(text)


def phase(text: str) -> Phase:
    scenario, rate, seconds, pattern, *rest = [*text.split(":"), "", "", ""]
    if scenario not in SCENARIOS or pattern not in ("", *PATTERNS) or any(rest):
        raise argparse.ArgumentTypeError(f"{text} is not a phase; see --help")
    return Phase(
        scenario, positive(rate or "1000"), positive(seconds or str(SCENARIOS[scenario])), pattern or "uniform"
    )


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "compat/bench --fixed-rate", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("phases", nargs="*", type=phase, default=list(map(phase, PHASES)), help=f"[{' '.join(PHASES)}]")
    servers = f"some of {','.join(SYSTEMS)} [%(default)s]"
    add("--servers", type=lambda text: text.split(","), default=f"{DEFAULT_ENGINE},redis,kvrocks", help=servers)
    add("--keys", type=positive, default=2_000_000, help="the number of values [%(default)s]")
    add("--value-bytes", type=positive, default=300, help="[%(default)s]")
    add("--hashes", action="store_true", help="keep the values in hashes of ten fields")
    add("--all-workloads", action="store_true", help="repeat the last phase with other patterns and data")
    add("--batches", type=positive, default=100, help="how often a second requests are due [%(default)s]")
    add("--memory-mib", type=positive, default=2048, help="each server's control group and `memory` [%(default)s]")
    add("--disk-mb", type=positive, default=125, help="each disk's megabytes a second [%(default)s]")
    add("--disk-operations", type=positive, default=3000, help="each disk's operations a second [%(default)s]")
    add("--disk-gib", type=positive, help="each disk's size [10, and 6 times the data]")
    add("--directory", type=Path, help="where the disks' images are [the temporary directory]")
    add("--output", type=Path, help="where results, timelines and logs are kept [below target/fixed-rate]")
    options = parser.parse_args(words)
    if not set(options.servers) <= set(SYSTEMS):
        parser.error(f"the servers are {', '.join(SYSTEMS)}")
    if options.value_bytes > VALUE_BYTES_MAX:
        parser.error(f"--value-bytes is at most {VALUE_BYTES_MAX}")
    options.output = (options.output or target_directory() / "fixed-rate" / time.strftime("%Y%m%d-%H%M%S")).resolve()
    return options


def plan(options: argparse.Namespace) -> list[tuple[str, Data, list[Phase]]]:
    """Returns the server, the data and the phases of each filling."""
    data, last = Data(options.keys, options.value_bytes, options.hashes), options.phases[-1]
    if not options.all_workloads:
        return [(server, data, options.phases) for server in options.servers]
    patterns = [replace(last, pattern=pattern) for pattern in PATTERNS if pattern != last.pattern]
    runs = [(server, data, options.phases + patterns) for server in options.servers]
    phases = [Phase("quiet", last.rate, min(last.seconds, SCENARIOS["quiet"]), last.pattern), last]
    others = [Data(data.values, 100), Data(data.total_bytes() // 4096 + 1, 4096), replace(data, in_hashes=True)]
    runs += [(server, other, phases) for other in others if other != data for server in options.servers]
    # Only these servers are meant for data that is much larger than their memory.
    tenfold = replace(data, values=10 * data.values)
    return runs + [(server, tenfold, phases) for server in options.servers if server in (DEFAULT_ENGINE, "kvrocks")]


def find_program(server: str) -> Path:
    if server in ENGINES:
        return Path(build("dist")).absolute()
    return Path(execute(PROJECT / ".ci/find-server", "redis-8" if server == "redis" else server))


def measure(options: argparse.Namespace, server: str, data: Data, phases: list[Phase]) -> Iterator[dict[str, Any]]:
    program, logs = find_program(server), options.output / f"{server}-{data}"
    logs.mkdir(parents=True, exist_ok=True)
    disk_gib = options.disk_gib or 10 + (6 * data.total_bytes() >> 30)
    limits = Limits(options.memory_mib, disk_gib, options.disk_mb, options.disk_operations)
    random.seed(1)
    with contextlib.ExitStack() as cleanup:
        scratch = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="arakoon-bench-", dir=options.directory))
        machines = [Machine(cleanup, Path(scratch, f"n{node}").resolve(), limits, logs) for node in (1, 2, 3)]
        system = SYSTEMS[server](cleanup, server, program, machines)
        system.start()
        quiet_p99_ms = {}
        for number, current in enumerate([FILL, *phases]):
            say(f"{server}, {data}, {current}: processes {[it.pid() for it in machines]}, ports {system.ports}")
            result = Measurement(system, data, current).run(options.batches, logs / f"{number}-{current}.tsv")
            load = current.rate, current.pattern
            if current.scenario == "quiet":
                quiet_p99_ms[load] = result["p99_ms"]
            yield result | {"p99_to_quiet": result["p99_ms"] / quiet_p99_ms[load] if load in quiet_p99_ms else None}


def cell(value: str | float | None) -> str:
    if value is None or isinstance(value, str):
        return value or ""
    return f"{value:,.{0 if value >= 100 else 1 if value >= 1 else 2}f}"


def row(result: dict[str, Any]) -> str:
    return "| " + " | ".join(cell(result[name]) for name in COLUMNS) + " |"


def problems(result: dict[str, Any]) -> Iterator[str]:
    yield from (f"{count} times {error}" for error, count in result["errors"].items())
    if result["is_unfinished"]:
        yield "the task did not finish"
    if result["has_new_master"]:
        yield "the master changed"


def main(words: list[str]) -> None:
    options = parse(words)
    if os.geteuid() != 0 or not Path("/usr/include/fuse3").exists():
        sys.exit("Install Debian's libfuse3-dev, and run this as root.")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    results, failures = [], []
    for server, data, phases in plan(options):
        try:
            for result in measure(options, server, data, phases):
                say(row(result))
                results.append(result)
                failures += [f"{server}, {data}, {result['phase']}: {problem}" for problem in problems(result)]
                (options.output / "results.json").write_text(json.dumps(results, indent=1) + "\n")
        except (SystemExit, OSError) as error:
            failures.append(f"{server}, {data}: {error}")
            say(failures[-1])
    print(row(COLUMNS), "|---" * 3 + "|---:" * (len(COLUMNS) - 3) + "|", *map(row, results), "", sep="\n")
    print(*(f"- {server}: {SYSTEMS[server].guarantee}" for server in options.servers), sep="\n")
    say(f"The timelines and logs are in {options.output}.")
    if failures:
        sys.exit("\n".join(failures))
