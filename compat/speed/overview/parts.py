"""Runs the parts within their time limits, and saves the result of each as soon as it ends."""

import hashlib
import json
import signal
import time
import traceback
from argparse import Namespace
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path
from typing import Any

from lib.cluster import build_crate, target_directory
from speed import plot, report
from speed.experiments import Setting, say
from speed.overview import mixed, pauses, tasks, throughput
from speed.overview.generator import build
from speed.overview.sides import ETCD, KVROCKS, ONE_REDIS, THREE_REDIS, etcd_program, kvrocks_program, redis_program
from speed.overview.turns import FAILURES, Findings, Schedule

ROUNDS = 5
SHORT_TURN_SECONDS = 0.1
# A part is interrupted when it has exceeded its time by so much.
GRACE_SECONDS = 8
CHART_COLUMNS = {
    THREE_REDIS: ("Three Redis servers", "WAITAOF: a write is on two disks"),
    ONE_REDIS: ("One Redis", "a write is on one disk"),
    KVROCKS: ("One Kvrocks", "a write is on one disk"),
    ETCD: ("Three etcd nodes", "a write is on two disks"),
}


@dataclass(frozen=True)
class Part:
    measure: Callable[[Setting, Schedule, ExitStack], Findings]
    # With their grace, the times of all parts add up to less than twelve minutes.
    seconds_max: int
    turn_seconds: float
    installers: list[Callable[[], object]]


PARTS = {
    "redis": Part(throughput.beside_redis, 265, 0.75, [redis_program, build]),
    "kvrocks": Part(throughput.beside_kvrocks, 100, 0.75, [kvrocks_program, build]),
    "etcd": Part(throughput.beside_etcd, 50, 1, [etcd_program, build, partial(build_crate, "speed/etcd-load")]),
    "mixed": Part(mixed.measure, 65, 0.3, [redis_program, build]),
    "tasks": Part(tasks.measure, 130, 0.75, [redis_program, tasks.install, partial(build_crate, "lib/relay")]),
    "failover": Part(pauses.measure, 40, 0, []),
}


def interrupt(*_: object) -> None:
    raise SystemExit("the part ran out of time; --repetitions lifts the time limit")


def run_part(part: Part, setting: Setting, arguments: Namespace, file: Path) -> str:
    """Writes the part's findings to the file, if it has any. Returns why it failed, or an empty string."""
    rounds, seconds = (1, SHORT_TURN_SECONDS) if arguments.short else (ROUNDS, part.turn_seconds)
    schedule = Schedule(arguments.repetitions or rounds, arguments.seconds or seconds)
    try:
        for install in part.installers:
            install()
        with ExitStack() as cleanup:
            if not (arguments.repetitions or arguments.seconds):
                schedule.deadline = time.monotonic() + part.seconds_max
                signal.alarm(part.seconds_max + GRACE_SECONDS)
            try:
                findings = part.measure(setting, schedule, cleanup)
            finally:
                signal.alarm(0)
            if schedule.failure:
                findings.tables[0].notes += f" **A further round failed: {schedule.failure}**"
            file.write_text(json.dumps(asdict(findings), indent=1) + "\n")
    except FAILURES as error:
        return str(error)
    except Exception:
        return traceback.format_exc()
    return schedule.failure


def results_directory(setting: Setting, is_short: bool) -> Path:
    """Each program and configuration has its own, so that a report never mixes them."""
    with open(setting.program, "rb") as program:
        digest = hashlib.file_digest(program, "sha256").hexdigest()[:8]
    name = "-".join(filter(None, [digest, setting.engine, setting.memory, "short" if is_short else ""]))
    directory: Path = target_directory() / "overview" / name
    directory.mkdir(parents=True, exist_ok=True)
    return directory


def collect(directory: Path, results: dict[str, Any]) -> None:
    """Puts the saved findings of all parts into `results`, and writes their report and chart beside them."""
    files = (directory / f"{name}.json" for name in PARTS)
    saved = [json.loads(file.read_text()) for file in files if file.exists()]
    results["tables"] = [table for findings in saved for table in findings["tables"]]
    results["chart"] = []
    for side, (title, subtitle) in CHART_COLUMNS.items():
        if ratios := {load: ratio for it in saved for load, ratio in it["ratios"].get(side, {}).items()}:
            results["chart"].append({"title": title, "subtitle": subtitle, "ratios": ratios})
    (directory / "report.md").write_text(report.text(results, markdown=True) + "\n")
    if results["chart"]:
        (directory / "chart.svg").write_text(plot.svg(results))


def measure(setting: Setting, arguments: Namespace, results: dict[str, Any]) -> dict[str, Any]:
    """Completes and returns `results`. Parts that do not run now keep their last findings for this program."""
    signal.signal(signal.SIGALRM, interrupt)
    # SystemExit would end only the current part.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    directory, names = results_directory(setting, arguments.short), list(dict.fromkeys(arguments.overview or PARTS))
    say(f"The results are saved in {directory} after each part.")
    results["failures"] = []
    for number, name in enumerate(names, 1):
        say(f"Part {number} of {len(names)}: {name}")
        began, file = time.monotonic(), directory / f"{name}.json"
        if failure := run_part(PARTS[name], setting, arguments, file):
            results["failures"].append(f"The part {name} failed: {failure}\nRepeat it with: --overview {name}")
            say(results["failures"][-1])
        collect(directory, results)
        say(f"  {name} took {time.monotonic() - began:.0f} s")
    return results
