"""Runs two programs through the same seeded situations, and lists where NEW is worse than OLD. It needs root.

A seed picks the clients, the servers, the network and a fault. Both programs run at the same time, so that they get
the same machine. A difference is reported only if it holds in all runs of its situation. The exit code is 1 if
there is one, and 2 if a situation could not be judged. Build both programs with the same profile.
"""

import argparse
import contextlib
import json
import math
import os
import resource
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from lib.cluster import PROJECT, target_directory
from lib.launcher import DEFAULT_ENGINE, ENGINES
from lib.processes import install
from lib.seeds import seed_list
from speed.compare import figures
from speed.compare.figures import Difference, Figures
from speed.compare.groups import programs, traffic
from speed.compare.situation import CYCLE, Situation, draw
from speed.experiments import say

MINUTES = 25
# The runs of a situation that confirm a difference. With fewer, chance would do so among thousands of figures.
RUNS = 4
# For the order of the repeats, no figure counts as further beyond its limit than this.
EXCESS_MAX = 10
# The time between the word to start and the start.
START_SECONDS = 0.3
# A proxy needs two for each of thousands of clients.
OPEN_FILES_MIN = 10_000


@dataclass
class Comparison:
    """The runs of one situation so far."""

    situation: Situation
    old: list[Figures] = field(default_factory=list)
    new: list[Figures] = field(default_factory=list)
    # The longest time that one of them took, with its setup.
    seconds: float = 0

    def worse(self) -> list[Difference]:
        return [it for it in figures.differences(self.old, self.new) if it.excess() > 1]

    def confirmed(self) -> list[Difference]:
        return [it for it in self.worse() if len(it.new) >= RUNS]

    def wrong_in_both(self) -> list[Difference]:
        """Returns the counts, such as lost jobs, that NEW has in each run without being worse."""
        counts = [it for it in figures.differences(self.old, self.new) if it.measure == figures.WRONG]
        return [it for it in counts if min(it.new) > 0 and it.excess() <= 1]

    def is_suspected(self) -> bool:
        """A failed run has no figures, so it is made up for."""
        return bool(self.worse()) and not self.confirmed() and len(self.new) < 2 * RUNS

    def has_failed_run(self) -> bool:
        return figures.FAILED in (*self.old, *self.new)


def program_path(text: str) -> Path:
    if not Path(text).is_file() or not os.access(text, os.X_OK):
        raise argparse.ArgumentTypeError(f"{text} is not a program")
    return Path(text).resolve()


def parse(words: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "compat/bench --compare", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("old", type=program_path, metavar="OLD")
    add("new", type=program_path, metavar="NEW")
    add("--seeds", type=seed_list, default=f"1..{CYCLE}", metavar="FIRST[..LAST],...", help="[%(default)s]")
    add("--minutes", type=float, default=MINUTES, help=f"begin no run that would end later [{MINUTES}]")
    add("--engine", choices=ENGINES, default=DEFAULT_ENGINE, help=f"[{DEFAULT_ENGINE}]")
    add("--list", action="store_true", help="only describe the situations")
    add("--verbose", action="store_true", help="print all figures and errors of each run")
    return parser.parse_args(words)


def install_tools(situations: Sequence[Situation]) -> None:
    """The runs cannot reach a registry."""
    if os.geteuid() != 0:
        say("The comparison needs root, because it creates network namespaces and mounts disks.")
        sys.exit(2)
    if resource.getrlimit(resource.RLIMIT_NOFILE)[1] < OPEN_FILES_MIN:
        say(f"The comparison needs {OPEN_FILES_MIN} open files; raise the limit with ulimit -n.")
        sys.exit(2)
    install("ip", "iproute2")
    if any(it.has(traffic.ColdKeys) for it in situations):
        subprocess.run([PROJECT / ".ci/require", "mkfs.ext4=e2fsprogs", "/usr/include/fuse3=libfuse3-dev"], check=True)
    for kind, program in programs.LIBRARIES.items():
        if any(it.has(kind) for it in situations):
            program.install()


class Run:
    """One program in one situation; see `run.py`."""

    def __init__(self, cleanup: contextlib.ExitStack, program: Path, engine: str, seed: int) -> None:
        directory = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="compare-", dir=target_directory()))
        self.errors = Path(directory, "errors")
        command = ["unshare", "--net", "--mount", sys.executable, "-m", "speed.compare.run"]
        with self.errors.open("w") as errors:
            self.process = subprocess.Popen(
                [*command, str(program), engine, str(seed), directory],
                cwd=PROJECT / "compat",
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
                bufsize=0,
                # Ctrl-C must not end a disk before its servers.
                process_group=0,
            )
        cleanup.enter_context(self.process)
        self.has_ended = False
        cleanup.callback(self.stop)

    def stop(self) -> None:
        """A run that has ended is removing its servers, which a signal would interrupt."""
        if not self.has_ended:
            self.process.terminate()
        self.process.wait()

    def line(self) -> bytes:
        """Returns nothing if the run has failed."""
        assert self.process.stdout
        return self.process.stdout.readline()

    def start(self, moment: float) -> None:
        assert self.process.stdin
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.write(f"{moment}\n".encode())

    def finish(self, name: str, is_verbose: bool) -> Figures:
        line, self.has_ended = self.line(), True
        if is_verbose or not line:
            say(f"{name}{'' if line else ' has failed'}:\n{self.errors.read_text(errors='replace')[-6000:]}")
        return dict(json.loads(line)) if line else figures.FAILED


