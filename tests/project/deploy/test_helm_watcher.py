"""The chart's watcher of CronJobs. tests/integration/watch uses its role in a real cluster."""

from hashlib import sha256

import kubernetes_validate
import pytest
import yaml

from tests.project.deploy.helm import ALL, CHART, helm, render

pytestmark = pytest.mark.needs("helm")

ENABLED = {"image": {"repository": "tocsin"}, "existingSecret": "s", "watcher": {"enabled": True}}


def render_watcher(values):
    only = "--namespace=default", "--show-only=templates/watcher.yaml"
    result = helm("template", "tocsin", str(CHART), *only, values=values)
    assert result.returncode == 0, result.stderr
    return {document["kind"]: document for document in yaml.safe_load_all(result.stdout)}


def test_one_value_adds_a_watcher_that_only_reads_and_reaches_the_nodes():
    watcher, chart = render_watcher(ENABLED), render(ENABLED | {"networkPolicy": {"from": []}})
    rules = watcher["ClusterRole"]["rules"]
    assert {verb for rule in rules for verb in rule["verbs"]} == {"list", "watch"}
    pod = watcher["Deployment"]["spec"]["template"]
    [container] = pod["spec"]["containers"]
    assert container["args"] == ["watch", "kubernetes"]
    assert container["env"][0] == {"name": "TOCSIN_SERVER", "value": "http://tocsin:8080"}
    labels = pod["metadata"]["labels"]
    assert not chart["Service"]["spec"]["selector"].items() <= labels.items()
    [ingress] = chart["NetworkPolicy"]["spec"]["ingress"]
    assert ingress["from"] == [{"podSelector": {"matchLabels": labels}}]


def test_log_lines_add_the_option_and_the_right_to_read_logs():
    watcher = render_watcher(ENABLED | {"watcher": {"enabled": True, "logLines": 20}})
    rule = {"apiGroups": [""], "resources": ["pods/log"], "verbs": ["get"]}
    assert rule in watcher["ClusterRole"]["rules"]
    [container] = watcher["Deployment"]["spec"]["template"]["spec"]["containers"]
    assert container["args"] == ["watch", "kubernetes", "--log-lines=20"]


def test_the_watcher_is_valid_with_every_value_set():
    key = {"name": "watcher", "key": "key"}
    values = {"enabled": True, "keySecret": key, "args": ["--name", "production"]}
    watcher = render_watcher(ALL | {"watcher": values})
    assert "Secret" not in watcher
    for document in watcher.values():
        kubernetes_validate.validate(document, "1.37", strict=True)
    [container] = watcher["Deployment"]["spec"]["template"]["spec"]["containers"]
    assert container["args"][2:] == values["args"]
    assert container["env"][1]["valueFrom"] == {"secretKeyRef": key}


def test_the_watcher_gets_only_a_generated_key_which_the_nodes_get_too():
    result = helm("template", "tocsin", str(CHART), values=ENABLED)
    found = {
        (document["kind"], document["metadata"]["name"]): document
        for document in yaml.safe_load_all(result.stdout)
    }
    key = found["Secret", "tocsin-watcher"]["data"]["TOCSIN_WATCHER_KEY"]
    nodes, watcher = (
        found["Deployment", name]["spec"]["template"] for name in ("tocsin", "tocsin-watcher")
    )
    assert {"secretRef": {"name": "tocsin-watcher"}} in nodes["spec"]["containers"][0]["envFrom"]
    [container] = watcher["spec"]["containers"]
    reference = {"name": "tocsin-watcher", "key": "TOCSIN_WATCHER_KEY"}
    assert container["env"][1:] == [
        {"name": "TOCSIN_KEY", "valueFrom": {"secretKeyRef": reference}}
    ]
    assert "envFrom" not in container
    for pod in (nodes, watcher):
        checksum = pod["metadata"]["annotations"]["checksum/watcher-key"]
        assert checksum == sha256(key.encode()).hexdigest()
