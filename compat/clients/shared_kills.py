"""Kills the master of one cluster again and again, while several programs use it."""

import random
import re
import signal
import socket
import threading
import time
from collections.abc import Iterable
from typing import Any

from lib.launcher import Cluster

KILLS = 10
# How long the replicas are stopped while the master waits for a message. It is far below the lease.
AIM_S = 0.08
AIMS_MAX = 300


class SharedKills:
    """The kills begin once every program is at work or has ended. For each prefix in `channels`, ten of them hit a
    message on such a channel."""

    def __init__(self, cluster: Cluster, programs: int, channels: Iterable[str]) -> None:
        self.cluster = cluster
        self.channels = list(channels)
        self.misses: set[str] = set()
        self.barrier = threading.Barrier(programs, action=self.kill_masters)

    def wait(self) -> None:
        """Returns after the last kill. Each program's thread must call it exactly once."""
        self.barrier.wait()

    def applied_index(self, seat: int) -> int:
        info = self.cluster.ask(self.cluster.nodes[seat], "INFO", "replication") or ""
        found = re.search(r"master_repl_offset:(\d+)", info)
        return int(found[1]) if found else 0

    def wait_until_applied(self, seat: int) -> None:
        """A restarted node votes while it still replays its log, but cannot serve as the master until it is done."""
        goal, deadline = self.applied_index(self.cluster.master()), time.monotonic() + 120
        while self.applied_index(seat) < goal:
            if time.monotonic() > deadline:
                raise SystemExit("A restarted node has not caught up within 120 s.")
            time.sleep(0.05)

    def signal_replicas(self, master: int, number: signal.Signals) -> None:
        processes: list[Any] = self.cluster.processes
        for seat, process in enumerate(processes):
            if seat != master:
                process.send_signal(number)

    def holds_message(self, master: int, channel: str) -> bool:
        """Returns whether the master takes a message within a moment. It cannot commit it without the replicas."""
        host, port = self.cluster.nodes[master].rsplit(":", 1)
        wanted, seen = f'"publish" "{channel}'.lower().encode(), b""
        deadline = time.monotonic() + AIM_S
        try:
            with socket.create_connection((host, int(port)), timeout=AIM_S) as monitor:
                monitor.sendall(b"MONITOR\r\n")
                while wanted not in seen and time.monotonic() < deadline:
                    seen += monitor.recv(1 << 16).lower()
        except OSError:
            return False
        return wanted in seen

    def kill_with_message_in_flight(self, channel: str) -> int:
        """Kills the master after it has sent a message to the replicas, and before they confirm it. Returns it."""
        for aim in range(AIMS_MAX, 0, -1):
            master: int = self.cluster.master()
            self.signal_replicas(master, signal.SIGSTOP)
            is_hit = self.holds_message(master, channel)
            if is_hit or aim == 1:
                time.sleep(0.02)
                self.cluster.kill(master)
                self.signal_replicas(master, signal.SIGCONT)
                break
            self.signal_replicas(master, signal.SIGCONT)
            time.sleep(random.uniform(0.05, 0.15))
        if not is_hit:
            self.misses.add(channel)
        return master

    def kill_masters(self) -> None:
        for channel in (self.channels or [""]) * KILLS:
            if channel and channel not in self.misses:
                master = self.kill_with_message_in_flight(channel)
            else:
                master = self.cluster.master()
                self.cluster.kill(master)
            self.cluster.master()
            self.cluster.start(master)
            self.cluster.wait_until_whole()
            self.wait_until_applied(master)
            # The programs work for a while, and the next kill meets them at another point.
            time.sleep(random.uniform(0.5, 1))
