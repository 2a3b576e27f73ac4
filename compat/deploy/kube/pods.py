"""Runs a pod as a kubelet would: its volumes, variables, commands, probes and hooks.

Every image is this machine's own files with the program under test. A pod has a network namespace, and each container
has its own mounts and a read-only root. Resource limits, capabilities and seccomp are not applied.
"""

import base64
import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from deploy import containers
from deploy.kube.api import Api, Object
from deploy.kube.services import DOMAIN
from lib.machines import GATEWAY, PATH, Failure, Machine, expect

POLL_SECONDS = 0.2
# A kubelet waits up to five minutes.
RESTART_SECONDS_MAX = 8


def now() -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


def resolver(namespace: str) -> str:
    return f"nameserver {GATEWAY}\nsearch {namespace}.{DOMAIN} {DOMAIN} cluster.local\noptions ndots:5\n"


class Container:
    """One container of a pod, through all its restarts."""

    def __init__(self, pod: "Pod", spec: Object) -> None:
        self.pod, self.spec = pod, spec
        self.log = pod.directory / f"{spec['name']}.log"
        self.log.touch()
        self.process: subprocess.Popen[bytes] | None = None
        self.environment: dict[str, str] = {}
        self.state: Object = {"waiting": {"reason": "ContainerCreating"}}
        self.is_ready, self.starts = False, 0
        self.has_ended = threading.Event()

    def status(self) -> Object:
        names = {"name": self.spec["name"], "image": self.spec["image"], "imageID": ""}
        counts = {"restartCount": max(self.starts - 1, 0), "started": "running" in self.state}
        return {**names, **counts, "ready": self.is_ready, "state": self.state}

    def has_succeeded(self) -> bool:
        return bool(self.state.get("terminated", {}).get("exitCode") == 0)

    def set_state(self, state: Object, is_ready: bool = False) -> None:
        if (self.state, self.is_ready) != (state, is_ready):
            self.state, self.is_ready = state, is_ready
            self.pod.report()

    def variables(self) -> dict[str, str]:
        found = {"PATH": PATH, "HOSTNAME": self.pod.name}
        for source in self.spec.get("envFrom", []):
            kind = "secrets" if "secretRef" in source else "configmaps"
            reference = source.get("secretRef") or source["configMapRef"]
            found |= {key: value.decode() for key, value in self.pod.read(kind, reference).items()}
        for variable in self.spec.get("env", []):
            source = variable.get("valueFrom", {})
            if reference := source.get("secretKeyRef"):
                value = self.pod.read("secrets", reference).get(reference["key"])
                expect(value is not None or reference.get("optional"), f"the Secret lacks {reference['key']}")
                found |= {variable["name"]: value.decode()} if value is not None else {}
            elif reference := source.get("fieldRef"):
                found[variable["name"]] = self.pod.metadata[reference["fieldPath"].removeprefix("metadata.")]
            else:
                found[variable["name"]] = variable.get("value", "")
        return found

    def as_user(self, command: list[str]) -> list[str]:
        context = self.pod.spec.get("securityContext", {}) | self.spec.get("securityContext", {})
        user, group = containers.image("USER")[0].split(":")
        user, group = str(context.get("runAsUser", user)), str(context.get("runAsGroup", group))
        expect(user != "0", "the test cluster runs no container as root")
        groups = str(context.get("fsGroup", group))
        return ["setpriv", "--reuid", user, "--regid", group, "--groups", groups, "--no-new-privs", *command]

    def start(self) -> subprocess.Popen[bytes]:
        self.environment = self.variables()
        self.pod.fill_volumes()
        entrypoint = containers.image_command([""])[:-1] if "arakoon" in self.spec["image"] else []
        words = [*self.spec.get("command", entrypoint), *self.spec.get("args", [])]
        command = [re.sub(r"\$\((\w+)\)", lambda it: self.environment.get(it[1], it[0]), word) for word in words]
        (work,) = containers.image("WORKDIR")
        steps = [["mkdir", "-p", work], ["touch", "/usr/local/bin/arakoon"]]
        steps.append(["mount", "--bind", str(self.pod.program_of(self.spec["image"])), "/usr/local/bin/arakoon"])
        shared_memory = str(self.pod.directory / "volume-.shm")
        steps += [["mkdir", "-p", "-m", "1777", shared_memory], ["mount", "--bind", shared_memory, "/dev/shm"]]
        for mount in self.spec.get("volumeMounts", []):
            path = os.path.normpath(mount["mountPath"])
            # Any other directory would be created on the real machine.
            expect(path.startswith(("/etc/", "/usr/", "/var/", "/run/")), f"the test cluster cannot mount {path}")
            mode = "bind,ro" if mount.get("readOnly") else "bind"
            steps += [["mkdir", "-p", path], ["mount", "-o", mode, str(self.pod.volume(mount["name"])), path]]
        steps += [["mount", "-o", "remount,bind,ro", it] for it in ["/", "/etc", "/usr", "/var", "/run"]]
        script = "\n".join(map(shlex.join, [*steps, ["cd", work], ["exec", *self.as_user(command)]]))
        with self.log.open("ab") as log:
            return subprocess.Popen(
                [*self.pod.machine.enter, "unshare", "--mount", "sh", "-ec", script],
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def inside(self, command: list[str]) -> list[str]:
        """Returns the command line that runs `command` in the running container."""
        if not self.process or self.process.poll() is not None:
            raise Failure(f"the container {self.spec['name']} is not running")
        # Until the container has dropped its privileges, it still sees this machine's mounts.
        expect(Path(f"/proc/{self.process.pid}").stat().st_uid != 0, f"the container {self.spec['name']} is starting")
        return ["nsenter", "--target", str(self.process.pid), "--mount", "--net", "--wd", *self.as_user(command)]

    def passes(self, action: Object, seconds: float) -> bool:
        """Runs a probe or a lifecycle hook."""
        with contextlib.suppress(Failure, OSError, subprocess.TimeoutExpired):
            if request := action.get("httpGet"):
                ports = {port.get("name"): port["containerPort"] for port in self.spec.get("ports", [])}
                port = ports.get(request["port"], request["port"])
                return containers.http_probe(port, request["path"], seconds)(self.pod.machine)
            command = self.inside(action["exec"]["command"])
            return subprocess.run(command, env=self.environment, capture_output=True, timeout=seconds).returncode == 0
        return False

    def verdicts(self, kind: str, initial: bool) -> Iterator[bool]:
        """Yields the present verdict of a probe, and runs the probe whenever it is due."""
        probe, verdict, failures = self.spec.get(kind), initial, 0
        due = time.monotonic() + (probe or {}).get("initialDelaySeconds", 0)
        while True:
            if probe and time.monotonic() >= due:
                failures = 0 if self.passes(probe, probe["timeoutSeconds"]) else failures + 1
                verdict = failures == 0 or (verdict and failures < probe["failureThreshold"])
                due = time.monotonic() + probe["periodSeconds"]
            yield verdict or not probe

    def run_once(self, stop: threading.Event) -> None:
        self.process = process = self.start()
        self.starts += 1
        running = {"running": {"startedAt": now()}}
        readiness, liveness = self.verdicts("readinessProbe", False), self.verdicts("livenessProbe", True)
        while process.poll() is None and not stop.wait(POLL_SECONDS) and next(liveness):
            self.set_state(running, next(readiness))
        deadline = time.monotonic() + self.pod.grace_seconds
        if process.poll() is None and (hook := self.spec.get("lifecycle", {}).get("preStop")):
            self.passes(hook, self.pod.grace_seconds)
        process.send_signal(signal.SIGTERM)
        try:
            code = process.wait(max(deadline - time.monotonic(), 0))
        except subprocess.TimeoutExpired:
            process.kill()
            code = process.wait()
        outcome = {"exitCode": code if code >= 0 else 128 - code, "reason": "Error" if code else "Completed"}
        self.set_state({"terminated": {**outcome, **running["running"], "finishedAt": now()}})

    def supervise(self, policy: str, stop: threading.Event) -> None:
        """Runs the container until the restart policy or `stop` ends it."""
        pause = 1
        while not stop.is_set():
            try:
                self.run_once(stop)
                if policy == "Never" or (policy == "OnFailure" and self.has_succeeded()) or stop.is_set():
                    break
                self.set_state({"waiting": {"reason": "CrashLoopBackOff"}})
            except Failure as error:
                self.set_state({"waiting": {"reason": "CreateContainerConfigError", "message": str(error)}})
            stop.wait(pause)
            pause = min(2 * pause, RESTART_SECONDS_MAX)
        self.has_ended.set()


class Pod:
    """A pod that the scheduler has placed."""

    def __init__(self, api: Api, pod: Object, machine: Machine, program_of: Callable[[str], Path]) -> None:
        self.api, self.machine, self.program_of = api, machine, program_of
        self.metadata, self.spec, self.name = pod["metadata"], pod["spec"], pod["metadata"]["name"]
        self.prefix = f"/api/v1/namespaces/{self.metadata['namespace']}"
        self.directory = machine.directory
        self.grace_seconds: float = self.spec["terminationGracePeriodSeconds"]
        self.stop, self.lock, self.began = threading.Event(), threading.RLock(), now()
        self.init = [Container(self, it) for it in self.spec.get("initContainers", [])]
        self.main = [Container(self, it) for it in self.spec["containers"]]
        self.phase = "Pending"
        # Maps each condition to its value, and to the time at which that changed.
        self.conditions: dict[str, tuple[bool, str]] = {}

    def read(self, kind: str, reference: Object) -> dict[str, bytes]:
        """Returns the data of a Secret or a ConfigMap."""
        name = reference.get("name") or reference["secretName"]
        found = self.api.call("GET", f"{self.prefix}/{kind}/{name}")
        expect(found or reference.get("optional"), f"{kind}/{name} does not exist")
        data = (found or {}).get("data", {})
        return {key: base64.b64decode(text) if kind == "secrets" else text.encode() for key, text in data.items()}

    def volume(self, name: str) -> Path:
        (volume,) = (it for it in self.spec["volumes"] if it["name"] == name)
        path = self.directory / f"volume-{name}"
        if reference := volume.get("persistentVolumeClaim"):
            claim = self.api.call("GET", f"{self.prefix}/persistentvolumeclaims/{reference['claimName']}") or {}
            path = self.directory.parent / claim["spec"]["volumeName"]
        path.mkdir(exist_ok=True)
        if (group := self.spec.get("securityContext", {}).get("fsGroup")) is not None:
            os.chown(path, 0, group)
            path.chmod(0o2775)
        return path

    def fill_volumes(self) -> None:
        """Writes the files of Secrets and ConfigMaps, each by a rename."""
        with self.lock:
            for volume in self.spec.get("volumes", []):
                if not (source := volume.get("secret") or volume.get("configMap")):
                    continue
                data = self.read("secrets" if "secret" in volume else "configmaps", source)
                paths = {it["key"]: it["path"] for it in source.get("items", [])} or {key: key for key in data}
                expect(paths.keys() <= data.keys() or source.get("optional"), f"{volume['name']} lacks a key")
                new = self.volume(volume["name"]) / ".new"
                for key in paths.keys() & data.keys():
                    new.write_bytes(data[key])
                    new.chmod(source["defaultMode"])
                    new.replace(new.with_name(paths[key]))

    def report(self) -> None:
        with self.lock:
            is_ready = all(it.is_ready for it in self.main)
            values = {"Initialized": self.phase != "Pending", "ContainersReady": is_ready, "Ready": is_ready}
            self.conditions |= {
                kind: (value, now()) for kind, value in values.items() if self.conditions.get(kind, [None])[0] != value
            }
            status = {
                "phase": self.phase,
                "startTime": self.began,
                "podIP": self.machine.address,
                "podIPs": [{"ip": self.machine.address}],
                "conditions": [
                    {"type": kind, "status": str(value), "lastTransitionTime": since}
                    for kind, (value, since) in self.conditions.items()
                ],
                "initContainerStatuses": [it.status() for it in self.init],
                "containerStatuses": [it.status() for it in self.main],
            }
            # The uid keeps the patch from a later pod of the same name, and the API server then refuses it.
            patch = {"metadata": {"uid": self.metadata["uid"]}, "status": status}
            try:
                self.api.call("PATCH", f"{self.prefix}/pods/{self.name}/status", patch)
            except Failure:
                if not self.stop.is_set():
                    raise

    def run(self) -> None:
        """Runs the containers, and completes the pod's deletion once it is requested."""
        self.machine.write("/etc/resolv.conf", resolver(self.metadata["namespace"]))
        policy, stop_sidecars = self.spec["restartPolicy"], threading.Event()
        sidecars = [it for it in self.init if it.spec.get("restartPolicy") == "Always"]
        self.report()
        for container in self.init:
            if container in sidecars:
                threading.Thread(target=container.supervise, args=("Always", stop_sidecars), daemon=True).start()
                continue
            container.supervise("Never" if policy == "Never" else "OnFailure", self.stop)
            if not container.has_succeeded():
                break
        else:
            self.phase = "Running"
            for container in self.main:
                threading.Thread(target=container.supervise, args=(policy, self.stop), daemon=True).start()
            for container in self.main:
                container.has_ended.wait()
        stop_sidecars.set()
        self.phase = "Succeeded" if all(it.has_succeeded() for it in self.main) else "Failed"
        self.report()
        self.stop.wait()
        self.machine.remove()
        options = {"gracePeriodSeconds": 0, "preconditions": {"uid": self.metadata["uid"]}}
        self.api.call("DELETE", f"{self.prefix}/pods/{self.name}", options)
        for volume in self.directory.glob("volume-*"):
            shutil.rmtree(volume)

    def kill(self) -> None:
        """Ends the containers at once, as the loss of their machine would."""
        self.grace_seconds = 0
        self.stop.set()
        for container in [*self.init, *self.main]:
            if container.process:
                container.process.kill()
