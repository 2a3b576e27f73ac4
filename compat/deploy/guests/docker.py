"""Follows the manual with Docker, the unchanged Dockerfile and the unchanged Compose file.

Compiling is too slow under emulation, so the `cargo` of the first stage's image delivers the program under test.
"""

import shutil
from pathlib import Path

from deploy.containers import DEPLOY, PROJECT
from deploy.guests import images
from deploy.guests.debian import FILES
from deploy.guests.shell import PAUSE_SECONDS, Shell, booted, from_manual, passed, wait_until
from deploy.kube.clients import Counters, Target
from lib.machines import Network, expect

COMPOSE = "docker compose -f docs/deploy/compose.yaml"
CARGO = b"""#!/bin/sh -e
case $1 in
    build) mkdir -p target/dist; ln -s /opt/arakoon target/dist ;;
    tree) echo "arakoon v0 ($PWD)" ;;
    *) exit 1 ;;
esac
"""
DIAGNOSIS = "journalctl -n 20; docker ps -a; docker ps -aq | xargs -n 1 docker logs --tail 20"


def prepare(files: Path) -> None:
    shutil.copytree(DEPLOY, files / "project/docs/deploy")
    for name in ["Dockerfile", ".dockerignore", "NOTICE"]:
        shutil.copy(PROJECT / name, files / "project")
    tools = {
        "opt/arakoon": images.program(),
        "usr/local/bin/cargo": CARGO,
        "usr/local/bin/strip": b'#!/bin/sh\nexec cp "$4" "$3"\n',
        "etc/ssl/certs/ca-certificates.crt": b"",
    }
    (files / "images.tar").write_bytes(images.archive(images.Image(images.BASE), images.Image(images.BUILDER, tools)))


def inspect(guest: Shell, service: str, template: str) -> str:
    return guest.sh(f"docker inspect --format '{template}' arakoon-{service}-1")


def address(guest: Shell, service: str) -> str:
    return inspect(guest, service, "{{.NetworkSettings.Networks.arakoon_default.IPAddress}}")


def master(guest: Shell) -> str:
    """Waits until all nodes are ready at their published ports, and returns the master's name."""
    guest.until("curl -fsS --fail-early --max-time 5 'http://127.0.0.1:800[1-3]/readyz'")
    metrics = "curl -fsS -u \"default:$ARAKOON_PASSWORD\" 'http://127.0.0.1:800[1-3]/metrics'"
    flags = [float(it) for it in guest.sh(f"{metrics} | sed -n 's/^arakoon_master //p'").split()]
    expect(sorted(flags) == [0, 0, 1], f"arakoon_master has the values {flags}")
    return f"n{flags.index(1) + 1}"


def build(guest: Shell, command: str) -> None:
    guest.profile = f"cd {FILES}/project"
    guest.sh(f"systemctl start docker; docker load --input {FILES}/images.tar")
    guest.sh(command)
    passed(f"built the image with {guest.sh('docker --version')}")


def test_image(guest: Shell) -> None:
    for count in ["1", "2"]:
        container = guest.sh(from_manual("containers.md", "docker run").replace("docker run", "docker run --detach"))
        guest.profile += "\nexport ARAKOON_PASSWORD=$(cat ~/.arakoon-password) REDISCLI_AUTH=$(cat ~/.arakoon-password)"
        guest.until("redis-cli -e -p 4000 get starts")
        expect(guest.sh("redis-cli -p 4000 incr starts") == count, "the volume does not keep the data")
        expect(guest.sh("ps -o uid= -C arakoon") == "10001", "the node runs as another user")
        expect(guest.sh(f"docker stop {container} >/dev/null; docker wait {container}") == "0", "no graceful stop")
    passed("ran a single node twice on one volume")


def start_compose(guest: Shell) -> Target:
    output = guest.sh(from_manual("containers.md", "exec n1") + "echo $ARAKOON_PASSWORD")
    *_, reply, password = output.splitlines()
    expect(reply == "OK", f"the first write gets {reply}")
    guest.publish(4000)
    passed("started the Compose file")
    return Target(guest.address, password)


def test_new_address(guest: Shell, counters: Counters) -> None:
    node = master(guest)
    old = address(guest, node)
    guest.sh(f"docker kill arakoon-{node}-1")
    counters.check()
    # Docker gives out the lowest free address, here to an unrelated node with the same client port.
    stranger = guest.sh("docker run --detach --network arakoon_default -e ARAKOON_PASSWORD arakoon")
    guest.sh(f"docker start arakoon-{node}-1")
    new = address(guest, node)
    expect(new != old, f"{node} has its old address")
    master(guest)
    # With the node as master again, both its peers and the proxy must have found it.
    failover = f"arakoon failover --to {node} --config /etc/arakoon/cluster.toml"
    guest.sh(f"docker exec arakoon-{node}-1 {failover}")
    expect(master(guest) == node, f"{node} is not the master")
    counters.check()
    guest.sh(f"docker rm --force {stranger}")
    passed(f"killed the master {node} at {old}, which became the master again at {new}")


def test_compose(guest: Shell, target: Target) -> None:
    with Counters(target, PAUSE_SECONDS) as counters:
        test_new_address(guest, counters)
        node = master(guest)
        guest.sh(f"kill -KILL {inspect(guest, node, '{{.State.Pid}}')}")
        state = "{{.RestartCount}} {{.State.Health.Status}}"
        wait_until("Docker has restarted the master", lambda: inspect(guest, node, state) == "1 healthy")
    passed(f"killed the master's process, which Docker restarted; the clients counted to {counters.counts}")
    guest.sh(f"{COMPOSE} down; {COMPOSE} up --wait")
    found = {key: int(target.call(f"GET {key}")) for key in counters.counts}
    expect(found == counters.counts, f"the counters are {found} in the new containers")
    passed("replaced all containers, and found the same counts")


def test(scratch: Path, files: Path) -> None:
    with booted(Network(scratch), files, DIAGNOSIS) as guest:
        build(guest, from_manual("containers.md", "docker build"))
        test_image(guest)
        test_compose(guest, start_compose(guest))
