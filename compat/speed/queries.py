"""Measures selective queries on two numbers of documents, and exact vector search beside NumPy."""

import contextlib
import importlib
import random
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, BinaryIO

from clients.clients import PLACE, once
from lib import wire
from lib.cluster import ask
from lib.launcher import Cluster
from lib.processes import settle
from speed.experiments import Setting, say

INDEX = "index"
FEW, MANY = 100_000, 1_000_000
# The documents that each query finds.
HITS = 10
VECTORS, DIMENSIONS = 100_000, 384
# The highest acceptable ratios of the times.
QUERY_TARGET, VECTOR_TARGET = 2, 3
NUMPY = "numpy==2.4.6"
# These limits end a run whose writes have stalled.
FEW_FILL_SECONDS_MAX, MANY_FILL_SECONDS_MAX, VECTOR_FILL_SECONDS_MAX = 60, 600, 120
SETTLE_SECONDS_MAX = 8
# Both sides of a comparison run this often and this long, in turns.
TURNS, TURN_SECONDS = 5, 0.2
FILLERS, BATCH = 4, 250


class FillTimeoutError(Exception):
    """The data of a measurement was not written in time."""


@contextlib.contextmanager
def running_cluster(setting: Setting) -> Iterator[Cluster]:
    cluster = setting.arakoon()
    try:
        yield cluster
    finally:
        cluster.stop()


def wait_for_flushes(setting: Setting, cluster: Cluster, seconds_max: float) -> None:
    settle(cluster.pids(), min(setting.settle_s, seconds_max))


def create_index(address: str, definition: str) -> None:
    if (reply := ask(address, "FT.CREATE", INDEX, *definition.split(), timeout=30)) != "+OK":
        raise SystemExit(f"FT.CREATE got the reply {reply}")


def fill(address: str, count: int, write: Callable[[int], Sequence[str | bytes]], seconds_max: float) -> float:
    """Sends `write(number)`, which must get OK, for each number below `count`. Returns the seconds that it took."""
    began = time.monotonic()

    def send(filler: int) -> int:
        written = 0
        with wire.connect(address) as connection:
            for first in range(filler * BATCH, count, FILLERS * BATCH):
                if time.monotonic() > began + seconds_max:
                    break
                batch = [wire.command(*write(number)) for number in range(first, min(first + BATCH, count))]
                wire.exchange(connection, batch)
                written += len(batch)
        return written

    with ThreadPoolExecutor(FILLERS) as pool:
        written = sum(pool.map(send, range(FILLERS)))
    if written < count:
        raise FillTimeoutError(
            f"only {written:,} of {count:,} keys were written in {seconds_max} s; choose a lower scale"
        )
    return time.monotonic() - began


def read_reply(stream: BinaryIO) -> Any:
    line = stream.readline()
    if line.startswith(b"*"):
        return [read_reply(stream) for _ in range(int(line[1:]))]
    if line.startswith(b"$"):
        return stream.read(int(line[1:]) + 2)[:-2]
    if line.startswith(b":"):
        return int(line[1:])
    raise SystemExit(f"FT.SEARCH got the reply {line!r}")


class Searcher(contextlib.ExitStack):
    """One connection that sends one query at a time."""

    def __init__(self, address: str) -> None:
        super().__init__()
        self.connection = self.enter_context(wire.connect(address))
        self.stream = self.enter_context(self.connection.makefile("rb"))

    def search(self, *words: str | bytes) -> tuple[float, list[int]]:
        """Returns the seconds until the reply begins, and the numbers in the keys that it names."""
        request = wire.command("FT.SEARCH", INDEX, *words, "LIMIT", 0, HITS, "DIALECT", 2)
        began = time.perf_counter()
        self.connection.sendall(request)
        self.stream.peek(1)
        seconds = time.perf_counter() - began
        return seconds, [int(key.split(b":")[1]) for key in read_reply(self.stream)[1::2]]


def median_times(sides: Sequence[Callable[[], float]]) -> list[float]:
    """Calls each side repeatedly, in turns, and returns the median of the seconds that each has reported."""
    times: list[list[float]] = [[] for _ in sides]
    for _ in range(TURNS):
        for side, measured in zip(sides, times, strict=True):
            deadline = time.monotonic() + TURN_SECONDS
            measured.append(side())
            while time.monotonic() < deadline:
                measured.append(side())
            # NumPy's threads keep spinning for a moment after their work.
            time.sleep(0.1)
    return [statistics.median(measured) for measured in times]


def row(name: str, seconds: float, base: float, target: float) -> list[str]:
    verdict = f"{target}: {'met' if seconds / base <= target else 'MISSED'}"
    return [name, f"{seconds * 1000:.3f}", f"{base * 1000:.3f}", f"{seconds / base:.2f}", verdict]


# Each query finds the documents of one customer, which are spread over all keys. Its arguments are the customer and
# the limits of the customer's order numbers. All orders are paid.
QUERIES = {
    "One tag": "@customer:{{c{0}}}",
    "A numeric range": "@number:[{1} {2}]",
    "A tag of all documents, and one tag": "@status:{{paid}} @customer:{{c{0}}}",
    "A range of all documents, and one tag": "@number:[0 +inf] @customer:{{c{0}}}",
}


