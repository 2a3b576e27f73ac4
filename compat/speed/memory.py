"""What a million keys and a million elements take, with default settings."""

import statistics
import time

from speed.by_size import LARGE, elements_of, fill
from speed.experiments import all_pids, in_turns, say
from speed.load import VALUE_BYTES, Workload
from speed.processes import resident_bytes
from speed.servers import Redis, stop_all
from speed.wire import connect

# Memory is looked at so long after the load.
AFTER_S = 60
KEYS_MIB_MAX, GET_MIN = 450, 0.8
KINDS = {"keys": "keys", "hash": "fields of a hash", "list": "elements of a list", "set": "members of a set",
         "sorted": "members of a sorted set"}


def of_a_million(setting):
    rows, get = [], 0
    for kind, name in KINDS.items():
        directory, servers = setting.directory / "memory", []
        directory.mkdir()
        try:
            servers += [Redis(directory / "redis")]
            servers += [setting.arakoon(cache="default")]
            for server in servers:
                load(setting, server, kind)
            say(f"a million {name} are loaded; waits {AFTER_S} s")
            time.sleep(AFTER_S)
            rows.append([name])
            for server, root in zip(servers, (directory, servers[1].data(0))):
                rows[-1] += [mib(max(map(resident_bytes, all_pids([server])))), mib(disk_bytes(root))]
            say("  ".join(rows[-1]))
            if kind == "keys":
                get = get_ratio(setting, servers)
        finally:
            stop_all(servers, directory)
    return {
        "title": "Memory and disk",
        "headings": ["A million", "Redis: memory MiB", "disk MiB", "a node: memory MiB", "disk MiB"],
        "rows": rows,
        "notes": f"Values of {VALUE_BYTES} bytes, members of 19. The whole process {AFTER_S} s after the load, of the "
                 f"largest node; wanted for keys: at most {KEYS_MIB_MAX} MiB. A node's disk has log, head and store. "
                 f"GET of the keys with 50 clients has {get:.2f} of Redis' rate; wanted: {GET_MIN}.",
    }


def load(setting, server, kind):
    if kind == "keys":
        setting.bench(LARGE).fill(server.address())
        return
    with connect(server.address()) as connection:
        fill(connection, LARGE, elements_of(kind, "key"))


def get_ratio(setting, servers):
    sides = [(server, setting.bench(LARGE)) for server in servers]
    [row] = in_turns(setting, [Workload("GET, 50 clients", "get", 50)], sides)
    theirs, ours = (statistics.median(it["per_second"] for it in row["servers"][server.name]) for server in servers)
    return ours / theirs


def disk_bytes(root):
    return sum(path.stat().st_blocks * 512 for path in root.rglob("*") if path.is_file())


def mib(size):
    return f"{size / 2**20:,.0f}"
