"""A cluster of three real nodes on free loopback ports."""

import os
import random
import signal
import socket
import subprocess
import tempfile
import time
from collections import deque
from pathlib import Path

PROJECT = Path(__file__).resolve().parent.parent
CLUSTER_ID = "compat"
PICKED_PORTS: set[int] = set()
# The UDP port with the same number keeps other suites from picking a port while no server is bound to it, as in
# tests/support/machine.rs. Only the latest are held, so that a long run stays within its limit on open files.
PORT_CLAIMS: deque[socket.socket] = deque(maxlen=256)


def build(profile="release"):
    """The program under test: ARAKOON_PROGRAM, or one that is built now; `dist` is what packages have."""
    if "ARAKOON_PROGRAM" in os.environ:
        return Path(os.environ["ARAKOON_PROGRAM"])
    subprocess.run(["cargo", "build", "--profile", profile, "--locked", "--bin", "arakoon"], cwd=PROJECT, check=True)
    return target_directory() / profile / "arakoon"


def target_directory():
    """Where Cargo builds."""
    return PROJECT / os.environ.get("CARGO_TARGET_DIR", "target")


def free_ports(count):
    """None is returned twice. All are below the ephemeral range, so no outgoing connection takes one."""
    ports = []
    for port in random.Random().sample(range(10_000, 31_000), 1000):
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


class Relay:
    """Passes on what comes to its ports, each for one of `targets`, a while later."""

    def __init__(self, delay_us, targets):
        project = PROJECT / "compat" / "relay"
        target = target_directory() / "relay"
        environment = {**os.environ, "CARGO_TARGET_DIR": str(target)}
        build = ["cargo", "build", "--release", "--locked", "--quiet"]
        subprocess.run(build, cwd=project, env=environment, check=True)
        self.ports = free_ports(len(targets))
        ways = [f"{port}={target}" for port, target in zip(self.ports, targets)]
        command = [target / "release" / "relay", str(delay_us), *ways]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE)
        if self.process.stdout.readline() != b"ready\n":
            raise SystemExit("the relay does not start")

    def stop(self):
        self.process.kill()
        self.process.wait()


class Cluster:
    def __init__(self, program, parent=None, lease="1s", engine="sled", cache="64MiB", delay_us=0, settings="",
                 sentinel_ports=False, memory=None, own_proxies=False):
        """`parent`: where its directory is made. A lease of a second is longer than the default:
        machines that run this build and test at once. With `lease=None` the nodes use their default.
        `delay_us`: of the network between the nodes, one way."""
        self.program = program
        self.directory = tempfile.TemporaryDirectory(prefix="arakoon-compat-", dir=parent)
        ports = free_ports(12)
        self.sentinels = [f"127.0.0.1:{port}" for port in ports[6:9] if sentinel_ports]
        self.proxies = [f"127.0.0.1:{port}" for port in ports[9:] if own_proxies]
        self.nodes = [f"127.0.0.1:{port}" for port in ports[:3]]
        self.relay = Relay(delay_us, ports[3:6]) if delay_us else None
        for own in range(3):
            text = f'[cluster]\nid = "{CLUSTER_ID}"\n' + (f'lease = "{lease}"\n' if lease else "") + settings
            for seat in range(3):
                port = self.relay.ports[seat] if self.relay and seat != own else ports[3 + seat]
                text += (
                    f'[[node]]\nname = "n{seat + 1}"\nclient = "{self.nodes[seat]}"\n'
                    f'peer = "127.0.0.1:{port}"\ndir = "n{seat + 1}"\n'
                    f'engine = "{engine}"\n'
                ) + (f'cache = "{cache}"\n' if cache != "default" else "")
                text += f'memory = "{memory}"\n' if memory else ""
                text += f'sentinel = "{self.sentinels[seat]}"\n' if sentinel_ports else ""
                text += f'proxy = "{self.proxies[seat]}"\n' if own_proxies else ""
            self.config(own).write_text(text)
        self.processes = [None] * 3
        for seat in range(3):
            self.start(seat)
        self.wait_until_whole()

    def ask(self, address, *words):
        return ask(address, *words)

    def start(self, seat):
        log = open(Path(self.directory.name) / f"n{seat + 1}.log", "ab")
        command = [self.program, "serve", "--config", self.config(seat), "--node", f"n{seat + 1}"]
        command += ["--exit-with-parent", str(os.getpid())]
        self.processes[seat] = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        log.close()

    def config(self, seat):
        """Each node's own: with a relay it is the others that are reached through it."""
        return Path(self.directory.name) / f"n{seat + 1}.toml"

    def data(self, seat):
        """Where a node keeps everything."""
        return Path(self.directory.name) / f"n{seat + 1}"

    def kill(self, seat):
        """kill -9 of exactly that process."""
        process, self.processes[seat] = self.processes[seat], None
        process.send_signal(signal.SIGKILL)
        process.wait()

    def master(self, seconds_max=30):
        """Its seat, once there is one with a quorum."""
        deadline = time.monotonic() + seconds_max
        while time.monotonic() < deadline:
            for seat, address in enumerate(self.nodes):
                if self.processes[seat] and self.ask(address, "AK.PROGRESS") == ":1":
                    return seat
            time.sleep(0.01)
        raise SystemExit(f"no master within {seconds_max} s")

    def wait_until_whole(self, seconds_max=60):
        """All nodes run and vote, and know the master and the cluster's identity."""
        deadline = time.monotonic() + seconds_max
        while time.monotonic() < deadline:
            info = self.ask(self.nodes[self.master(seconds_max)], "INFO", "arakoon") or ""
            followers = [line for line in info.splitlines() if line.startswith("follower_")]
            all_vote = len(followers) == 2 and all("votes=1" in it and "behind=0" in it for it in followers)
            if all_vote and all(self.is_ready(seat) for seat in range(3)):
                return
            time.sleep(0.02)
        raise SystemExit(f"the cluster is not whole within {seconds_max} s")

    def is_ready(self, seat: int) -> bool:
        """The master counts a node's vote even while that node restarts, so the node itself must be asked."""
        lines = (self.ask(self.nodes[seat], "INFO", "arakoon") or "").splitlines()
        fields = dict(line.split(":", 1) for line in lines if ":" in line)
        # The first release reports no identity.
        knows_cluster = bool(fields.get("master_address")) and fields.get("cluster_identity") != ""
        return knows_cluster and (not self.sentinels or ask(self.sentinels[seat], "PING") is not None)

    def logs(self):
        for seat in range(3):
            path = Path(self.directory.name) / f"n{seat + 1}.log"
            yield f"n{seat + 1}", path.read_text(errors="replace").splitlines()[-20:]

    def stop(self):
        for seat, process in enumerate(self.processes):
            if process:
                self.kill(seat)
        if self.relay:
            self.relay.stop()
        self.directory.cleanup()
