"""Stands in for the cluster's DNS and for kube-proxy."""

import contextlib
import random
import socket
import threading

from deploy.kube.api import Api, Object
from lib.machines import Network, run

DOMAIN = "svc.cluster.local"


def relay(source: socket.socket, target: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_WR)


class Services:
    """Publishes the names of Services and pods, and leads each connection to a Service to one of its ready pods."""

    def __init__(self, api: Api, network: Network, fixed_names: dict[str, str]) -> None:
        self.network, self.fixed_names = network, fixed_names
        self.lock = threading.Lock()
        # Both are keyed by the object's uid.
        self.services: dict[str, Object] = {}
        self.slices: dict[str, Object] = {}
        self.listening: set[tuple[str, int]] = set()
        api.watch("/api/v1/services", lambda it, exists: self.update(self.services, it, exists))
        api.watch("/apis/discovery.k8s.io/v1/endpointslices", lambda it, exists: self.update(self.slices, it, exists))

    def update(self, objects: dict[str, Object], changed: Object, exists: bool) -> None:
        with self.lock:
            objects[changed["metadata"]["uid"]] = changed
            if not exists:
                del objects[changed["metadata"]["uid"]]
            names = dict(self.fixed_names)
            for service in self.services.values():
                name = f"{service['metadata']['name']}.{service['metadata']['namespace']}.{DOMAIN}"
                if (address := service["spec"].get("clusterIP", "None")) != "None":
                    names[name] = address
                    for port in service["spec"]["ports"]:
                        self.listen(address, port["port"])
                    continue
                for _, endpoint in self.ready_endpoints(service):
                    names[name] = endpoint["addresses"][0]
                    if "hostname" in endpoint:
                        names[f"{endpoint['hostname']}.{name}"] = endpoint["addresses"][0]
            self.network.names = names

    def ready_endpoints(self, service: Object) -> list[tuple[Object, Object]]:
        """Returns each endpoint with its slice."""
        owner = service["metadata"]["uid"]
        own = [it for it in self.slices.values() if owner in str(it["metadata"].get("ownerReferences"))]
        return [(it, one) for it in own for one in it.get("endpoints") or [] if one["conditions"]["ready"]]

    def targets(self, address: str, port: int) -> list[tuple[str, int]]:
        with self.lock:
            return [
                (endpoint["addresses"][0], target["port"])
                for service in self.services.values()
                for offered in service["spec"].get("ports", [])
                if (service["spec"].get("clusterIP"), offered["port"]) == (address, port)
                for found_in, endpoint in self.ready_endpoints(service)
                for target in found_in["ports"]
                if target["name"] == offered.get("name", "")
            ]

    def listen(self, address: str, port: int) -> None:
        if (address, port) in self.listening:
            return
        self.listening.add((address, port))
        run("ip", "address", "replace", f"{address}/32", "dev", "lan")
        listener = socket.create_server((address, port))

        def accept() -> None:
            while True:
                threading.Thread(target=self.forward, args=(listener.accept()[0], address, port), daemon=True).start()

        threading.Thread(target=accept, daemon=True).start()

    def forward(self, client: socket.socket, address: str, port: int) -> None:
        """Tries one pod, as kube-proxy does. Without a ready pod, the connection is closed."""
        targets = self.targets(address, port)
        with client, contextlib.suppress(OSError):
            if not targets:
                return
            with socket.create_connection(random.choice(targets)) as pod:
                for side in (client, pod):
                    side.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                requests = threading.Thread(target=relay, args=(client, pod), daemon=True)
                requests.start()
                relay(pod, client)
                requests.join()
