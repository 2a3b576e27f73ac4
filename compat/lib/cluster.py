"""What a cluster of real nodes needs: its programs, free loopback ports, and a way to ask a node."""

import functools
import os
import random
import socket
import subprocess
from collections import deque
from pathlib import Path

PROJECT = Path(__file__).resolve().parents[2]
CLUSTER_ID = "compat"
PORTS = range(10_000, 31_000)
PICKED_PORTS: set[int] = set()
# The UDP port with the same number keeps other suites from picking a port while no server is bound to it, as in
# tests/support/machine.rs. Only the latest are held, so that a long run stays within its limit on open files.
PORT_CLAIMS: deque[socket.socket] = deque(maxlen=256)


def build(profile="release"):
    """The program under test: ARAKOON_PROGRAM, or one that is built now; `dist` is what packages have."""
    if "ARAKOON_PROGRAM" in os.environ:
        return Path(os.environ["ARAKOON_PROGRAM"])
    subprocess.run(["cargo", "build", "--profile", profile, "--locked", "--bin", "arakoon"], cwd=PROJECT, check=True)
    return target_directory() / ("debug" if profile == "dev" else profile) / "arakoon"


@functools.cache
def build_crate(crate: str) -> Path:
    """Builds a crate below `compat/`, and returns its program."""
    project = PROJECT / "compat" / crate
    target: Path = target_directory() / project.name
    command = ["cargo", "build", "--release", "--locked", "--quiet", "--target-dir", str(target)]
    subprocess.run(command, cwd=project, check=True)
    return target / "release" / project.name


def target_directory():
    """Where Cargo builds."""
    return PROJECT / os.environ.get("CARGO_TARGET_DIR", "target")


def free_ports(count):
    """None is returned twice. All are below the ephemeral range, so no outgoing connection takes one."""
    ports = []
    for port in random.Random().sample(PORTS, 1000):
        if len(ports) < count and port not in PICKED_PORTS and claim_port(port):
            PICKED_PORTS.add(port)
            ports.append(port)
    if len(ports) < count:
        raise SystemExit(f"cannot find {count} free ports")
    return ports


def claim_port(port: int) -> bool:
    """Keeps a port from the other suites. Returns false if it is not free."""
    with socket.socket(type=socket.SOCK_DGRAM) as claim, socket.socket() as probe:
        # A process that another thread has just forked keeps a copy of the probe, which must not block the server.
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            claim.bind(("127.0.0.1", port))
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
        PORT_CLAIMS.append(claim.dup())
    return True


def ask(address, *words, timeout=2.0, secure=lambda connection: connection):
    """One command; the reply's first line, or all of a bulk string. None: no answer."""
    host, port = address.rsplit(":", 1)
    request = b"*%d\r\n" % len(words)
    for word in words:
        word = word.encode()
        request += b"$%d\r\n%s\r\n" % (len(word), word)
    try:
        with socket.create_connection((host, int(port)), timeout=timeout) as plain, secure(plain) as connection:
            connection.sendall(request)
            stream = connection.makefile("rb")
            line = stream.readline().rstrip(b"\r\n")
            if line.startswith(b"$") and line != b"$-1":
                return stream.read(int(line[1:])).decode()
            return line.decode()
    except OSError:
        return None
