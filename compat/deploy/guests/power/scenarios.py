"""What happens while the power is cut, and what must hold afterwards."""

import shlex
import shutil
from collections.abc import Callable, Sequence

from deploy.guests.power.disk import Cut
from deploy.guests.power.guest import Guest
from deploy.guests.power.ledger import Counts, Lost
from deploy.guests.power.nodes import NODES, ask, make_original, options_of, status
from deploy.guests.power.scenario import Scenario, Stage, expect_no_rebuild
from lib.machines import expect, run

# A raise from a later cluster version converts no index.
OLD_INDEX_VERSION_MAX = 4


class Writes(Scenario):
    """A single node starts on an empty disk, and does all its background work in the guest."""

    def record(self) -> list[Stage]:
        with self.boot() as guest:
            booted = guest.now()
            guest.start_node()
            self.ledger.create_index()
            started = guest.now()
            with self.ledger.writing("n1"):
                self.wait_for_background_work(guest.log)
                merged = guest.now()
                self.ledger.wait_for(100)
                guest.kill()
        load = range(started, merged)
        snapshots = [flush for end in guest.logged_at("snapshot written") for flush in range(end - 10, end)]
        return [
            Stage("the first start", range(booted, started)),
            Stage("writes", load),
            Stage("a store flush", between(guest, "flushing memtables", "memtables flushed")),
            Stage("a snapshot", snapshots, lambda: has_partial_snapshot(self)),
            Stage("a merge", between(guest, "merging runs", "runs merged")),
            Stage("writes after all background work", range(merged, guest.now())),
        ]


def between(guest: Guest, begin: str, end: str) -> list[int]:
    """Returns the disk's flushes from each log line with `begin` to the next with `end`."""
    spans = zip(guest.logged_at(begin), guest.logged_at(end), strict=False)
    return [flush for first, last in spans for flush in range(first, last + 1)]


def has_partial_snapshot(scenario: Scenario) -> bool:
    return any(file.suffix != ".head" and file.stat().st_size for file in scenario.files("heads/*"))


class Reboots(Scenario):
    """The guest is killed under load, and boots from what its disk has kept. The last restart is cut again."""

    def record(self) -> list[Stage]:
        self.fill()
        self.cluster.stop("n1")
        for kills in range(self.settings.kills + 1):
            if kills:
                cut = Cut.random(len(self.disk.flushes) - 1, self.random, self.settings.ignores_flushes)
                self.image = self.directory / f"boot-{kills}.img"
                self.disk.write_image(cut, self.image)
                self.disk.base.unlink()
            with self.boot() as guest:
                guest.start_node()
                if kills:
                    self.ledger.check(self.ledger.counts(), "n1")
                    expect_no_rebuild(guest.log())
                    print(f"  After kill {kills}, the guest has all {sum(self.ledger.acknowledged)} transactions.")
                restarted = guest.now()
                with self.ledger.writing("n1"):
                    self.ledger.wait_for(self.random.randrange(30, 150))
                    guest.kill()
        return [Stage("the restart after a cut", range(restarted))]


class CatchUp(Scenario):
    """n1 catches up from n2 while n3 is down. After the cut, n2 is lost and n3 returns.

    So n1 has the only copy of the writes since its return, and no peer can hide their loss.
    """

    names: Sequence[str] = tuple(NODES)
    # The end of the log of n1 when it stopped, and of the others' logs when it returned.
    behind: int
    goal: int

    def catch_up(self, log_keep: str, missed_transactions: int) -> tuple[Guest, int]:
        """Returns the killed guest, and the flush by which n1 had acknowledged a new write."""
        self.fill()
        self.ledger.check(self.ledger.counts(), "n1", "n2", "n3")
        self.cluster.kill("n2", "n3")
        self.behind = int(status("n1")["last_index"])
        self.cluster.stop("n1")
        self.cluster.configure(log_keep=log_keep)
        self.cluster.start("n2", "n3")
        with self.ledger.writing("n2", "n3"):
            self.ledger.wait_for(missed_transactions)
            self.cluster.wait("n1 is far enough behind", self.is_far_enough_behind)
        self.goal = int(status("n2")["chosen_index"])
        self.cluster.kill()
        (self.peers / "n3").rename(self.directory / "stopped-n3")
        with self.boot(log_keep) as guest:
            self.cluster.start("n2")
            guest.start_node()
            with self.ledger.writing("n2", "n1"):
                self.ledger.wait_for(1)
                caught_up = guest.now()
                self.ledger.wait_for(60)
                guest.kill()
        return guest, caught_up

    def is_far_enough_behind(self) -> bool:
        return True

    def check(self, flush: int, counts: Counts) -> None:
        run("cp", "-a", self.directory / "stopped-n3", self.peers / "n3")
        make_original(self.peers / "n3")
        self.cluster.start("n1", "n3")
        self.ledger.check(counts, "n1", "n3")