def fill_orders(cluster: Cluster, count: int, seconds_max: float) -> float:
    def write(number: int) -> list[str]:
        order, customer = divmod(number, count // HITS)
        fields = f'"status":"paid","customer":"c{customer}","number":{customer * HITS + order}'
        return ["JSON.SET", f"order:{number}", "$", f"{{{fields}}}"]

    schema = "$.status AS status TAG $.customer AS customer TAG $.number AS number NUMERIC"
    create_index(cluster.address(), f"ON JSON PREFIX 1 order: SCHEMA {schema}")
    seconds = fill(cluster.address(), count, write, seconds_max)
    say(f"{count:,} documents written in {seconds:.0f} s")
    return seconds


def query_timer(searcher: Searcher, query: str, count: int) -> Callable[[], float]:
    customers, generator = count // HITS, random.Random(query)

    def time_query() -> float:
        customer = generator.randrange(customers)
        text = query.format(customer, customer * HITS, customer * HITS + HITS - 1)
        seconds, found = searcher.search(text)
        if sorted(found) != list(range(customer, count, customers)):
            raise SystemExit(f"The query {text} has found the wrong documents: {found}")
        return seconds

    return time_query


def by_number_of_documents(setting: Setting, scale: float) -> dict[str, Any]:
    """Returns a table for `report.py`."""
    few, many = (max(1, round(count * scale / HITS)) * HITS for count in (FEW, MANY))
    with running_cluster(setting) as small, running_cluster(setting) as large:
        fill_seconds = fill_orders(large, many, MANY_FILL_SECONDS_MAX)
        fill_orders(small, few, FEW_FILL_SECONDS_MAX)
        for cluster in (large, small):
            wait_for_flushes(setting, cluster, SETTLE_SECONDS_MAX)
        rows = []
        with Searcher(large.address()) as in_many, Searcher(small.address()) as in_few:
            for name, query in QUERIES.items():
                seconds, base = median_times([query_timer(in_many, query, many), query_timer(in_few, query, few)])
                rows.append(row(name, seconds, base, QUERY_TARGET))
    return {
        "title": f"Queries that return {HITS} documents",
        "headings": ["Query", f"ms with {many:,}", f"ms with {few:,}", "Ratio", "Target"],
        "rows": rows,
        "notes": f"Median times for one client, which asks for random documents. The cache is {setting.cache}. "
        f"The {many:,} documents were written in {fill_seconds:.0f} s.",
    }


def import_numpy() -> Any:
    place = PLACE / "numpy"
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--upgrade"]
    pip += ["--root-user-action=ignore", "--target", str(place), NUMPY]
    if reason := once("numpy", NUMPY, lambda: subprocess.run(pip, check=True)):
        raise SystemExit(f"NumPy {reason}")
    sys.path.insert(0, str(place))
    return importlib.import_module("numpy")


def beside_numpy(setting: Setting, scale: float) -> dict[str, Any]:
    """Returns a table for `report.py`. NumPy multiplies a matrix of unit vectors in memory with the query."""
    numpy, count = import_numpy(), max(HITS + 1, round(VECTORS * scale))
    generator = numpy.random.default_rng(1)
    matrix = generator.standard_normal((count, DIMENSIONS), dtype=numpy.float32)
    matrix /= numpy.linalg.norm(matrix, axis=1, keepdims=True)
    # The queries are checked after the measurement, so that NumPy does not run beside the cluster.
    answered: list[tuple[Any, list[int], float]] = []

    def nearest(vector: Any) -> Any:
        similarities = matrix @ vector
        best = numpy.argpartition(similarities, -HITS)[-HITS:]
        return best[numpy.argsort(-similarities[best])]

    def time_numpy() -> float:
        vector, began = generator.standard_normal(DIMENSIONS, dtype=numpy.float32), time.perf_counter()
        nearest(vector)
        return time.perf_counter() - began

    def time_cluster() -> float:
        vector = generator.standard_normal(DIMENSIONS, dtype=numpy.float32)
        options = ["RETURN", "1", "distance", "SORTBY", "distance", "PARAMS", "2", "query"]
        seconds, found = searcher.search(f"*=>[KNN {HITS} @vector $query AS distance]", *options, vector.tobytes())
        answered.append((vector, found, seconds))
        return seconds

    with running_cluster(setting) as cluster:
        address, field = cluster.address(), f"VECTOR FLAT 6 TYPE FLOAT32 DIM {DIMENSIONS} DISTANCE_METRIC COSINE"
        create_index(address, f"ON HASH PREFIX 1 key: SCHEMA vector {field}")
        fill_seconds = fill(
            address, count, lambda it: ["HMSET", f"key:{it}", "vector", matrix[it].tobytes()], VECTOR_FILL_SECONDS_MAX
        )
        wait_for_flushes(setting, cluster, SETTLE_SECONDS_MAX)
        with Searcher(cluster.address()) as searcher:
            seconds, base = median_times([time_cluster, time_numpy])
    for vector, found, _ in answered:
        # Rounding may swap neighbours at almost the same distance, so the distances are compared.
        if len(set(found)) != HITS or not numpy.allclose(matrix[found] @ vector, matrix[nearest(vector)] @ vector):
            raise SystemExit(f"The search has found {found}, and NumPy {nearest(vector)}.")
    return {
        "title": "Exact vector search beside NumPy",
        "headings": ["Query", "ms", "ms with NumPy", "Ratio", "Target"],
        "rows": [
            row(f"The nearest {HITS} of {count:,} vectors of {DIMENSIONS} dimensions", seconds, base, VECTOR_TARGET)
        ],
        "notes": f"Median times for one client and the cosine distance. NumPy {numpy.__version__} may use all cores. "
        f"The cache is {setting.cache}. The vectors were written in {fill_seconds:.0f} s, "
        f"and the first query took {answered[0][2] * 1000:.0f} ms.",
    }
