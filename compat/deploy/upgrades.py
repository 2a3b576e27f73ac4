"""Upgrades the package, the image and Compose from the last release, for `compat/deploy/packages`."""

import re
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from deploy import containers
from deploy.containers import PASSWORD, Engine, Spec
from deploy.growth import at, replies
from deploy.guests.shell import from_manual
from deploy.kube.clients import Counters, Target
from deploy.stand_ins import Manager
from lib.machines import STEP_SECONDS_MAX, Failure, Machine, Network, eventually, expect, run

PRIVATE_NETWORK = "ARAKOON_PRIVATE_NETWORK"
CLI = f"REDISCLI_AUTH={PASSWORD} redis-cli -e"


def expect_refusal(machine: Machine, install: Callable[[Machine], str], unit: str) -> None:
    """Checks that the package names the step for `unit`, and changes no file."""
    state = "dpkg-query --show -f '${Status} ${Version}' arakoon; stat -c '%n %i %Y' /usr/bin/arakoon /etc/arakoon/*"
    before = machine.shell(state)
    try:
        install(machine)
    except Failure as failure:
        expect(PRIVATE_NETWORK in str(failure) and f"service {unit} would not" in str(failure), str(failure))
        expect(machine.shell(state) == before, "a refused upgrade has changed the package")
        return
    raise Failure(f"the package is upgraded although {unit} would not work")


def test_open_node(manager: Manager, install: Callable[[Machine], str], client: Machine) -> None:
    """A node and a proxy serve other machines without a password."""
    machine = manager.machine
    machine.shell(f"""
        sed -i 's/^client = .*/client = "{machine.address}:4000"/' /etc/arakoon/cluster.toml
        echo 'ARAKOON_PROXY_ARGS="--listen 0.0.0.0:6379 --connect {machine.address}:4000"' >>/etc/default/arakoon
    """)
    for unit in ["arakoon", "arakoon-proxy"]:
        manager.execute("start", unit)
    replies(client, f"redis-cli -h {machine.address} set greeting hello", "OK")
    expect_refusal(machine, install, "arakoon")
    # The variable belongs to one unit at first.
    manager.variables["arakoon"] = f"{PRIVATE_NETWORK}=yes"
    expect_refusal(machine, install, "arakoon-proxy")
    machine.shell(f"echo '{PRIVATE_NETWORK}=\"yes\"' >>/etc/default/arakoon")
    install(machine)
    for unit in ["arakoon", "arakoon-proxy"]:
        manager.execute("restart", unit)
    replies(client, f"redis-cli -h {machine.address} get greeting", "hello")
    for unit in ["arakoon-proxy", "arakoon"]:
        manager.execute("stop", unit)


def test_plain_peers(managers: list[Manager], install: Callable[[Machine], str]) -> None:
    """Three nodes have a password, and no TLS."""
    machines = [manager.machine for manager in managers]
    hosts = " ".join(machine.address for machine in machines)
    for number, manager in enumerate(managers, start=1):
        manager.machine.shell(f"""
            cd /etc/arakoon; rm cluster.toml; echo {PASSWORD} >password.txt
            arakoon init --id plain --password-file password.txt {hosts}; chown arakoon password.txt
            sed -i s/^ARAKOON_NODE=.*/ARAKOON_NODE=n{number}/ /etc/default/arakoon
        """)
        manager.execute("start", "arakoon")
    cli = f"{CLI} -c -h {machines[0].address} -p 4000"
    replies(machines[0], f"{cli} set greeting hello", "OK")
    for manager in managers:
        expect_refusal(manager.machine, install, "arakoon")
        manager.machine.shell(f"echo {PRIVATE_NETWORK}=yes >>/etc/default/arakoon")
        install(manager.machine)
        manager.execute("restart", "arakoon")
        eventually("all nodes are ready", lambda: all(map(containers.http_probe(8000, "/readyz"), machines)))
    replies(machines[0], f"{cli} get greeting", "hello")
    for manager in managers:
        manager.execute("stop", "arakoon")


