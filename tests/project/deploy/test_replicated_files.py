"""The files for a replicated cluster give each node settings by which it finds the others."""

import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import kubernetes_validate  # type: ignore[import-untyped]
import pytest

from tests.project.deploy.deploy_files import (
    DEPLOY,
    manifest,
    nodes,
    pod,
    read,
    shell,
    with_defaults,
)
from tocsin.cli.host.catalogue import settings_catalogue
from tocsin.cluster.addresses import Address
from tocsin.cluster.discovery import PeerDiscovery
from tocsin.node.settings import Settings

FOLDER = DEPLOY / "kubernetes-replicated"
SET = read(FOLDER / "statefulset.yaml")["spec"]
POD = SET["template"]["spec"]
[NODE] = POD["containers"]
SERVICES = read(DEPLOY / "compose.replicated.yaml")["services"]


def settings_of(environment: dict[str, Any]) -> Settings:
    names = {one.variable: one.name for one in settings_catalogue()}
    given = {names[name]: value for name, value in environment.items()}
    return Settings.model_validate({name: value for name, value in given.items() if value})


@pytest.mark.parametrize("name", nodes())
def test_a_node_of_compose_lists_all_and_keeps_its_data(name: str) -> None:
    service = SERVICES[name]
    own = {"TOCSIN_NODE_NAME": service["hostname"], "TOCSIN_BOOTSTRAP_KEY": None}
    settings = settings_of(with_defaults(service["environment"]) | own)
    assert settings.node_name == name
    assert PeerDiscovery.parse(settings.cluster).listed == {one: Address(one) for one in nodes()}
    assert service["volumes"] == [f"{name}:/data", f"cluster-tls:{settings.cluster_tls}:ro"]


def test_compose_creates_the_certificate_authority_once(tmp_path: Path) -> None:
    made = set()
    for _ in range(2):
        path = {"PATH": f"{Path(sys.executable).parent}:/usr/bin:/bin"}
        subprocess.run(SERVICES["certificates"]["entrypoint"], cwd=tmp_path, env=path, check=True)
        made.add((tmp_path / "ca.key").read_bytes())
    assert len(made) == 1


def test_manifests_match_the_kubernetes_schema() -> None:
    kustomization = read(FOLDER / "kustomization.yaml")
    assert kustomization["images"] == manifest("kustomization")["images"]
    _, *own = kustomization["resources"]
    assert {*own, "kustomization.yaml"} == {path.name for path in FOLDER.iterdir()}
    for name in own:
        kubernetes_validate.validate(read(FOLDER / name), "1.30", strict=True)


def test_pods_find_each_other_before_they_are_ready() -> None:
    fields = {"metadata.name": "tocsin-0", "metadata.namespace": "jobs"}
    given: dict[str, str] = {}
    for one in NODE["env"]:
        value = one.get("value") or fields[one["valueFrom"]["fieldRef"]["fieldPath"]]
        given[one["name"]] = re.sub(r"\$\((\w+)\)", lambda found: given[found[1]], value)
    del given["NAMESPACE"]
    settings, service = settings_of(given), read(FOLDER / "service.yaml")
    assert SET["serviceName"] == service["metadata"]["name"]
    assert PeerDiscovery.parse(settings.cluster) == PeerDiscovery(
        provider="dns", query=f"{SET['serviceName']}.jobs.svc"
    )
    address = Address.parse(settings.cluster_address)
    assert address.host == f"tocsin-0.{SET['serviceName']}.jobs.svc"
    assert (SET["replicas"], SET["podManagementPolicy"]) == (settings.cluster_size, "Parallel")
    assert service["spec"]["clusterIP"] == "None"
    assert service["spec"]["publishNotReadyAddresses"] is True
    assert service["spec"]["selector"] == SET["template"]["metadata"]["labels"]

    [admitted] = read(FOLDER / "networkpolicy.yaml")["spec"]["ingress"]
    assert admitted["from"] == [{"podSelector": SET["selector"]}]
    assert [one["port"] for one in admitted["ports"]] == [address.port, address.etcd_peer.port]

    mounted = {one["mountPath"]: one["name"] for one in NODE["volumeMounts"]}
    assert mounted["/data"] == SET["volumeClaimTemplates"][0]["metadata"]["name"]
    [tls] = [one for one in POD["volumes"] if one["name"] == mounted[settings.cluster_tls]]
    assert f"generic {tls['secret']['secretName']} " in shell("Kubernetes", "replicated-deployment")


def test_pods_are_selected_confined_probed_and_stopped_as_those_of_the_deployment() -> None:
    assert SET["template"]["metadata"] == pod()["metadata"]
    other = pod()["spec"]
    for name in ("enableServiceLinks", "terminationGracePeriodSeconds", "serviceAccountName"):
        assert POD[name] == other[name]
    assert POD["securityContext"].items() >= other["securityContext"].items()
    for name in NODE.keys() - {"env", "ports", "resources", "volumeMounts"}:
        assert NODE[name] == other["containers"][0][name]
