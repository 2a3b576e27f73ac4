"""Starts the real control plane of Kubernetes, and talks to its API server."""

import http.client
import json
import secrets
import shlex
import ssl
import subprocess
import threading
import traceback
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from lib.machines import GATEWAY, STEP_SECONDS_MAX, Failure, eventually, run

Object = dict[str, Any]

PORT = 6443
SERVICE_NETWORK = "10.0.254.0/24"
# No controller watches the machines, because they send no heartbeats.
CONTROLLERS = [
    "deployment",
    "disruption",
    "endpointslice",
    "garbagecollector",
    "job",
    "namespace",
    "persistentvolume-binder",
    "pv-protection",
    "pvc-protection",
    "replicaset",
    "serviceaccount",
    "statefulset",
]


class Api:
    """The API server with etcd, the controllers and the scheduler. They end with the harness's namespaces."""

    def __init__(self, directory: Path) -> None:
        directory.mkdir(mode=0o700)
        self.directory, self.token = directory, secrets.token_hex()
        self.cert, self.key, self.kubeconfig = directory / "tls.crt", directory / "tls.key", directory / "kubeconfig"
        request = shlex.split("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=kubernetes")
        run("openssl", *request, "-addext", f"subjectAltName=IP:{GATEWAY}", "-out", self.cert, "-keyout", self.key)
        self.tls = ssl.create_default_context(cafile=self.cert)
        (directory / "tokens").write_text(f"{self.token},admin,admin,system:masters\n")
        server = {"server": f"https://{GATEWAY}:{PORT}", "certificate-authority": str(self.cert)}
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": "test",
            "clusters": [{"name": "test", "cluster": server}],
            "users": [{"name": "admin", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
        }
        self.kubeconfig.write_text(json.dumps(config))

        self.start("etcd", {"data-dir": directory / "data"})
        options = {
            "etcd-servers": "http://127.0.0.1:2379",
            "advertise-address": GATEWAY,
            "secure-port": PORT,
            "tls-cert-file": self.cert,
            "tls-private-key-file": self.key,
            "token-auth-file": directory / "tokens",
            "service-account-key-file": self.cert,
            "service-account-signing-key-file": self.key,
            "service-account-issuer": "https://kubernetes.default.svc",
            "service-cluster-ip-range": SERVICE_NETWORK,
            "kubelet-preferred-address-types": "InternalIP",
            "disable-admission-plugins": "TaintNodesByCondition",
            # The cache needs a newer etcd than conda-forge has.
            "watch-cache": "false",
            # `kubectl exec` then reaches the kubelet as a WebSocket.
            "feature-gates": "TranslateStreamCloseWebsocketRequests=false",
        }
        self.start("kube-apiserver", options)
        eventually("the API server is ready", lambda: self.call("GET", "/api/v1/namespaces/default"))
        options = {"kubeconfig": self.kubeconfig, "leader-elect": "false", "secure-port": 0}
        self.start("kube-controller-manager", {**options, "controllers": ",".join(CONTROLLERS)})
        self.start("kube-scheduler", options)

    def start(self, program: str, options: Mapping[str, object]) -> None:
        with (self.directory / f"{program}.log").open("wb") as log:
            command = [program, *(f"--{name}={value}" for name, value in options.items())]
            subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def send(self, method: str, path: str, body: Object | None, timeout: float | None) -> http.client.HTTPResponse:
        connection = http.client.HTTPSConnection(GATEWAY, PORT, timeout=timeout, context=self.tls)
        kind = "strategic-merge-patch+json" if method == "PATCH" else "json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": f"application/{kind}"}
        connection.request(method, path, json.dumps(body) if body else None, {**headers, "Connection": "close"})
        return connection.getresponse()

    def call(self, method: str, path: str, body: Object | None = None) -> Object | None:
        """Returns the reply, or None if the object does not exist or conflicts with another."""
        with self.send(method, path, body, STEP_SECONDS_MAX) as response:
            text = response.read().decode()
        if response.status in (404, 409):
            return None
        if response.status >= 300:
            raise Failure(f"{method} {path}: {text}")
        reply: Object = json.loads(text)
        return reply

    def watch(self, path: str, handle: Callable[[Object, bool], None]) -> None:
        """Calls `handle` on a new thread with each object of a kind, at each change, and with whether it exists."""

        def follow() -> None:
            while True:
                with self.send("GET", f"{path}?watch=1&timeoutSeconds=8640000", None, None) as events:
                    for event in map(json.loads, events):
                        if event["type"] == "ERROR":
                            break
                        try:
                            handle(event["object"], event["type"] != "DELETED")
                        except (Failure, OSError):
                            traceback.print_exc()

        threading.Thread(target=follow, daemon=True).start()
