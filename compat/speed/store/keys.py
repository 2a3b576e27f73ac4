"""The rates on many small keys. All servers run at once and take turns, because the machine's speed varies."""

import argparse
import contextlib
import math
import statistics

from speed.store.data import KEY_BYTES, Data
from speed.store.parts import Measurement
from speed.store.server import Server

VALUE_BYTES = 16
TURNS = 10


def processor_seconds(server: Server) -> float:
    """Returns the server's processor time once its background work has ended."""
    server.rest(math.inf, 0)
    return server.machine.counters()["cpu_seconds"]


def take_turns(servers: dict[Measurement, Server], data: Data, command: str, part: float) -> None:
    """Sends `command` for this part of the keys to each server."""
    before = {side: processor_seconds(server) for side, server in servers.items()}
    rates: dict[Measurement, list[float]] = {side: [] for side in servers}
    for turn in range(TURNS):
        for side in reversed(servers) if turn % 2 else servers:
            rates[side].append(data.send(servers[side].port, command.encode(), data.sample(part / TURNS)))
    name = f"Small keys: {command} /s"
    for side, server in servers.items():
        side.record(name, statistics.median(rates[side]))
        seconds = processor_seconds(server) - before[side]
        side.record(f"Small keys: {command}, processor µs", seconds * 1e6 / (part * data.keys))


def compare(options: argparse.Namespace, sides: list[Measurement]) -> None:
    data = Data(options.keys * (KEY_BYTES + VALUE_BYTES), VALUE_BYTES)
    with contextlib.ExitStack() as cleanup:
        servers = {side: cleanup.enter_context(side.serving(data)) for side in sides}
        for side, server in servers.items():
            data.send(server.port, b"SET", data.first(1))
            side.record("Small keys: a new key, processor µs", processor_seconds(server) * 1e6 / data.keys)
        for command in ("GET", "SET"):
            take_turns(servers, data, command, options.commands / data.keys)
        for side, server in servers.items():
            side.record("Small keys: peak memory, MiB", server.peak_memory_mib(), options.memory_mib)
