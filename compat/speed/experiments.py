"""What all experiments share."""

import sys
from pathlib import Path

from lib.launcher import Cluster

KEYS = 100_000


def say(text):
    print(text, file=sys.stderr, flush=True)


class Setting:
    """How everything is measured, and what has to be ended whatever happens."""

    def __init__(self, program, directory, engine, cache, repetitions, seconds, settle_s, errors_allowed):
        self.program, self.directory = program, Path(directory)
        self.engine, self.cache = engine, cache
        self.repetitions, self.seconds = repetitions, seconds
        self.settle_s = settle_s
        # In replies: shown, not the end of the run.
        self.errors_allowed = errors_allowed
        # Each node's `memory`, and an earlier program to compare with.
        self.memory = self.baseline = None

    def arakoon(self, delay_us=0, cache=None, program=None, engine=None, own_proxies=False):
        return Cluster(program or self.program, self.directory, "500ms", engine or self.engine, cache or self.cache,
                       delay_us=delay_us, memory=self.memory, own_proxies=own_proxies)
