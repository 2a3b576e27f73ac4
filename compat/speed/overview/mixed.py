"""Measures one connection's pipelines in which other requests stand between the writes."""

from contextlib import ExitStack, closing

from lib.pipelined import Client, Command
from speed.experiments import Setting
from speed.overview import sides
from speed.overview.generator import KEY, SET, VALUE, Load
from speed.overview.sides import ARAKOON, ONE_REDIS, PROXY
from speed.overview.turns import Findings, Schedule, Series, in_turns, rounded
from speed.report import Table, mark

PIPELINE = 100
# The target for the master's processor time for a PUBLISH, as a multiple of Redis'.
PUBLISH_RATIO_MAX = 6
PUBLISH: Command = ["PUBLISH", "news", VALUE]
PUBLISHING_SCRIPT = "redis.call('SET', KEYS[1], ARGV[1]) return redis.call('PUBLISH', 'news', ARGV[1])"
ONLY_PUBLISH = "PUBLISH, no subscriber"
OPERATIONS: dict[str, list[Command]] = {
    "SET": [SET],
    ONLY_PUBLISH: [PUBLISH],
    "SET, PUBLISH": [SET, PUBLISH],
    "MULTI, SET, PUBLISH, EXEC": [["MULTI"], SET, PUBLISH, ["EXEC"]],
    "A script with SET and PUBLISH": [["EVAL", PUBLISHING_SCRIPT, 1, KEY, VALUE]],
    "SET, TIME": [SET, ["TIME"]],
    "SET, WAIT 0 1": [SET, ["WAIT", 0, 1]],
    "LPUSH, BRPOP": [["LPUSH", "list", VALUE], ["BRPOP", "list", 1]],
    "XADD, XREADGROUP BLOCK": [
        ["XADD", "stream", "*", "field", VALUE],
        ["XREADGROUP", "GROUP", "group", "consumer", "COUNT", 1, "BLOCK", 1000, "STREAMS", "stream", ">"],
    ],
}


def publish_table(series: dict[str, Series]) -> Table:
    theirs, rows = series[ONE_REDIS].master_us(), []
    for way, side in (("A node's port", ARAKOON), ("The proxy", PROXY)):
        ours = series[side].master_us()
        ratio = ours / theirs
        rows.append([way, rounded(ours), rounded(theirs), f"{ratio:.1f}", mark(ratio <= PUBLISH_RATIO_MAX)])
    headings = ["Sent to", "Master µs", "Redis µs", "Ratio", f"At most {PUBLISH_RATIO_MAX}"]
    return Table("Processor time for a pipelined PUBLISH without subscribers", headings, rows)


def measure(setting: Setting, schedule: Schedule, cleanup: ExitStack) -> Findings:
    redis = sides.one_redis(setting, cleanup)
    direct, proxy = sides.three_nodes(setting, cleanup, with_proxy=True)
    for side in (redis, direct):
        with closing(Client(side.address)) as client:
            client.call("XGROUP", "CREATE", "stream", "group", "$", "MKSTREAM")
    loads = {name: Load(operation, clients=1, pipeline=PIPELINE) for name, operation in OPERATIONS.items()}
    measured = in_turns(schedule, {name: (load.run, [direct, redis, proxy]) for name, load in loads.items()})
    rows = []
    for name, series in measured.items():
        theirs = series[ONE_REDIS].rate()
        rows.append([name, rounded(theirs)])
        for ours in (series[ARAKOON], series[PROXY]):
            rows[-1] += [rounded(ours.rate()), f"{ours.rate() / theirs:.2f}", f"{ours.log_entries() * PIPELINE:.1f}"]
    table = Table(
        f"One connection's pipelines of {PIPELINE} repetitions, beside one Redis {redis.version}",
        ["Repeated", "Redis /s", "Node's port /s", "Ratio", "Entries", "Proxy /s", "Ratio", "Entries"],
        rows,
        f"{schedule.describe()} They count repetitions, and the log entries are those of one pipeline.",
    )
    return Findings([table, publish_table(measured[ONLY_PUBLISH])])
