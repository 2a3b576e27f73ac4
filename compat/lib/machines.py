"""Simulates machines and containers with Linux namespaces, for `compat/deploy/packages`.

Each machine has its own address, and its own overlays on /etc, /usr and /var, so that nothing it installs reaches the
real machine. All of them live inside one set of namespaces without a route to the outside, and end with it.
"""

import os
import socket
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

# How long each step may take. It is generous, because other tests may be using the processors.
STEP_SECONDS_MAX = int(os.environ.get("ARAKOON_STEP_SECONDS", "90"))
COMMAND_SECONDS_MAX = max(600, STEP_SECONDS_MAX)
# The address of this process on the machines' network, at which it also serves DNS.
GATEWAY = "10.0.255.254"
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
NAMESPACES = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]

BOOT = """
for dir in etc usr var; do
    mkdir -p "$0/$dir" "$0/$dir.work"
    mount -t overlay overlay -o "lowerdir=/$dir,upperdir=$0/$dir,workdir=$0/$dir.work" "/$dir"
done
mount -t tmpfs tmpfs /run
echo booted
exec sleep infinity
"""
# Makes everything read-only except the directory $0, and runs the other arguments.
READ_ONLY = """
mount --rbind "$0" "$0"
for dir in / /etc /usr /var /run; do mount -o remount,bind,ro "$dir"; done
cd "$0"
exec "$@"
"""


class Failure(Exception):
    """A check has failed."""


def expect(condition: object, problem: str) -> None:
    if not condition:
        raise Failure(problem)


def run(*command: str | Path, stdin: str = "", environment: Mapping[str, str] | None = None) -> str:
    """Runs a command that must succeed, and returns its output."""
    result = subprocess.run(
        command, input=stdin, env=environment, capture_output=True, text=True, timeout=COMMAND_SECONDS_MAX
    )
    words = " ".join(map(str, command))
    expect(result.returncode == 0, f"{words} exits with {result.returncode}:\n{result.stdout}{result.stderr}")
    return result.stdout


def eventually(what: str, condition: Callable[[], object], pause_seconds: float = 0.1) -> None:
    """Polls until `condition` returns a true value. An error counts as false."""
    deadline = time.monotonic() + STEP_SECONDS_MAX
    last: object = None
    while time.monotonic() < deadline:
        try:
            if last := condition():
                return
        except (Failure, OSError) as error:
            last = error
        time.sleep(pause_seconds)
    raise Failure(f"timed out waiting until {what}; the last result was: {last}")


def restart_in_namespaces(*arguments: str) -> int:
    """Runs this script again in new namespaces, and returns its exit code."""
    return subprocess.run([*NAMESPACES, sys.executable, sys.argv[0], *arguments], check=False).returncode


class Network:
    """The bridge between the machines, and their DNS server. It must be created inside the namespaces."""

    def __init__(self, scratch: Path) -> None:
        expect(os.getpid() == 1, "the network must not be created outside its namespaces")
        self.scratch = scratch
        # Maps host names to addresses.
        self.names: dict[str, str] = {}
        run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", scratch)
        # Without a hardware address of its own, a bridge changes it as machines come and go.
        bridge = f"link add lan address 02:00:00:00:00:01 type bridge\naddress add {GATEWAY}/16 dev lan\n"
        run("ip", "-batch", "-", stdin=f"link set lo up\n{bridge}link set lan up\n")
        self.dns = socket.socket(type=socket.SOCK_DGRAM)
        self.dns.bind((GATEWAY, 53))
        threading.Thread(target=self.serve_names, daemon=True).start()

    def serve_names(self) -> None:
        """Answers queries for IPv4 addresses (RFC 1035, section 4.1)."""
        while True:
            query, client = self.dns.recvfrom(512)
            labels, at = [], 12
            while length := query[at]:
                labels.append(query[at + 1 : at + 1 + length].decode())
                at += 1 + length
            address = self.names.get(".".join(labels).lower())
            answer = b""
            if address and query[at + 1 : at + 3] == b"\0\1":
                answer = struct.pack("!HHHIH", 0xC00C, 1, 1, 1, 4) + socket.inet_aton(address)
            no_such_name = 0 if address else 3
            header = query[:2] + struct.pack("!HHHHH", 0x8580 | no_such_name, 1, bool(answer), 0, 0)
            self.dns.sendto(header + query[12 : at + 5] + answer, client)


class Machine:
    """A machine at an address in 10.0.0.0/16."""

    def __init__(self, network: Network, address: str) -> None:
        self.address = address
        self.directory = network.scratch / address
        self.directory.mkdir()
        self.log = self.directory / "log"
        boot = ["unshare", "--mount", "--net", "sh", "-ec", BOOT, str(self.directory)]
        self.holder = subprocess.Popen(boot, stdout=subprocess.PIPE)
        expect(self.holder.stdout and self.holder.stdout.readline(), f"{address} cannot mount its overlays")
        self.enter = ["nsenter", "--target", str(self.holder.pid), "--mount", "--net"]
        link = f"v{address}"
        add = f"link add {link} type veth peer name eth0 netns {self.holder.pid}\nlink set {link} master lan up\n"
        run("ip", "-batch", "-", stdin=add)
        self.run("ip", "-batch", "-", stdin=f"link set lo up\naddress add {address}/16 dev eth0\nlink set eth0 up\n")
        self.write("/etc/hosts", "127.0.0.1 localhost\n")
        self.write("/etc/resolv.conf", f"nameserver {GATEWAY}\n")

    def run(self, *command: str | Path, stdin: str = "") -> str:
        """Runs a command as root, and returns its output."""
        return run(*self.enter, *command, stdin=stdin, environment={"PATH": PATH})

    def shell(self, script: str) -> str:
        return self.run("bash", "-eo", "pipefail", "-c", script)

    def write(self, path: str, text: str, mode: str = "644") -> None:
        script = 'mkdir -p "${0%/*}"; rm -f "$0"; cat >"$0"; chmod "$1" "$0"'
        self.run("sh", "-ec", script, path, mode, stdin=text)

    def start(
        self, command: Sequence[str], user: str, group: str, writable: str, environment: Mapping[str, str]
    ) -> subprocess.Popen[bytes]:
        """Starts a program without privileges, in the only directory that it can write to."""
        confine = ["unshare", "--mount", "sh", "-ec", READ_ONLY, writable]
        drop = ["setpriv", "--reuid", user, "--regid", group, "--clear-groups", "--no-new-privs"]
        with self.log.open("ab") as log:
            return subprocess.Popen(
                [*self.enter, *confine, *drop, *command],
                env={"PATH": PATH, **environment},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def remove(self) -> None:
        """Takes the machine off the network. Its programs must have ended."""
        self.holder.kill()
        self.holder.wait()
