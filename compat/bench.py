#!/usr/bin/env python3
"""Measures three replicated nodes on this machine beside one Redis that syncs every write.

    compat/bench                            all loads beside Redis
    compat/bench --fixed-rate [--help]      waits with data of real size on limited disks, as root; not part of --all
    compat/bench --mixed [--help]           an application's load on cold data, with faults, as root; not part of --all
    compat/bench --store [--help]           starts, space and growth of one node, as root; not part of --all
    compat/bench --overview [PART...]       the manual's main tables and the chart in ten minutes; not part of --all
    compat/bench --load redis-benchmark     the same with another load generator
    compat/bench --etcd                     puts and linearizable gets beside three nodes of etcd
    compat/bench --gap                      kill -9 of the master, 20 times
    compat/bench --follower all             with one follower down, slow, catching up
    compat/bench --keys 10000000            throughput, memory and start with many keys
    compat/bench --background               p99.9 beside heads, draining, and expiry
    compat/bench --delay 1ms                a network with that round trip between the nodes
    compat/bench --types                    collections, streams and scripts beside Redis
    compat/bench --sizes                    large keys beside small ones
    compat/bench --memory                   memory and disk for a million keys or elements
    compat/bench --waiting                  what large commands cost others; subscribers, clients that wait
    compat/bench --all                      all of these
    compat/bench --security                 a restricted user and TLS beside an open cluster; not part of --all
    compat/bench --proxy                    the proxy beside HAProxy, a node's own, and the pause after kill -9; not part of --all
    compat/bench --failover [MIB]           pauses, stalls, distance and idle processor time; not part of --all
    compat/bench --transfer                 import and export of a million keys; not part of --all
    compat/bench --sustained                new 1 KiB values for 150 s; not part of --all
    compat/bench --pipelines [--delay 5ms]  one client's pipelines of writes and reads; not part of --all
    compat/bench --features                 writes with AK.ONCE or a feed beside plain ones; not part of --all
    compat/bench --documents [SCALE]        JSON, indexed writes, queries and vector search; not part of --all
    compat/bench --confined                 5 GB in control groups of 1 GiB, as root; not part of --all
    compat/bench --flushall                 disk space after FLUSHALL; not part of --all
    compat/bench --instructions [--check]   instructions for each command, by callgrind; not part of --all
    compat/bench --programs                 processor time and log bytes of real programs; not part of --all
    compat/bench --cold-writes              bytes written for many hashes and a large filter; not part of --all
    compat/bench --cliffs                   every data command on small and large keys; not part of --all
    compat/bench --compare --baseline OLD   the loads above in turns with an earlier program; not part of --all
    compat/bench --short                    a quick look, never a verdict

Prints medians, ratios and whether the targets are met. Servers that are compared run at the same
time and are measured in turns, so that a slow minute of the machine hits both. Needs Rust and
Python 3; installs Debian's redis-server, and etcd-server if it is asked for (as root).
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

sys.path.insert(0, str(Path(__file__).resolve().parent))
from cluster import build, target_directory
from speed import (by_size, by_type, cliffs, cold_writes, compared_calls, compared_loads, comparison, documents,
                   experiments, failover, features, held_up, instructions, memory, pipelines, plot,
                   real_programs, report, resources, security, sustained, through_proxy, transfer)
from speed.fixed_rate import main as fixed_rate
from speed.load import WORKLOADS, ArakoonBench, RedisBenchmark, syncs_per_second
from speed.mixed import main as mixed
from speed.overview import parts as overview
from speed.store import main as store

MANY_KEYS = 10_000_000
KILLS = 20
OVERVIEW_OPTIONS = {"overview", "engine", "node_memory", "repetitions", "seconds", "short", "program", "directory",
                    "json", "page", "plot"}


def parse():
    parser = argparse.ArgumentParser(
        description=__doc__.splitlines()[0], epilog="Without any of those up to --all: --redis. "
        "See also: compat/bench --fixed-rate --help, --mixed --help, and --store --help.")
    add = parser.add_argument
    add("--overview", nargs="*", choices=overview.PARTS, metavar="PART",
        help=f"only this: the manual's main tables, in under ten minutes; the parts are {', '.join(overview.PARTS)}")
    add("--redis", action="store_true", help="all loads beside Redis")
    add("--kvrocks", type=Path, metavar="PROGRAM", help="with --redis: also beside this Kvrocks, syncing every write")
    add("--etcd", action="store_true", help="beside three nodes of etcd")
    add("--gap", type=int, nargs="?", const=KILLS, metavar="TIMES", help=f"kill -9 of the master [{KILLS}]")
    add("--follower", choices=[*experiments.TROUBLES, "all"], help="one follower in trouble")
    add("--keys", type=int, nargs="?", const=MANY_KEYS, help=f"many keys [{MANY_KEYS}]")
    add("--background", action="store_true", help="p99.9 beside heads, draining, and expiry")
    add("--delay", type=milliseconds, metavar="TIME", help="a round trip between the nodes, such as 1ms")
    add("--types", action="store_true", help="collections, streams and scripts")
    add("--sizes", action="store_true", help="large keys beside small ones")
    add("--memory", action="store_true", help="what a million keys or elements take")
    add("--waiting", action="store_true", help="what large commands cost others; clients that only wait")
    add("--all", action="store_true", help="all of these")
    add("--security", action="store_true", help="only this: a restricted user and TLS beside an open cluster")
    add("--proxy", action="store_true", help="the proxy beside HAProxy, a node's own, and the pause after kill -9")
    add("--failover", type=int, nargs="?", const=failover.DATA_MIB, metavar="MIB",
        help=f"pauses, also with this much data in memory [{failover.DATA_MIB}]; stalls, distance, idle processor time")
    add("--transfer", type=int, nargs="?", const=transfer.KEYS, metavar="KEYS", help=f"import and export [{transfer.KEYS}]")
    add("--sustained", type=int, nargs="?", const=sustained.SECONDS, metavar="SECONDS",
        help=f"new values without pause [{sustained.SECONDS}]")
    add("--pipelines", action="store_true", help="one client's pipelines of writes and reads; --delay applies to them")
    add("--features", action="store_true", help="writes with AK.ONCE or a feed beside plain ones")
    add("--documents", type=fraction, nargs="?", const=1.0, metavar="SCALE",
        help="JSON, indexed writes, queries and vector search, with this fraction of the data [1]")
    add("--confined", type=int, nargs="?", const=resources.DATA_MB, metavar="MB",
        help=f"this much data within limited memory [{resources.DATA_MB}]")
    add("--group", type=int, default=resources.GROUP_MIB, metavar="MIB",
        help=f"for --confined: each node's control group [{resources.GROUP_MIB}]")
    add("--flushall", type=int, nargs="?", const=resources.FLUSHED_MB, metavar="MB",
        help=f"disk space after FLUSHALL of this much data [{resources.FLUSHED_MB}]")
    add("--instructions", action="store_true", help="instructions for each command on the apply thread, by callgrind")
    add("--record", action="store_true", help="for --instructions: write the counts to speed/instructions.txt")
    add("--check", action="store_true",
        help="for --instructions: leave Redis out, and fail if a count has grown by a twentieth")
    add("--profiles", type=Path, metavar="DIRECTORY", help="for --instructions: keep callgrind's output of each load")
    add("--programs", action="store_true", help="the master's processor time and log bytes for real programs' work")
    add("--cliffs", action="store_true", help="commands that take over ten times Redis' processor time")
    add("--cold-writes", type=float, nargs="?", const=1.0, metavar="SCALE",
        help="bytes written by small changes to many hashes and to a large Bloom filter, with both engines [1]")
    add("--compare", action="store_true", help="the loads that are slower than with --baseline, found in short turns")
    add("--baseline", type=Path, metavar="PROGRAM",
        help="an earlier program, for --compare, --redis, --types, --failover, --transfer, --instructions, "
             "--programs and --cliffs; for --security, that of the open cluster")
    add("--user-only", action="store_true", help="for --security: compare only the restricted user without TLS")
    add("--load", choices=[ArakoonBench.name, RedisBenchmark.name], default=ArakoonBench.name,
        help="load generator beside Redis")
    add("--only", default="", metavar="TEXT",
        help='for --compare, --redis, --sustained, --instructions and --programs, only loads with this in their names, such as '
             '"400 clients"; for --cliffs, a command or a shape, as in "GETBIT on string of 4 MiB"; '
             f'for --failover, one of {", ".join(failover.PARTS)}; '
             f'for --documents, one of {", ".join(documents.PARTS)}')
    add("--engine", choices=["sled", "fjall"], default="sled")
    add("--cache", default="64MiB", help="each node's cache, or default [64MiB]")
    add("--node-memory", metavar="SIZE", help="each node's memory, such as 1GiB [a third of the machine's]")
    add("--repetitions", type=int, help="[5; with --failover 11; with --compare 9; with --security 8; with --transfer, --features or --documents 3]")
    add("--seconds", type=int, help="of each measurement [5; with --features 3; with --documents 2; with --compare 1]")
    add("--short", action="store_true", help="one repetition of 2 s each; with --programs, a tenth of the work; "
                                             "with --overview, turns of 0.1 s")
    add("--program", type=Path, help="instead of a build of this tree as packages have it")
    add("--directory", type=Path, help="for data, on a real disk [Cargo's target directory]")
    add("--json", type=Path, metavar="FILE", help="write everything that was measured")
    add("--results", type=Path, metavar="FILE", help="measure nothing, show such a file")
    add("--page", action="store_true", help="print Markdown")
    add("--plot", type=Path, metavar="FILE.svg", help="for --overview: draw the ratios")
    arguments = parser.parse_args()
    if arguments.overview is not None:
        for name, value in vars(arguments).items():
            if name not in OVERVIEW_OPTIONS and value != parser.get_default(name):
                parser.error(f"--overview cannot be combined with --{name.replace('_', '-')}")
        arguments.page, arguments.cache = True, "default"
        return arguments
    if arguments.plot and not arguments.results:
        parser.error("--plot needs --overview")
    if arguments.user_only and not arguments.security:
        parser.error("--user-only needs --security")
    if (arguments.record or arguments.check or arguments.profiles) and not arguments.instructions:
        parser.error("--record, --check and --profiles need --instructions")
    if arguments.record and arguments.check:
        parser.error("--record cannot be combined with --check")
    if (arguments.record or arguments.check) and arguments.engine != "sled":
        parser.error("the recorded counts are those of sled")
    if arguments.compare:
        if not arguments.baseline:
            parser.error("--compare needs --baseline")
        arguments.repetitions = arguments.repetitions or comparison.REPETITIONS
        arguments.seconds = arguments.seconds or comparison.SECONDS
    if arguments.features:
        arguments.repetitions = arguments.repetitions or features.REPETITIONS
        arguments.seconds = arguments.seconds or features.SECONDS
    if arguments.failover:
        if arguments.only and arguments.only not in failover.PARTS:
            parser.error(f'with --failover, --only takes one of {", ".join(failover.PARTS)}')
        arguments.repetitions = arguments.repetitions or failover.REPETITIONS
    if arguments.documents:
        if arguments.only and arguments.only not in documents.PARTS:
            parser.error(f'with --documents, --only takes one of {", ".join(documents.PARTS)}')
        arguments.repetitions = arguments.repetitions or documents.REPETITIONS
        arguments.seconds = arguments.seconds or documents.SECONDS
    arguments.repetitions = arguments.repetitions or (8 if arguments.security else 3 if arguments.transfer else 5)
    arguments.seconds = arguments.seconds or 5
    if arguments.all:
        arguments.redis = arguments.etcd = arguments.background = True
        arguments.types = arguments.sizes = arguments.memory = arguments.waiting = True
        arguments.gap = arguments.gap or KILLS
        arguments.follower = "all"
        arguments.keys = arguments.keys or MANY_KEYS
        arguments.delay = arguments.delay or 1.0
    others = (arguments.gap or arguments.follower or arguments.keys or arguments.background or arguments.transfer
              or arguments.delay or arguments.types or arguments.sizes or arguments.memory or arguments.waiting
              or arguments.proxy or arguments.features or arguments.sustained or arguments.pipelines or arguments.confined or arguments.flushall
              or arguments.documents or arguments.instructions or arguments.programs
              or arguments.cliffs or arguments.cold_writes or arguments.failover or arguments.compare)
    if arguments.security and (arguments.redis or arguments.etcd or others):
        parser.error("--security cannot be combined with other measurements")
    if not (arguments.etcd or others or arguments.security):
        arguments.redis = True
    if arguments.redis and not experiments.loads_named(arguments.only):
        names = ", ".join(f'"{it.name}"' for it in WORKLOADS)
        parser.error(f'no load has "{arguments.only}" in its name; there are {names}')
    if arguments.short:
        arguments.repetitions, arguments.seconds = 1, 2
    return arguments


def milliseconds(text):
    number = text.removesuffix("ms")
    if number == text or not float(number) > 0:
        raise ValueError
    return float(number)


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
    program = (arguments.program or build("dist")).resolve()
    parent = arguments.directory or target_directory()
    parent.mkdir(parents=True, exist_ok=True)
    if file_system(parent) == "tmpfs":
        warning = f"{parent} is in memory, where a sync costs nothing; name a --directory on a disk"
        if not arguments.short:
            sys.exit(warning)
        print(warning, file=sys.stderr)
    with tempfile.TemporaryDirectory(prefix="bench-", dir=parent) as directory:
        warmup, settle_s = (0, 0.5) if arguments.short else (1, 10)
        setting = experiments.Setting(program, directory, arguments.engine, arguments.cache,
                                      arguments.repetitions, arguments.seconds, warmup, settle_s,
                                      arguments.short)
        setting.memory, setting.baseline, setting.kvrocks = arguments.node_memory, arguments.baseline, arguments.kvrocks
        results = {
            "machine": describe_machine(program, directory),
            "setting": {"repetitions": arguments.repetitions, "seconds": arguments.seconds,
                        "engine": arguments.engine, "cache": arguments.cache, "keys": experiments.KEYS},
        }
        if arguments.overview is not None:
            return overview.measure(setting, arguments, results)
        if arguments.redis:
            results["redis"] = experiments.beside_redis(setting, arguments.load, arguments.only)
        if arguments.etcd:
            results["etcd"] = experiments.beside_etcd(setting)
        if arguments.gap:
            results["gap"] = experiments.after_kill(setting, arguments.gap)
        if arguments.follower:
            how = [*experiments.TROUBLES] if arguments.follower == "all" else [arguments.follower]
            results["follower"] = [experiments.with_follower(setting, it) for it in how]
        if arguments.keys:
            results["many_keys"] = experiments.many_keys(setting, arguments.keys)
        if arguments.background:
            results["background"] = experiments.beside_background(setting)
        results["tables"] = []
        if arguments.security:
            results["tables"] += [security.compare(setting, arguments.baseline, user_only=arguments.user_only)]
        if arguments.proxy:
            results["tables"] += [through_proxy.beside_haproxy(setting), through_proxy.own_proxy(setting)]
            results["tables"] += [through_proxy.pauses(setting)]
        if arguments.failover:
            results["tables"] += [failover.measure(setting, arguments.failover, arguments.only)]
        if arguments.transfer:
            results["tables"] += [transfer.measure(setting, arguments.transfer)]
        if arguments.sustained:
            results["tables"] += [sustained.measure(setting, arguments.sustained, arguments.only)]
        if arguments.features:
            results["tables"] += [features.measure(setting)]
        if arguments.documents:
            results["tables"] += documents.measure(setting, arguments.documents, arguments.only)
        if arguments.confined:
            results["tables"] += [resources.within_memory(setting, arguments.group, arguments.confined)]
        if arguments.flushall:
            results["tables"] += [resources.after_flushall(setting, arguments.flushall)]
        if arguments.instructions:
            table, results["failures"] = instructions.measure(setting, arguments.only, arguments.record,
                                                              arguments.check, arguments.profiles)
            results["tables"] += [table]
        if arguments.programs:
            results["tables"] += real_programs.measure(setting, arguments.only, arguments.short)
        if arguments.cold_writes:
            results["tables"] += [cold_writes.measure(setting, arguments.cold_writes, arguments.only)]
        if arguments.cliffs and arguments.baseline:
            results["tables"] += compared_calls.measure(setting, arguments.baseline, arguments.only)
        elif arguments.cliffs:
            results["tables"] += cliffs.measure(setting, arguments.only)
        if arguments.compare:
            results["tables"] += [comparison.measure(setting, arguments.baseline, compared_loads.groups(),
                                                     arguments.only)]
        if arguments.types:
            results["types"] = by_type.beside_redis(setting, experiments.in_turns)
        if arguments.sizes:
            results["tables"] += [by_size.by_size(setting, experiments.say)]
        if arguments.memory:
            results["tables"] += [memory.of_a_million(setting)]
        if arguments.waiting:
            results["tables"] += [held_up.by_large_commands(setting, experiments.say),
                                  held_up.by_waiting_clients(setting, experiments.say)]
        if arguments.pipelines:
            results["tables"] += [pipelines.measure(setting, arguments.delay)]
        if arguments.delay and (arguments.all or not arguments.pipelines):
            results["network"] = experiments.over_a_network(setting, arguments.delay)
    return results


def main():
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
