"""Runs the containers that the Dockerfile, compose.yaml and kubernetes.yaml describe, without a container engine.

Commands, variables, files, users and probes are read from those files. The base images are replaced by this machine's
own files.
"""

import http.client
import itertools
import json
import re
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from lib.machines import STEP_SECONDS_MAX, Failure, Machine, Network, expect, run

PROJECT = Path(__file__).resolve().parents[2]
DEPLOY = PROJECT / "docs" / "deploy"
# The commit of the only release from which a rolling upgrade works.
LAST_RELEASE = (PROJECT / "tests/fixtures/releases.txt").read_text().split()[-1]
PASSWORD = "test-password"
KUBERNETES_NAMESPACE = "shop"


@dataclass
class Spec:
    """What a container runs. All have the image of the Dockerfile, and by default that image's user."""

    host_name: str
    command: list[str]
    user: tuple[str, str] | None = None
    environment: dict[str, str] = field(default_factory=dict)
    # Maps paths to their contents.
    files: dict[str, str] = field(default_factory=dict)
    # The path at which the container's lasting volume is mounted.
    volume: str | None = None
    is_ready: Callable[[Machine], bool] = lambda _: True
    is_live: Callable[[Machine], bool] = lambda _: True


@dataclass
class Deployment:
    """Three nodes, and the proxy that follows their master on `port`."""

    nodes: list[Spec]
    proxy: Spec
    port: int


def python_with_yaml() -> str | None:
    """Returns a Python that has PyYAML. Debian's package serves only Debian's Python."""
    for python in filter(lambda path: Path(path).exists(), [sys.executable, "/usr/bin/python3"]):
        if subprocess.run([python, "-c", "import yaml"], capture_output=True, check=False).returncode == 0:
            return python
    return None


def parse_yaml(text: str) -> Any:
    convert = "import json, sys, yaml; print(json.dumps(list(yaml.safe_load_all(sys.stdin))))"
    return json.loads(run(python_with_yaml() or sys.executable, "-c", convert, stdin=text))


def read_yaml(name: str) -> Any:
    return parse_yaml((DEPLOY / name).read_text())


def image(instruction: str) -> list[str]:
    """Returns the arguments of each such instruction in the Dockerfile's last stage."""
    stage = (PROJECT / "Dockerfile").read_text().replace("\\\n", "").rpartition("\nFROM ")[2]
    return re.findall(rf"^{instruction} (.*)$", stage, re.MULTILINE)


def image_command(arguments: list[str] | None = None) -> list[str]:
    return [*json.loads(image("ENTRYPOINT")[0]), *(arguments or json.loads(image("CMD")[0]))]


def http_probe(port: int, path: str, seconds: float = STEP_SECONDS_MAX) -> Callable[[Machine], bool]:
    def passes(machine: Machine) -> bool:
        connection = http.client.HTTPConnection(machine.address, port, timeout=seconds)
        try:
            connection.request("GET", path)
            return connection.getresponse().status == 200
        finally:
            connection.close()

    return passes


def command_probe(command: list[str]) -> Callable[[Machine], bool]:
    def passes(machine: Machine) -> bool:
        try:
            machine.run(*command)
        except Failure:
            return False
        return True

    return passes


def compose() -> Deployment:
    (document,) = read_yaml("compose.yaml")
    specs = {}
    for name, service in document["services"].items():
        spec = specs[name] = Spec(name, image_command(service["command"]))
        for key, value in service.get("environment", {}).items():
            spec.environment[key] = re.sub(r"\$\{ARAKOON_PASSWORD.*\}", PASSWORD, value)
        for config in service.get("configs", []):
            spec.files[config["target"]] = (DEPLOY / document["configs"][config["source"]]["file"]).read_text()
        expect((DEPLOY / service["build"] / "Dockerfile").exists(), f"{name} does not build the Dockerfile")
        spec.volume = service["volumes"][0].partition(":")[2] if "volumes" in service else image("VOLUME")[0]
        spec.is_ready = command_probe(service["healthcheck"]["test"][1:])
    port = int(document["services"]["master"]["ports"][0].rpartition(":")[2])
    proxy = specs.pop("master")
    return Deployment(list(specs.values()), proxy, port)


