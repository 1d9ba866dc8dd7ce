"""The Helm chart makes what ``deploy/kubernetes`` has, and refuses values that cannot work.

Helm itself renders it; no cluster is reached.
"""

import base64
import json
import re
import shlex
import shutil
import subprocess
import tomllib
from pathlib import Path
from typing import Any

import kubernetes_validate  # type: ignore[import-untyped]
import pytest
import yaml  # type: ignore[import-untyped]

from tests.project.deploy.deploy_files import ROOT
from tests.project.deploy.helm import ALL, CHART, Values, helm, render
from tocsin.cli.host.catalogue import settings_catalogue
from tocsin.node.settings import Settings

pytestmark = pytest.mark.needs("helm")

KUBERNETES = ROOT / "deploy/kubernetes"


LEAST: Values = {
    "image": {"repository": "tocsin"},
    "existingSecret": "tocsin",
}


@pytest.fixture(scope="module")
def least() -> dict[str, Any]:
    return render(LEAST)


@pytest.fixture(scope="module")
def everything() -> dict[str, Any]:
    return render(ALL, release="jobs")


def without(value: Any, *dropped: str) -> Any:
    """A document without some keys, wherever they stand, and without what is then empty."""
    if isinstance(value, dict):
        kept = {name: without(one, *dropped) for name, one in value.items() if name not in dropped}
        return {name: one for name, one in kept.items() if one != {} or value[name] == {}}
    if isinstance(value, list):
        return [without(one, *dropped) for one in value]
    return value


@pytest.mark.parametrize(
    "file",
    ["deployment", "service", "serviceaccount", "poddisruptionbudget", "networkpolicy"],
)
def test_the_chart_renders_the_same_resources_as_the_manifests(
    least: dict[str, Any], file: str
) -> None:
    manifest = yaml.safe_load((KUBERNETES / f"{file}.yaml").read_text(encoding="utf-8"))
    made = without(
        least[manifest["kind"]],
        *("app.kubernetes.io/instance", "app.kubernetes.io/version"),
        *("app.kubernetes.io/managed-by", "helm.sh/chart"),
        *("checksum/settings", "checksum/secret", "imagePullPolicy"),
    )
    untagged = json.dumps(made).replace(f'"tocsin:{version()}"', '"tocsin"')
    assert json.loads(untagged) == manifest


def test_the_settings_are_those_of_the_manifests(least: dict[str, Any]) -> None:
    lines = (KUBERNETES / "tocsin.env").read_text(encoding="utf-8").splitlines()
    expected = dict(line.split("=", 1) for line in lines if not line.startswith("#"))
    assert least["ConfigMap"]["data"] == expected


@pytest.mark.parametrize("kubernetes", ["1.30", "1.37"])
def test_the_chart_is_valid_with_every_value_set(
    everything: dict[str, Any], kubernetes: str
) -> None:
    assert set(everything) == {
        *("ConfigMap", "Dashboard", "Deployment", "Ingress", "NetworkPolicy"),
        *("PodDisruptionBudget", "PrometheusRule", "Secret", "Service", "ServiceAccount"),
        "ServiceMonitor",
    }
    for kind, document in everything.items():
        if kind not in {"PrometheusRule", "ServiceMonitor"}:
            kubernetes_validate.validate(document, kubernetes, strict=True)


def test_references_between_resources_match(everything: dict[str, Any]) -> None:
    pod = everything["Deployment"]["spec"]["template"]
    labels = pod["metadata"]["labels"]
    assert labels["app.kubernetes.io/instance"] == "jobs"
    assert everything["Service"]["spec"]["selector"] == labels
    monitor = everything["ServiceMonitor"]["spec"]
    service = everything["Service"]["metadata"]
    assert monitor["selector"]["matchLabels"].items() <= service["labels"].items()
    # The alerts ask for up{job="tocsin"}.
    assert service["labels"][monitor["jobLabel"]] == "tocsin"
    [source, secret] = pod["spec"]["containers"][0]["envFrom"]
    assert source["configMapRef"]["name"] == everything["ConfigMap"]["metadata"]["name"]
    assert secret["secretRef"]["name"] == everything["Secret"]["metadata"]["name"]
    [rule] = everything["Ingress"]["spec"]["rules"]
    backend = rule["http"]["paths"][0]["backend"]["service"]
    assert backend == {"name": service["name"], "port": {"name": "http"}}


def test_nodes_trust_the_authorities_of_a_config_map(everything: dict[str, Any]) -> None:
    pod = everything["Deployment"]["spec"]["template"]["spec"]
    assert {"name": "trusted", "configMap": {"name": "trusted"}} in pod["volumes"]
    for container in pod["initContainers"] + pod["containers"]:
        [mount] = [one for one in container["volumeMounts"] if one["name"] == "trusted"]
        file = {"name": "SSL_CERT_FILE", "value": f"{mount['mountPath']}/all.pem"}
        assert container["env"] == [file]


def test_the_service_account_takes_annotations():
    annotations = {"eks.amazonaws.com/role-arn": "arn:aws:iam::123456789012:role/tocsin"}
    account = render(LEAST | {"serviceAccount": {"annotations": annotations}})["ServiceAccount"]
    assert account["metadata"]["annotations"] == annotations