class LogCatchUp(CatchUp):
    def record(self) -> list[Stage]:
        guest, caught_up = self.catch_up(log_keep="256MiB", missed_transactions=300)
        expect(not guest.logged_at("fetching a snapshot"), "n1 has not caught up from the log")
        return [
            Stage("the catch-up", range(guest.logged_at("node starting")[0], caught_up), self.has_part_of_log),
            Stage("writes after the catch-up", range(caught_up, guest.now())),
        ]

    def has_part_of_log(self) -> bool:
        return self.behind < int(self.status_alone()["last_index"]) < self.goal


class SnapshotCatchUp(CatchUp):
    # The flushes during which the snapshot replaces the store.
    replacing: range

    def record(self) -> list[Stage]:
        guest, caught_up = self.catch_up(log_keep="1MiB", missed_transactions=100)
        steps = [guest.logged_at(it) for it in ["fetching a snapshot", "snapshot received", "caught up from a snap"]]
        expect(all(steps), "n1 has not caught up from a snapshot")
        began, received, installed = (flushes[0] for flushes in steps)
        self.replacing = range(began, installed + 1)
        return [
            Stage("the transfer", range(began, installed), lambda: self.files("heads/*.part")),
            Stage("the installation", range(received, installed), self.has_new_snapshot),
            Stage("writes after the catch-up", range(min(installed, caught_up), guest.now())),
        ]

    def is_far_enough_behind(self) -> bool:
        return all(int(status(name)["log_base_index"]) > self.behind for name in ["n2", "n3"])

    def may_rebuild(self, flush: int) -> bool:
        return flush in self.replacing

    def has_new_snapshot(self) -> bool:
        return any(int(file.stem, 16) > self.behind for file in self.files("heads/*.head"))


class Upgrade(Scenario):
    """A single node of the released program is replaced under load, and raises the cluster version."""

    # The flush by which the node had reported the new version.
    raised: int
    # The flush by which the new program had rebuilt the released store.
    rebuilt: int

    def record(self) -> list[Stage]:
        self.fill(self.settings.released)
        self.cluster.stop("n1")
        with self.boot() as guest, self.ledger.writing("n1"):
            guest.start_node("released")
            self.ledger.wait_for(10)
            stopping = guest.now()
            guest.stop_node()
            stopped = guest.now()
            guest.start_node()
            self.ledger.wait_for(10)
            expect(not is_raised(), "ARAKOON_RELEASED must name a release with a lower cluster version")
            converts_index = int(status("n1")["cluster_version"]) <= OLD_INDEX_VERSION_MAX
            self.rebuilt = raising = guest.now()
            self.raise_version()
            self.raised = converting = guest.now()

            def has_converted() -> bool:
                nonlocal converting
                asked = guest.now()
                if is_busy := is_indexing():
                    converting = asked
                return not is_busy

            self.cluster.wait("the index is converted", has_converted)
            self.ledger.wait_for(30)
            guest.kill()
        conversion = Stage("the conversion of the index", range(self.raised, converting))
        return [
            Stage("the stop of the old program", range(stopping, stopped)),
            Stage("the start of the new program", range(stopped, raising)),
            Stage("the raise", range(raising, self.raised)),
            *([conversion] if converts_index else []),
            Stage("writes after the raise", range(converting, guest.now())),
        ]

    def may_rebuild(self, flush: int) -> bool:
        return flush < self.rebuilt

    def raise_version(self) -> None:
        self.cluster.wait("AK.UPGRADE succeeds", lambda: is_raised() or ask("n1", ["AK.UPGRADE"]))
        self.cluster.wait("the version is raised", is_raised)

    def check(self, flush: int, counts: Counts) -> None:
        super().check(flush, counts)
        if flush > self.raised and not is_raised():
            raise Lost("the cluster is back at its old version")
        self.raise_version()
        self.cluster.wait("the index is converted", lambda: not is_indexing())
        self.ledger.check(counts, "n1")


def is_raised() -> bool:
    fields = status("n1")
    return fields["cluster_version"] == fields["cluster_version_max"]


def is_indexing() -> bool:
    return "indexing=0" not in status("n1")["backlogs"].split(",")


