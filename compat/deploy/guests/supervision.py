"""Checks what the package's services tell systemd: readiness, signs of life, and the priorities of their lines.

The machines are those of `guests.systemd`, but the guest is a container, so the watchdog's minute is a real one.
"""

import json
import re
import time
from pathlib import Path

from deploy.containers import PROJECT
from deploy.guests.container import contained
from deploy.guests.debian import FILES
from deploy.guests.shell import Shell, from_manual, passed, wait_until
from deploy.guests.systemd import (
    DIAGNOSIS,
    MACHINES,
    master,
    package,
    start_machines,
    test_backup,
    test_single_node,
    unit,
)
from deploy.kube.clients import Counters, Target
from lib.machines import Network, expect

# It is longer than the units' WatchdogSec.
LOAD_SECONDS = 75
PRIORITIES = {"ERROR": "3", "WARN": "4", "WARNING:": "4", "INFO": "6"}


def prepare(files: Path) -> None:
    package(PROJECT, "ARAKOON_PROGRAM", files / "target/debian")


def test_readiness(machine: Shell) -> None:
    """A lone node serves the first request after `systemctl start`, also if it has a log to replay."""
    for count in range(1, 4):
        reply = machine.sh("systemctl start arakoon; redis-cli -p 4000 incr starts")
        expect(reply == str(count), f"the first write after start {count} gets {reply}")
        machine.sh("""
            redis-benchmark -p 4000 -q -n 20000 -P 100 -r 20000 -t set
            systemctl kill --signal KILL arakoon
            systemctl stop arakoon
        """)
    machine.sh("rm -r /var/lib/arakoon/single")
    passed("wrote to a lone node as soon as its service had started, at first and after kills")


def set_up_cluster(desk: Shell) -> Target:
    """Installs the bundles. The guest gets the backup and the proxy."""
    desk.sh(re.sub(r"10\.0\.0\.[12]0\b", desk.address, from_manual("install.md", "arakoon init")))
    desk.sh(f"arakoon install <bundles/{desk.address}")
    passed("installed three nodes, whose services started without a quorum, and a backup and a proxy")
    return Target(desk.address, desk.sh("cat password.txt"))


def expect_kill(machine: Shell, name: str) -> None:
    """Waits until the watchdog has ended a stopped process, and the service is ready again."""
    wait_until(f"{name} is restarted", lambda: unit(machine, "NRestarts", name) == "1")
    machine.until(f"systemctl is-active {name}")
    machine.sh(f"journalctl -u {name} | grep 'Watchdog timeout'")


def test_long_load(desk: Shell) -> None:
    """`install` waits for a node whose load takes long, and the watchdog leaves that node alone."""
    leader = master(desk)
    name, machine = next((name, it) for name, it in MACHINES.items() if name != leader)
    # Opening a pipe without a writer blocks the load.
    pipe = f"/var/lib/arakoon/{name}/log/store.trust"
    machine.sh(f"systemctl stop arakoon; rm {pipe}; runuser -u arakoon mkfifo {pipe}")
    install = f"ssh root@{machine.address} arakoon install <bundles/{machine.address}"
    desk.sh(f"systemd-run --same-dir --unit install --remain-after-exit sh -c '{install} >install.log 2>&1'")
    wait_until("the node loads", lambda: unit(machine, "StatusText") == "loading the data")
    process = unit(machine, "MainPID")
    time.sleep(LOAD_SECONDS)
    found = [unit(machine, "ActiveState"), unit(machine, "MainPID"), unit(desk, "SubState", "install")]
    expect(found == ["activating", process, "running"], f"the node and `install` have {found} during the load")
    desk.sh("grep 'Waiting for the service arakoon: loading the data' install.log")
    machine.sh(f"exec 3<>{pipe}; rm {pipe}")
    wait_until("`install` returns", lambda: unit(desk, "SubState", "install") != "running")
    desk.sh(f"grep 'runs the node {name}' install.log")
    passed(f"held a node's load for {LOAD_SECONDS} s, for which systemd and `install` waited")


def test_watchdog(desk: Shell) -> None:
    name = master(desk)
    hung = [(MACHINES[name], "arakoon"), (desk, "arakoon-backup"), (MACHINES[name], "arakoon-proxy")]
    MACHINES[name].sh("systemctl start arakoon-proxy")
    for machine, service in hung:
        machine.sh(f"systemctl kill --signal STOP {service}")
    for machine, service in hung:
        expect_kill(machine, service)
    others = [(desk, "arakoon-proxy"), *((it, "arakoon") for it in MACHINES.values() if it is not MACHINES[name])]
    expect(all(unit(it, "NRestarts", service) == "0" for it, service in others), "a working service was restarted")
    passed("stopped a master, a backup and a proxy with SIGSTOP, and the watchdog restarted only those")


def test_priorities(desk: Shell) -> None:
    """Provokes warnings and errors, and compares the priority of each line with its level."""
    desk.sh("chmod 0 /var/lib/arakoon-backup")
    desk.until("arakoon status --config cluster.toml | grep 10.0.0.100 | grep -i 'permission denied'")
    desk.until("journalctl -u arakoon-backup -p warning | grep -i 'permission denied'")
    desk.sh("chmod 750 /var/lib/arakoon-backup")
    for machine in MACHINES.values():
        machine.sh("systemctl stop arakoon")
    desk.until("journalctl -u arakoon-proxy -p warning | grep WARN")
    MACHINES["n3"].sh("chmod 0 /etc/arakoon/tls/ca.crt; ! systemctl start arakoon")
    MACHINES["n3"].until("journalctl -u arakoon -p err | grep 'arakoon: .*ca.crt'")
    MACHINES["n3"].sh("chmod 644 /etc/arakoon/tls/ca.crt")
    for machine in MACHINES.values():
        machine.sh("systemctl start arakoon")

    levels = set()
    for machine in [desk, *MACHINES.values()]:
        for line in machine.sh("journalctl --all --output json --identifier arakoon").splitlines():
            entry = json.loads(line)
            text, priority = entry["MESSAGE"], entry["PRIORITY"]
            expect(isinstance(text, str) and not re.match(r"<\d>", text), f"the journal has the line {text}")
            for level in set(text.split()[:2]) & set(PRIORITIES):
                expect(priority == PRIORITIES[level], f"this line has the priority {priority}: {text}")
                levels.add(level)
    expect({"WARN", "INFO"} <= levels, f"the journals have only the levels {levels}")
    passed("found the warnings and errors of all three services with their priorities")


def test(scratch: Path, files: Path) -> None:
    with contained(Network(scratch), files, DIAGNOSIS) as desk:
        test_single_node(desk)
        desk.sh("rm -r /var/lib/arakoon/single")
        start_machines(desk)
        for machine in [desk, *MACHINES.values()]:
            machine.sh(f"dpkg --install {FILES}/target/debian/*.deb")
        test_readiness(MACHINES["n1"])
        target = set_up_cluster(desk)
        with Counters(target):
            test_long_load(desk)
            test_watchdog(desk)
        test_priorities(desk)
        master(desk)
        test_backup(desk, target, "after-the-faults")
