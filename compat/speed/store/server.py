"""One server on its own file system and in its own control group, with default settings but for its memory."""

import contextlib
import fcntl
import os
import struct
import threading
import time
import uuid
from collections.abc import Iterator
from pathlib import Path

from lib.cluster import ask, free_ports
from lib.launcher import kvrocks_command, node_command, node_section
from speed.fixed_rate.machine import Machine

START_SECONDS_MAX = 600
# A server is at rest if it has written less than this in this time.
REST_BYTES, REST_SECONDS = 1 << 20, 5
# This request stops an ext4 file system at once, without writing its journal or any data.
EXT4_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2


class Server:
    """`engine` may also be "kvrocks". With `directives`, the program runs in the place of redis-server."""

    def __init__(self, machine: Machine, program: Path, engine: str, directives: str = "") -> None:
        self.machine, self.empty_bytes = machine, machine.used_bytes()
        self.port, peer = free_ports(2)
        self.boot_id, config = machine.mount.with_suffix(".boot"), machine.mount.with_suffix(".toml")
        self.boot_id.write_text(f"{uuid.uuid4()}\n")
        memory_mib = machine.group.limit_bytes >> 20
        if engine == "kvrocks":
            command = [*kvrocks_command(program, self.port, machine.data), "--workers", 2]
            command += ["--rocksdb.block_cache_size", memory_mib * 3 // 16]
            command += ["--rocksdb.write_buffer_size", memory_mib // 32]
        elif directives:
            command = [program, "redis-server", "--bind", "127.0.0.1", "--port", self.port, "--dir", machine.data]
            command += ["--arakoon-engine", engine, *directives.split()]
        else:
            addresses = {"client": f"127.0.0.1:{self.port}", "peer": f"127.0.0.1:{peer}"}
            node = node_section("n", **addresses, dir=machine.data, engine=engine, memory=f"{memory_mib}MiB")
            config.write_text(f'[cluster]\nid = "store"\n{node}')
            command = node_command(program, config, "n")
        booted = 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"'
        machine.command = ["unshare", "-m", "--propagation=slave", "sh", "-c", booted, self.boot_id, *command]

    def ask(self, *words: str) -> str:
        return ask(f"127.0.0.1:{self.port}", *words, timeout=START_SECONDS_MAX) or ""

    def start(self) -> tuple[float, int]:
        """Returns the seconds and the bytes read from the disk until the server has accepted a write."""
        began, before = time.monotonic(), self.machine.disk_counters()["disk_read"]
        self.machine.start()
        while self.machine.pid() and (reply := self.ask("SET", "probe", "1")) != "+OK":
            if "disk" in reply or time.monotonic() > began + START_SECONDS_MAX:
                raise SystemExit(f"the server accepts no write: {reply}")
            time.sleep(0.01)
        return time.monotonic() - began, self.machine.disk_counters()["disk_read"] - before

    def stop(self) -> None:
        self.machine.stop_cleanly()

    def cut_power(self) -> None:
        """Loses all that was not synced, and changes the boot id. The disk must be attached again."""
        descriptor = os.open(self.machine.mount, os.O_RDONLY)
        try:
            self.machine.stop()
            fcntl.ioctl(descriptor, EXT4_SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
        finally:
            os.close(descriptor)
        self.boot_id.write_text(f"{uuid.uuid4()}\n")

    def space(self) -> int:
        return self.machine.used_bytes() - self.empty_bytes

    def written(self) -> int:
        return int(self.machine.counters()["disk_written"])

    def peak_memory_mib(self) -> int:
        lines = Path(f"/proc/{self.machine.pid()}/status").read_text().splitlines()
        return next(int(line.split()[1]) >> 10 for line in lines if line.startswith("VmHWM:"))

    def rest(self, space_max: float, seconds_max: int) -> None:
        """Waits until the server is at rest, and then at most `seconds_max` until it has freed enough space."""
        written: list[int] = []
        idle_seconds = 0
        while len(written) < START_SECONDS_MAX + seconds_max:
            written.append(self.written())
            if len(written) > REST_SECONDS and written[-1] - written[-1 - REST_SECONDS] < REST_BYTES:
                idle_seconds += 1
                if self.space() <= space_max or idle_seconds > seconds_max:
                    return
            time.sleep(1)
        raise SystemExit("the server does not come to rest")

    @contextlib.contextmanager
    def watching_space(self) -> Iterator[list[int]]:
        """Yields a list that gets a sample every 20 ms."""
        samples, ended = [self.space()], threading.Event()

        def watch() -> None:
            while not ended.wait(0.02):
                samples.append(self.space())

        thread = threading.Thread(target=watch)
        thread.start()
        try:
            yield samples
        finally:
            ended.set()
            thread.join()
