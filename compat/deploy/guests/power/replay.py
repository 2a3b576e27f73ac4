"""Chooses cuts in each stage of a recording, and has the scenario check the disk that each one leaves."""

import contextlib
import itertools
import shutil
from collections.abc import Iterator

from deploy.guests.power.disk import Cut, mounted
from deploy.guests.power.ledger import Lost
from deploy.guests.power.scenario import Scenario, Stage, expect_no_rebuild
from lib.machines import Failure, expect

# A short stage is cut several times before each flush, with other surviving sectors.
CUTS_PER_FLUSH_MAX = 3


@contextlib.contextmanager
def after(scenario: Scenario, cut: Cut) -> Iterator[None]:
    """Mounts the disk of n1 as the cut leaves it, and empties the directories of the other nodes."""
    image = scenario.directory / "cut.img"
    scenario.disk.write_image(cut, image)
    shutil.rmtree(scenario.peers)
    scenario.peers.mkdir()
    try:
        with mounted(image, scenario.data), contextlib.ExitStack() as stack:
            stack.callback(scenario.cluster.kill)
            yield
    except Failure as failure:
        # The image is kept for debugging, without what the check has changed.
        scenario.disk.write_image(cut, image)
        raise type(failure)(f"after {cut}: {failure}") from failure


def check(scenario: Scenario, cut: Cut) -> None:
    with after(scenario, cut):
        scenario.check(cut.flush, scenario.disk.flushes[cut.flush].counts)
        if not scenario.may_rebuild(cut.flush):
            expect_no_rebuild(scenario.cluster.log("n1"))


def cut_stage(scenario: Scenario, stage: Stage) -> int:
    print(f"  Cuts during {stage.name}, before the flushes:", end="", flush=True)
    passed = 0
    rounds = [scenario.random.sample(stage.flushes, len(stage.flushes)) for _ in range(CUTS_PER_FLUSH_MAX)]
    for flush in itertools.chain(*rounds):
        cut = Cut.random(flush, scenario.random, scenario.settings.ignores_flushes)
        if stage.is_inside:
            with after(scenario, cut):
                if not stage.is_inside():
                    continue
        print(f" {flush}", end="", flush=True)
        check(scenario, cut)
        passed += 1
        if passed == scenario.settings.cuts:
            break
    print()
    expect(passed, f"no cut has fallen inside {stage.name}")
    return passed


def test(scenario: Scenario) -> int:
    """Records a scenario, and checks its cuts and the control. Returns the number of cuts."""
    stages = scenario.record()
    last = len(scenario.disk.flushes) - 1
    written = sum(len(data) for flush in scenario.disk.flushes for _, data in flush.writes)
    print(f"  The guest has written {written >> 20} MiB with {last} flushes.")
    check(scenario, Cut(last, ignores_flushes=scenario.settings.ignores_flushes))
    passed = 1 + sum(cut_stage(scenario, stage) for stage in stages)
    try:
        check(scenario, Cut(last, ignores_flushes=True))
    except Lost as lost:
        print(f"  A disk that ignores flushes fails, as it must: {lost.__cause__}.")
        return passed
    raise Failure("a disk that ignores flushes passes, so this scenario proves nothing")
