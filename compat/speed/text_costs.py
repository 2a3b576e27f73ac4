"""Measures the size of a text index and the work of changing it, on real text and beside SQLite's FTS5."""

import contextlib
import random
import sqlite3
import subprocess
import tempfile
import time
import uuid
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from lib.launcher import Node
from lib.pipelined import Command
from lib.processes import cpu_seconds
from speed.experiments import Setting, say
from speed.queries import INDEX, Searcher, median_times
from speed.texts import build_index, fts5_timer, start_node, timer

# The texts are pieces of the sources of these manuals, which Debian's packages contain.
PACKAGES = ["linux-doc-6.1", "python3.11-doc"]
COUNTS = [1000, 10_000]
WORDS, TITLE_WORDS = 300, 6
# The documents in one pipeline of the node, and in one transaction of SQLite.
BATCH = 100
SCHEMA = "PREFIX 1 doc: SCHEMA title TEXT body TEXT"
# Each query as a node and as FTS5 take it.
QUERIES = {
    "A common word": ("device", "device"),
    "That word in the title": ("@title:device", "title:device"),
    "Two words": ("memory driver", "memory driver"),
    "A phrase": ('"device driver"', '"device driver"'),
    "A prefix": ("con*", "con*"),
}
Text = tuple[str, str]


def download_texts(parent: Path) -> list[Text]:
    """Returns titles and bodies in a random order."""
    say(f"Downloading {' and '.join(PACKAGES)}")
    with tempfile.TemporaryDirectory(dir=parent) as directory:
        done = subprocess.run(["apt-get", "download", *PACKAGES], cwd=directory, capture_output=True, check=False)
        if done.returncode != 0:
            raise SystemExit(f"This part needs Debian 12; run apt-get update first.\n{done.stderr.decode()}")
        for package in Path(directory).glob("*.deb"):
            subprocess.run(["dpkg-deb", "--extract", package, directory], check=True)
        files = sorted(it for it in Path(directory).rglob("*.rst.txt") if "translations" not in it.parts)
        words = [word for file in files for word in file.read_text(errors="replace").split()]
    pieces = (words[first : first + WORDS] for first in range(0, len(words) - WORDS, WORDS))
    texts = [(" ".join(piece[:TITLE_WORDS]), " ".join(piece[TITLE_WORDS:])) for piece in pieces]
    random.Random(1).shuffle(texts)
    return texts


def node_seconds(node: Node, work: Callable[[], object]) -> float:
    """Returns the processor time of some work, and of the graceful stop that flushes it."""
    # This process is the parent, so it is charged for the node's whole life once that has ended.
    before = cpu_seconds(["self", node.process.pid]) - time.process_time()
    work()
    node.restart()
    return float(cpu_seconds(["self"]) - time.process_time() - before)


def fts5_seconds(database: sqlite3.Connection, changes: Sequence[tuple[int, Text | None, Text | None]]) -> float:
    """Replaces the old text of each number by the new one, and returns the processor time."""
    began = time.process_time()
    for first in range(0, len(changes), BATCH):
        # FTS5 writes a segment whenever a number is lower than the previous one.
        with database:
            for number, old, new in sorted(changes[first : first + BATCH]):
                if old:
                    delete = "INSERT INTO texts(texts, rowid, title, body) VALUES ('delete', ?, ?, ?)"
                    database.execute(delete, [number, *old])
                if new:
                    database.execute("INSERT INTO texts(rowid, title, body) VALUES (?, ?, ?)", [number, *new])
    return time.process_time() - began


def measure(setting: Setting, texts: Sequence[Text]) -> list[list[str]]:
    generator, count, rows = random.Random(2), len(texts), []
    keys = [f"doc:{uuid.UUID(int=generator.getrandbits(128))}" for _ in texts]
    stored: list[Text | None] = [None] * count

    def report(name: str, ours: float, theirs: float) -> None:
        rows.append([f"{count:,}", name, f"{ours:,.2f}", f"{theirs:,.2f}", f"{ours / theirs:.2f}"])
        say(", ".join(rows[-1]))

    with start_node(setting) as node, contextlib.closing(sqlite3.connect(node.directory / "fts5")) as database:

        def change(new: Sequence[Text | None], order: Sequence[int]) -> tuple[float, float]:
            """Returns the milliseconds for each document on both sides."""
            commands: list[Command] = [
                ["HSET", keys[at], "title", text[0], "body", text[1]] if (text := new[at]) else ["DEL", keys[at]]
                for at in order
            ]
            ours = node_seconds(node, lambda: node.client.run(commands, BATCH))
            theirs = fts5_seconds(database, [(at, stored[at], new[at]) for at in order])
            stored[:] = new
            return 1000 * ours / count, 1000 * theirs / count

        def report_size(name: str) -> None:
            info = node.client.call("FT.INFO", INDEX)
            mib = float(info[info.index(b"total_index_memory_sz_mb") + 1])
            report(name, mib * 2**20 / 1e6, (node.directory / "fts5").stat().st_size / 1e6)

        database.execute("CREATE VIRTUAL TABLE texts USING fts5(title, body, content='', tokenize=porter)")
        _, theirs = change(texts, range(count))
        report("Building, ms", 1000 * node_seconds(node, lambda: build_index(node, SCHEMA)) / count, theirs)
        report_size("Size, MB")
        with Searcher(node.address) as searcher:
            for name, (query, match) in QUERIES.items():
                sides = [timer(searcher, "FT.SEARCH", INDEX, query, "NOCONTENT"), fts5_timer(database, match)]
                report(f"{name}, ms", *(1000 * seconds for seconds in median_times(sides)))
        shuffled = generator.sample(range(count), count)
        report("A longer title, ms", *change([(f"New {title}", body) for title, body in texts], shuffled))
        report("Rewriting, ms", *change(texts[::-1], shuffled))
        report_size("Size after that, MB")
        report("Deleting, ms", *change([None] * count, shuffled))
    return rows


def beside_fts5(setting: Setting, scale: float) -> dict[str, Any]:
    """Returns a table for `report.py`."""
    texts = download_texts(setting.directory)
    return {
        "title": "The cost of a text index beside SQLite's FTS5",
        "headings": ["Texts", "Measure", "Arakoon", "FTS5", "Ratio"],
        "rows": [row for count in COUNTS for row in measure(setting, texts[: max(BATCH, round(count * scale))])],
        "notes": f"Texts of {WORDS} words from {' and '.join(PACKAGES)}, with UUIDs as keys. A change has its "
        "processor time for each document, which includes the node's log, flush and write of the document itself. "
        f"SQLite {sqlite3.sqlite_version} stores only the index, with the porter stemmer. Queries have median times.",
    }
