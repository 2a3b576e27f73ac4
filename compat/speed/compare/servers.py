"""The servers of one run, with their disks, their link and their faults."""

import contextlib
import itertools
import signal
import time
from pathlib import Path

from lib.cluster import ask
from lib.launcher import Cluster, Proxy, slow_syncs
from lib.pipelined import Client, encode
from speed.compare.driver import Addresses
from speed.compare.groups import traffic
from speed.compare.link import FAR_HOST, SILENCE, Link, Quality
from speed.compare.situation import HUNG_MASTER, Fault, Situation
from speed.fixed_rate.machine import Limits, Machine, execute

# The nodes do not join the machine's control group, so its memory has no effect.
COLD_DISK = Limits(memory_mib=1024, disk_gib=2, disk_mb_per_second=125, disk_operations_per_second=3000)
COLD_CACHE = "4MiB"
# A node fills its first segments with zeros, which would take much of a short run.
SHORT_SEGMENTS = 'log_segment = "8MiB"\n'
# Without this, only a proxy's clients could select another database.
DATABASES = "redis_cluster = false\n"
# Those of a node and of a proxy.
LITTLE_MEMORY, MUCH_MEMORY = ("1GiB", "256MiB"), ("4GiB", "2GiB")
LOG_SAMPLE_SECONDS = 0.25
# A master whose disk hangs is frozen after the first time, and for the second, which is longer than its lease.
BEFORE_FREEZE_SECONDS, FREEZE_SECONDS = 0.5, 2.5


def far(address: str) -> str:
    return FAR_HOST + address[address.rindex(":") :]


class Servers:
    """The link lies between the application with its proxy, and the nodes. `cleanup` ends everything.

    The nodes' files are in memory, so that only the situation decides how long a sync takes. Cold data is on a disk.
    """

    def __init__(
        self, cleanup: contextlib.ExitStack, program: Path, engine: str, situation: Situation, directory: Path
    ):
        self.situation, self.directory = situation, directory
        self.link = Link(cleanup, directory, situation.link)
        is_cold, parent = situation.has(traffic.ColdKeys), directory / "nodes"
        if is_cold:
            machine = Machine(cleanup, parent, COLD_DISK, directory, is_limited=False)
        else:
            parent.mkdir()
            execute("mount", "-t", "tmpfs", "-o", "size=8g", "tmpfs", parent)
            cleanup.callback(execute, "umount", parent)
        node_memory, proxy_memory = LITTLE_MEMORY if situation.has_little_memory else MUCH_MEMORY
        syncs = slow_syncs(directory, situation.sync_ms)
        if situation.fault and situation.fault.kind == HUNG_MASTER:
            execute("cc", "-shared", "-fPIC", Path(__file__).with_name("hung_disk.c"), "-o", directory / "hung_disk.so")
            syncs["LD_PRELOAD"] += f":{directory}/hung_disk.so"
        self.cluster = cluster = Cluster(
            program,
            parent,
            engine=engine,
            cache=COLD_CACHE if is_cold else "default",
            settings=SHORT_SEGMENTS + DATABASES * situation.has(traffic.Maintenance),
            memory=node_memory,
            own_proxies=situation.route == "a node's own proxy",
            size=situation.nodes,
            advertised_host=FAR_HOST,
            environment=lambda seat: syncs | dict.fromkeys(["STALL_FILE", "HANG_FILE"], str(self.stall_file(seat))),
        )
        cleanup.callback(cluster.stop)
        if is_cold:
            self.make_cold(machine)
        self.master, self.proxy = cluster.master(), None
        if situation.route == "a proxy":
            nodes = [far(it) for it in cluster.nodes]
            self.proxy = Proxy(program, nodes, directory / "proxy.log", "--memory", proxy_memory)
            cleanup.callback(self.proxy.stop)
        # The client whose connection falls silent.
        self.victim = cleanup.enter_context(contextlib.closing(Client(self.addresses().application[0])))

    def make_cold(self, machine: Machine) -> None:
        seats = range(self.situation.nodes)
        with contextlib.closing(Client(self.cluster.address())) as client:
            client.run(traffic.cold_data(), 5)
        for seat in seats:
            self.cluster.process(seat).stop_cleanly()
        machine.attach_disk(is_limited=True)
        for seat in seats:
            self.cluster.start(seat)
        self.cluster.wait_until_whole()

    def stall_file(self, seat: int) -> Path:
        return self.directory / f"stall{seat}"

    def addresses(self) -> Addresses:
        nodes, own_proxies = self.cluster.nodes, self.cluster.proxies
        local = nodes[self.master :] + nodes[: self.master]
        if self.proxy:
            return Addresses([self.proxy.address], local)
        if own_proxies:
            return Addresses([far(own_proxies[self.master - 1])], local)
        return Addresses([far(it) for it in local], local)

    def pids(self) -> list[int]:
        """Ends the run if a server has exited."""
        processes = [self.cluster.process(seat) for seat in range(self.situation.nodes)]
        processes += [self.proxy.process] if self.proxy else []
        for process in processes:
            if process.poll() is not None:
                raise SystemExit(f"a server has exited:\n{process.log.read_text(errors='replace')[-1000:]}")
        return [it.pid for it in processes]

    def log_entries(self) -> int:
        lines = (ask(self.cluster.address(), "INFO", "replication", timeout=30) or "").splitlines()
        return next(int(line.split(":")[1]) for line in lines if line.startswith("master_repl_offset:"))

    def log_bytes_until(self, end: float) -> int:
        """Adds up the growth of the master's log in short steps, because a snapshot shortens it."""
        with contextlib.closing(Client(self.cluster.address())) as master:
            sizes = [int(master.info("arakoon", "log_held_bytes"))]
            while (left := end - time.monotonic()) > 0:
                time.sleep(min(left, LOG_SAMPLE_SECONDS))
                sizes.append(int(master.info("arakoon", "log_held_bytes")))
        return sum(max(0, later - earlier) for earlier, later in itertools.pairwise(sizes))

    def inject(self, fault: Fault) -> None:
        """Returns when the fault has ended."""
        if fault.kind == "cut":
            self.link.set(Quality(loss_percent=100))
            time.sleep(fault.seconds)
            self.link.set(self.situation.link)
        elif fault.kind == "stalled disks":
            everyone = set(range(self.situation.nodes))
            seats = {"all": everyone, "master": {self.master}, "replicas": everyone - {self.master}}[fault.nodes]
            for seat in seats:
                self.stall_file(seat).touch()
            time.sleep(fault.seconds)
            for seat in seats:
                self.stall_file(seat).unlink()
        elif fault.kind == HUNG_MASTER:
            self.stall_file(self.master).touch()
            time.sleep(BEFORE_FREEZE_SECONDS)
            self.cluster.process(self.master).send_signal(signal.SIGSTOP)
            time.sleep(FREEZE_SECONDS)
            self.cluster.process(self.master).send_signal(signal.SIGCONT)
            time.sleep(fault.seconds - BEFORE_FREEZE_SECONDS - FREEZE_SECONDS)
            self.stall_file(self.master).unlink()
        elif fault.kind == "crash of the master":
            self.cluster.kill(self.master)
            self.cluster.start(self.master)
        else:
            # A packet's end can split one copy of the text.
            self.victim.socket.sendall(encode([["GET", SILENCE * 2]]))
            deadline = time.monotonic() + fault.seconds_afterwards()
            while not self.link.has_silent_connection():
                if time.monotonic() > deadline:
                    raise SystemExit("the request that silences a connection has not reached the link")
                time.sleep(0.01)