def run_both(comparison: Comparison, arguments: argparse.Namespace) -> None:
    began, seed = time.monotonic(), comparison.situation.seed
    with contextlib.ExitStack() as cleanup:
        # Each program is the first to start in every other run.
        names = ["old", "new"][:: -1 if len(comparison.old) % 2 else 1]
        runs = {name: Run(cleanup, getattr(arguments, name), arguments.engine, seed) for name in names}
        ready = [run for run in runs.values() if run.line()]
        start = time.monotonic() + START_SECONDS
        for run in ready:
            run.start(start)
        old, new = runs["old"].finish("OLD", arguments.verbose), runs["new"].finish("NEW", arguments.verbose)
        comparison.old.append(old)
        comparison.new.append(new)
    comparison.seconds = max(comparison.seconds, time.monotonic() - began)
    if arguments.verbose:
        say("\n".join(map(str, figures.differences(comparison.old[-1:], comparison.new[-1:]))))
    state = f"{len(comparison.worse())} worse" if comparison.worse() else "no worse"
    say(f"Seed {seed}, run {len(comparison.old)} ({time.monotonic() - began:.0f} s): {state}")


def compare(comparisons: Sequence[Comparison], arguments: argparse.Namespace, deadline: float) -> None:
    """Runs each situation once, and then repeats the suspected ones, beginning with the gravest of each trouble."""
    setup_seconds_max = 0.0
    for comparison in comparisons:
        if time.monotonic() + comparison.situation.seconds() + setup_seconds_max < deadline:
            run_both(comparison, arguments)
            setup_seconds_max = max(setup_seconds_max, comparison.seconds - comparison.situation.seconds())
    confirmed: Counter[tuple[bool, str]] = Counter()

    def fits(comparison: Comparison) -> bool:
        return time.monotonic() + max(1, RUNS - len(comparison.old)) * comparison.seconds + setup_seconds_max < deadline

    def urgency(comparison: Comparison) -> float:
        """A figure just beyond its limit is often chance, and a confirmed trouble often has the same cause again."""
        excess = min(EXCESS_MAX, max(it.excess() for it in comparison.worse()))
        return math.log(excess) / (1 + confirmed[comparison.situation.trouble]) ** 2

    while suspected := [it for it in comparisons if it.old and it.is_suspected() and fits(it)]:
        comparison = max(suspected, key=urgency)
        while comparison.is_suspected() and fits(comparison):
            run_both(comparison, arguments)
        confirmed[comparison.situation.trouble] += bool(comparison.confirmed())


def describe(situation: Situation) -> str:
    return "\n    ".join([f"Seed {situation.seed}: {situation.conditions()}", *map(str, situation.groups)])


def report(comparisons: Sequence[Comparison], arguments: argparse.Namespace) -> int:
    """Returns the exit code."""
    command = shlex.join(["compat/bench", "--compare", str(arguments.old), str(arguments.new)])
    command += f" --engine {arguments.engine}" if arguments.engine != DEFAULT_ENGINE else ""
    done = [it for it in comparisons if it.old]
    confirmed = [it for it in done if it.confirmed()]
    for comparison in confirmed:
        print(describe(comparison.situation), *(f"  WORSE: {it}" for it in comparison.confirmed()), sep="\n")
        print(f"  To repeat: {command} --seeds {comparison.situation.seed}\n")
    for comparison in done:
        for difference in comparison.wrong_in_both():
            print(f"Seed {comparison.situation.seed} is no worse, but NEW still has {difference}")
    print(f"NEW is worse in {len(confirmed)} of {len(done)} situations.")
    open_questions = {
        "No time was left to run the seeds": [it for it in comparisons if not it.old],
        "No time was left to repeat the suspected seeds": [it for it in done if it.is_suspected()],
        "A run has failed, as shown above, with the seeds": [it for it in done if it.has_failed_run()],
    }
    for text, listed in open_questions.items():
        if listed:
            print(f"{text} {', '.join(str(it.situation.seed) for it in listed)}. Run each with: {command} --seeds SEED")
    return 1 if confirmed else 2 if any(open_questions.values()) else 0


def main(words: Sequence[str]) -> None:
    arguments = parse(words)
    situations = [draw(seed) for seed in arguments.seeds]
    if arguments.list:
        print("\n".join(map(describe, situations)))
        return
    install_tools(situations)
    target_directory().mkdir(parents=True, exist_ok=True)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    comparisons = [Comparison(it) for it in situations]
    # An interrupted comparison still reports what it has found.
    with contextlib.suppress(KeyboardInterrupt):
        compare(comparisons, arguments, time.monotonic() + arguments.minutes * 60)
    sys.exit(report(comparisons, arguments))
