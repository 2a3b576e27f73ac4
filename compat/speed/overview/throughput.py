"""Compares the rates of single commands with three Redis servers, with one, with Kvrocks, and with etcd."""

import hashlib
import json
from contextlib import ExitStack, closing
from dataclasses import replace
from functools import partial

from lib.cluster import build_crate
from lib.pipelined import Client, Command, in_chunks
from speed.by_type import TWO_CALLS
from speed.experiments import KEYS, Setting
from speed.load import VALUE_BYTES, execute
from speed.overview import sides
from speed.overview.generator import KEY, RANDOM, SET, VALUE, Load
from speed.overview.sides import ARAKOON, ETCD, KVROCKS, ONE_REDIS, THREE_REDIS, Side
from speed.overview.turns import Findings, Schedule, Series, in_turns, rounded
from speed.report import Table

# etcd would need most of its part's time to write more keys.
ETCD_KEYS = 10_000
FIELD = f"field:{RANDOM}"
HSET: Command = ["HSET", "hash", FIELD, VALUE]
ZADD: Command = ["ZADD", "sorted", RANDOM, FIELD]
SCRIPT: Command = ["EVALSHA", hashlib.sha1(TWO_CALLS.encode()).hexdigest(), 2, "counter", "hash", FIELD, VALUE]
LOADS = {
    "SET, 1 client": Load([SET], clients=1),
    "SET, 8 clients": Load([SET], clients=8),
    "SET": Load([SET]),
    "SET, pipelines of 16": Load([SET], pipeline=16),
    "MSET of 10": Load([["MSET", *[KEY, VALUE] * 10]]),
    "INCR": Load([["INCR", f"counter:{RANDOM}"]]),
    "HSET": Load([HSET]),
    "HSET, pipelines of 16": Load([HSET], pipeline=16),
    "LPUSH": Load([["LPUSH", "list", VALUE]]),
    # Two numbers make every member new. Redis would neither log nor sync the addition of a known one.
    "SADD": Load([["SADD", "set", RANDOM + RANDOM]]),
    "XADD": Load([["XADD", "stream", "*", "field", VALUE]]),
    "ZADD": Load([ZADD]),
    "ZADD, pipelines of 16": Load([ZADD], pipeline=16),
    "A script with two writes": Load([SCRIPT]),
    "GET": Load([["GET", KEY]], writes=False),
    "GET, pipelines of 16": Load([["GET", KEY]], pipeline=16, writes=False),
    "HGET": Load([["HGET", "hash", FIELD]], writes=False),
    "LRANGE of 100": Load([["LRANGE", "list", 0, 99]], writes=False),
}
# Kvrocks would sync each command of a pipeline separately, and would not write a field that keeps its value.
KVROCKS_LOADS = ["SET, 1 client", "SET", "LPUSH", "SADD", "ZADD", "A script with two writes", "GET", "HGET"]
ETCD_LOADS = ["SET, 1 client", "SET", "GET"]


def fill(side: Side, keys: int) -> None:
    numbers = [f"{number:012}" for number in range(keys)]
    commands = in_chunks(["MSET"], ([f"key:{it}", VALUE] for it in numbers))
    commands += in_chunks(["HSET", "hash"], ([f"field:{it}", VALUE] for it in numbers))
    commands += in_chunks(["ZADD", "sorted"], ([it, f"field:{it}"] for it in numbers))
    commands += [["LPUSH", "list", *[VALUE] * 100], ["SCRIPT", "LOAD", TWO_CALLS]]
    with closing(Client(side.address)) as client:
        client.run(commands, pipeline=4)


def compare(measured: dict[str, dict[str, Series]], other: str, title: str, notes: str) -> Findings:
    rows, ratios = [], {}
    for name, series in measured.items():
        if other in series:
            ours, theirs = series[ARAKOON], series[other]
            ratios[name] = ours.rate() / theirs.rate()
            singles = [our.rate() / their.rate() for our, their in zip(ours.turns, theirs.turns, strict=True)]
            ratio = f"{ratios[name]:.2f} ({min(singles):.2f} to {max(singles):.2f})"
            times = rounded(ours.total_us()), rounded(theirs.total_us())
            rows.append([name, rounded(ours.rate()), rounded(theirs.rate()), ratio, *times])
    product = other if other in (ETCD, KVROCKS) else "Redis"
    headings = ["Load", "Arakoon /s", f"{product} /s", "Ratio (single turns)", "Arakoon µs", f"{product} µs"]
    notes += " A load has 50 clients unless stated. The µs are the processor time of all servers for one command."
    return Findings([Table(title, headings, rows, notes)], {other: ratios})


def beside_redis(setting: Setting, schedule: Schedule, cleanup: ExitStack) -> Findings:
    three, one = sides.three_redis(setting, cleanup), sides.one_redis(setting, cleanup)
    [ours] = sides.three_nodes(setting, cleanup)
    for side in (ours, three, one):
        fill(side, KEYS)
    # A lone client's WAITAOF waits for a timer and not for the disks, so it would say nothing about Redis' speed.
    measured = in_turns(
        schedule, {name: (it.run, [three, ours, one] if it.clients > 1 else [ours, one]) for name, it in LOADS.items()}
    )
    notes = schedule.describe()
    equal = compare(measured, THREE_REDIS, f"Beside three servers of Redis {three.version} with WAITAOF", notes)
    single = compare(measured, ONE_REDIS, f"Beside one Redis {one.version} that syncs every write", notes)
    return Findings(equal.tables + single.tables, equal.ratios | single.ratios)


def beside_kvrocks(setting: Setting, schedule: Schedule, cleanup: ExitStack) -> Findings:
    kvrocks, [ours] = sides.one_kvrocks(setting, cleanup), sides.three_nodes(setting, cleanup)
    for side in (ours, kvrocks):
        fill(side, KEYS)
    measured = in_turns(schedule, {name: (LOADS[name].run, [kvrocks, ours]) for name in KVROCKS_LOADS})
    title = f"Beside one Kvrocks {kvrocks.version} that syncs every write"
    return compare(measured, KVROCKS, title, schedule.describe())


def etcd_load(etcd: Side, work: str, clients: int, seconds: int) -> int:
    """Returns the number of completed requests."""
    command = [build_crate("speed/etcd-load"), etcd.address, work, clients, ETCD_KEYS, VALUE_BYTES, seconds, 0]
    return int(json.loads(execute([str(word) for word in command]))["count"])


def beside_etcd(setting: Setting, schedule: Schedule, cleanup: ExitStack) -> Findings:
    # etcd-load takes whole seconds.
    schedule.turn_seconds = max(1, round(schedule.turn_seconds))

    def run(load: Load, side: Side, seconds: float) -> tuple[int, float]:
        if side.name != ETCD:
            return replace(load, keys=ETCD_KEYS).run(side, seconds)
        seconds = max(1, round(seconds))
        return etcd_load(side, "put" if load.writes else "get", load.clients, seconds), seconds

    etcd, [ours] = sides.three_etcd(setting, cleanup), sides.three_nodes(setting, cleanup)
    fill(ours, ETCD_KEYS)
    etcd_load(etcd, "fill", clients=200, seconds=1)
    measured = in_turns(schedule, {name: (partial(run, LOADS[name]), [etcd, ours]) for name in ETCD_LOADS})
    notes = f"etcd gets puts and linearizable gets. Both sides use {ETCD_KEYS:,} keys. {schedule.describe()}"
    return compare(measured, ETCD, f"Beside three nodes of etcd {etcd.version}", notes)
