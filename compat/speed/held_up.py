"""What one large command costs the others, and what clients cost that only wait."""

import resource
import selectors
import statistics
import threading
import time

from speed.by_size import LARGE, elements_of, fill
from speed.processes import cpu_seconds, settle
from speed.servers import Redis, stop_all
from speed.wire import command, connect, once, reply_to

KEYS_AT_ONCE = 100_000
SUBSCRIBERS, MESSAGES = 10_000, 200
WAITING, WAITING_S = 1000, 5
# At most, for others: DEL and MSET of many keys, and what is done to a large hash as a whole.
MANY_KEYS_MS, LARGE_HASH_MS = 100, 10


class Others:
    """A client that sets keys without a pause, and notes how long the slowest took."""

    def __init__(self, address):
        self.connection, self.ended, self.longest_s = connect(address), threading.Event(), 0
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def run(self):
        with self.connection:
            while not self.ended.is_set():
                began = time.monotonic()
                once(self.connection, "set", "other", "x" * 100)
                self.longest_s = max(self.longest_s, time.monotonic() - began)

    def stop(self):
        """The longest, in ms."""
        self.ended.set()
        self.thread.join()
        return self.longest_s * 1000


def longest_ms(address, commands):
    """For others, while each of these is done."""
    # Encoded beforehand: the other client's thread would wait for the interpreter meanwhile.
    requests = [(words[0], command(*words)) for words in commands]
    with connect(address) as connection:
        others = Others(address)
        time.sleep(0.2)
        for name, request in requests:
            connection.sendall(request)
            reply_to(connection, name)
        return others.stop()


def by_large_commands(setting, say):
    directory = setting.directory / "held-up"
    directory.mkdir()
    servers, rows = [], []
    try:
        servers += [Redis(directory / "redis")]
        servers += [setting.arakoon(cache="default")]
        pairs = [it for number in range(KEYS_AT_ONCE) for it in (f"many:{number}", "x" * 100)]
        for server in servers:
            with connect(server.address()) as connection:
                fill(connection, LARGE, elements_of("hash", "kept hash"))
        copied = [["copy", "kept hash", "hash", "replace"]]
        cases = {
            f"MSET of {KEYS_AT_ONCE:,} keys": ([], [["mset", *pairs]], MANY_KEYS_MS),
            f"DEL of {KEYS_AT_ONCE:,} keys": ([["mset", *pairs]], [["del", *pairs[::2]]], MANY_KEYS_MS),
            "RENAME, EXPIRE, SET over a hash of a million fields": (
                copied, [["rename", "hash", "other hash"], ["expire", "other hash", 1000], ["set", "other hash", 1]],
                LARGE_HASH_MS),
            "DEL of a hash of a million fields": (copied, [["del", "hash"]], LARGE_HASH_MS),
        }
        for name, (before, commands, most_ms) in cases.items():
            seen = {server.name: [] for server in servers}
            for _ in range(setting.repetitions):
                for server in servers:
                    with connect(server.address()) as connection:
                        for words in before:
                            once(connection, *words)
                    settle([pid for it in servers for pids in it.parts().values() for pid in pids], 30)
                    seen[server.name].append(longest_ms(server.address(), commands))
            theirs, ours = (statistics.median(seen[server.name]) for server in servers)
            say(f"{name}: others waited {theirs:.0f} ms in Redis, {ours:.0f} ms in Arakoon")
            rows.append([name, f"{theirs:.0f}", f"{ours:.0f}", f"{most_ms}, or as Redis",
                         "pass" if ours <= max(most_ms, theirs) else "MISS"])
        return {
            "title": "How long others wait for one large command", "headings": ["Command", "Redis ms", "Arakoon ms", "At most", ""],
            "rows": rows, "notes": f"The slowest SET of another client meanwhile; medians of {setting.repetitions}.",
        }
    finally:
        stop_all(servers, directory)


def by_waiting_clients(setting, say):
    """Subscribers of one channel beside Redis, and clients that wait for an element."""
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    directory = setting.directory / "waiting"
    directory.mkdir()
    servers, rates = [], []
    try:
        servers += [Redis(directory / "redis")]
        servers += [setting.arakoon()]
        for server in servers:
            rates.append(messages_per_second(server.address()))
            say(f"{server.name}: {rates[-1]:.1f} messages a second to {SUBSCRIBERS:,} subscribers")
        with_waiting = cpu_of_waiting(servers[1])
        rows = [
            [f"Messages a second to {SUBSCRIBERS:,} subscribers", *(f"{it:,.1f}" for it in rates),
             f"{rates[1] / rates[0]:.2f}"],
            [f"{WAITING} clients in BLPOP: processors in use", "", f"{with_waiting:.3f}", ""],
        ]
        return {"title": "Clients that wait", "headings": ["What", "Redis", "Arakoon", "Ratio"], "rows": rows,
                "notes": "Messages of 100 bytes, at the master, all received."}
    finally:
        stop_all(servers, directory)


def messages_per_second(address):
    """Until the last subscriber has the last message."""
    selector, connections = selectors.DefaultSelector(), []
    try:
        for _ in range(SUBSCRIBERS):
            connection = connect(address)
            once(connection, "subscribe", "channel", lines=6)
            connection.setblocking(False)
            selector.register(connection, selectors.EVENT_READ)
            connections.append(connection)
        payload = "x" * 100
        message = command("message", "channel", payload)
        left = len(message) * MESSAGES * SUBSCRIBERS
        publisher = connect(address)
        began = time.monotonic()
        sender = threading.Thread(target=lambda: [once(publisher, "publish", "channel", payload) for _ in range(MESSAGES)])
        sender.start()
        while left > 0:
            ready = selector.select(timeout=60)
            if not ready:
                raise SystemExit("messages are missing")
            for key, _ in ready:
                received = len(key.fileobj.recv(1 << 20))
                if received == 0:
                    raise SystemExit("a subscriber was closed")
                left -= received
        seconds = time.monotonic() - began
        sender.join()
        publisher.close()
        return MESSAGES / seconds
    finally:
        for connection in connections:
            connection.close()


def cpu_of_waiting(cluster):
    """Of the master, as a part of one processor."""
    connections = [connect(cluster.address()) for _ in range(WAITING)]
    try:
        for connection in connections:
            connection.sendall(command("blpop", "nothing", 0))
        pids = cluster.parts()["master"]
        settle(pids, 10)
        before = cpu_seconds(pids)
        time.sleep(WAITING_S)
        return (cpu_seconds(pids) - before) / WAITING_S
    finally:
        for connection in connections:
            connection.close()
