"""Clients that use a Service as an application without retries would."""

import socket
import ssl
import threading
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from lib.machines import STEP_SECONDS_MAX, Failure, eventually, expect

PAUSE_SECONDS = 0.2


@dataclass
class Target:
    """How to reach a release."""

    host: str
    password: str
    # The text of ca.crt, if the Service needs TLS.
    authority: str | None = None

    def call(self, command: str) -> str:
        with Connection(self) as connection:
            return connection.call(command)


class Connection:
    """A connection that is logged in."""

    def __init__(self, target: Target) -> None:
        self.socket = socket.create_connection((target.host, 6379), STEP_SECONDS_MAX)
        if target.authority:
            context = ssl.create_default_context(cadata=target.authority)
            self.socket = context.wrap_socket(self.socket, server_hostname=target.host)
        self.replies = self.socket.makefile(newline="\r\n")
        self.call(f"AUTH {target.password}")

    def __enter__(self) -> "Connection":
        return self

    def __exit__(self, *_: object) -> None:
        self.replies.close()
        self.socket.close()

    def call(self, command: str) -> str:
        """Returns a reply that is no list, as text. A missing key gives an empty text."""
        self.socket.sendall(f"{command}\r\n".encode())
        if not (line := self.replies.readline().strip()):
            raise ConnectionError("the connection was closed")
        expect(line[0] != "-", f"{command.split()[0]} got {line}")
        if line[0] == "$":
            return "" if line == "$-1" else self.replies.readline().strip()
        return line[1:]


class Counters:
    """One client counts on a single connection, and another connects for each request. Each checks every reply."""

    def __init__(self, target: Target, pause_seconds: float = PAUSE_SECONDS) -> None:
        self.target, self.pause_seconds = target, pause_seconds
        self.counts = {key: int(target.call(f"GET {key}") or 0) for key in ["steady", "fresh"]}
        self.problem: str | None = None
        # While this is set, a proxy may close a connection, but not with a request that it has run.
        self.may_reconnect = False
        self.reconnections = 0
        self.stopping = threading.Event()
        self.connection = Connection(target)
        calls = {"steady": self.call_on_connection, "fresh": target.call}
        self.threads = [threading.Thread(target=partial(self.count, *it), daemon=True) for it in calls.items()]
        for thread in self.threads:
            thread.start()

    def __enter__(self) -> "Counters":
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        try:
            if not failure:
                self.check()
        finally:
            self.stopping.set()
        for thread in self.threads:
            thread.join()
        self.connection.__exit__()
        for key, count in self.counts.items() if not failure else []:
            expect(not self.problem and self.target.call(f"GET {key}") == str(count), f"{key} is not {count}")

    def call_on_connection(self, command: str) -> str:
        try:
            return self.connection.call(command)
        except ConnectionError:
            if not self.may_reconnect:
                raise
            self.connection, self.reconnections = Connection(self.target), self.reconnections + 1
            return self.connection.call(command)

    def count(self, key: str, call: Callable[[str], str]) -> None:
        try:
            while not self.stopping.wait(self.pause_seconds):
                reply = call(f"INCR {key}")
                expect(reply == str(self.counts[key] + 1), f"{self.counts[key]} was followed by {reply}")
                self.counts[key] += 1
        except (Failure, OSError) as error:
            self.problem = f"the client `{key}` has failed: {error}"

    def check(self) -> None:
        """Waits until both clients have counted on."""
        before = dict(self.counts)
        eventually("the clients count", lambda: self.problem or all(self.counts[it] > before[it] for it in before))
        expect(not self.problem, str(self.problem))
