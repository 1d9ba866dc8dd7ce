"""Nodes find each other through a real Kubernetes API server and real Serf agents."""

from unittest.mock import Mock

import pytest
from structlog.testing import capture_logs

from tests.support.processes.process import free_port, wait_until
from tests.support.processes.replicas import STEADY, Replicas
from tests.support.watch.kubernetes import kubernetes, spawn
from tocsin.cluster import discovery
from tocsin.cluster.addresses import Address
from tocsin.cluster.discovery import PeerDiscovery
from tocsin.node.replication import directory
from tocsin.node.settings import Settings

__all__ = ["kubernetes", "spawn"]


def find(setting):
    return {str(address) for address in PeerDiscovery.parse(setting).find_addresses()}


def error_of(setting):
    seeds = PeerDiscovery.parse(setting)
    with capture_logs() as logs:
        assert seeds.find_addresses() == seeds.find_addresses() == []
    [entry] = logs
    return entry["error"]


def roles(replicas):
    return sorted(one["role"] for one in replicas.nodes[1].replication()["copies"])


@pytest.mark.exhaustive
@pytest.mark.alone
@pytest.mark.needs("linux", "etcd", "serf")
def test_nodes_are_found_by_gossip(tmp_path, spawn, monkeypatch):
    port, first = free_port(), f"127.0.0.1:{free_port()}"
    (tmp_path / "serf.json").write_text('{"rpc_auth": "sesame", "retry_interval": "1s"}')

    def agent(bind, *options):
        rpc = f"127.0.0.1:{free_port()}"
        options += (f"-node={bind.replace(':', '-')}", f"-bind={bind}", f"-rpc-addr={rpc}")
        return spawn("serf", "agent", "-config-file=serf.json", *options), f"serf:{rpc}"

    _, bystander = agent(first, "-tag=tocsin=not/an/address")
    agents, addresses = [], set()
    env = {**STEADY, "TOCSIN_CLUSTER_SIZE": "2", "SERF_RPC_AUTH": "sesame"}
    with Replicas(tmp_path, 2, env=env) as replicas:
        for node in replicas.nodes:
            addresses.add(address := f"{node.address}:{port}")
            process, setting = agent(
                f"127.0.0.1:{free_port()}", f"-retry-join={first}", f"-tag=tocsin={address}"
            )
            agents.append(process)
            node.env |= {"TOCSIN_CLUSTER": setting, "TOCSIN_CLUSTER_ADDRESS": address}
        assert roles(replicas.start()) == ["follower", "leader"]
        assert "Authentication required" in error_of(bystander)
        monkeypatch.setenv("SERF_RPC_AUTH", "sesame")
        assert find(bystander) == addresses

        for process in agents:
            process.kill()
            process.wait()
        assert "refused" in error_of(setting)
        node.post("/jobs", {"schedule": {"every": "1d"}, "target": {"log": "without Serf"}})


@pytest.mark.exhaustive
@pytest.mark.alone
@pytest.mark.needs("linux", "etcd", "serf")
def test_a_node_that_starts_before_its_agent_waits_and_a_member_needs_none(tmp_path, spawn):
    rpc, bind = (f"127.0.0.1:{free_port()}" for _ in range(2))
    with Replicas(tmp_path, 1, env={**STEADY, "TOCSIN_CLUSTER_SIZE": "1"}) as replicas:
        [node] = replicas.nodes
        node.env["TOCSIN_CLUSTER"] = f"serf:{rpc}"
        node.start(ready=False)
        wait_until(lambda: list(node.events("discovery.waiting")), "the node waits")
        tag = f"-tag=tocsin={node.address}:{free_port()}"
        agent = spawn("serf", "agent", f"-bind={bind}", f"-rpc-addr={rpc}", tag)
        node.wait_ready()
        agent.kill()
        agent.wait()
        node.terminate()
        replicas.start()


