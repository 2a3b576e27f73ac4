"""Common loads, and `arakoon bench` as their generator."""

import itertools
import json
import os
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

VALUE_BYTES = 100
# When the host of a virtual machine keeps more than this part of the processors that are wanted, the figures
# say little.
STOLEN_MAX = 0.1


@dataclass(frozen=True)
class Workload:
    """What is measured."""

    name: str
    command: str
    clients: int
    pipeline: int = 1


BASIC_WORKLOADS = [
    Workload("GET, 50 clients", "get", 50),
    Workload("GET, 50 clients, pipeline 16", "get", 50, 16),
    Workload("SET, 50 clients", "set", 50),
    Workload("SET, 50 clients, pipeline 16", "set", 50, 16),
]


class ArakoonBench:
    """`arakoon bench`, one thread."""

    # Another one for each measurement: the same keys once more would be found in caches. 1 is for filling.
    seeds = itertools.count(2)

    def __init__(self, program, seconds, warmup, keys):
        self.program, self.seconds, self.warmup, self.keys = program, seconds, warmup, keys

    def command(self, address, workload):
        return [
            str(self.program), "bench", "--connect", address, "--json", "--no-fill",
            "--mix", workload.command, "--clients", str(workload.clients),
            "--pipeline", str(workload.pipeline), "--value-size", str(VALUE_BYTES),
            "--keys", str(self.keys), "--seconds", str(self.seconds), "--warmup", str(self.warmup),
            "--seed", str(next(self.seeds)),
        ]

    @staticmethod
    def figures(output):
        result = json.loads(output)
        return {**result["all"], "errors": result["errors"]}

    def fill(self, address):
        command = [str(self.program), "bench", "--connect", address, "--json", "--mix", "get"]
        command += ["--keys", str(self.keys), "--value-size", str(VALUE_BYTES)]
        command += ["--seconds", "1", "--warmup", "0"]
        result = json.loads(execute(command))
        if result["errors"]:
            raise SystemExit(f"errors while {address} was filled: {result['errors']}")


def execute(command):
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode != 0:
        raise SystemExit(f"{' '.join(map(str, command))} failed:\n{done.stderr[-2000:]}{done.stdout[-2000:]}")
    return done.stdout


def syncs_per_second(directory, seconds=1.0):
    """How often this disk makes 4 KiB durable that are appended to a file."""
    path = Path(directory) / "probe"
    block, count = b"x" * 4096, 0
    with open(path, "wb", buffering=0) as file:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            file.write(block)
            os.fdatasync(file.fileno())
            count += 1
    path.unlink()
    return count / seconds
