"""The servers of each compared system, and the background tasks that a phase can start on them."""

import contextlib
import functools
import shutil
import tempfile
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from pathlib import Path

from lib.cluster import ask, free_ports
from lib.launcher import (
    ENGINES,
    Process,
    Proxy,
    bootstrap,
    free_addresses,
    kvrocks_command,
    node_command,
    node_section,
    redis_command,
)
from speed.fixed_rate.machine import Machine, poll

# Returns whether a background task has finished.
IsDone = Callable[[], bool]
# A replica has caught up if it is at most this far behind the master.
LAG_SECONDS_MAX = 0.2


class System(ABC):
    guarantee: str

    def __init__(self, cleanup: contextlib.ExitStack, name: str, program: Path, machines: list[Machine]) -> None:
        self.cleanup, self.name, self.program, self.machines = cleanup, name, program, machines
        self.scratch, self.logs = machines[0].mount.parent, machines[0].log.parent
        self.ports: list[int] = free_ports(len(machines))
        self.load_port = self.ports[0]

    def start(self) -> None:
        for node, machine in enumerate(self.machines):
            machine.command = self.command(node)
            machine.start()
        self.form()
        poll("all servers replicate", self.is_whole)

    def form(self) -> None:  # noqa: B027
        """Takes the step, if any, that servers need after their first start."""

    def stop(self) -> None:
        for machine in self.machines:
            machine.stop_cleanly()

    def is_whole(self) -> bool:
        return all(machine.pid() and self.has_caught_up(node) for node, machine in enumerate(self.machines))

    def info(self, node: int, section: str) -> dict[str, str]:
        """Returns no fields if the server does not reply soon."""
        text = ask(f"127.0.0.1:{self.ports[node]}", "INFO", section, timeout=0.5) or ""
        return dict(line.split(":", 1) for line in text.splitlines() if ":" in line)

    def run_on_master(self, *words: str) -> None:
        reply = ask(f"127.0.0.1:{self.ports[self.master()]}", *words, timeout=30)
        if not reply or (reply.startswith("-") and "in progress" not in reply):
            raise SystemExit(f"{words[0]} failed: {reply}")

    def run_tool(self, name: str, *words: object) -> IsDone:
        log = self.logs / f"{name}.log"
        process = Process(words, log, own_group=True)
        self.cleanup.callback(process.stop)

        def is_done() -> bool:
            if process.poll():
                raise SystemExit(f"the {name} failed; see {log}")
            return process.returncode == 0

        return is_done

    def new_backup_path(self) -> Path:
        """Returns an unused path outside the limited disks."""
        return Path(tempfile.mkdtemp(dir=self.scratch), "backup")

    def replica(self) -> int:
        return (self.master() + 1) % len(self.machines)

    def catch_up(self) -> IsDone:
        node = self.replica()
        self.machines[node].stop()
        shutil.rmtree(self.machines[node].data)
        self.machines[node].start()
        return lambda: self.has_caught_up(node)

    def master(self) -> int:
        return 0

    def has_caught_up(self, node: int) -> bool:
        offset = self.info(0, "replication").get("master_repl_offset")
        if offset is None or node == 0:
            return offset is not None
        time.sleep(LAG_SECONDS_MAX)
        replica = self.info(node, "replication")
        return replica.get("master_link_status") == "up" and int(replica["slave_repl_offset"]) >= int(offset)

    def is_writing_snapshot(self, node: int) -> bool:
        fields = self.info(node, "persistence")
        return "1" in (fields.get("rdb_bgsave_in_progress"), fields.get("aof_rewrite_in_progress"))

    @abstractmethod
    def command(self, node: int) -> list[object]: ...

    @abstractmethod
    def snapshot(self) -> IsDone: ...

    @abstractmethod
    def backup(self) -> IsDone: ...


