"""The loads that `comparison.py` runs."""

import contextlib
import hashlib
import itertools
import random
import struct
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from launcher import Cluster
from secure_cluster import USER, SecureCluster
from speed import by_type, documents, pipelines, queries, texts, wire
from speed.comparison import TURN_SECONDS, Group, Load, Side, Work, process_work, repeated_work
from speed.experiments import KEYS, Setting
from speed.load import BASIC_WORKLOADS, VALUE_BYTES, WORKLOADS, ArakoonBench, Workload
from speed.pipelined import Client, Command, in_chunks

SCRIPTS = [by_type.TWO_CALLS, by_type.TWO_READS]
PIPELINES = [1, 16]
# RPOP must not empty its list in a run of the default length.
LIST_ELEMENTS = 100_000
# The documents, texts and vectors that are searched.
SEARCHED = 10_000
FILL_SECONDS_MAX = 120
ROUND_TRIP_US = 1000
# redis-benchmark draws from a range that fits into a signed integer of 32 bits.
NEW_KEYS = 2**31 - 1
# With fewer requests, a client would spend most of its time connecting, or in the handshake of TLS.
REQUESTS_MIN, TLS_REQUESTS = 30, 200
# A turn must last much longer than a request, because the work on requests in flight at its end is not timed.
TURN_SECONDS_PER_CLIENT = 0.0005
BENCHMARK_TESTS = {"set": "set", "get": "get", "mset10": "mset"}
SET = ("SET", documents.KEY, "v" * VALUE_BYTES)
# redis-benchmark replaces each placeholder with a number of its own, so three of them make an id unique.
SET_ONCE = ("AK.ONCE", documents.RANDOM * 3, *SET)
FEED_LENGTH = 100_000
WORDS = texts.make_vocabulary()


def benchmark(workload: Workload, suffix: str = "", keys: int = KEYS, requests_min: int = REQUESTS_MIN) -> Load:
    """Returns a load of redis-benchmark, whose unit is one command. Each client sends at least `requests_min` times."""

    def work(side: Side, count: int) -> Work:
        host, port = side.address.rsplit(":", 1)
        options = {"h": host, "p": port, "n": count, "r": keys, "d": VALUE_BYTES}
        options |= {"c": workload.clients, "P": workload.pipeline}
        words = workload.words or ["-t", BENCHMARK_TESTS[workload.command]]
        flags = [word for name, value in options.items() for word in (f"-{name}", str(value))]
        turn_seconds = max(TURN_SECONDS, workload.clients * TURN_SECONDS_PER_CLIENT)
        return process_work(["redis-benchmark", "--csv", *flags, *side.options, *words], turn_seconds)

    return Load(workload.name + suffix, work, max(200, requests_min * workload.clients * workload.pipeline))


def in_each_pipeline(name: str, words: Sequence[str], keys: int = KEYS) -> list[Load]:
    return [benchmark(by_type.workload(name, words, pipeline), keys=keys) for pipeline in PIPELINES]


def long_pipeline(load: pipelines.Load) -> Load:
    def work(side: Side, count: int) -> Work:
        with wire.connect(side.address) as connection:
            yield from repeated_work(partial(pipelines.exchange, connection, encoded), count)

    encoded = load.encode()
    return Load(f"{pipelines.STEPS} steps of {load.name}", work, 3)


def search(name: str, arguments: Callable[[int], Command]) -> Load:
    """Returns a load of queries. `arguments` gets the number of each."""

    def work(side: Side, count: int) -> Work:
        numbers = itertools.count()
        with contextlib.closing(Client(side.address)) as client:
            yield from repeated_work(lambda: client.call("FT.SEARCH", *arguments(next(numbers)), "DIALECT", 2), count)

    return Load(f"FT.SEARCH: {name}", work, 3)


