#!/usr/bin/env python3
"""Moves BullMQ and Celery from a cluster to a Redis that follows it, as docs/operate/way-back.md describes.

The programs first run through the proxy while masters are killed. The run passes if they pause for less than five
seconds, and finish every job once.

A producer or worker gets its role, the name of its server, and a directory. It starts once the file with that name
holds the server's URL, and stops gracefully at SIGTERM. It notes each job in LIBRARY.put or LIBRARY.ran.
"""

import argparse
import contextlib
import sys
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from clients import clients
from lib.cluster import ask
from lib.launcher import Cluster, Process, Redis

PAUSE_S_MAX = 5
KILL_EVERY_S = 5
PATIENCE_S = 120
LIBRARIES = ["bullmq", "celery"]


def wait_for(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        if time.monotonic() > deadline:
            raise SystemExit(f"timed out until {what}")
        time.sleep(0.01)


def info(address: str, section: str) -> dict[str, str]:
    lines: list[str] = (ask(address, "INFO", section) or "").splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


def has_everything(node: str, index: int) -> bool:
    """Returns whether the node's replica has all writes up to this log index."""
    fields = info(node, "arakoon").get("stream_replica0", "index=0").split(",")
    replica = dict(field.split("=") for field in fields)
    return replica.get("complete") == "1" and int(replica["index"]) >= index


class Programs:
    """A producer and a worker of each library, which wait for the URL of their server."""

    def __init__(self, cleanup: contextlib.ExitStack, server: str, directory: Path) -> None:
        self.file, self.processes = directory / server, []
        bullmq = clients.node_program("BullMQ", "bullmq_way_back.mjs", "bullmq@6.7.6", "ioredis@5")
        celery = clients.python_program("Celery", "celery_way_back.py", "celery[redis]==5.7.0")
        celery.command = [sys.executable, clients.HERE / "programs/celery_way_back.py"]
        for program in (bullmq, celery):
            if reason := program.prepare():
                raise SystemExit(f"{program.name}: {reason}")
            for role in ("produce", "work"):
                command, log = [*program.command, role, server, directory], directory / f"{program.name}.log"
                self.processes.append(Process(command, log, environment=program.environment))
                cleanup.callback(self.processes[-1].stop)

    def start(self, address: str) -> None:
        written = self.file.with_suffix(".new")
        written.write_text(f"redis://{address}")
        written.rename(self.file)

    def stop(self, processes: list[Process]) -> None:
        for process in processes:
            process.terminate()
        for process in processes:
            if process.wait(PATIENCE_S) != 0:
                raise SystemExit(f"a program has failed:\n{process.log.read_text()[-3000:]}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, help="the arakoon program")
    parser.add_argument("--redis", default="redis-server", help="the program of Redis or Valkey")
    parser.add_argument("--kills", type=int, default=10)
    arguments = parser.parse_args()
    with contextlib.ExitStack() as cleanup:
        cluster = Cluster(arguments.program.resolve())
        cleanup.callback(cluster.stop)
        directory, proxy = Path(cluster.directory.name), cluster.start_proxy()
        cleanup.callback(proxy.stop)
        redis = cleanup.enter_context(Redis(directory, arguments.redis))
        # A command that fails on the replica ends it.
        redis.client.call("CONFIG", "SET", "propagation-error-behavior", "panic", "appendonly", "no")
        seat = cluster.master()
        redis.client.call("REPLICAOF", *cluster.nodes[seat].split(":"))
        before, after = Programs(cleanup, "arakoon", directory), Programs(cleanup, "redis", directory)

        def notes(library: str, kind: str) -> list[list[str]]:
            file = directory / f"{library}.{kind}"
            return [line.split() for line in file.read_text().splitlines()] if file.exists() else []

        def all_work_on(server: str) -> bool:
            return all(
                any(it[-1] == server for it in notes(name, kind)) for name in LIBRARIES for kind in ("put", "ran")
            )

        before.start(proxy.address)
        wait_for("the programs work", lambda: all_work_on("arakoon"))
        for kill in range(arguments.kills):
            # The first kill hits the followed node, so that the later failovers must keep its stream.
            if kill > 0 and cluster.master() == seat:
                ask(cluster.nodes[seat], "FAILOVER")
                wait_for("another node is the master", lambda: cluster.master() != seat)
            cluster.kill(master := cluster.master())
            cluster.start(master)
            cluster.wait_until_whole()
            time.sleep(KILL_EVERY_S)
            print(f"{kill + 1} kills, {sum(len(notes(name, 'ran')) for name in LIBRARIES)} jobs", flush=True)

        paused = time.monotonic()
        before.stop(before.processes)
        stopped = time.monotonic()
        index = int((ask(cluster.address(), "AK.TXID") or "").removeprefix(":"))
        wait_for("the replica has everything", lambda: has_everything(cluster.nodes[seat], index))
        redis.client.call("REPLICAOF", "NO", "ONE")
        promoted = time.monotonic()
        after.start(redis.address)
        wait_for("the programs work on Redis", lambda: all_work_on("redis"))
        pause_s = time.monotonic() - paused
        print(
            f"The pause took {pause_s:.1f} s: {stopped - paused:.1f} s to stop the programs, "
            f"{promoted - stopped:.1f} s until Redis was the master, and the rest until all worked again."
        )

        time.sleep(2)
        after.stop(after.processes[::2])
        with contextlib.suppress(SystemExit):
            wait_for("all jobs ran", lambda: all(len(notes(it, "ran")) >= len(notes(it, "put")) for it in LIBRARIES))
        # A second run of a delayed job would come within this time.
        time.sleep(6)
        after.stop(after.processes[1::2])
        passes = pause_s < PAUSE_S_MAX
        for library in LIBRARIES:
            put, ran = (Counter(job for job, _ in notes(library, kind)) for kind in ("put", "ran"))
            moved = sum(job.startswith("arakoon") and server == "redis" for job, server in notes(library, "ran"))
            print(
                f"{library}: {put.total()} jobs, {(put - ran).total()} lost, {(ran - put).total()} run twice; "
                f"{moved} were queued on Arakoon and finished on Redis."
            )
            passes &= put == ran and moved > 0
    sys.exit(not passes)


if __name__ == "__main__":
    main()
