"""Boots the Debian guest, and runs scripts in it.

The guest is on the network of `machines.Network`, which has no route to the outside. It ends with the namespaces of
that network, and the changes to its disk are discarded.
"""

import contextlib
import re
import shlex
import socket
import subprocess
import textwrap
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from deploy.containers import PROJECT
from deploy.guests import debian, qemu
from lib.machines import STEP_SECONDS_MAX, Failure, Network, eventually, expect, run

# The pause between polls, and between the requests of a client. A busy guest sees about a tenth of it.
PAUSE_SECONDS = 3
BEGAN = time.monotonic()


def passed(what: str) -> None:
    print(f"    {what} ({time.monotonic() - BEGAN:.0f} s)", flush=True)


def from_manual(page: str, words: str, commit: str = "") -> str:
    """Returns the one code block with these words in a page of docs/operate, optionally as of a commit."""
    path = f"docs/operate/{page}"
    text = run("git", "-C", PROJECT, "show", f"{commit}:{path}") if commit else (PROJECT / path).read_text()
    blocks = re.findall(r"^```\w*\n((?s:.*?))^```|^\n((?: {4}.*\n)+)", text, re.MULTILINE)
    found = [textwrap.dedent(block) for block in map("".join, blocks) if words in block]
    expect(len(found) == 1, f"{page} has {len(found)} code blocks with `{words}`")
    return found[0]


def wait_until(what: str, condition: Callable[[], object]) -> None:
    eventually(what, condition, PAUSE_SECONDS)


class Shell:
    """Root's shell on the guest, or on a machine within it."""

    def __init__(self, address: str) -> None:
        self.address = address
        # Lines that precede each script.
        self.profile = ""

    def sh(self, script: str) -> str:
        """Runs a script that must succeed, without input, and returns its output and errors."""
        quoted, received = shlex.quote(f"set -eo pipefail\n{self.profile}\n{script}"), b""
        deadline = time.monotonic() + STEP_SECONDS_MAX
        with socket.create_connection((self.address, debian.SHELL_PORT), 60) as link, contextlib.suppress(TimeoutError):
            link.sendall(f"(eval {quoted}) </dev/null 2>&1; printf '[exit %s]' $?; exit\n".encode())
            link.settimeout(STEP_SECONDS_MAX)
            while time.monotonic() < deadline and (data := link.recv(65536)):
                received += data
        output = received.decode(errors="replace")
        expect(output.endswith("[exit 0]"), f"on {self.address}, this fails or hangs:\n{script}\n{output[-4000:]}")
        return output.removesuffix("[exit 0]").strip()

    def until(self, script: str) -> None:
        wait_until(f"`{script}` succeeds", lambda: self.sh(script) is not None)

    def write(self, path: str, text: str) -> None:
        self.sh(f"mkdir -p {Path(path).parent}; printf %s {shlex.quote(text)} >{path}")

    def reboot(self) -> None:
        # A script that is accepted during the shutdown might never get a reply.
        self.sh("""
            touch /run/before-reboot
            systemctl stop shell.socket
            systemd-run --on-active=1 --timer-property=AccuracySec=1ms systemctl reboot
        """)
        self.until("test ! -e /run/before-reboot")

    def publish(self, port: int) -> None:
        """Lets the host reach a port of the loopback address at port 6379, until the next boot."""
        listen = f"--socket-property=ListenStream={self.address}:6379"
        self.sh(f"systemd-run --unit=publish {listen} /usr/lib/systemd/systemd-socket-proxyd 127.0.0.1:{port}")


@contextlib.contextmanager
def diagnosed(guest: Shell, console: Path, diagnosis: str) -> Iterator[None]:
    """After a failure, prints the end of the console, and the output of the script `diagnosis`."""
    try:
        yield
    except (Failure, OSError):
        with contextlib.suppress(Failure, OSError):
            print(console.read_text(errors="replace")[-2000:], flush=True)
            print(guest.sh(f"set +e\n{diagnosis}\ntrue"), flush=True)
        raise


@contextlib.contextmanager
def booted(network: Network, files: Path, diagnosis: str) -> Iterator[Shell]:
    """Runs a guest that has a copy of `files` at `debian.FILES`. After a failure, it runs the script `diagnosis`."""
    disk, files_disk, console = debian.disk(), network.scratch / "files.img", network.scratch / "console"
    run("mke2fs", "-q", "-t", "ext4", "-d", files, files_disk, "2G")
    run("ip", "-batch", "-", stdin="tuntap add guest mode tap\nlink set guest master lan up\n")
    command = [
        *qemu.command(memory_mib=4096),
        # While the guest is busy, its clock counts instructions, so a slow host lets no lease run out.
        *("-icount", "shift=0"),
        *("-kernel", f"{disk}/kernel", "-initrd", f"{disk}/initrd", "-serial", f"file:{console}"),
        *("-append", f"{qemu.KERNEL_OPTIONS} lsm=capability", "-device", "virtio-rng-pci"),
        *("-netdev", "tap,id=net,ifname=guest,script=no,downscript=no"),
        *("-device", "virtio-net-pci,netdev=net,romfile="),
    ]
    for image, mode in [(disk / "root.img", "snapshot"), (disk / "root.img", "readonly"), (files_disk, "readonly")]:
        command += ["-drive", f"file={image},format=raw,if=virtio,{mode}=on"]
    guest = Shell(debian.ADDRESS)
    with subprocess.Popen(command, stdin=subprocess.DEVNULL) as process:
        try:
            with diagnosed(guest, console, diagnosis):
                wait_until("the guest has booted", lambda: process.poll() is not None or guest.sh("echo up"))
                expect(process.poll() is None, "qemu has ended")
                passed(f"booted Linux {guest.sh('uname -r')}")
                yield guest
        finally:
            process.kill()
