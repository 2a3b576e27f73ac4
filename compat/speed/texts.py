"""Measures word queries beside SQLite's FTS5, queries that need not grow with an index, and KNN beside writes."""

import contextlib
import itertools
import random
import sqlite3
import statistics
import struct
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from lib import wire
from lib.launcher import Node
from speed.experiments import Setting, say
from speed.queries import DIMENSIONS, HITS, INDEX, VECTORS, Searcher, create_index, fill, median_times, read_reply, row

# The numbers of texts and of their words.
CORPORA = [(100_000, 30), (1_000_000, 30), (100_000, 500)]
VOCABULARY = 50_000
FEW, MANY = 100_000, 1_000_000
# The highest acceptable ratios of the times.
WORD_TARGET, GROWTH_TARGET, WRITE_TARGET = 1, 2, 2
FILL_SECONDS_MAX = 3600
KNN_QUERIES = 30
# A writer replaces so many vectors at a time, and then pauses.
WRITTEN, WRITE_PAUSE_SECONDS = 50, 0.02


def make_vocabulary() -> list[str]:
    """Returns words, of which a third are plurals. No two have the same stem, so FTS5 finds the same texts."""
    generator, stems = random.Random(1), dict[str, None]()
    while len(stems) < VOCABULARY:
        letters = generator.choices("abcdefghiklmnoprstu", k=generator.randint(2, 6))
        stems["".join([*letters, generator.choice("aeiou"), "r", generator.choice("kmp")])] = None
    return [stem + ("s" if rank % 3 == 0 else "") for rank, stem in enumerate(stems)]


def make_texts(words: Sequence[str], count: int, length: int) -> list[str]:
    """Returns texts whose words follow Zipf's law."""
    generator, weights = random.Random(2), list(itertools.accumulate(1 / rank for rank in range(1, len(words) + 1)))
    return [" ".join(generator.choices(words, cum_weights=weights, k=length)) for _ in range(count)]


def word_queries(words: Sequence[str]) -> dict[str, tuple[str, str]]:
    """Returns each query as a node and as FTS5 take it. The tenth word is in a quarter of the short texts."""
    five, phrase = [words[rank] for rank in (9, 20, 50, 200, 1000)], f'"{words[9]} {words[20]}"'
    return {
        "A common word": (words[9], words[9]),
        "One of five words": (" | ".join(five), " OR ".join(five)),
        "All of five words": (" ".join(words[5:10]), " ".join(words[5:10])),
        "A prefix of two letters": (f"{words[50][:2]}*", f"{words[50][:2]}*"),
        "A phrase": (phrase, phrase),
    }


def start_node(setting: Setting) -> Node:
    return Node("Arakoon", Path(setting.directory), setting.program, setting.engine)


def timer(searcher: Searcher, *words: str | int) -> Callable[[], float]:
    """Returns a function that sends a command, and returns the seconds until its reply begins."""

    def time_command() -> float:
        began = time.perf_counter()
        searcher.connection.sendall(wire.command(*words))
        searcher.stream.peek(1)
        seconds = time.perf_counter() - began
        read_reply(searcher.stream)
        return seconds

    return time_command


def fts5_timer(database: sqlite3.Connection, query: str) -> Callable[[], float]:
    def time_query() -> float:
        began, select = time.perf_counter(), "SELECT rowid FROM texts WHERE texts MATCH ? ORDER BY rank"
        database.execute(f"{select} LIMIT {HITS}", [query]).fetchall()
        return time.perf_counter() - began

    return time_query


def store_bytes(node: Node) -> int:
    """Returns the disk space of the store, after a restart has flushed it."""
    node.restart()
    return sum(file.stat().st_blocks * 512 for file in (node.directory / "data/store").rglob("*"))


def build_index(node: Node, definition: str) -> float:
    """Indexes the existing documents, and returns the seconds that it took."""
    began = time.monotonic()
    create_index(node.address, definition)
    while (info := node.client.call("FT.INFO", INDEX))[info.index(b"indexing") + 1]:
        if time.monotonic() > began + FILL_SECONDS_MAX:
            raise SystemExit(f"The index was not complete after {FILL_SECONDS_MAX} s.")
        time.sleep(0.2)
    return time.monotonic() - began


def measure_corpus(setting: Setting, words: Sequence[str], count: int, length: int) -> tuple[list[list[str]], str]:
    """Returns the rows of one corpus, and a note with the size of its index."""
    texts, name, rows = make_texts(words, count, length), f"{count:,} texts of {length} words", []
    with start_node(setting) as node, contextlib.closing(sqlite3.connect(node.directory / "fts5")) as database:
        with database:
            database.execute("CREATE VIRTUAL TABLE texts USING fts5(body)")
            database.executemany("INSERT INTO texts(rowid, body) VALUES (?, ?)", enumerate(texts))
            database.execute("INSERT INTO texts(texts) VALUES ('optimize')")
        fill(node.address, count, lambda it: ["HMSET", f"text:{it}", "body", texts[it]], FILL_SECONDS_MAX)
        plain_bytes = store_bytes(node)
        seconds = build_index(node, "PREFIX 1 text: SCHEMA body TEXT")
        index_bytes = store_bytes(node) - plain_bytes
        say(f"{name}: indexed in {seconds:.0f} s")
        with Searcher(node.address) as searcher:
            for title, (ours, theirs) in word_queries(words).items():
                [found] = node.client.call("FT.SEARCH", INDEX, ours, "LIMIT", 0, 0)
                [expected] = database.execute("SELECT count(*) FROM texts WHERE texts MATCH ?", [theirs]).fetchone()
                if found != expected:
                    raise SystemExit(f"The query {ours} has {found} matches, and {expected} in FTS5.")
                sides = [timer(searcher, "FT.SEARCH", INDEX, ours, "NOCONTENT"), fts5_timer(database, theirs)]
                ms, base = median_times(sides)
                rows.append([name, f"{found:,}", *row(title, ms, base, WORD_TARGET)])
        fts5_bytes = (node.directory / "fts5").stat().st_size
    sizes = f"{index_bytes / 1e6:,.0f} MB beside {plain_bytes / 1e6:,.0f} MB of documents"
    return rows, f"The index of {name} took {seconds:.0f} s and {sizes}; FTS5 has {fts5_bytes / 1e6:,.0f} MB in all."


