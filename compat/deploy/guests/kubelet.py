"""Follows the chart's README with a real kubelet and containerd in the guest.

The control plane runs on the host, as do the stand-ins of `compat/deploy/kube` for DNS and kube-proxy. The pods are
on the guest's bridge, so the host reaches them.
"""

import json
import os
import shutil
from pathlib import Path

from deploy import containers
from deploy.guests import images
from deploy.guests.debian import ADDRESS, FILES
from deploy.guests.shell import PAUSE_SECONDS, Shell, booted, passed, wait_until
from deploy.kube.api import Object
from deploy.kube.clients import Counters, Target
from deploy.kube.lab import Lab
from deploy.kube.scenarios import NODES, QUICK, Operator, blocks
from lib.machines import GATEWAY, expect, run

# Maps a program of each package from conda-forge to that package.
TOOLS = {
    "helm": "kubernetes-helm=3",
    "etcd": "etcd",
    "kube-apiserver": "kubernetes-server=1.34",
    "kubectl": "kubernetes-client=1.34",
    "kubelet": "kubernetes-node=1.34",
}
PAUSE = images.Image("localhost/pause:1", config={"Entrypoint": ["sleep", "infinity"]})
CONTAINERD = f"""version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{PAUSE.name}"
cni.bin_dir = "/usr/lib/cni"
"""
ADDRESSES = {"type": "host-local", "subnet": "10.0.0.0/16", "rangeStart": "10.0.1.1", "rangeEnd": "10.0.1.250"}
CNI = {"cniVersion": "1.0.0", "name": "lan", "plugins": [{"type": "bridge", "bridge": "lan", "ipam": ADDRESSES}]}
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "clusterDNS": [GATEWAY],
    "clusterDomain": "cluster.local",
    # The test's API server has no client certificate.
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"},
    "makeIPTablesUtilChains": False,
}
# All pods must fit on one small machine.
SMALL = (
    "--set podAntiAffinity=preferred,proxy.resources.requests.cpu=100m "
    "--set resources.requests.cpu=100m,resources.requests.memory=512Mi"
)
DIAGNOSIS = "journalctl -u kubelet -n 30; tail -n 15 /var/log/containers/*"


class ControlPlane(Lab):
    """The test cluster without its simulated machines, pods and volumes."""

    def add_machine(self, name: str, zone: str) -> None:
        """The kubelet registers its own machine."""

    def update_pod(self, pod: Object, exists: bool) -> None:
        """The kubelet runs the pods."""

    def update_claim(self, claim: Object, exists: bool) -> None:
        """Kubernetes binds the claims to the guest's local volumes."""


def prepare(files: Path) -> None:
    for program, package in TOOLS.items():
        path = Path(run(containers.PROJECT / ".ci/find-conda", package, program).strip())
        os.environ["PATH"] = f"{path.parent}:{os.environ['PATH']}"
        if program == "kubelet":
            shutil.copy(path, files)
    config = {
        "Entrypoint": json.loads(containers.image("ENTRYPOINT")[0]),
        "Cmd": json.loads(containers.image("CMD")[0]),
        "User": containers.image("USER")[0],
        "WorkingDir": containers.image("WORKDIR")[0],
        "Volumes": {containers.image("VOLUME")[0]: {}},
    }
    version = run(os.environ["ARAKOON_PROGRAM"], "--version").split()[-1]
    image = images.Image(f"localhost/arakoon:{version}", {"usr/local/bin/arakoon": images.program()}, config)
    (files / "images.tar").write_bytes(images.archive(PAUSE, image))


def start_kubelet(guest: Shell, operator: Operator) -> None:
    guest.write("/etc/containerd/config.toml", CONTAINERD)
    guest.write("/etc/cni/net.d/lan.conflist", json.dumps(CNI))
    guest.write("/etc/kubelet.json", json.dumps(KUBELET))
    guest.write("/etc/kubeconfig", operator.sh("kubectl config view --flatten"))
    guest.sh(f"""
        systemctl start containerd
        ctr --namespace k8s.io images import {FILES}/images.tar
        systemd-run --unit kubelet {FILES}/kubelet --config /etc/kubelet.json --kubeconfig /etc/kubeconfig \\
            --node-ip {ADDRESS}
    """)
    wait_until("the machine is ready", lambda: operator.sh("kubectl wait --for=condition=Ready node/guest"))
    passed(f"started the kubelet {operator.sh('kubectl get node guest -o jsonpath={..kubeletVersion}')}")


def add_volume(guest: Shell, operator: Operator, name: str) -> None:
    """Its directory belongs to root, so a node can write to it only through the pod's `fsGroup`."""
    guest.sh(f"mkdir /srv/{name}")
    on_guest = {"key": "kubernetes.io/hostname", "operator": "In", "values": ["guest"]}
    spec = {
        "capacity": {"storage": "1Ti"},
        "accessModes": ["ReadWriteOnce"],
        "local": {"path": f"/srv/{name}"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_guest]}]}},
    }
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec}
    operator.sh("kubectl create -f -", json.dumps(volume))


def settle(operator: Operator) -> None:
    ready = "kubectl wait --for=condition=Ready pod/arakoon-{0,1,2}"
    wait_until("the nodes are ready", lambda: operator.sh(ready))
    operator.settle(3)


def install(guest: Shell, operator: Operator) -> Target:
    for number in range(4):
        add_volume(guest, operator, f"volume-{number}")
    installing, connecting, _ = blocks("Install")
    operator.sh(f"{installing.strip()} {SMALL} {QUICK} --timeout 20m")
    target = operator.target()
    operator.sh(connecting.replace("-h arakoon", f"-h {target.host}"))
    expect(target.call("GET greeting") == "hello", "the README's write is missing")
    operator.sh("helm test arakoon")
    operator.sh("kubectl exec arakoon-0 -c arakoon -- grep -q '^Seccomp:.2' /proc/1/status")
    passed("installed the chart, and ran `helm test`")
    return target


def test_changes(guest: Shell, operator: Operator, target: Target) -> None:
    with Counters(target, PAUSE_SECONDS) as counters:
        before = operator.pods(NODES)
        operator.sh(blocks("Update")[0])
        settle(operator)
        expect(not set(before.values()) & set(operator.pods(NODES).values()), "the update has left a node running")
        counters.check()
        passed("updated the nodes")

        status = f"kubectl get pod {operator.master()} -o jsonpath={{.status.containerStatuses[0].%s}}"
        container = operator.sh(status % "containerID").removeprefix("containerd://")
        guest.sh(f"ctr --namespace k8s.io tasks kill --signal KILL {container}")
        wait_until("the kubelet has restarted the master", lambda: operator.sh(status % "restartCount") == "1")
        settle(operator)
        counters.check()
        passed("killed the master, which the kubelet restarted")

        operator.sh(blocks("Replace a lost volume")[0])
        settle(operator)
        expect("existing cluster found" in operator.sh("kubectl logs arakoon-0"), "arakoon-0 has kept its volume")
    passed(f"replaced a lost volume; the clients counted to {counters.counts}")


def test(scratch: Path, files: Path) -> None:
    lab = ControlPlane(scratch, Path(os.environ["ARAKOON_PROGRAM"]), None, None)
    # This API server does not translate WebSockets for the kubelet.
    lab.environment["KUBECTL_REMOTE_COMMAND_WEBSOCKETS"] = "false"
    with booted(lab.network, files, DIAGNOSIS) as guest:
        operator = Operator(lab, "kubelet")
        start_kubelet(guest, operator)
        test_changes(guest, operator, install(guest, operator))
