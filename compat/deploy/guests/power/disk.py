"""A disk with a volatile write cache, which can show what a power cut before any of its flushes would leave.

Killing qemu loses only the guest's page cache, which the log's direct writes bypass. That alone could not expose a
missing sync, so the test serves the guest's disk itself, over the NBD protocol.
"""

import contextlib
import os
import socket
import struct
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from random import Random

from deploy.guests.power.ledger import Counts
from lib.machines import run

DISK_BYTES = 2 << 30
# ext4 would otherwise initialize its tables in the guest, and those writes would fill the recording.
FORMAT_OPTIONS = {"ext4": ["-E", "lazy_itable_init=0,lazy_journal_init=0"], "xfs": []}
# A flush takes this long, so that a reply that does not wait for it can reach its client first.
FLUSH_SECONDS = 0.003
# NBD's oldstyle greeting, with the flags for a disk that needs flushes.
GREETING = struct.pack(">8sQQI124x", b"NBDMAGIC", 0x420281861253, DISK_BYTES, 0b101)
REQUEST, REPLY, REPLY_MAGIC = struct.Struct(">6xHQQI"), struct.Struct(">IIQ"), 0x67446698
READ, WRITE, FLUSH = 0, 1, 3
# What a cut keeps of the unflushed writes: each piece with a probability, and the size of those pieces.
KEEPS_NOTHING = (0.0, DISK_BYTES)
TEARS = [KEEPS_NOTHING, (1.0, DISK_BYTES), (0.5, DISK_BYTES), (0.5, 4096), (0.5, 512), (0.9, 512)]


@dataclass(frozen=True)
class Flush:
    """The offsets and data that were written since the previous flush, and the ledger just before this one ended."""

    writes: list[tuple[int, bytes]]
    counts: Counts


@dataclass(frozen=True)
class Cut:
    """A power cut just before the flush with this number ends."""

    flush: int
    tear: tuple[float, int] = KEEPS_NOTHING
    seed: int = 0
    # The disk has confirmed all flushes, but has only written back the oldest quarter of them.
    ignores_flushes: bool = False

    @staticmethod
    def random(flush: int, random: Random, ignores_flushes: bool) -> "Cut":
        return Cut(flush, random.choice(TEARS), random.getrandbits(32), ignores_flushes)


@contextlib.contextmanager
def mounted(image: Path, directory: Path) -> Iterator[None]:
    run("mount", "-o", "loop", image, directory)
    try:
        yield
    finally:
        run("umount", directory)


def create_image(image: Path, file_system: str, contents: Path) -> None:
    """Writes a file system with a copy of the directory `contents`."""
    run("truncate", "--size", str(DISK_BYTES), image)
    run(f"mkfs.{file_system}", "-q", *FORMAT_OPTIONS[file_system], image)
    directory = image.with_suffix(".mount")
    directory.mkdir()
    with mounted(image, directory):
        run("cp", "-a", f"{contents}/.", directory)
    run("fallocate", "--dig-holes", image)


class Disk:
    """Serves a copy of the image `base` to one guest, which gets the socket `far_end`."""

    def __init__(self, base: Path, counts: Callable[[], Counts]) -> None:
        self.base, self.counts = base, counts
        # The last one is added when the guest ends, and has the writes that were never flushed.
        self.flushes: list[Flush] = []
        self.link, self.far_end = socket.socketpair()
        self.thread = threading.Thread(target=self.serve, daemon=True)
        self.thread.start()

    def serve(self) -> None:
        copy = self.base.with_suffix(".served")
        run("cp", self.base, copy)
        writes: list[tuple[int, bytes]] = []
        guest_ends = contextlib.suppress(ConnectionError, struct.error)
        with copy.open("r+b") as file, self.link, self.link.makefile("rb") as requests, guest_ends:
            copy.unlink()
            self.link.sendall(GREETING)
            while True:
                kind, handle, offset, size = REQUEST.unpack(requests.read(REQUEST.size))
                if kind == WRITE:
                    if len(data := requests.read(size)) < size:
                        break
                    os.pwrite(file.fileno(), data, offset)
                    writes.append((offset, data))
                elif kind == FLUSH and writes:
                    time.sleep(FLUSH_SECONDS)
                    self.flushes.append(Flush(writes, self.counts()))
                    writes = []
                reply = os.pread(file.fileno(), size, offset) if kind == READ else b""
                self.link.sendall(REPLY.pack(REPLY_MAGIC, 0, handle) + reply)
        self.flushes.append(Flush(writes, self.counts()))

    def write_image(self, cut: Cut, image: Path) -> None:
        """Writes what the disk holds after `cut`."""
        run("cp", "--remove-destination", self.base, image)
        durable = cut.flush // 4 if cut.ignores_flushes else cut.flush
        random, (probability, size) = Random(cut.seed), cut.tear
        with image.open("r+b") as file:
            for flush in self.flushes[:durable]:
                for offset, data in flush.writes:
                    os.pwrite(file.fileno(), data, offset)
            for offset, data in self.flushes[durable].writes:
                for at in range(0, len(data), size):
                    if random.random() < probability:
                        os.pwrite(file.fileno(), data[at : at + size], offset + at)