def beside_fts5(setting: Setting, scale: float) -> dict[str, Any]:
    """Returns a table for `report.py`."""
    words = make_vocabulary()
    results = [measure_corpus(setting, words, max(HITS, round(count * scale)), length) for count, length in CORPORA]
    return {
        "title": f"The {HITS} best matches beside SQLite's FTS5",
        "headings": ["Corpus", "Matches", "Query", "ms", "ms with FTS5", "Ratio", "Target"],
        "rows": [it for rows, _ in results for it in rows],
        "notes": f"Median times for one client of a standalone node, and for SQLite {sqlite3.sqlite_version} in the "
        "client's process. " + " ".join(note for _, note in results),
    }


def by_number_of_texts(setting: Setting, scale: float) -> dict[str, Any]:
    """Returns a table for `report.py`. Both indexes have the same dictionary, and the same matches of its patterns."""
    words, counts = make_vocabulary(), [max(10 * HITS, round(count * scale)) for count in (MANY, FEW)]
    commands: dict[str, Sequence[str | int]] = {
        "The count of `*`": ["FT.SEARCH", INDEX, "*", "LIMIT", 0, 0],
        "SORTBY a number": ["FT.SEARCH", INDEX, "*", "SORTBY", "price", "DESC"],
        "SORTBY a sortable text": ["FT.SEARCH", INDEX, "*", "SORTBY", "name"],
        "An aggregation with LIMIT": ["FT.AGGREGATE", INDEX, "*", "LOAD", 1, "name", "LIMIT", 0, HITS],
        "A similar word": ["FT.SEARCH", INDEX, f"%{words[4]}%"],
        "A suffix": ["FT.SEARCH", INDEX, f"*{words[4][1:]}"],
    }

    def write(number: int) -> list[str]:
        name = words[number] if number < min(counts[1], VOCABULARY) else "other"
        return ["HMSET", f"item:{number}", "name", name, "price", str(number * 7919 % 10_007)]

    with contextlib.ExitStack() as stack:
        searchers = []
        for count in counts:
            node = stack.enter_context(start_node(setting))
            create_index(node.address, "PREFIX 1 item: SCHEMA name TEXT SORTABLE price NUMERIC")
            fill(node.address, count, write, FILL_SECONDS_MAX)
            node.restart()
            searchers.append(stack.enter_context(Searcher(node.address)))
        rows = []
        for name, command in commands.items():
            seconds, base = median_times([timer(searcher, *command) for searcher in searchers])
            rows.append(row(name, seconds, base, GROWTH_TARGET))
    return {
        "title": "Queries that do not read every document",
        "headings": ["Query", *(f"ms with {count:,}" for count in counts), "Ratio", "Target"],
        "rows": rows,
        "notes": "Median times for one client of a standalone node.",
    }


def vectors_beside_writes(setting: Setting, scale: float) -> dict[str, Any]:
    """Returns a table for `report.py`."""
    count, generator = max(HITS, round(VECTORS * scale)), random.Random(3)
    vectors = [struct.pack(f"<{DIMENSIONS}f", *(generator.random() for _ in range(DIMENSIONS))) for _ in range(1000)]
    stops, batches = threading.Event(), itertools.count()

    def write(number: int) -> list[str | bytes]:
        return ["HMSET", f"key:{number}", "vector", generator.choice(vectors)]

    def keep_writing(address: str) -> None:
        with wire.connect(address) as connection:
            while not stops.wait(WRITE_PAUSE_SECONDS):
                wire.exchange(connection, [wire.command(*write(generator.randrange(count))) for _ in range(WRITTEN)])
                next(batches)

    def median_time(searcher: Searcher) -> float:
        query: list[str | bytes] = [f"*=>[KNN {HITS} @vector $query AS distance]", "RETURN", "1", "distance"]
        times = []
        for vector in vectors[:KNN_QUERIES]:
            times.append(searcher.search(*query, "PARAMS", "2", "query", vector)[0])
            time.sleep(2 * WRITE_PAUSE_SECONDS)
        return statistics.median(times)

    with start_node(setting) as node:
        field = f"VECTOR FLAT 6 TYPE FLOAT32 DIM {DIMENSIONS} DISTANCE_METRIC COSINE"
        create_index(node.address, f"PREFIX 1 key: SCHEMA vector {field}")
        fill(node.address, count, write, FILL_SECONDS_MAX)
        node.restart()
        with Searcher(node.address) as searcher:
            idle, writer = median_time(searcher), threading.Thread(target=keep_writing, args=[node.address])
            began = time.monotonic()
            writer.start()
            try:
                busy = median_time(searcher)
            finally:
                stops.set()
                writer.join()
    return {
        "title": "Exact vector search while vectors are written",
        "headings": ["Query", "ms", "ms without writes", "Ratio", "Target"],
        "rows": [row(f"The nearest {HITS} of {count:,} vectors of {DIMENSIONS} dimensions", busy, idle, WRITE_TARGET)],
        "notes": "Median times for one client of a standalone node. Another one replaced "
        f"{next(batches) * WRITTEN / (time.monotonic() - began):,.0f} vectors per second.",
    }
