"""Measures what small writes cost on more data than the memtables hold."""

import random
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from lib.launcher import Node
from lib.pipelined import Command
from lib.processes import cpu_seconds, settle, written_bytes
from speed.experiments import Setting, say

MEMORY = "1GiB"
HASHES, FIELDS, WRITES = 12_000, 500, 300_000
CAPACITY, ITEMS, LARGE_BATCH = 100_000_000, 3_000_000, 500_000
BATCH = 500
SETTLE_SECONDS_MAX = 30


def cost(node: Node, name: str, count: int, pipelines: Iterable[list[Command]]) -> list[str]:
    """Returns the table's row for `count` operations."""
    pids, process = [node.process.pid], Path(f"/proc/{node.process.pid}")
    settle(pids, SETTLE_SECONDS_MAX)
    # This resets the peak of the resident memory.
    (process / "clear_refs").write_text("5")
    seconds, written = cpu_seconds(pids), written_bytes(pids)
    for pipeline in pipelines:
        node.client.run(pipeline)
    settle(pids, SETTLE_SECONDS_MAX)
    peak_kib = int((process / "status").read_text().partition("VmHWM:")[2].split()[0])
    figures = [(written_bytes(pids) - written) / count, 1e6 * (cpu_seconds(pids) - seconds) / count, peak_kib / 1024]
    row = [name, *(f"{figure:,.0f}" for figure in [count, *figures])]
    say("; ".join(row))
    return row


def hashes(node: Node, scale: float, is_ordered: bool) -> Iterator[list[str]]:
    chance, keys, batches = random.Random(1), max(1, round(HASHES * scale)), max(1, round(WRITES * scale / BATCH))
    pairs = [(f"field:{at:08}", chance.randbytes(18).hex() if at % 10 else "0") for at in range(FIELDS)]
    pairs[1] = pairs[1][0], "x" * (64 if is_ordered else 65)
    node.client.call("HSET", 0, *(word for pair in pairs for word in pair))
    node.client.run([["COPY", 0, key] for key in range(1, keys)], BATCH)

    def call(name: str) -> Command:
        field = [pairs[chance.randrange(0, FIELDS, 10)][0]] if name == "HINCRBY" else []
        return [name, chance.randrange(keys), *field, 100_000]

    for name in "HINCRBY", "EXPIRE":
        node.restart()
        pipelines = ([call(name) for _ in range(BATCH)] for _ in range(batches))
        yield cost(node, name if is_ordered else f"{name} without an order", batches * BATCH, pipelines)


def bloom(node: Node, scale: float) -> Iterator[list[str]]:
    chance, batches = random.Random(1), max(1, round(ITEMS * scale / BATCH))

    def add(items: int) -> list[Command]:
        return [["BF.MADD", "filter", *(chance.randbytes(18).hex() for _ in range(items))]]

    node.client.call("BF.RESERVE", "filter", 0.001, max(1, round(CAPACITY * scale)))
    for name in "The first items of a filter", "Further items":
        yield cost(node, name, batches * BATCH, (add(BATCH) for _ in range(batches)))
    items = max(1, round(LARGE_BATCH * scale))
    yield cost(node, "Items in one call", items, [add(items)])
    yield cost(node, "DUMP of the filter", 1, [[["DUMP", "filter"]]])


def measure(setting: Setting, scale: float, only: str) -> dict[str, Any]:
    """Returns a table for `report.py`. `only` selects by names such as "hashes" and "filter"."""
    rows: list[list[str]] = []
    for part in "ordered hashes", "other hashes", "filter":
        if only in part:
            with Node("Arakoon", setting.directory, setting.program, setting.engine, setting.memory or MEMORY) as node:
                rows += bloom(node, scale) if part == "filter" else hashes(node, scale, part == "ordered hashes")
    return {
        "title": f"Small writes on cold data ({setting.engine})",
        "headings": ["Operation", "Count", "Bytes written", "Processor time, µs", "Peak memory, MiB"],
        "rows": rows,
        "notes": f"One node with {setting.memory or MEMORY}, and {HASHES * scale:,.0f} hashes or a filter for "
        f"{CAPACITY * scale:,.0f} items. Bytes and times are for one operation, with the log, merges and snapshots. "
        f"A hash has {FIELDS} fields. With one value of 65 bytes it has no order, and the rows of cluster version 4.",
    }