def kubernetes() -> Deployment:
    objects = {(it["kind"], it["metadata"]["name"]): it for it in read_yaml("kubernetes.yaml")}
    stateful = objects["StatefulSet", "arakoon"]["spec"]
    headless, proxies = objects["Service", stateful["serviceName"]]["spec"], objects["Service", "arakoon"]["spec"]
    # The test starts all pods at once and publishes their names, which Kubernetes does only with these settings.
    expect(stateful["podManagementPolicy"] == "Parallel", "the pods wait for each other")
    expect(headless["publishNotReadyAddresses"] and headless["clusterIP"] == "None", "the pods get no names")
    deployment = objects["Deployment", "arakoon-proxy"]["spec"]
    for service, workload in [(headless, stateful), (proxies, deployment)]:
        labels = workload["template"]["metadata"]["labels"]
        expect(service["selector"].items() <= labels.items(), "a Service selects other pods")

    def ports_of(workload: Any) -> dict[str, int]:
        return {port["name"]: port["containerPort"] for port in workload["template"]["spec"]["containers"][0]["ports"]}

    proxy_port = ports_of(deployment)[proxies["ports"][0]["targetPort"]]
    rules = objects["NetworkPolicy", "arakoon-proxy"]["spec"]["ingress"]
    expect(any({"port": proxy_port} in it["ports"] and "from" not in it for it in rules), "the proxies are closed")

    def pod(workload: Any, name: str) -> Spec:
        template = workload["template"]["spec"]
        (container,), context = template["containers"], template["securityContext"]
        host_name = f"{name}.{stateful['serviceName']}.{KUBERNETES_NAMESPACE}.svc.cluster.local"
        command = image_command([it.replace("$(POD_NAMESPACE)", KUBERNETES_NAMESPACE) for it in container["args"]])
        spec = Spec(host_name, command, (str(context["runAsUser"]), str(context["runAsGroup"])))
        fields = {"metadata.name": name, "metadata.namespace": KUBERNETES_NAMESPACE}
        for variable in container["env"]:
            reference = variable.get("valueFrom", {}).get("fieldRef")
            value = fields[reference["fieldPath"]] if reference else variable.get("value", PASSWORD)
            spec.environment[variable["name"]] = value
        config_maps = {volume["name"]: volume["configMap"]["name"] for volume in template.get("volumes", [])}
        spec.volume = image("VOLUME")[0]
        for mount in container.get("volumeMounts", []):
            if mount["name"] in config_maps:
                data = objects["ConfigMap", config_maps[mount["name"]]]["data"]
                spec.files |= {f"{mount['mountPath']}/{file}": text for file, text in data.items()}
            else:
                spec.volume = mount["mountPath"]
        probes = [container[kind]["httpGet"] for kind in ["readinessProbe", "livenessProbe"]]
        spec.is_ready, spec.is_live = (http_probe(ports_of(workload)[it["port"]], it["path"]) for it in probes)
        return spec

    nodes = [pod(stateful, f"arakoon-{number}") for number in range(stateful["replicas"])]
    return Deployment(nodes, pod(deployment, "arakoon-proxy"), proxy_port)


class Engine:
    """Starts containers in one /24 of the network. Each start gets a new address."""

    def __init__(self, network: Network, subnet: str, program: Path) -> None:
        self.network, self.subnet, self.program = network, subnet, program
        self.numbers = itertools.count(1)
        self.running: dict[str, tuple[Machine, subprocess.Popen[bytes]]] = {}

    def machine(self, spec: Spec) -> Machine:
        return self.running[spec.host_name][0]

    def start(self, spec: Spec) -> None:
        machine = Machine(self.network, f"{self.subnet}.{next(self.numbers)}")
        if spec.volume:
            self.install_image(machine, spec.volume, self.network.scratch / f"volume-{spec.host_name}")
        for path, text in spec.files.items():
            machine.write(path, text)
        user, group = spec.user or image("USER")[0].split(":")
        expect(user != "0", f"{spec.host_name} runs as root")
        environment = dict(line.split("=", 1) for line in image("ENV")) | spec.environment
        process = machine.start(spec.command, user, group, spec.volume or "/mnt", environment)
        self.running[spec.host_name] = machine, process

    def install_image(self, machine: Machine, mount_point: str, volume: Path) -> None:
        (target,) = (copy.split()[-1] for copy in image("COPY") if copy.split()[-2] == "/arakoon")
        machine.write(target, "")
        machine.run("mount", "--bind", self.program, target)
        for script in image("RUN"):
            machine.shell(script)
        # A new volume gets the owner of the image's directory.
        if not volume.exists():
            machine.run("cp", "-a", mount_point, volume)
        machine.run("mount", "--bind", volume, mount_point)

    def publish(self, spec: Spec) -> None:
        self.network.names[spec.host_name] = self.machine(spec).address

    def stop(self, spec: Spec, gracefully: bool = True) -> None:
        machine, process = self.running.pop(spec.host_name)
        (process.terminate if gracefully else process.kill)()
        expect(process.wait(STEP_SECONDS_MAX) == 0 or not gracefully, f"{spec.host_name} did not stop gracefully")
        self.network.names.pop(spec.host_name, None)
        machine.remove()
