"""Measures how long three nodes take to import and to export many keys."""

import contextlib
import statistics
import time
from pathlib import Path
from typing import Any

from cluster import ask
from speed.experiments import Setting, say
from speed.load import VALUE_BYTES, execute
from speed.processes import settle
from speed.servers import Redis

KEYS = 1_000_000
# The most seconds that a million keys may take.
IMPORT_TARGET, EXPORT_TARGET = 30, 10


def start_source(setting: Setting, keys: int, cleanup: contextlib.ExitStack) -> Redis:
    """Starts a Redis with `keys` keys of random bytes, which neither an RDB file nor a store can compress."""
    source = Redis(setting.directory / "source")
    cleanup.callback(source.stop)
    for name, value in (("appendonly", "no"), ("repl-diskless-sync-delay", "0")):
        ask(source.address(), "CONFIG", "SET", name, value)
    script = (
        "local bytes = {} for key = 1, ARGV[1] do for at = 1, ARGV[2] do bytes[at] = math.random(0, 255) end "
        "redis.call('SET', 'key:' .. key, string.char(unpack(bytes))) end return 0"
    )
    ask(source.address(), "EVAL", script, "0", str(keys), str(VALUE_BYTES), timeout=3600)
    ask(source.address(), "SAVE", timeout=600)
    expect_keys(source.address(), keys)
    return source


def expect_keys(address: str, keys: int) -> None:
    if (found := ask(address, "DBSIZE")) != f":{keys}":
        raise SystemExit(f"{address} should have {keys} keys, but DBSIZE replied {found}")


def seconds_of(program: Path, *arguments: str) -> float:
    started = time.monotonic()
    execute([str(program), *arguments])
    return time.monotonic() - started


def row(name: str, times: list[float], keys: int) -> list[str]:
    median, target = statistics.median(times), EXPORT_TARGET if name == "export" else IMPORT_TARGET
    verdict = f"{target} s: {'met' if median < target else 'MISSED'}" if keys == KEYS else ""
    return [name, f"{median:.1f}", f"{min(times):.1f} to {max(times):.1f}", f"{keys / median:,.0f}", verdict]


def measure(setting: Setting, keys: int) -> dict[str, Any]:
    """Returns a table for `report.py`. Every import goes into a new cluster, which is then exported."""
    times: dict[str, list[float]] = {"import --file": [], "import --from": [], "export": []}
    exported = setting.directory / "export.rdb"
    with contextlib.ExitStack() as cleanup:
        source = start_source(setting, keys, cleanup)
        inputs = {"--file": str(setting.directory / "source" / "dump.rdb"), "--from": source.address()}
        for repetition in range(setting.repetitions):
            for option, value in inputs.items():
                cluster = setting.arakoon()
                try:
                    connect = ("--connect", cluster.address())
                    imported = seconds_of(setting.program, "import", option, value, *connect)
                    expect_keys(cluster.address(), keys)
                    settle([process.pid for process in cluster.processes], setting.settle_s)
                    times["export"].append(seconds_of(setting.program, "export", "--file", str(exported), *connect))
                finally:
                    cluster.stop()
                if f"{keys} keys read" not in execute(["redis-check-rdb", str(exported)]):
                    raise SystemExit(f"the export does not have {keys} keys")
                exported.unlink()
                times[f"import {option}"].append(imported)
                say(f"{repetition + 1}: import {option} {imported:.1f} s, export {times['export'][-1]:.1f} s")
    return {
        "title": f"Importing and exporting {keys:,} keys of {VALUE_BYTES} bytes",
        "headings": ["Command", "Seconds", "Single runs", "Keys /s", "Target"],
        "rows": [row(name, its, keys) for name, its in times.items()],
        "notes": "Medians with three nodes. The time for --from includes the source's snapshot and the comparison.",
    }