def order_query(query: str, number: int) -> Command:
    customer = number * 7919 % (SEARCHED // queries.HITS)
    return [queries.INDEX, query.format(customer, customer * queries.HITS, (customer + 1) * queries.HITS - 1)]


def word_query(query: str, _: int) -> Command:
    return ["texts", query]


def vector(number: int) -> bytes:
    generator = random.Random(number)
    return struct.pack(f"<{queries.DIMENSIONS}f", *(generator.random() - 0.5 for _ in range(queries.DIMENSIONS)))


def vector_query(number: int) -> Command:
    return ["vectors", f"*=>[KNN {queries.HITS} @vector $query]", "NOCONTENT", "PARAMS", 2, "query", vector(-number)]


def side_of(cluster: Cluster, address: str = "", options: Sequence[str] = ()) -> Side:
    return Side(address or cluster.address(), cluster.pids(), options)


def start(setting: Setting, program: Path, cleanup: contextlib.ExitStack, **options: Any) -> Cluster:
    cluster: Cluster = setting.arakoon(program=program, **options)
    cleanup.callback(cluster.stop)
    return cluster


def send(cluster: Cluster, commands: Sequence[Command]) -> None:
    with contextlib.closing(Client(cluster.address())) as client:
        client.run(commands)


def prepared(*commands: Command, **options: Any) -> Callable[[Setting, Path, contextlib.ExitStack], Side]:
    """Returns a function that starts a cluster, and sends it these commands."""

    def start_side(setting: Setting, program: Path, cleanup: contextlib.ExitStack) -> Side:
        cluster = start(setting, program, cleanup, **options)
        send(cluster, commands)
        return side_of(cluster)

    return start_side


def strings() -> list[Command]:
    return in_chunks(["MSET"], ([f"key:{it:012}", "x" * VALUE_BYTES] for it in range(KEYS)))


def without_follower(setting: Setting, program: Path, cleanup: contextlib.ExitStack) -> Side:
    cluster = start(setting, program, cleanup)
    cluster.kill((cluster.master() + 1) % 3)
    return side_of(cluster)


def with_proxy(setting: Setting, program: Path, cleanup: contextlib.ExitStack) -> Side:
    cluster = start(setting, program, cleanup)
    send(cluster, strings())
    proxy = cluster.start_proxy()
    cleanup.callback(proxy.stop)
    return Side(proxy.address, [*side_of(cluster).pids, proxy.process.pid])


def with_tls(setting: Setting, program: Path, cleanup: contextlib.ExitStack) -> Side:
    cluster = SecureCluster(program, tls=True, parent=setting.directory, engine=setting.engine, cache=setting.cache)
    cleanup.callback(cluster.stop)
    cluster.create_user("~key:*")
    options = ["--user", USER, "--tls", "--cacert", str(cluster.authority)]
    filling = [*options, "--pass", cluster.user_password, "--clients", "1"]
    ArakoonBench(setting.program, 1, 0, KEYS, filling).fill(cluster.address())
    return side_of(cluster, options=[*options, "-a", cluster.user_password])


def with_indexes(setting: Setting, program: Path, cleanup: contextlib.ExitStack) -> Side:
    cluster = start(setting, program, cleanup)
    queries.fill_orders(cluster, SEARCHED, FILL_SECONDS_MAX)
    field = f"VECTOR FLAT 6 TYPE FLOAT32 DIM {queries.DIMENSIONS} DISTANCE_METRIC COSINE"
    indexes = ["texts PREFIX 1 text: SCHEMA body TEXT", f"vectors PREFIX 1 vector: SCHEMA vector {field}"]
    send(cluster, [["FT.CREATE", *it.split()] for it in indexes])
    send(cluster, [["HSET", f"text:{at}", "body", it] for at, it in enumerate(texts.make_texts(WORDS, SEARCHED, 30))])
    send(cluster, [["HSET", f"vector:{it}", "vector", vector(it)] for it in range(SEARCHED)])
    return side_of(cluster)


def indexed(name: str, write: Sequence[str], index: str) -> Group:
    return Group(prepared(["FT.CREATE", "index", *index.split()]), in_each_pipeline(f"{name}, indexed", write))


def groups() -> list[Group]:
    names = [hashlib.sha1(script.encode()).hexdigest() for script in SCRIPTS]
    collections: list[Command] = [*(["SCRIPT", "LOAD", it] for it in SCRIPTS), ["SET", "counter", 1]]
    collections += in_chunks(["RPUSH", "full"], [["x" * VALUE_BYTES]] * LIST_ELEMENTS)
    feed: Command = ["AK.FEED", "CREATE", "feed", "PREFIX", "key:", "VALUES", "MAXLEN", FEED_LENGTH]
    json = documents.JSON
    orders = [["JSON.SET", f"key:{it:012}", *json.write[2:]] for it in range(documents.DOCUMENTS)]
    new_value = ["SET", documents.KEY, "v" * 1024]
    writes = [it for it in BASIC_WORKLOADS if it.command == "set"]
    searches = [search(name, partial(order_query, query)) for name, query in queries.QUERIES.items()]
    searches += [search(name, partial(word_query, query)) for name, (query, _) in texts.word_queries(WORDS).items()]
    return [
        Group(prepared(*strings()), [*map(benchmark, WORKLOADS), *map(long_pipeline, pipelines.LOADS)]),
        Group(prepared(*collections, cache="default"), [benchmark(it) for it in by_type.workloads(*names)]),
        Group(prepared(), in_each_pipeline("SET with AK.ONCE", SET_ONCE)),
        Group(prepared(feed), in_each_pipeline("SET with a feed", SET)),
        Group(prepared(), in_each_pipeline("SET of new keys with 1 KiB", new_value, NEW_KEYS)),
        Group(
            prepared(*orders),
            [it for words in (json.read, json.write) for it in in_each_pipeline(words[0], words, documents.DOCUMENTS)],
        ),
        indexed("HSET", documents.HSET, documents.HASH_INDEX),
        indexed("JSON.SET", documents.JSON_SET, documents.JSON_INDEX),
        Group(with_indexes, [*searches, search("The nearest vectors", vector_query)]),
        Group(with_proxy, [benchmark(it, ", proxy") for it in BASIC_WORKLOADS]),
        Group(with_tls, [benchmark(it, ", TLS and a user", requests_min=TLS_REQUESTS) for it in BASIC_WORKLOADS]),
        Group(without_follower, [benchmark(it, ", a follower down") for it in writes]),
        Group(prepared(delay_us=ROUND_TRIP_US // 2), [benchmark(it, ", 1 ms between nodes") for it in writes]),
    ]
