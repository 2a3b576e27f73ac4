"""Measures the starts, the space and the growth of one server, and fails if the default engine misses a limit.

    fill      bytes written, memory and space after writing the data once; the next three parts include it
    starts    time and bytes read after a clean stop, a kill and a power cut, on a disk with limited speed
    space     space under lasting overwrites, at rest, and after deletions
    growth    the filling with ten times the data
    keys      SET and GET on many small keys
    volumes   a new node on 128 MiB, and a cache of 200 MB on 1 GiB

Space is a multiple of the keys and values. This needs root and Debian's libfuse3-dev.
"""

import argparse
import json
import os
import signal
import sys
from pathlib import Path

from lib.cluster import build, target_directory
from lib.launcher import DEFAULT_ENGINE, ENGINES
from speed.store import keys
from speed.store.parts import CHECKED_MB_MIN, Measurement

PARTS = ["fill", "starts", "space", "growth", "keys", "volumes"]


def parse(words: list[str]) -> tuple[argparse.Namespace, dict[str, Path]]:
    """Returns the options, and the program of each selected system."""
    parser = argparse.ArgumentParser("compat/bench --store", None, __doc__)
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    add = parser.add_argument
    add("parts", nargs="*", default=PARTS, metavar="PART", help="[all]")
    add("--servers", help="some of sled,sled-rows,kvrocks,baseline-sled [all that have a program, but sled-rows]")
    add("--program", type=Path, help="instead of a build of this tree as packages have it")
    add("--kvrocks", type=Path, metavar="PROGRAM", help="it does not sync its writes")
    add("--baseline", type=Path, metavar="PROGRAM", help="an earlier program, whose figures are not checked")
    add("--data-mb", type=int, default=1000, help="[1000]")
    add("--value-bytes", type=int, default=1000, help="[1000]")
    add("--memory-mib", type=int, default=1024, help="for the server and its page cache [1024]")
    add("--overwrites", type=float, default=2, metavar="TIMES", help="of the data, for `space` [2]")
    add("--rest", type=int, default=120, metavar="SECONDS", help="the idle time in which space must return [120]")
    add("--keys", type=int, default=20_000_000, help="for `keys` [20000000]")
    add("--commands", type=int, default=1_000_000, help="of each kind, for `keys` [1000000]")
    add("--directory", type=Path, default=target_directory(), help="for disk images, not in memory [target]")
    add("--output", type=Path, default=target_directory() / "store", help="for logs and figures [target/store]")
    options = parser.parse_args(words)
    if unknown := set(options.parts) - set(PARTS):
        parser.error(f"no such part: {', '.join(unknown)}; choose from {', '.join(PARTS)}")
    if any(isinstance(value, int | float) and value <= 0 for value in vars(options).values()):
        parser.error("all numbers must be positive")
    if options.value_bytes > 16 << 20:
        parser.error("a value has at most 16 MiB")
    others = {"kvrocks": options.kvrocks, f"baseline-{DEFAULT_ENGINE}": options.baseline}
    given = [system for system, program in others.items() if program]
    systems = options.servers.split(",") if options.servers else [DEFAULT_ENGINE, *given]
    if unknown := set(systems) - {*ENGINES, *given}:
        parser.error(f"no program for {', '.join(unknown)}; see --servers, --kvrocks and --baseline")
    if os.geteuid() != 0 or not Path("/usr/include/fuse3").exists():
        sys.exit("Install Debian's libfuse3-dev, and run this as root.")
    options.directory = options.directory.resolve()
    return options, {system: (others.get(system) or options.program or build("dist")).resolve() for system in systems}


def cell(value: float | None) -> str:
    return "" if value is None else f"{value:,.{0 if value >= 100 else 2}f}"


def main(words: list[str]) -> None:
    options, programs = parse(words)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    for directory in (options.directory, options.output):
        directory.mkdir(parents=True, exist_ok=True)
    sides = [Measurement(options, system, program) for system, program in programs.items()]
    figures = {side.system: side.figures for side in sides}
    try:
        for side in sides:
            side.run()
        if "keys" in options.parts:
            keys.compare(options, sides)
    finally:
        (options.output / "results.json").write_text(json.dumps(figures, indent=1) + "\n")
    failures = [failure for side in sides for failure in side.failures]
    print(f"| | {' | '.join(figures)} |\n|---{'|---:' * len(figures)}|")
    for name in dict.fromkeys(name for column in figures.values() for name in column):
        print(f"| {name} | {' | '.join(cell(column.get(name)) for column in figures.values())} |")
    if options.data_mb < CHECKED_MB_MIN:
        print(f"\nWith less than {CHECKED_MB_MIN} MB, the space, the growth and the bytes read are not checked.")
    if failures:
        sys.exit("\n".join([*failures, f"The logs are in {options.output}."]))