class Arakoon(System):
    """`name` is the engine. With several nodes, the load goes through `arakoon proxy`."""

    guarantee = "A write is on the disks of a majority before its reply."

    def __init__(self, cleanup: contextlib.ExitStack, name: str, program: Path, machines: list[Machine]) -> None:
        super().__init__(cleanup, name, program, machines)
        self.config, self.proxy = self.logs / "cluster.toml", cleanup.enter_context(contextlib.ExitStack())
        nodes = [
            node_section(
                machine.name,
                client=f"127.0.0.1:{port}",
                peer=peer,
                dir=machine.data,
                engine=name,
                memory=f"{machine.group.limit_bytes}B",
            )
            for machine, port, peer in zip(machines, self.ports, free_addresses(len(machines)), strict=True)
        ]
        self.config.write_text('[cluster]\nid = "bench"\n' + "".join(nodes))

    def start(self) -> None:
        super().start()
        if len(self.machines) == 1:
            return
        proxy = Proxy(self.program, [f"127.0.0.1:{port}" for port in self.ports], self.logs / "proxy.log")
        self.proxy.callback(proxy.stop)
        self.load_port = int(proxy.address.split(":")[1])

    def form(self) -> None:
        if len(self.machines) > 1:
            bootstrap(self.program, self.config)

    def stop(self) -> None:
        self.proxy.close()
        super().stop()

    def command(self, node: int) -> list[object]:
        return node_command(self.program, self.config, self.machines[node].name)

    def master(self) -> int:
        masters: list[int] = []

        def has_master() -> bool:
            for node, port in enumerate(self.ports):
                if self.machines[node].pid() and ask(f"127.0.0.1:{port}", "AK.PROGRESS") == ":1":
                    masters.append(node)
            return bool(masters)

        poll("there is a master", has_master)
        return masters[0]

    def index(self, node: int, name: str) -> int:
        return int(self.info(node, "arakoon").get(f"{name}_index", -1))

    def has_caught_up(self, node: int) -> bool:
        master = self.info(self.master(), "arakoon")
        if not master:
            return False
        voters = sum("votes=1" in value for name, value in master.items() if name.startswith("follower_"))
        time.sleep(LAG_SECONDS_MAX)
        return voters == len(self.ports) - 1 and self.index(node, "applied") >= int(master["chosen_index"])

    def snapshot(self) -> IsDone:
        nodes = range(len(self.ports))
        newest = max(self.index(node, "head") for node in nodes)
        self.run_on_master("BGSAVE")
        return lambda: all(self.index(node, "head") > newest for node in nodes)

    def backup(self) -> IsDone:
        return self.run_tool("backup", self.program, "backup", "--config", self.config, "--to", self.new_backup_path())


class Redis(System):
    guarantee = "A write is on the master's disk before its reply. A failover can lose it."

    def command(self, node: int) -> list[object]:
        return [
            *redis_command(self.program, self.ports[node], self.machines[node].data),
            *("--repl-diskless-sync-delay", 0),
            *(("--replicaof", "127.0.0.1", self.ports[0]) if node else ()),
        ]

    def snapshot(self) -> IsDone:
        self.run_on_master("BGREWRITEAOF")
        return lambda: self.info(0, "persistence").get("aof_rewrite_in_progress") == "0"

    def backup(self) -> IsDone:
        client = self.program.with_name("redis-cli")
        return self.run_tool("backup", client, "-p", self.ports[0], "--rdb", self.new_backup_path())


class Kvrocks(System):
    """Kvrocks does not sync here, because it would sync each command of a pipeline separately."""

    guarantee = "A write is in the master's memory before its reply. A power cut or a failover can lose it."

    def command(self, node: int) -> list[object]:
        machine = self.machines[node]
        return [
            *kvrocks_command(self.program, self.ports[node], machine.data),
            *("--workers", 2),
            *("--rocksdb.block_cache_size", (machine.group.limit_bytes >> 20) // 4),
            *(("--slaveof", f"127.0.0.1 {self.ports[0]}") if node else ()),
        ]

    def snapshot(self) -> IsDone:
        """Kvrocks' snapshot is a flush and a directory of hard links."""
        self.run_on_master("BGSAVE")
        return lambda: self.info(0, "persistence").get("bgsave_in_progress") == "0"

    def backup(self) -> IsDone:
        has_snapshot = self.snapshot()

        @functools.cache
        def copy() -> IsDone:
            return self.run_tool("backup", "cp", "-r", self.machines[0].data / "backup", self.new_backup_path())

        return lambda: has_snapshot() and copy()()


class SingleKvrocks(Kvrocks):
    """One server with little memory. It syncs each write while its disk is limited, so a filling is fast."""

    guarantee = "A write is on the only server's disk before its reply."

    def command(self, node: int) -> list[object]:
        machine = self.machines[node]
        return [
            *kvrocks_command(self.program, self.ports[node], machine.data),
            *("--rocksdb.write_options.sync", "yes" if machine.is_limited else "no"),
            *("--rocksdb.block_cache_size", machine.limits.memory_mib * 3 // 16),
            *("--rocksdb.write_buffer_size", machine.limits.memory_mib // 32),
        ]


SYSTEMS: dict[str, type[System]] = {**dict.fromkeys(ENGINES, Arakoon), "redis": Redis, "kvrocks": Kvrocks}