@pytest.mark.parametrize("provider", discovery._PROVIDERS)
async def test_a_new_node_waits_for_each_provider(tmp_path, monkeypatch, provider):
    own = Address("127.0.0.1")
    responses = [OSError("refused"), [], [own]]
    monkeypatch.setitem(discovery._PROVIDERS, provider, Mock(side_effect=responses))
    monkeypatch.setattr(directory, "DISCOVERY_RETRY", 0)
    settings = Settings(cluster=f"{provider}:name:7373", database=f"sqlite:///{tmp_path}/t.db")
    home, seeds = directory.NodeDirectory(settings.database), PeerDiscovery.parse(settings.cluster)
    assert await directory.own_address(settings, seeds, home) == own


@pytest.mark.exhaustive
@pytest.mark.alone
@pytest.mark.needs("user-namespaces", "etcd", "kubernetes")
def test_nodes_are_found_through_the_kubernetes_api(tmp_path, kubernetes, monkeypatch):
    port, setting, pods = free_port(), "kubernetes:app=tocsin", "/api/v1/namespaces/default/pods"

    def add_pod(name, app, **status):
        container = {
            "name": "c",
            "image": "c",
            "ports": [{"name": "cluster", "containerPort": port}],
        }
        pod = {
            "metadata": {"name": name, "labels": {"app": app}},
            "spec": {"containers": [container]},
        }
        pod = kubernetes.post(pods, json=pod).raise_for_status().json()
        pod["status"] |= status
        kubernetes.put(f"{pods}/{name}/status", json=pod).raise_for_status()

    mount_point = discovery.SERVICE_ACCOUNT
    env = {
        "KUBERNETES_SERVICE_HOST": "127.0.0.1",
        "KUBERNETES_SERVICE_PORT": str(kubernetes.base_url.port),
    }
    for name, value in env.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(discovery, "SERVICE_ACCOUNT", tmp_path)
    monkeypatch.setattr(discovery, "PODS_PER_PAGE", 1)
    monkeypatch.setattr(discovery, "TIMEOUT", 60)
    assert "automountServiceAccountToken" in error_of(setting)
    (tmp_path / "token").write_text("pod")
    (tmp_path / "namespace").write_text("default")
    assert "cannot list resource" in error_of(setting)

    rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default"
    named = {"metadata": {"name": "tocsin"}}
    role = {"rules": [{"apiGroups": [""], "resources": ["pods"], "verbs": ["list"]}]}
    binding = {
        "roleRef": {"kind": "Role", "name": "tocsin"},
        "subjects": [{"kind": "User", "name": "pod"}],
    }
    kubernetes.post(f"{rbac}/roles", json=named | role).raise_for_status()
    kubernetes.post(f"{rbac}/rolebindings", json=named | binding).raise_for_status()
    add_pod("unscheduled", "tocsin")
    add_pod("evicted", "tocsin", podIP="127.0.0.201", phase="Failed")
    add_pod("other", "shop", podIP="127.0.0.202", phase="Running")

    mounted = f"mount -t tmpfs none /run && mkdir -p {mount_point}"
    mounted += f" && mount --bind {tmp_path} {mount_point}"
    env |= {**STEADY, "TOCSIN_CLUSTER": setting, "TOCSIN_CLUSTER_SIZE": "2"}
    with Replicas(tmp_path, 2, env=env) as replicas:
        for node in replicas.nodes:
            add_pod(node.name, "tocsin", podIP=node.address, phase="Running")
            node.prefix = ("unshare", "-rm", "sh", "-c", f'{mounted} && exec "$@"', "-")
            node.env["TOCSIN_CLUSTER_ADDRESS"] = f"{node.address}:{port}"
        assert roles(replicas.start()) == ["follower", "leader"]
        assert find(setting) == {f"{node.address}:{port}" for node in replicas.nodes}


@pytest.mark.parametrize(("setting", "hint"), [("kubernetes:", "selector"), ("serf:agent", "port")])
def test_incomplete_setting_is_rejected(setting, hint):
    with pytest.raises(ValueError, match=hint):
        PeerDiscovery.parse(setting)
