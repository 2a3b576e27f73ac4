"""Runs a script on a server, and notes all that its clients can see."""

import contextlib
import socket
import time
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

from lib.launcher import Cluster, slow_syncs
from lib.pipelined import Client, Command, Error, encode
from races.script import DATABASES, KEYS, Request, Script

SYNC_MS = 8
# A held sync looks for the file every 5 ms.
OPENING_SECONDS = 0.006
REPLY_SECONDS_MAX = 5
# Each is an error for the other types.
READS = ["TYPE {}", "GET {}", "LRANGE {} 0 -1", "ZRANGE {} 0 -1 WITHSCORES", "XRANGE {} - +", "XPENDING {} g"]

# The reply of each client by its number, and the content of each key by its name.
Outcome = dict[int | str, Any]


def plain(reply: Any) -> Any:
    """Keeps only the code of an error."""
    if isinstance(reply, Error):
        return "-" + reply.message.split()[0]
    if isinstance(reply, list):
        return [plain(it) for it in reply]
    return reply.decode() if isinstance(reply, bytes) else reply


def last_reply(client: Client, count: int) -> Any:
    try:
        return plain([client.read() for _ in range(count)][-1])
    except (SystemExit, OSError):
        return "(closed)"


class Target:
    """A server whose clients use `address`. `master` is where they block, and the disk hangs while `stall` exists."""

    def __init__(self, address: str, master: str, stall: Path | None = None) -> None:
        self.address, self.stall = address, stall
        self.neighbour, self.administrator = Client(address), Client(master)
        self.readers = ThreadPoolExecutor(32)

    def hold_disk(self, is_held: bool) -> None:
        if self.stall and is_held:
            self.stall.touch()
        elif self.stall:
            self.stall.unlink(missing_ok=True)

    def pass_one_sync(self) -> None:
        if self.stall:
            self.hold_disk(False)
            time.sleep(OPENING_SECONDS)
            self.hold_disk(True)
            time.sleep(SYNC_MS / 1000)

    def contents(self) -> Outcome:
        found: Outcome = {}
        for database in DATABASES:
            self.administrator.call("SELECT", database)
            for key in KEYS:
                replies = self.administrator.send([it.format(key).split() for it in READS])
                found[f"{key} in database {database}"] = plain(
                    [it for it in replies if it and not isinstance(it, Error)]
                )
        return found

    def run(self, script: Script, pause: float = 0) -> Outcome:
        """`pause` is the time that the server gets to take in each request, in seconds."""
        with contextlib.ExitStack() as cleanup:
            run = Run(self, script, pause, cleanup)
            self.administrator.call("FLUSHALL")
            run.one_by_one(script.before)
            self.hold_disk(True)
            cleanup.callback(self.hold_disk, False)
            for request in script.race:
                if request.follows_sync:
                    self.pass_one_sync()
                    time.sleep(pause)
                run.send(request)
            self.hold_disk(False)
            run.settle()
            run.one_by_one(script.after)
            return run.finish() | self.contents()


class Run:
    """The connections of one script."""

    def __init__(self, target: Target, script: Script, pause: float, cleanup: contextlib.ExitStack) -> None:
        self.target, self.pause = target, pause
        self.replies: dict[Request, Future[Any]] = {}
        self.clients: dict[int, Client] = {}
        self.ids: dict[str, int] = {}
        self.is_stuck = False
        # The blocked clients of the previous script must have gone.
        self.settle()
        for request in script.requests():
            self.clients[request.client] = client = Client(target.address)
            cleanup.callback(self.close, client)
            self.ids[f"#{request.client}"] = client.run([["SELECT", request.database], ["CLIENT", "ID"]])[1]

    @staticmethod
    def close(client: Client) -> None:
        # This wakes the thread that reads.
        with contextlib.suppress(OSError):
            client.socket.shutdown(socket.SHUT_RDWR)
        client.close()

    def send(self, request: Request) -> None:
        client = self.clients[request.client]
        commands: list[Command] = [[self.ids.get(word, word) for word in words] for words in request.commands]
        client.socket.sendall(encode(commands))
        self.replies[request] = self.target.readers.submit(last_reply, client, len(commands))
        # Redis has run the request before the second of these. For a node, they only make that likely.
        for _ in range(2):
            self.target.neighbour.call("EXISTS", "unrelated")
        time.sleep(self.pause)

    def unanswered(self) -> list[Request]:
        return [request for request, reply in self.replies.items() if not reply.done()]

    def settle(self) -> None:
        """Waits until each client has its reply or is blocked."""
        deadline = time.monotonic() + REPLY_SECONDS_MAX * (not self.is_stuck)
        while time.monotonic() < deadline:
            if all(it.blocks for it in self.unanswered()):
                blocked = int(self.target.administrator.info("clients", "blocked_clients"))
                if blocked == len(self.unanswered()):
                    return
            time.sleep(0.001)
        self.is_stuck = True

    def one_by_one(self, requests: tuple[Request, ...]) -> None:
        # A node counts a client as blocked while its pop is still in flight, but this write ends after that pop.
        for request in requests:
            self.await_log()
            self.send(request)
            self.settle()

    def await_log(self) -> None:
        if self.target.stall and self.unanswered():
            self.target.administrator.call("INCR", "unrelated")
            self.settle()

    def finish(self) -> Outcome:
        """Unblocks the remaining clients, which get a null."""
        self.await_log()
        time.sleep(self.pause)
        self.target.administrator.run([["CLIENT", "UNBLOCK", self.ids[f"#{it.client}"]] for it in self.unanswered()])
        self.settle()
        return {it.client: reply.result() if reply.done() else "(no reply)" for it, reply in self.replies.items()}


def start_node(cleanup: contextlib.ExitStack, program: Path, directory: Path, has_proxy: bool) -> Target:
    stall = directory / "stall"
    environment = slow_syncs(directory, SYNC_MS) | {"STALL_FILE": str(stall)}
    settings = 'redis_cluster = false\nlog_segment = "8MiB"\n'
    cluster = Cluster(program, directory, lease="10s", settings=settings, size=1, environment=lambda _: environment)
    cleanup.callback(cluster.stop)
    if not has_proxy:
        return Target(cluster.nodes[0], cluster.nodes[0], stall)
    proxy = cluster.start_proxy()
    cleanup.callback(proxy.stop)
    return Target(proxy.address, cluster.nodes[0], stall)
