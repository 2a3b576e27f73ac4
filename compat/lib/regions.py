"""Two regions in network namespaces of their own, joined only by a slow link with loss. It needs root."""

import contextlib
import ctypes
import fcntl
import os
import struct
import subprocess
from collections.abc import Iterator
from pathlib import Path

from lib.machines import expect, run

CLONE_NEWNET = 0x40000000
TUNSETIFF, TUNSETOFFLOAD = 0x400454CA, 0x400454D0
# A tun device whose packets have virtio's header, and which leaves checksums and segmentation to the receiver.
TUN_FLAGS, TUN_OFFLOADS = 0x5001, 3
HOSTS = 3
LIBC = ctypes.CDLL(None)


class Region:
    """A namespace with the addresses 10.NUMBER.0.1 to 10.NUMBER.0.3. The calling thread stays in it."""

    def __init__(self, name: str, number: int, congestion_control: str) -> None:
        expect(LIBC.unshare(CLONE_NEWNET) == 0, "only root can create a network namespace")
        self.name, self.hosts = name, [f"10.{number}.0.{host + 1}" for host in range(HOSTS)]
        self.namespace = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        self.device = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(self.device, TUNSETIFF, struct.pack("16sH22x", b"far", TUN_FLAGS))
        fcntl.ioctl(self.device, TUNSETOFFLOAD, TUN_OFFLOADS)
        lines = ["link set lo up", "link set far txqueuelen 10000 up"]
        lines += [f"route add 10.0.0.0/8 dev far congctl {congestion_control}"]
        lines += [f"address add {host}/32 dev far" for host in self.hosts]
        run("ip", "-batch", "-", stdin="\n".join(lines) + "\n")

    def enter(self) -> None:
        """Moves the calling thread here, with the sockets and processes that it creates from now on."""
        expect(LIBC.setns(self.namespace, CLONE_NEWNET) == 0, f"cannot enter the region {self.name}")


class Link:
    """The link between two regions. It loses large segments whole, as a burst of packets."""

    def __init__(self, regions: list[Region], directory: Path, round_trip_ms: float, loss: float) -> None:
        program, devices = directory / "far_link", [region.device for region in regions]
        run("cc", "-O2", Path(__file__).with_name("far_link.c"), "-o", program)
        numbers = [*devices, int(round_trip_ms * 500), int(loss * 1e6)]
        self.process = subprocess.Popen([program, *map(str, numbers)], stdin=subprocess.PIPE, pass_fds=devices)

    def send(self, order: bytes) -> None:
        assert self.process.stdin
        self.process.stdin.write(order)
        self.process.stdin.flush()

    @contextlib.contextmanager
    def cut(self) -> Iterator[None]:
        """Drops all packets meanwhile."""
        self.send(b"c")
        yield
        self.send(b"r")

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()