def test_pods_get_the_files_that_external_secrets_need():
    volume = {"name": "shop", "secret": {"secretName": "shop"}}
    mount = {"name": "shop", "mountPath": "/run/secrets/shop"}
    values = {"extraVolumes": [volume], "extraVolumeMounts": [mount]}
    values["settings"] = {"TOCSIN_VAULT_AUTH": "kubernetes"}
    pod = render(LEAST | values)["Deployment"]["spec"]["template"]["spec"]
    assert pod["automountServiceAccountToken"] is True
    assert volume in pod["volumes"]
    assert mount in pod["containers"][0]["volumeMounts"]


def test_alerts_and_dashboard_are_those_of_prometheus_and_grafana(
    everything: dict[str, Any],
) -> None:
    rules = yaml.safe_load((ROOT / "deploy/prometheus/rules.yml").read_text(encoding="utf-8"))
    assert render(LEAST | {"prometheusRule": {"enabled": True}})["PrometheusRule"]["spec"] == rules
    board = (ROOT / "deploy/grafana/dashboards/tocsin.json").read_text(encoding="utf-8")
    assert json.loads(everything["Dashboard"]["data"]["tocsin.json"]) == json.loads(board)
    assert everything["Dashboard"]["metadata"]["labels"]["grafana_dashboard"] == "1"


def test_values_reach_the_nodes_as_they_were_written() -> None:
    given = {
        "TOCSIN_MAX_JOBS": 2_000_000,
        "TOCSIN_DEGRADED_RATIO": 0.25,
        "TOCSIN_NOTIFY": False,
        "TOCSIN_DATABASE": "postgresql://tocsin@db:5432/tocsin",
        "TOCSIN_PUBLIC_METRICS": False,
        "TOCSIN_EGRESS_ALLOW": "10.0.0.0/8,*.internal",
    }
    data = render(LEAST | {"settings": given, "shutdownGraceSeconds": 90})["ConfigMap"]["data"]
    assert data == {
        "TOCSIN_LOG_FORMAT": "json",
        "TOCSIN_SHUTDOWN_GRACE": "90s",
        "TOCSIN_MAX_JOBS": "2000000",
        "TOCSIN_DEGRADED_RATIO": "0.25",
        "TOCSIN_NOTIFY": "false",
        "TOCSIN_DATABASE": "postgresql://tocsin@db:5432/tocsin",
        "TOCSIN_PUBLIC_METRICS": "false",
        "TOCSIN_EGRESS_ALLOW": "10.0.0.0/8,*.internal",
    }
    assert set(data) <= {setting.variable for setting in settings_catalogue()}
    Settings.model_validate(
        {name.removeprefix("TOCSIN_").lower(): value for name, value in data.items()}
    )


@pytest.mark.parametrize("nobody", [[], None])
def test_an_empty_source_list_admits_nobody(nobody):
    policy = render(LEAST | {"networkPolicy": {"from": nobody}})["NetworkPolicy"]["spec"]
    assert (policy["policyTypes"], policy["ingress"]) == (["Ingress", "Egress"], [])


def test_the_secret_uses_data_so_that_an_upgrade_removes_keys():
    values = {
        "TOCSIN_DATABASE": 'postgresql://u:p"\\ü #\n@db/t',
        "TOCSIN_MAX_JOBS": 2_000_000,
        "TOCSIN_PROXY": "",
    }
    secret = render(LEAST | {"existingSecret": "", "secret": values})["Secret"]
    assert "stringData" not in secret
    decoded = {name: base64.b64decode(value).decode() for name, value in secret["data"].items()}
    assert decoded == {name: str(value) for name, value in values.items()}


@pytest.mark.parametrize(
    ("name", "value"),
    [
        *(
            (name, "hunter2")
            for name, field in Settings.model_fields.items()
            if not field.repr and name != "proxy"
        ),
        ("proxy", "http://user:hunter2@proxy:3128"),
        ("database", "postgresql://tocsin:hunter2@db/tocsin"),
        ("database", "postgresql://db/tocsin?sslmode=require&password=hunter2"),
        ("redis", "redis://:hunter2@redis:6379/0"),
    ],
)
def test_no_credential_goes_into_the_config_map(name, value):
    variable = f"TOCSIN_{name.upper()}"
    result = helm("template", "tocsin", str(CHART), values=LEAST | {"settings": {variable: value}})
    assert f"settings.{variable}: many can read" in result.stderr
    assert "hunter2" not in result.stdout + result.stderr


def test_a_pod_is_given_more_time_than_its_calls() -> None:
    pod = render(LEAST | {"shutdownGraceSeconds": 600})["Deployment"]["spec"]["template"]["spec"]
    assert pod["terminationGracePeriodSeconds"] == 630


