"""Measures how long three nodes take to import and to export many keys."""

import contextlib
import statistics
import time
from collections import defaultdict
from pathlib import Path
from typing import Any

from lib.cluster import ask
from lib.launcher import Redis
from lib.processes import settle
from speed.experiments import Setting, say
from speed.load import VALUE_BYTES, execute

KEYS = 1_000_000
# The most seconds that a million keys may take.
IMPORT_TARGET, EXPORT_TARGET = 30, 10


def start_source(setting: Setting, keys: int, cleanup: contextlib.ExitStack) -> Redis:
    """Starts a Redis with `keys` keys of random bytes, which neither an RDB file nor a store can compress."""
    source = cleanup.enter_context(Redis(setting.directory))
    for name, value in (("appendonly", "no"), ("repl-diskless-sync-delay", "0")):
        ask(source.address, "CONFIG", "SET", name, value)
    script = (
        "local bytes = {} for key = 1, ARGV[1] do for at = 1, ARGV[2] do bytes[at] = math.random(0, 255) end "
        "redis.call('SET', 'key:' .. key, string.char(unpack(bytes))) end return 0"
    )
    ask(source.address, "EVAL", script, "0", str(keys), str(VALUE_BYTES), timeout=3600)
    ask(source.address, "SAVE", timeout=600)
    expect_keys(source.address, keys)
    return source


def expect_keys(address: str, keys: int) -> None:
    if (found := ask(address, "DBSIZE")) != f":{keys}":
        raise SystemExit(f"{address} should have {keys} keys, but DBSIZE replied {found}")


def seconds_of(program: Path, *arguments: str) -> float:
    started = time.monotonic()
    execute([str(program), *arguments])
    return time.monotonic() - started


def row(name: str, times: list[float], baseline_times: list[float], keys: int) -> list[str]:
    median, target = statistics.median(times), EXPORT_TARGET if name == "export" else IMPORT_TARGET
    verdict = f"{target} s: {'met' if median < target else 'MISSED'}" if keys == KEYS else ""
    cells = [name, f"{median:.1f}", f"{min(times):.1f} to {max(times):.1f}", f"{keys / median:,.0f}", verdict]
    if baseline_times:
        cells.append(f"{statistics.median(own / other for own, other in zip(times, baseline_times, strict=True)):.2f}")
    return cells


def import_and_export(setting: Setting, program: Path, source: tuple[str, str], keys: int) -> tuple[float, float]:
    """Imports into a new cluster of `program` and exports it. Returns the seconds of both."""
    exported = setting.directory / "export.rdb"
    cluster = setting.arakoon(program=program)
    try:
        connect = ("--connect", cluster.address())
        import_seconds = seconds_of(program, "import", *source, *connect)
        expect_keys(cluster.address(), keys)
        settle(cluster.pids(), setting.settle_s)
        export_seconds = seconds_of(program, "export", "--file", str(exported), *connect)
    finally:
        cluster.stop()
    if f"{keys} keys read" not in execute(["redis-check-rdb", str(exported)]):
        raise SystemExit(f"the export does not have {keys} keys")
    exported.unlink()
    return import_seconds, export_seconds


def measure(setting: Setting, keys: int) -> dict[str, Any]:
    """Returns a table for `report.py`. The program and its baseline take turns, in changing order."""
    programs = {"Arakoon": setting.program, **({"Baseline": setting.baseline.resolve()} if setting.baseline else {})}
    times: dict[tuple[str, str], list[float]] = defaultdict(list)
    with contextlib.ExitStack() as cleanup:
        source = start_source(setting, keys, cleanup)
        inputs = {"--file": str(source.directory / "dump.rdb"), "--from": source.address}
        for repetition in range(setting.repetitions):
            for option, value in inputs.items():
                for name in sorted(programs, reverse=repetition % 2 == 1):
                    imported, exported = import_and_export(setting, programs[name], (option, value), keys)
                    times[name, f"import {option}"].append(imported)
                    times[name, "export"].append(exported)
                    say(f"{repetition + 1}: {name}: import {option} {imported:.1f} s, export {exported:.1f} s")
    commands = ["import --file", "import --from", "export"]
    return {
        "title": f"Importing and exporting {keys:,} keys of {VALUE_BYTES} bytes",
        "headings": ["Command", "Seconds", "Single runs", "Keys /s", "Target"]
        + (["Share of the baseline's time"] if setting.baseline else []),
        "rows": [row(it, times["Arakoon", it], times["Baseline", it], keys) for it in commands],
        "notes": "Medians with three nodes. The time for --from includes the source's snapshot and the comparison.",
    }