def test_image(network: Network, released: Path, program: Path) -> None:
    """A single node without a password does not start with the new image, until it gets one."""
    engine = Engine(network, "10.0.11", released)
    spec = Spec("released-single", containers.image_command(), volume=containers.image("VOLUME")[0])
    engine.start(spec)
    replies(engine.machine(spec), "redis-cli -p 4000 set greeting hello", "OK")
    engine.stop(spec)
    engine.program = program
    expect("ARAKOON_PASSWORD" in engine.refusal(spec), "the image does not name the step")
    engine.start(replace(spec, environment={"ARAKOON_PASSWORD": PASSWORD}))
    replies(engine.machine(spec), f"{CLI} -p 4000 get greeting", "hello")
    engine.stop(spec)


def test_redis_image(network: Network, address: str, first: Path, program: Path) -> None:
    """The image in Redis' place serves other machines without a password, also after `first` and without its volume."""
    stage = (containers.PROJECT / "Dockerfile").read_text().partition(" AS redis\n")[2].partition("\nFROM ")[0]
    variables = dict(re.findall(r"^ENV (\w+)=(.*)", stage, re.MULTILINE))
    machine, entrypoint = Machine(network, address), "/usr/local/bin/docker-entrypoint.sh"
    machine.write(entrypoint, (containers.DEPLOY / "redis-entrypoint").read_text(), "755")
    machine.write("/usr/local/bin/redis-server", "")
    for path, is_new, count in [(first, True, "1"), (program, False, "2"), (program, True, "1")]:
        machine.run("mount", "--bind", path, "/usr/local/bin/redis-server")
        if is_new:
            machine.shell("rm -rf /var/data; install -d -o 999 -g 999 /var/data")
        process = machine.start([entrypoint, "redis-server"], "999", "999", "/var/data", variables)
        eventually("the server serves this machine", lambda: run("redis-cli", "-e", "-h", address, "exists", "starts"))
        found = run("redis-cli", "-h", address, "incr", "starts").strip()
        process.terminate()
        expect(process.wait(STEP_SECONDS_MAX) == 0 and found == count, f"the server counts to {found}, not {count}")


def test_compose(network: Network, released: Path, program: Path, released_config: str) -> None:
    """Takes the steps of the manual under a writer."""
    engine, deployment = Engine(network, "10.0.12", released), containers.compose("old-")
    nodes, config = deployment.nodes, "/etc/arakoon/cluster.toml"
    # The counters use Redis' port.
    proxy = replace(deployment.proxy, command=[*deployment.proxy.command, "--listen=0.0.0.0:6379"])
    (preparation,) = deployment.preparations

    def await_nodes() -> None:
        eventually("all nodes are ready", lambda: all(it.is_ready(engine.machine(it)) for it in nodes))

    for spec in [*nodes, proxy]:
        engine.start(replace(spec, files={config: containers.rename(released_config, "old-")}, shared={}))
        engine.publish(spec)
    await_nodes()
    target = Target(engine.machine(proxy).address, PASSWORD)
    eventually("the proxy serves", lambda: target.call("EXISTS key"))
    engine.program = program
    expect("upgrade-compose" in engine.refusal(preparation), "Compose does not name the steps")
    # A stand-in prints what each `docker compose up` would get.
    steps = from_manual("containers.md", "--force-recreate").replace("docs/deploy/compose/cluster.toml", config)
    engine.machine(proxy).write(config, nodes[0].files[config])
    docker = f'docker() {{ echo "${{*: -1}} ${{{PRIVATE_NETWORK}:--}} $(grep ^peers {config})"; }}'
    calls = [line.split(maxsplit=2) for line in at(engine.machine(proxy), f"{docker}\n{steps}").splitlines()]
    expect(len(calls) == 9 and calls[-1][1:] == ["-", 'peers = "require"'], f"the steps end with {calls[-1:]}")
    with Counters(target) as counters:
        for name, variable, mode in calls:
            spec = next(it for it in nodes if it.host_name == f"old-{name}")
            files = {config: spec.files[config].replace('peers = "require"', mode)}
            engine.stop(spec)
            engine.run(replace(preparation, files=preparation.files | files))
            variables = {PRIVATE_NETWORK: variable} if variable != "-" else {}
            engine.start(replace(spec, files=files, environment=spec.environment | variables))
            engine.publish(spec)
            await_nodes()
            counters.check()
    for spec in [proxy, *nodes]:
        engine.stop(spec)