@pytest.mark.parametrize(
    ("opened", "public"),
    [
        ({}, "true"),
        ({"ingress": {"enabled": True, "host": "tocsin.example.com"}}, "false"),
        ({"networkPolicy": {"enabled": False}}, "false"),
    ],
)
def test_metrics_are_public_only_where_the_network_policy_guards_them(
    opened: Values, public: str
) -> None:
    data = render(LEAST | opened)["ConfigMap"]["data"]
    assert data["TOCSIN_PUBLIC_METRICS"] == public


def test_a_changed_setting_or_secret_replaces_the_pods() -> None:
    def annotations(values: Values) -> dict[str, str]:
        made = render({"image": {"repository": "tocsin"}, **values})["Deployment"]
        found: dict[str, str] = made["spec"]["template"]["metadata"]["annotations"]
        return found

    secret = {"TOCSIN_DATABASE": "postgresql://one"}
    before = annotations({"secret": secret})
    setting = annotations({"secret": secret, "settings": {"TOCSIN_LOG_LEVEL": "debug"}})
    other = annotations({"secret": {"TOCSIN_DATABASE": "postgresql://two"}})
    assert before["checksum/settings"] != setting["checksum/settings"]
    assert before["checksum/secret"] == setting["checksum/secret"] != other["checksum/secret"]


def test_a_release_may_have_any_name() -> None:
    name = "a-name-of-fifty-three-characters-the-most-helm-allows"
    made = render(ALL, release=name)
    for document in made.values():
        assert len(document["metadata"]["name"]) <= 63


@pytest.mark.parametrize(
    ("values", "said"),
    [
        ({"image": {"repository": ""}}, "image.repository: name the image in your registry"),
        ({"existingSecret": ""}, "give secret.TOCSIN_DATABASE"),
        ({"secret": {"TOCSIN_DATABASE": "postgresql://"}}, "existingSecret, secret: give one"),
        ({"settings": {"TOCSIN_SHUTDOWN_GRACE": "1m"}}, "set shutdownGraceSeconds"),
        ({"settings": {"max_jobs": 1}}, "max_jobs"),
        ({"ingress": {"enabled": True}}, "ingress.host: give the name"),
        (
            {"serviceMonitor": {"enabled": True}, "networkPolicy": {"enabled": False}},
            "serviceMonitor.keySecret: /metrics needs a key",
        ),
        ({"replicaCount": 5}, "replicaCount"),
        ({"replicas": "five"}, "/replicas"),
    ],
)
def test_invalid_values_are_rejected_by_name(values: Values, said: str) -> None:
    ended = helm("template", "tocsin", str(CHART), values=LEAST | values)
    assert ended.returncode != 0
    assert ended.stdout == ""
    assert said in ended.stderr


def test_the_command_of_the_manual_installs_the_chart() -> None:
    manual = (ROOT / "docs/operations/deployment.md").read_text("utf-8").partition("\n## Helm\n")[2]
    [command] = re.findall(r"^helm install (.*?)^```", manual, re.MULTILINE | re.DOTALL)
    arguments = shlex.split(command.replace("\\\n", " "))
    ended = subprocess.run(
        ["helm", "template", *arguments], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert ended.returncode == 0, ended.stderr
    assert "registry.example.com/tocsin:" in ended.stdout
    # Helm refuses to install over objects that kubectl has created.
    [applied] = re.findall(r"^kubectl apply -\w (.*)", manual, re.MULTILINE)
    kinds = {document["kind"] for document in yaml.safe_load_all(ended.stdout)}
    assert yaml.safe_load((ROOT / applied).read_text())["kind"] not in kinds


def test_every_value_has_a_default_and_a_schema() -> None:
    def names(schema: Values) -> Any:
        inner = schema.get("properties")
        return None if inner is None else {name: names(one) for name, one in inner.items()}

    def known(values: Values, schema: Values) -> Any:
        return {
            name: known(values[name], one) if one is not None else None
            for name, one in schema.items()
        }

    schema = json.loads((CHART / "values.schema.json").read_text(encoding="utf-8"))
    described = names(schema)
    del described["global"], described["enabled"]  # Only a parent chart sets these.
    defaults = yaml.safe_load((CHART / "values.yaml").read_text(encoding="utf-8"))
    assert known(defaults, described) == described
    assert helm("lint", "--strict", str(CHART), values=ALL).returncode == 0


@pytest.mark.parametrize("enabled", [True, False])
def test_a_parent_chart_can_switch_it_on_and_off(tmp_path: Path, enabled: bool) -> None:
    shutil.copytree(CHART, tmp_path / "charts/tocsin")
    dependency = {"name": "tocsin", "version": "*", "condition": "tocsin.enabled"}
    parent = {"apiVersion": "v2", "name": "shop", "version": "1.0.0", "dependencies": [dependency]}
    (tmp_path / "Chart.yaml").write_text(json.dumps(parent))
    ended = helm("template", "shop", str(tmp_path), values={"tocsin": LEAST | {"enabled": enabled}})
    assert ended.returncode == 0, ended.stderr
    assert ("kind: Deployment" in ended.stdout) is enabled


def version() -> str:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    found: str = project["version"]
    return found


def test_the_chart_has_the_version_of_its_image() -> None:
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text(encoding="utf-8"))
    assert chart["version"] == chart["appVersion"] == version()
