"""Jobs that are put into a queue while the master is killed, and what a worker makes of them."""

import os
import re
import subprocess
import tempfile
import threading
import time
from pathlib import Path

from protocol import URL, Writes, feature, same

# After so long without any job the worker is restarted, and the next time the rest is lost.
SILENCE_S_MAX = 10
RAN = Path(os.environ.setdefault("ARAKOON_RAN", tempfile.mkdtemp() + "/ran"))
# The ids of the processes that ran jobs. They show a restart by a library's own supervisor.
RAN_BY = RAN.with_name("ran-by")


def note(token):
    """What each job does: no server is needed to know that it ran."""
    with RAN.open("a") as file:
        file.write(token)
    with RAN_BY.open("a") as file:
        file.write(f"{os.getpid()} ")


class Worker:
    """A process that a supervisor starts again when it ends."""

    def __init__(self, command, name="worker"):
        self.name = name
        RAN.touch()
        self.command, self.stopped = command, threading.Event()
        self.starts = 0
        self.start()
        self.supervisor = threading.Thread(target=self.supervise)
        self.supervisor.start()

    def start(self):
        self.starts += 1
        self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)

    def supervise(self):
        while self.process.wait() is not None and not self.stopped.wait(0.5):
            self.start()

    def restart(self):
        self.process.terminate()

    def has_never_exited(self):
        same((self.starts, self.process.poll(), len(set(RAN_BY.read_text().split()))), (1, None, 1))

    def stop(self):
        if URL:
            feature(f"the {self.name} never exits", self.has_never_exited)
        self.stopped.set()
        self.process.terminate()
        # taskiq's worker can wait for another job before it exits.
        self.supervisor.join(5)
        self.process.kill()
        self.supervisor.join()


def through_a_failover(put, worker):
    """`put` gives the queue a job that notes its token. Acknowledged and lost: never run."""
    writes = Writes()
    while writes.going_on():
        token = writes.next()
        try:
            put(token)
            writes.done(token)
        except Exception as error:
            writes.fail(token, error)
        time.sleep(0.02)
    restarted = 0
    while not set(writes.acknowledged) <= set(re.findall("[0-9]+;", RAN.read_text())):
        if time.time() > max(RAN.stat().st_mtime, restarted) + SILENCE_S_MAX:
            if restarted or URL:
                break
            worker.restart()
            restarted = time.time()
        time.sleep(0.1)
    worker.stop()
    writes.judge(RAN.read_text())
