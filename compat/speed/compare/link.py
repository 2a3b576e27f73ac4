"""The network link between an application and the nodes, which `link.c` carries. It needs a network namespace."""

import contextlib
import fcntl
import mmap
import os
import struct
import subprocess
from dataclasses import dataclass
from pathlib import Path

from speed.fixed_rate.machine import execute

# A connection to `FAR_HOST` reaches this host through the link.
NEAR_HOST, FAR_HOST = "10.22.0.1", "10.22.0.2"
# See `SILENCE` in link.c.
SILENCE = "silence-this-connection"
# The parts of `struct settings` that this module writes, and that link.c writes.
SETTINGS, SILENT_PORT = struct.Struct("3q"), struct.Struct("q")
# From linux/if_tun.h. The flags select a tun device with bare IP packets.
TUNSETIFF, TUN_FLAGS = 0x400454CA, 0x1001


@dataclass(frozen=True)
class Quality:
    round_trip_ms: int = 0
    loss_percent: float = 0
    # Zero means no limit.
    megabits: int = 0

    def __str__(self) -> str:
        parts = {
            f"{self.round_trip_ms} ms round trip": self.round_trip_ms,
            f"{self.loss_percent:g}% loss": self.loss_percent,
            f"{self.megabits} Mbit/s": self.megabits,
        }
        return ", ".join(text for text, value in parts.items() if value) or "a perfect link"


class Link:
    """The link is perfect until `set` is called, so that the setup of a situation is quick."""

    def __init__(self, cleanup: contextlib.ExitStack, directory: Path, quality: Quality) -> None:
        device = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH", b"far", TUN_FLAGS))
        # With loopback's large packets, the kernel would buffer megabytes for each client that does not read.
        execute("ip", "link", "set", "lo", "up", "mtu", 1500)
        # Large packets cost less processor time, but losses and queues need the real size.
        packet_bytes = 1500 if quality.loss_percent or quality.megabits else 9000
        execute("ip", "address", "add", f"{NEAR_HOST}/30", "dev", "far")
        execute("ip", "link", "set", "far", "up", "mtu", packet_bytes, "txqueuelen", 10_000)
        # This is the default of most distributions. BBR would hardly react to losses.
        execute("ip", "route", "add", FAR_HOST, "dev", "far", "congctl", "cubic")
        program, settings = directory / "link", directory / "link.settings"
        execute("cc", "-O2", Path(__file__).with_name("link.c"), "-o", program)
        settings.write_bytes(bytes(SETTINGS.size + SILENT_PORT.size))
        with settings.open("r+b") as file:
            self.settings = mmap.mmap(file.fileno(), 0)
        # A busy processor must not lengthen the round trip.
        command = ["nice", "-n", "-10", str(program), str(device), str(settings)]
        self.process = cleanup.enter_context(subprocess.Popen(command, pass_fds=[device]))
        cleanup.callback(self.process.kill)
        os.close(device)

    def set(self, quality: Quality) -> None:
        values = quality.round_trip_ms * 500, round(quality.loss_percent * 10_000), quality.megabits * 125_000
        self.settings[: SETTINGS.size] = SETTINGS.pack(*values)

    def has_silent_connection(self) -> bool:
        return bool(SILENT_PORT.unpack_from(self.settings, SETTINGS.size)[0])
