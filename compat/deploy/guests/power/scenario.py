"""What all scenarios share: the data before the cuts, the guest, and the stages in which cuts must fall."""

import contextlib
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from random import Random

from deploy.guests.power.disk import Disk, create_image
from deploy.guests.power.guest import Guest
from deploy.guests.power.ledger import Counts, Ledger
from deploy.guests.power.nodes import Cluster, make_original, status
from lib.machines import Failure, expect

# An emulated node on a busy host would lose a shorter lease.
GUEST_LEASE = "3s"
# The second merge can read what the first has written.
MERGES_MIN = 2


def expect_no_rebuild(log: str) -> None:
    lines = [line for line in log.splitlines() if "rebuilding the store" in line]
    expect(not lines, f"the store has not survived the cut: {lines}")


@dataclass(frozen=True)
class Settings:
    program: Path
    released: Path | None
    initrd: Path
    file_system: str
    cuts: int
    kills: int
    ignores_flushes: bool


@dataclass(frozen=True)
class Stage:
    """A part of a recording. The test fails if no cut falls inside it."""

    name: str
    flushes: Sequence[int]
    # Confirms from the mounted disk that a cut before one of those flushes is inside. It may change that disk.
    is_inside: Callable[[], object] | None = None


class Scenario(ABC):
    names: Sequence[str] = ("n1",)
    # The disk of the last boot.
    disk: Disk

    def __init__(self, settings: Settings, directory: Path, random: Random) -> None:
        self.settings, self.directory, self.random = settings, directory, random
        self.data, self.peers, self.image = directory / "data", directory / "peers", directory / "base.img"
        self.data.mkdir(parents=True)
        self.peers.mkdir()
        self.cluster = Cluster(directory, settings.program, self.names)
        self.ledger = Ledger(self.cluster, random)

    @abstractmethod
    def record(self) -> list[Stage]:
        """Runs the scenario in a guest."""

    def check(self, flush: int, counts: Counts) -> None:
        """Checks the disk in `data`, which has lost power before this flush."""
        self.cluster.start(*self.names)
        self.ledger.check(counts, *self.names)

    def files(self, pattern: str) -> list[Path]:
        """Returns the matching files of n1 on the host."""
        return list((self.data / "n1").glob(pattern))

    def status_alone(self) -> dict[str, str]:
        """Starts n1 without its peers, and returns its status."""
        self.cluster.start("n1")
        fields: dict[str, str] = self.cluster.wait("n1 replies", lambda: status("n1"))
        self.cluster.kill("n1")
        return fields

    def may_rebuild(self, flush: int) -> bool:
        """Returns whether n1 has no complete store in the current format before this flush."""
        return False

    def wait_for_background_work(self, log: Callable[[], str], merges: int = MERGES_MIN) -> None:
        """Waits until n1 has flushed its store, written a snapshot, truncated its log and merged its runs."""
        fields = {"store flush": "drained_index", "snapshot": "head_index", "log truncation": "log_base_index"}
        # Work that covers only the first few entries does not count.
        self.ledger.wait_for(50)
        first = int(status("n1")["applied_index"])
        for _ in range(200):
            self.ledger.wait_for(50)
            found = status("n1")
            missing = [work for work, field in fields.items() if int(found[field] or 0) <= first]
            if not missing and (merged := log().count("runs merged")) >= merges:
                done = ", ".join(f"a {work} at index {found[field]}" for work, field in fields.items())
                print(f"  {sum(self.ledger.acknowledged)} transactions have caused {done}, and {merged} merges.")
                return
        raise Failure(f"the writes have caused no {', no '.join(missing or ['merge'])}")

    def fill(self, program: Path | None = None) -> None:
        """Starts the cluster on the host, which is faster, and writes until all background work has happened."""
        self.cluster.start(*self.names, program=program)
        if not program:
            self.cluster.tool("bootstrap", "--config", "cluster.toml")
        self.ledger.create_index()
        with self.ledger.writing(*self.names):
            # A released program may log no merges.
            self.wait_for_background_work(lambda: self.cluster.log("n1"), 0 if program else MERGES_MIN)

    def write(self, transactions: int, *names: str) -> None:
        with self.ledger.writing(*names):
            self.ledger.wait_for(transactions)

    @contextlib.contextmanager
    def boot(self, log_keep: str = "1MiB") -> Iterator[Guest]:
        """Boots a guest. The first one gets a disk with the files in `data`."""
        if not self.image.exists():
            make_original(self.data / "n1")
            create_image(self.image, self.settings.file_system, self.data)
        self.cluster.configure(GUEST_LEASE, log_keep)
        self.disk = Disk(self.image, self.ledger.counts)
        guest = Guest(self.cluster, self.settings.initrd, self.disk, self.settings.file_system)
        try:
            guest.wait_for_boot()
            yield guest
        finally:
            guest.kill()
            self.cluster.kill()
            self.cluster.configure(log_keep=log_keep)
