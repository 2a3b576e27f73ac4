#!/usr/bin/env python3
"""Measures Arakoon on this machine, beside other servers or an earlier program. Each call runs one mode.

Without a mode, this runs --overview redis. It needs Rust and Python 3, and installs the other servers that a mode
needs; those from Debian need root. Four further modes have options of their own, and need root:

    compat/bench --compare --help       where a program is worse than an earlier one
    compat/bench --fixed-rate --help    waits with data of real size on limited disks
    compat/bench --mixed --help         an application's load on cold data, with faults
    compat/bench --store --help         starts, space and growth of one node
"""

import argparse
import json
import os
import platform
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from lib.cluster import build, target_directory
from lib.launcher import DEFAULT_ENGINE, ENGINES
from speed import (by_keys, cliffs, cold_writes, compared_calls, documents, entries, experiments, instructions,
                   job_latency, plot, real_programs, report, resources, through_proxy, transfer)
from speed.compare import main as compare
from speed.fixed_rate import main as fixed_rate
from speed.load import syncs_per_second
from speed.mixed import main as mixed
from speed.overview import parts as overview
from speed.store import main as store

OVERVIEW_OPTIONS = {"overview", "engine", "node_memory", "repetitions", "seconds", "short", "program", "directory",
                    "json", "page", "plot"}


