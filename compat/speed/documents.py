"""Measures JSON commands beside string commands, and writes with an index beside the same writes without one."""

import json
import re
import statistics
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from lib.cluster import ask
from lib.processes import install
from speed import queries, text_costs, texts
from speed.experiments import KEYS, Setting, say
from speed.queries import create_index, fill, running_cluster, wait_for_flushes

# The lowest acceptable ratios to the plain rate.
JSON_TARGET, INDEX_TARGET = 0.6, 0.4
CLIENTS = 50
PIPELINES = [1, 16]
REPETITIONS = 3
SECONDS = 2
WARMUP_SECONDS = 0.3
DOCUMENT_BYTES = 1024
# These documents fit into the cache, so that the engine does not hide the cost of JSON.
DOCUMENTS = 10_000
FILL_SECONDS_MAX = 20
# redis-benchmark replaces each placeholder with a random number of its own, which has twelve digits.
RANDOM = "__rand_int__"
KEY = f"key:{RANDOM}"


def make_document() -> str:
    """Returns an order with nested objects, strings, integers and fractions."""
    items = [{"sku": f"A-{100 + it}", "name": f"Article {it}", "count": it, "price": it + 0.99} for it in range(12)]
    customer = {"name": "Ann Example", "email": "ann@example.org", "tags": ["new", "newsletter"]}
    order = {"id": 123456, "paid": True, "coupon": None, "customer": customer, "items": items, "note": ""}
    order["note"] = "x" * (DOCUMENT_BYTES - len(json.dumps(order, separators=(",", ":"))))
    return json.dumps(order, separators=(",", ":"))


@dataclass(frozen=True)
class Variant:
    """The commands that run on one cluster."""

    write: tuple[str, ...]
    # If there is a read, the keys are written before the measurements.
    read: tuple[str, ...] = ()
    # The arguments of FT.CREATE after the name.
    index: str = ""

    def name(self, command: tuple[str, ...]) -> str:
        return command[0] + (" of 1 KiB" if self.read else " of 3 fields") + (", indexed" if self.index else "")


# Every write changes all three fields, so the index removes old entries as well.
HSET = ("HSET", KEY, "kind", f"k{RANDOM}", "price", f"1{RANDOM}", "title", f"article a{RANDOM}")
JSON_SET = ("JSON.SET", KEY, "$", f'{{"kind":"k{RANDOM}","price":1{RANDOM},"title":"article a{RANDOM}"}}')
HASH_INDEX = "ON HASH PREFIX 1 key: SCHEMA kind TAG price NUMERIC title TEXT"
JSON_INDEX = "ON JSON PREFIX 1 key: SCHEMA $.kind AS kind TAG $.price AS price NUMERIC $.title AS title TEXT"
STRINGS = Variant(("SET", KEY, make_document()), ("GET", KEY))
JSON = Variant(("JSON.SET", KEY, "$", make_document()), ("JSON.GET", KEY))


def commands_processed(address: str) -> int:
    found = re.search(r"total_commands_processed:(\d+)", ask(address, "INFO", "stats", timeout=30) or "")
    if not found:
        raise SystemExit("The master does not answer INFO.")
    return int(found[1])


def measure_rate(address: str, words: tuple[str, ...], keys: int, pipeline: int, seconds: float) -> float:
    """Counts the commands in the master, because redis-benchmark cannot run for a given time."""
    host, port = address.rsplit(":", 1)
    command = ["redis-benchmark", "-h", host, "-p", port, "--csv", "-n", str(2 * 10**9), "-r", str(keys)]
    command += ["-c", str(CLIENTS), "-P", str(pipeline), *words]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as load:
        try:
            time.sleep(WARMUP_SECONDS)
            before, began = commands_processed(address), time.monotonic()
            time.sleep(seconds)
            rate = (commands_processed(address) - before) / (time.monotonic() - began)
            # redis-benchmark exits at the first error reply.
            if load.poll() is not None:
                raise SystemExit(f"{words[0]} has failed: {load.communicate()[1][-500:]}")
        finally:
            load.kill()
    return rate


