"""Render the Helm chart."""

import json
import subprocess
from typing import Any

import yaml

from tests.project.deploy.deploy_files import ROOT

CHART = ROOT / "deploy/helm/tocsin"
Values = dict[str, Any]
ALL: Values = {
    "image": {"repository": "registry.example.com/tocsin", "tag": "edge"},
    "imagePullSecrets": [{"name": "registry"}],
    "secret": {"TOCSIN_DATABASE": "postgresql://tocsin:secret@db.example.com/tocsin"},
    "trustBundle": {"configMap": "trusted", "key": "all.pem"},
    "nodeSelector": {"disk": "ssd"},
    "tolerations": [{"operator": "Exists"}],
    "affinity": {"nodeAffinity": {}},
    "priorityClassName": "high",
    "podAnnotations": {"example.com/team": "platform"},
    "service": {"port": 80, "annotations": {"example.com/a": "b"}},
    "ingress": {
        "enabled": True,
        "className": "nginx",
        "host": "tocsin.example.com",
        "tlsSecret": "certificate",
        "annotations": {"example.com/a": "b"},
    },
    "serviceMonitor": {
        "enabled": True,
        "labels": {"release": "prometheus"},
        "keySecret": {"name": "tocsin-metrics", "key": "key"},
    },
    "prometheusRule": {"enabled": True, "labels": {"release": "prometheus"}},
    "dashboard": {"enabled": True, "annotations": {"grafana_folder": "Jobs"}},
}


def helm(*arguments: str, values: Values) -> subprocess.CompletedProcess[str]:
    """Run Helm with values that it reads as it reads a file's."""
    command = ["helm", *arguments, "--values", "-"]
    return subprocess.run(
        command, input=json.dumps(values), capture_output=True, text=True, check=False
    )


def render(values: Values, *, release: str = "tocsin") -> dict[str, Any]:
    """What is installed, by kind; the dashboard's ConfigMap as ``Dashboard``."""
    ended = helm("template", release, str(CHART), "--namespace=default", values=values)
    assert ended.returncode == 0, ended.stderr
    found = {}
    for document in yaml.safe_load_all(ended.stdout):
        board = document["metadata"]["name"].endswith("-dashboard")
        found["Dashboard" if board else document["kind"]] = document
    return found
