"""Stands in for Prometheus: scrapes the pods that the chart's monitors select, and lets promtool run its rules."""

import base64
import contextlib
import http.client
import json
import re
import subprocess
import tempfile
import time
from pathlib import Path

from deploy.kube.api import Object
from lib.machines import expect

MINUTES = 5
# The ports and paths are the same for all pods.
PORT, PATH = 8000, "/metrics"


def scrape(rendered: list[Object], pods: list[Object], password: str) -> dict[str, str]:
    """Maps each series of a release without TLS to its value."""
    series = {}
    login = {"Authorization": "Basic " + base64.b64encode(f"default:{password}".encode()).decode()}
    for monitor in (it["spec"] for it in rendered if it["kind"].endswith("Monitor")):
        selector = monitor["selector"]["matchLabels"]
        if "endpoints" in monitor:
            services = [it for it in rendered if it["kind"] == "Service"]
            (service,) = (it for it in services if selector.items() <= it["metadata"]["labels"].items())
            selector = service["spec"]["selector"]
        job = (monitor.get("endpoints") or monitor["podMetricsEndpoints"])[0]["relabelings"][0]["replacement"]
        for pod in pods:
            if "podIP" not in pod["status"] or not selector.items() <= pod["metadata"]["labels"].items():
                continue
            target, text = f'job="{job}",instance="{pod["metadata"]["name"]}"', "up 0"
            connection = http.client.HTTPConnection(pod["status"]["podIP"], PORT, timeout=10)
            with contextlib.closing(connection), contextlib.suppress(OSError):
                connection.request("GET", PATH, headers=login)
                if (response := connection.getresponse()).status == 200:
                    text = "up 1\n" + response.read().decode()
            # Prometheus renames a label that the target has too.
            text = re.sub(r"\b(job|instance)=", r"exported_\1=", text)
            for name, labels, value in re.findall(r"^(\w+)(?:{(.*)})? (\S+)$", text, re.MULTILINE):
                # One scrape stands for minutes here, but a symptom may be that of a moment.
                if name == "arakoon_clients_suffering":
                    continue
                # The clock of promtool begins at 0.
                is_time = name.endswith("_timestamp_seconds") and value != "0"
                series[f"{name}{{{target},{labels}}}"] = str(int(float(value) - time.time())) if is_time else value
    return series


def firing(rendered: list[Object], series: dict[str, str]) -> set[str]:
    """Returns the alerts that reach the release's namespace if the series keep their values for five minutes."""
    (rules,) = (it for it in rendered if it["kind"] == "PrometheusRule")
    query = f'ALERTS{{alertstate="firing",namespace="{rules["metadata"]["namespace"]}"}}'
    test = {
        "interval": "1m",
        "input_series": [{"series": name, "values": f"{value}+0x{MINUTES}"} for name, value in series.items()],
        # The test expects no sample, so promtool prints all that it finds.
        "promql_expr_test": [{"expr": query, "eval_time": f"{MINUTES}m"}],
    }
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "rules").write_text(json.dumps(rules["spec"]))
        Path(directory, "test").write_text(json.dumps({"rule_files": ["rules"], "tests": [test]}))
        done = subprocess.run(["promtool", "test", "rules", f"{directory}/test"], capture_output=True, text=True)
    names = set(re.findall(r'alertname=\\?"(\w+)', done.stdout + done.stderr))
    expect(names or done.returncode == 0, f"promtool fails: {done.stdout}{done.stderr}")
    return names
