"""Imitates how StackExchange.Redis follows a master through the Sentinel ports. The library itself needs .NET.

The library keeps a connection to every node that it has heard of. It asks for a node's role when it connects, and then
only once a minute. It writes only to a node that it takes for the master, whatever the Sentinels say, and so relies on
a promoted replica closing its connections.
"""

import contextlib
import os
import select
import socket
import time

from protocol import NAME, NODES, feature, same, write_through_a_failover  # type: ignore[import-not-found]

Address = tuple[str, int]
Reply = str | list["Reply"] | None

ROLE_CHECK_SECONDS = 60


class Connection:
    def __init__(self, address: Address) -> None:
        self.socket = socket.create_connection(address, 5)
        self.file = self.socket.makefile("rb")

    def call(self, *words: str) -> Reply:
        self.socket.sendall(" ".join(words).encode() + b"\r\n")
        return self.read()

    def read(self) -> Reply:
        line = self.file.readline().decode()
        kind, rest = line[:1], line[1:-2]
        if kind in {"", "-"}:
            raise ConnectionError(rest or "closed")
        if rest == "-1":
            return None
        if kind == "$":
            return self.file.read(int(rest) + 2)[:-2].decode()
        return [self.read() for _ in range(int(rest))] if kind == "*" else rest

    def has_input(self) -> bool:
        return bool(select.select([self.socket], [], [], 0)[0])


class Node(Connection):
    def __init__(self, address: Address) -> None:
        super().__init__(address)
        self.is_master = "role:master" in str(self.call("INFO", "replication"))
        self.checked_at = time.monotonic()

    def is_outdated(self) -> bool:
        """A connection without a pending request has input only if it was closed."""
        return self.has_input() or time.monotonic() > self.checked_at + ROLE_CHECK_SECONDS


class Multiplexer:
    def __init__(self, sentinels: list[Address]) -> None:
        self.sentinels = sentinels
        self.nodes: dict[Address, Node] = {}

    def named_master(self) -> Address:
        for address in self.sentinels:
            with contextlib.suppress(OSError):
                sentinel = Connection(address)
                same("redis_mode:sentinel" in str(sentinel.call("INFO", "server")), True)
                reply = sentinel.call("SENTINEL", "get-master-addr-by-name", NAME)
                if isinstance(reply, list):
                    return str(reply[0]), int(str(reply[1]))
        raise ConnectionError("no Sentinel names a master")

    def reconnect(self) -> None:
        """After a few failovers, the library has heard of all nodes."""
        self.nodes = {address: node for address, node in self.nodes.items() if not node.is_outdated()}
        for address in set(NODES) - set(self.nodes):
            with contextlib.suppress(OSError):
                self.nodes[address] = Node(address)

    def call(self, *words: str) -> Reply:
        self.reconnect()
        master = next((node for node in self.nodes.values() if node.is_master), None)
        if master is None:
            raise ConnectionError("no connection is to a master")
        return master.call(*words)


def course() -> None:
    sentinels = [address.rsplit(":", 1) for address in os.environ["ARAKOON_SENTINELS"].split(",")]
    multiplexer = Multiplexer([(host, int(port)) for host, port in sentinels])

    def agrees_with_the_sentinels() -> None:
        multiplexer.reconnect()
        masters = [address for address, node in multiplexer.nodes.items() if node.is_master]
        same(masters, [multiplexer.named_master()])

    def append(key: str, token: str) -> None:
        multiplexer.call("APPEND", key, token)
        time.sleep(0.002)

    feature("finds the master", agrees_with_the_sentinels)
    write_through_a_failover(append, lambda key: str(multiplexer.call("GET", key)).encode(), "stackexchange")
    feature("finds the master after a failover", agrees_with_the_sentinels)