def parse():
    parser = argparse.ArgumentParser("compat/bench", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    modes, positive = parser.add_argument_group("modes").add_mutually_exclusive_group(), fixed_rate.positive
    mode_names = []

    def mode(*names, **options):
        mode_names.append(modes.add_argument(*names, **options).dest)

    mode("--overview", nargs="*", choices=overview.PARTS, metavar="PART",
         help=f"the manual's main tables, in twelve minutes; the parts are {', '.join(overview.PARTS)}")
    mode("--engines", type=positive, nargs="?", const=by_keys.FEW_KEYS, metavar="KEYS",
         help=f"rates, memory, disk and starts of sled-rows beside the default engine [{by_keys.FEW_KEYS}]")
    mode("--keys", type=positive, nargs="?", const=by_keys.MANY_KEYS,
         help=f"the same figures with so many keys, beside {by_keys.FEW_KEYS} [{by_keys.MANY_KEYS}]")
    mode("--proxy", action="store_true", help="the proxy beside HAProxy, and a node's own proxy")
    mode("--transfer", type=positive, nargs="?", const=transfer.KEYS, metavar="KEYS",
         help=f"import and export [{transfer.KEYS}]")
    mode("--documents", type=fraction, nargs="?", const=1.0, metavar="SCALE",
         help="JSON, indexed writes, queries and vector search, with this fraction of the data [1]")
    mode("--confined", type=positive, nargs="?", const=resources.DATA_MB, metavar="MB",
         help=f"this much data within limited memory, as root [{resources.DATA_MB}]")
    mode("--instructions", action="store_true", help="instructions for each command on all threads, by callgrind")
    mode("--entries", action="store_true", help="log entries for the operations of concurrent clients")
    mode("--job-latency", action="store_true", help="the time until a job reaches an idle worker, with slow syncs")
    mode("--programs", action="store_true", help="the master's processor time and log bytes for real programs' work")
    mode("--cliffs", action="store_true", help="commands that take over ten times Redis' processor time")
    mode("--cold-writes", type=float, nargs="?", const=1.0, metavar="SCALE",
         help="bytes written by small changes to many hashes and to a large Bloom filter [1]")
    mode("--results", type=Path, metavar="FILE", help="measure nothing, show a file of --json")
    add = parser.add_argument
    add("--group", type=int, default=resources.GROUP_MIB, metavar="MIB",
        help=f"for --confined: each node's control group [{resources.GROUP_MIB}]")
    add("--record", action="store_true", help="for --instructions and --entries: write the counts to speed/")
    add("--check", action="store_true",
        help="for --instructions and --entries: fail if a count has grown beyond the recorded one")
    add("--profiles", type=Path, metavar="DIRECTORY", help="for --instructions: keep callgrind's output of each load")
    add("--baseline", type=Path, metavar="PROGRAM",
        help="an earlier program, for --transfer, --instructions, --job-latency, --programs and --cliffs")
    add("--only", default="", metavar="TEXT",
        help='for --instructions, --entries, --programs and --cold-writes, only loads with this in their names, '
             'such as "HSET"; for --cliffs, a command or a shape, as in "GETBIT on string of 4 MiB"; '
             f'for --documents, one of {", ".join(documents.PARTS)}')
    add("--engine", choices=ENGINES, default=DEFAULT_ENGINE, help=f"[{DEFAULT_ENGINE}]")
    add("--cache", default="64MiB", help="each node's cache, or default [64MiB]")
    add("--node-memory", metavar="SIZE", help="each node's memory, such as 1GiB [a third of the machine's]")
    add("--repetitions", type=int, help="[5; with --transfer or --documents 3]")
    add("--seconds", type=int, help="of each measurement [5; with --documents 2]")
    add("--short", action="store_true", help="one repetition of 2 s each; with --programs, a tenth of the work; "
                                             "with --overview, turns of 0.1 s")
    add("--program", type=Path, help="instead of a build of this tree as packages have it")
    add("--directory", type=Path, help="for data, on a real disk [Cargo's target directory]")
    add("--json", type=Path, metavar="FILE", help="write the tables")
    add("--page", action="store_true", help="print Markdown")
    add("--plot", type=Path, metavar="FILE.svg", help="for --overview: draw the ratios")
    arguments = parser.parse_args()
    if all(getattr(arguments, name) is parser.get_default(name) for name in mode_names):
        arguments.overview = ["redis"]
    if arguments.overview is not None:
        for name, value in vars(arguments).items():
            if name not in OVERVIEW_OPTIONS and value != parser.get_default(name):
                parser.error(f"--{name.replace('_', '-')} needs another mode than --overview")
        arguments.page, arguments.cache = True, "default"
        return arguments
    if arguments.plot and not arguments.results:
        parser.error("--plot needs --overview")
    if (arguments.record or arguments.check) and not (arguments.instructions or arguments.entries):
        parser.error("--record and --check need --instructions or --entries")
    if arguments.profiles and not arguments.instructions:
        parser.error("--profiles needs --instructions")
    if arguments.record and arguments.check:
        parser.error("--record cannot be combined with --check")
    if (arguments.record or arguments.check) and arguments.engine != DEFAULT_ENGINE:
        parser.error(f"the recorded counts are those of {DEFAULT_ENGINE}")
    if arguments.cold_writes is not None and not arguments.cold_writes > 0:
        parser.error("the scale of --cold-writes must be above 0")
    if arguments.documents:
        if arguments.only and arguments.only not in documents.PARTS:
            parser.error(f'with --documents, --only takes one of {", ".join(documents.PARTS)}')
        arguments.repetitions = arguments.repetitions or documents.REPETITIONS
        arguments.seconds = arguments.seconds or documents.SECONDS
    arguments.repetitions = arguments.repetitions or (3 if arguments.transfer else 5)
    arguments.seconds = arguments.seconds or 5
    if arguments.short:
        arguments.repetitions, arguments.seconds = 1, 2
    return arguments


def fraction(text):
    if not 0 < float(text) <= 1:
        raise ValueError
    return float(text)


def describe_machine(program, directory):
    processor = next((line.split(":")[1].strip() for line in Path("/proc/cpuinfo").read_text().splitlines()
                      if line.startswith("model name")), platform.machine())
    version = subprocess.run([program, "--version"], capture_output=True, text=True, check=True).stdout
    return {
        "cores": os.cpu_count(), "processor": processor, "kernel": platform.release(),
        "memory_gib": round(os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30),
        "syncs_per_second": syncs_per_second(directory), "program": version.strip(),
    }


def file_system(directory):
    command = ["stat", "--file-system", "--format=%T", str(directory)]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()


def measure(arguments):
    program = (arguments.program or build("dev" if arguments.instructions or arguments.entries else "dist")).resolve()
    parent = arguments.directory or target_directory()
    parent.mkdir(parents=True, exist_ok=True)
    if file_system(parent) == "tmpfs":
        warning = f"{parent} is in memory, where a sync costs nothing; name a --directory on a disk"
        if not arguments.short:
            sys.exit(warning)
        print(warning, file=sys.stderr)
    with tempfile.TemporaryDirectory(prefix="bench-", dir=parent) as directory:
        setting = experiments.Setting(program, directory, arguments.engine, arguments.cache, arguments.repetitions,
                                      arguments.seconds, 0.5 if arguments.short else 10, arguments.short)
        setting.memory, setting.baseline = arguments.node_memory, arguments.baseline
        results = {"machine": describe_machine(program, directory)}
        if arguments.overview is not None:
            return overview.measure(setting, arguments, results)
        if arguments.instructions:
            table, failures = instructions.measure(setting, arguments.only, arguments.record, arguments.check,
                                                   arguments.profiles)
            return results | {"tables": [table], "failures": failures}
        if arguments.entries:
            table, failures = entries.measure(setting, arguments.only, arguments.record, arguments.check)
            return results | {"tables": [table], "failures": failures}
        return results | {"tables": tables(setting, arguments)}


def tables(setting, arguments):
    """Runs one of the modes that give only tables."""
    if arguments.engines:
        return [by_keys.measure(setting, *(by_keys.Variant(engine, arguments.engines) for engine in ENGINES))]
    if arguments.keys:
        counts = by_keys.FEW_KEYS, arguments.keys
        return [by_keys.measure(setting, *(by_keys.Variant(setting.engine, keys) for keys in counts))]
    if arguments.proxy:
        return [through_proxy.beside_haproxy(setting), through_proxy.own_proxy(setting)]
    if arguments.transfer:
        return [transfer.measure(setting, arguments.transfer)]
    if arguments.documents:
        return documents.measure(setting, arguments.documents, arguments.only)
    if arguments.confined:
        return [resources.within_memory(setting, arguments.group, arguments.confined)]
    if arguments.job_latency:
        return [job_latency.measure(setting)]
    if arguments.programs:
        return real_programs.measure(setting, arguments.only, arguments.short)
    if arguments.cold_writes:
        return [cold_writes.measure(setting, arguments.cold_writes, arguments.only)]
    if arguments.baseline:
        return compared_calls.measure(setting, arguments.baseline, arguments.only)
    return cliffs.measure(setting, arguments.only)


def main():
    if sys.argv[1:2] == ["--compare"]:
        return compare.main(sys.argv[2:])
    if sys.argv[1:2] == ["--fixed-rate"]:
        return fixed_rate.main(sys.argv[2:])
    if sys.argv[1:2] == ["--mixed"]:
        return mixed.main(sys.argv[2:])
    if sys.argv[1:2] == ["--store"]:
        return store.main(sys.argv[2:])
    arguments = parse()
    # So that servers are stopped and data is removed then, too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))
    results = json.loads(arguments.results.read_text()) if arguments.results else measure(arguments)
    if arguments.json:
        arguments.json.write_text(json.dumps(results, indent=1) + "\n")
    print(report.text(results, arguments.page))
    if arguments.plot:
        arguments.plot.write_text(plot.svg(results))
    if results.get("failures"):
        sys.exit("\n".join(results["failures"]))


if __name__ == "__main__":
    main()