def measure_variant(setting: Setting, variant: Variant, scale: float) -> list[tuple[str, int, float]]:
    """Returns the name, pipeline length and rate of each load. The cluster is new, and has no flushes left to do."""
    keys, results = max(1, round((DOCUMENTS if variant.read else KEYS) * scale)), []
    with running_cluster(setting) as cluster:
        address = cluster.address()
        if variant.index:
            create_index(address, variant.index)
        if variant.read:
            name, _, *values = variant.write
            fill(address, keys, lambda number: [name, f"key:{number:012}", *values], FILL_SECONDS_MAX)
            if ask(address, variant.read[0], f"key:{0:012}") != values[-1]:
                raise SystemExit(f"{variant.read[0]} does not return the document.")
            wait_for_flushes(setting, cluster, 1)
        for command in filter(None, [variant.read, variant.write]):
            for pipeline in PIPELINES:
                rate = measure_rate(address, command, keys, pipeline, setting.seconds)
                say(f"{variant.name(command)}, pipeline {pipeline}: {rate:.0f}/s")
                results.append((variant.name(command), pipeline, rate))
    return results


def compare(setting: Setting, scale: float, plain: Variant, other: Variant, target: float) -> list[list[str]]:
    """Returns a row for each load of `other`. The variants take turns in going first."""
    install("redis-benchmark", "redis-tools")
    runs: dict[Variant, list[list[tuple[str, int, float]]]] = {plain: [], other: []}
    for repetition in range(setting.repetitions):
        for variant in (other, plain) if repetition % 2 else (plain, other):
            runs[variant].append(measure_variant(setting, variant, scale))
    rows = []
    for load, (name, pipeline, _) in enumerate(runs[other][0]):
        rate, base = (statistics.median(run[load][2] for run in runs[variant]) for variant in (other, plain))
        verdict = f"{target}: {'met' if rate / base >= target else 'MISSED'}"
        rows.append([name, str(pipeline), f"{rate:,.0f}", f"{base:,.0f}", f"{rate / base:.2f}", verdict])
    return rows


def table(setting: Setting, title: str, plain: str, rows: list[list[str]], notes: str) -> dict[str, Any]:
    return {
        "title": f"{title}, {CLIENTS} clients",
        "headings": ["Load", "Pipeline", "Per second", plain, "Ratio", "Target"],
        "rows": rows,
        "notes": f"Medians of {setting.repetitions} runs of {setting.seconds} s on new clusters. {notes}",
    }


def json_beside_strings(setting: Setting, scale: float) -> dict[str, Any]:
    rows = compare(setting, scale, STRINGS, JSON, JSON_TARGET)
    notes = f"The {DOCUMENTS * scale:,.0f} keys hold the same text as documents and as strings."
    return table(setting, "JSON beside strings", "GET or SET", rows, notes)


def indexed_writes(setting: Setting, scale: float) -> dict[str, Any]:
    rows = []
    for write, index in [(HSET, HASH_INDEX), (JSON_SET, JSON_INDEX)]:
        rows += compare(setting, scale, Variant(write), Variant(write, index=index), INDEX_TARGET)
    notes = f"Each write gives one of {KEYS * scale:,.0f} keys a new tag, a new number and a new text of two words."
    return table(setting, "Writes with an index", "Without an index", rows, notes)


PARTS: dict[str, Callable[[Setting, float], dict[str, Any]]] = {
    "json": json_beside_strings,
    "writes": indexed_writes,
    "queries": queries.by_number_of_documents,
    "vectors": queries.beside_numpy,
    "words": texts.beside_fts5,
    "text-costs": text_costs.beside_fts5,
    "growth": texts.by_number_of_texts,
    "vector-writes": texts.vectors_beside_writes,
}


def measure(setting: Setting, scale: float, only: str) -> list[dict[str, Any]]:
    """Returns tables for `report.py`. `scale` multiplies the numbers of keys, and `only` may name one part."""
    tables = []
    for name in [only] if only else PARTS:
        began = time.monotonic()
        try:
            tables.append(PARTS[name](setting, scale))
        except queries.FillTimeoutError as error:
            rows = [[f"NOT MEASURED: {error}"]]
            tables.append({"title": name.capitalize(), "headings": ["Result"], "rows": rows, "notes": ""})
        say(f"{name}: done in {time.monotonic() - began:.0f} s")
    return tables