class Tool(Scenario):
    """A tool makes n1 the first node of a new cluster."""

    arguments: Sequence[str]
    # The flush by which the tool had reported its success.
    finished: int

    def run_tool(self) -> list[Stage]:
        with self.boot() as guest:
            began = guest.now()
            guest.run(f"arakoon {shlex.join(self.arguments)} >output 2>&1 || ! cat output")
            self.finished = guest.now()
            later = self.go_on(guest)
        flushes = range(began, self.finished)
        parts = [Stage(name, flushes, is_inside) for name, is_inside in self.parts().items()]
        return [Stage(f"`{self.arguments[0]}`", flushes), *parts, *later]

    def go_on(self, guest: Guest) -> list[Stage]:
        """Records what follows the tool in the same boot."""
        return []

    def parts(self) -> dict[str, Callable[[], bool]]:
        """Names the parts of the tool's work, each with a test of whether the files show it in progress."""
        raise NotImplementedError

    def repeat(self, flush: int) -> None:
        if flush >= self.finished:
            raise Lost(f"`{self.arguments[0]}` has reported success, but its result is incomplete")
        self.cluster.tool(*self.arguments)

    def check(self, flush: int, counts: Counts) -> None:
        super().check(flush, counts)
        expect(self.arguments[0] in status("n1").get("origin", ""), "the cluster is not a new one")


class Restore(Tool):
    arguments = ("restore", "--from", "data/backup", *options_of("n1"))

    def record(self) -> list[Stage]:
        self.fill()
        # The second backup adds entries that the restore must replay.
        for _ in range(2):
            self.write(10, "n1")
            self.cluster.tool("backup", "--config", "cluster.toml", "--to", "data/backup")
        self.cluster.kill()
        shutil.rmtree(self.data / "n1")
        return self.run_tool()

    def parts(self) -> dict[str, Callable[[], bool]]:
        return {
            "the writing of the store": lambda: bool(self.files("store/*")) and not self.files("heads/*"),
            "the writing of the other files": lambda: bool(self.files("heads/*") and self.files("restore-incomplete")),
        }

    def go_on(self, guest: Guest) -> list[Stage]:
        guest.start_node()
        with self.ledger.writing("n1"):
            self.ledger.wait_for(10)
            guest.kill()
        return [Stage("the first start with the restored store", range(self.finished, guest.now()))]

    def check(self, flush: int, counts: Counts) -> None:
        if self.files("restore-incomplete"):
            self.cluster.start("n1")
            is_refused = self.cluster.wait_for_exit("n1") and "run `arakoon restore` again" in self.cluster.log("n1")
            expect(is_refused, f"n1 does not refuse an incomplete restore:\n{self.cluster.log('n1')}")
            self.repeat(flush)
        elif all(file.name == "lock" for file in self.files("*")):
            self.repeat(flush)
        super().check(flush, counts)


class Recover(Tool):
    names = tuple(NODES)
    arguments = ("recover", "--yes", *options_of("n1"))
    old_identity: str

    def record(self) -> list[Stage]:
        self.fill()
        # Without n3, every further write needs n1, which therefore has them all.
        self.cluster.kill("n3")
        self.write(30, "n1", "n2")
        self.old_identity = status("n1")["cluster_identity"]
        self.cluster.kill()
        return self.run_tool()

    def parts(self) -> dict[str, Callable[[], bool]]:
        return {"the writing of the new files": self.is_staging, "the switch to the new files": self.is_switching}

    def is_staging(self) -> bool:
        return bool(self.files("recovering/heads/*")) and not self.is_switching()

    def is_switching(self) -> bool:
        return bool(self.files("recovering/move-out") or self.files("recovering/move-in"))

    def may_rebuild(self, flush: int) -> bool:
        """The new cluster begins with a snapshot."""
        return True

    def check(self, flush: int, counts: Counts) -> None:
        # After the reboot, either the operator repeats the command at once, or a supervisor starts the node first.
        repeats_at_once = flush < self.finished and self.random.random() < 0.5
        if repeats_at_once or self.status_alone()["cluster_identity"] == self.old_identity:
            self.repeat(flush)
        super().check(flush, counts)


SCENARIOS: dict[str, type[Scenario]] = {
    "writes": Writes,
    "reboots": Reboots,
    "log-catch-up": LogCatchUp,
    "snapshot-catch-up": SnapshotCatchUp,
    "upgrade": Upgrade,
    "restore": Restore,
    "recover": Recover,
}
