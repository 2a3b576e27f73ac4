"""The files that are generated for and from the chart, and the checks that need only Helm."""

import json
import os
import re
import shutil
import tempfile
import tomllib
from pathlib import Path

from containers import DEPLOY, PROJECT, parse_yaml
from kube.api import Object
from machines import Failure, expect, run

CHART = DEPLOY / "chart"
MANIFEST_VALUES = ["manifestCompatible=true", "auth.existingSecret=arakoon", "serviceAccount.create=false"]
MANIFEST_HEADING = """\
# Three nodes, and a Service with two proxies that follow the master. docs/operate/containers.md explains this file.
# `compat/chart generate` writes it from the chart.
#
# It needs a Secret `arakoon` with the key `password`. Replace each `image` by the name under which you have pushed the
# image of the Dockerfile. It works in any namespace, and assumes IPv4 and the cluster domain cluster.local.
"""
ALERTS_HEADING = "# `compat/chart generate` copies this file from docs/deploy/monitoring.\n"

ZONES = ["zones={east,west}", "replicaCount=4", "witness.enabled=true", "witness.zone=north"]
EVERYTHING = [
    *ZONES,
    *(f"{it}.enabled=true" for it in ["tls", "tls.certManager", "tools"]),
    *(f"metrics.{it}.enabled=true" for it in ["serviceMonitor", "prometheusRule"]),
    "engine=fjall",
    "settings.redis_cluster=false",
    "backup.to=s3://backups/new",
    "restore.from=s3://backups/old",
    "restore.until=12345678",
    "privateKey.existingSecret=key",
    "objectStore.existingSecret=store",
    "objectStore.env.AWS_REGION=eu-west-1",
    "networkPolicy.clients[0].podSelector.matchLabels.app=shop",
    "podAntiAffinity=preferred",
    "commonLabels.team=shop",
]
# Each set of values must be refused with an error that has these words.
REFUSED = {
    "replicaCount=8": "replicaCount",
    "replicas=5": "replicas",
    "engine=rocks": "engine",
    "backup.to=/backups": "backup",
    "backup.to=s3://a/b backup.encryptTo=AGE-SECRET-KEY-1": "encryptTo",
    "replicaCount=7 witness.enabled=true": "At most 7",
    "zones={a,b}": "Set replicaCount to 4",
    "zones={a,b} replicaCount=4": "no majority",
    "zones={a,b} replicaCount=4 witness.enabled=true witness.zone=a": "a further zone",
    "backup.to=s3://a/b restore.from=s3://a/b/": "another prefix",
    "restore.from=s3://a/b restore.resetUsers=false": "old passwords",
}


def options(values: list[str]) -> list[str]:
    return [f"--set={value}" for value in values]


def render(values: list[str], *more: str, release: str = "arakoon") -> str:
    # Without a kubeconfig, Helm can reach no cluster.
    environment = {**os.environ, "KUBECONFIG": os.devnull}
    return run("helm", "template", release, CHART, *options(values), *more, environment=environment)


def objects(values: list[str], *more: str, release: str = "arakoon") -> list[Object]:
    return [it for it in parse_yaml(render(values, *more, release=release)) if it]


def generate() -> None:
    (CHART / "files/alerts.yaml").write_text(alerts())
    (DEPLOY / "kubernetes.yaml").write_text(manifest())


def alerts() -> str:
    return ALERTS_HEADING + re.sub(r"\A(#.*\n)+", "", (DEPLOY / "monitoring/alerts.yaml").read_text())


def manifest() -> str:
    # Helm's versions differ in their empty lines.
    documents = re.split(r"^---\n(?:# Source: .*\n)?", render(MANIFEST_VALUES, "--no-hooks"), flags=re.MULTILINE)
    text = "\n---\n".join(it.strip() for it in documents if it.strip())
    return MANIFEST_HEADING + re.sub(r" +$", "", text, flags=re.MULTILINE) + "\n"


def check_selectors(rendered: list[Object]) -> None:
    """Checks that each selector matches the pods that it is meant for, and none of another release."""
    pods = [
        it["spec"].get("template", it) for it in rendered if it["kind"] in ["StatefulSet", "Deployment", "Job", "Pod"]
    ]
    for it in rendered:
        selector = it.get("spec", {}).get("selector") or it.get("spec", {}).get("podSelector")
        if not selector:
            continue
        wanted = selector.get("matchLabels", selector)
        what = f"{it['kind']} {it['metadata']['name']}"
        expect(wanted.get("app.kubernetes.io/instance") == "shop", f"{what} also selects other releases")
        matches = [pod for pod in pods if wanted.items() <= pod["metadata"]["labels"].items()]
        names = {pod["spec"]["containers"][0]["name"] for pod in matches}
        expect(len(names) == 1 or it["kind"] == "ServiceMonitor", f"{what} selects the pods {names}")


def check_alerts(rendered: list[Object]) -> None:
    (rules,) = (it["spec"] for it in rendered if it["kind"] == "PrometheusRule")
    (monitor,) = (it["spec"] for it in rendered if it["kind"] == "ServiceMonitor")
    job = monitor["endpoints"][0]["relabelings"][0]["replacement"]
    (source,) = parse_yaml(alerts())
    for ours, theirs in zip(rules["groups"][0]["rules"], source["groups"][0]["rules"], strict=True):
        scopes = re.findall(r"\b(?:up|arakoon_\w+)\b(\{.*?\})?(\{)?", ours["expr"])
        expect(scopes and set(scopes) == {(f'{{job="{job}"}}', "")}, f"{ours['expr']} is not limited to the release")
        expect({**ours, "expr": ""} == {**theirs, "expr": ""}, f"the alert {ours['alert']} has changed")
    if shutil.which("promtool"):
        with tempfile.NamedTemporaryFile("w") as file:
            Path(file.name).write_text(json.dumps(rules))
            run("promtool", "check", "rules", file.name)


def check() -> None:
    for file, text in [(DEPLOY / "kubernetes.yaml", manifest()), (CHART / "files/alerts.yaml", alerts())]:
        expect(file.read_text() == text, f"{file} is outdated; run compat/chart generate")
    version = tomllib.loads((PROJECT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    (chart,) = parse_yaml((CHART / "Chart.yaml").read_text())
    expect(chart["appVersion"] == version, f"the chart's appVersion is not {version}")
    for values in [[], EVERYTHING]:
        run("helm", "lint", "--strict", CHART, *options(values))
        rendered = objects(values, release="shop")
        check_selectors(rendered)
        configs = [tomllib.loads(it["data"]["cluster.toml"]) for it in rendered if it["kind"] == "ConfigMap"]
        sets = [it for it in rendered if it["kind"] == "StatefulSet"]
        pods = [f"{it['metadata']['name']}-{number}" for it in sets for number in range(it["spec"]["replicas"])]
        for config in configs:
            expect([node["name"] for node in config["node"]] == pods, f"the config does not list {pods}")
    check_alerts(rendered)
    for_nodes = ["replicaCount=5", "podAnnotations.a=b", "podLabels.a=b", f"image.digest=sha256:{'0' * 64}"]
    updates = [[], [*for_nodes, f"proxy.imageTag={version}"]]
    before, after = (render(values, "--show-only=templates/proxies.yaml") for values in updates)
    expect(before == after, "an update of the nodes replaces the proxies")
    for words, error in REFUSED.items():
        try:
            render(words.split())
        except Failure as failure:
            expect(error in str(failure).partition("\n")[2], f"{words} is refused for another reason: {failure}")
        else:
            raise Failure(f"{words} is accepted")
