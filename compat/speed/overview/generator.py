"""Runs the load generator in `../resp-load`."""

import json
import subprocess
from dataclasses import dataclass
from pathlib import Path

from lib.cluster import build_crate
from lib.pipelined import Command, encode
from speed.experiments import KEYS
from speed.load import VALUE_BYTES
from speed.overview.sides import THREE_REDIS, Side

# The generator replaces this with a random number of twelve digits.
RANDOM = "__rand_int__"
KEY, VALUE = f"key:{RANDOM}", "v" * VALUE_BYTES
SET: Command = ["SET", KEY, VALUE]


def build() -> Path:
    return build_crate("speed/resp-load")


@dataclass(frozen=True)
class Load:
    """Each client sends `operation` so many times in one pipeline, and then waits for the replies."""

    operation: list[Command]
    clients: int = 50
    pipeline: int = 1
    writes: bool = True
    keys: int = KEYS

    def run(self, side: Side, seconds: float) -> tuple[int, float]:
        # Arakoon needs no WAITAOF, because its reply to a write already means that two disks have it.
        mode = "waitaof" if self.writes and side.name == THREE_REDIS else "plain"
        command = [str(it) for it in (build(), side.address, self.clients, self.keys, seconds, mode)]
        done = subprocess.run(command, input=encode(self.operation * self.pipeline), capture_output=True, check=False)
        if done.returncode != 0:
            names = ", ".join(str(words[0]) for words in self.operation)
            raise SystemExit(f"{names} on {side.name}: {done.stderr.decode().strip()}")
        result = json.loads(done.stdout)
        return result["pipelines"] * self.pipeline, result["seconds"]
