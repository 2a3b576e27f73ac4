"""A plain client behind HAProxy, with the configuration of compat/clients/settings.md and this cluster's addresses."""

import os
import re
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "python"))
from protocol import MASTER, NODES, feature, same, write_through_a_failover


class Client:
    """One connection at a time; after an error the next command makes another."""

    def __init__(self, port):
        self.port, self.link = port, None

    def ask(self, *words):
        try:
            if not self.link:
                self.link = socket.create_connection(("127.0.0.1", self.port), 5)
                self.replies = self.link.makefile("rb")
            parts = b"".join(b"$%d\r\n%s\r\n" % (len(word), word.encode()) for word in words)
            self.link.sendall(b"*%d\r\n" % len(words) + parts)
            line = self.replies.readline()
            if not line:
                raise ConnectionError("closed")
            return self.replies.read(int(line[1:]) + 2)[:-2] if line[:1] == b"$" else self.checked(line)
        except OSError:
            self.link = None
            raise

    def checked(self, line):
        if line[:1] == b"-":
            raise RuntimeError(line.decode().strip())
        return line[1:].strip()


def configuration(port):
    """The documented one for this cluster."""
    text = Path(__file__).with_suffix(".cfg").read_text().replace("bind :6379", f"bind 127.0.0.1:{port}")
    for number, (host, own) in enumerate(NODES, 1):
        text, count = re.subn(rf"server n{number} \S+", f"server n{number} {host}:{own}", text)
        same(count, 1)
    return text


def free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


def arrives(client):
    """It takes some checks until HAProxy knows the master; before, every node is as good."""
    deadline = time.monotonic() + 10
    while True:
        try:
            info = client.ask("INFO", "server").decode()
            return same(f"tcp_port:{MASTER[1]}\r\n" in info, True)
        except (OSError, AssertionError):
            if time.monotonic() > deadline:
                raise
            client.link = None
            time.sleep(0.02)


port = free_port()
with tempfile.NamedTemporaryFile("w", suffix=".cfg") as file:
    file.write(configuration(port))
    file.flush()
    process = subprocess.Popen(["haproxy", "-q", "-db", "-f", file.name])
    try:
        client = Client(port)
        feature("arrives at the master", lambda: arrives(client))
        write_through_a_failover(lambda key, token: client.ask("APPEND", key, token),
                                 lambda key: client.ask("GET", key), "haproxy:failover")
    finally:
        process.terminate()
        process.wait()
