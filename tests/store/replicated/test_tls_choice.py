"""A new cluster that other machines can reach has TLS, unless its operator turns that off."""

import json
import shutil
import subprocess
from contextlib import ExitStack

import pytest

from tests.support.processes.network import NETWORK, isolated
from tests.support.processes.process import (
    KEY,
    clean_environment,
    die_together,
    tocsin_command,
    wait_until,
)
from tests.support.processes.replicas import STEADY, Replicas
from tocsin.cluster.certificates import create_certificate_authority

pytestmark = [pytest.mark.needs("linux", "etcd", "root"), pytest.mark.alone]

EXPOSED = f"{NETWORK}.1"
TLS = "TOCSIN_CLUSTER_TLS"


@pytest.fixture
def nodes_at(tmp_path):
    """Makes the nodes of a cluster, in a private network that has an address beyond loopback."""
    with isolated() as machine, ExitStack() as stack:
        machine.ip(f"address add {EXPOSED}/32 dev lo")

        def make(host, count=1, **env):
            addresses = {f"n{at + 1}": f"{host}:{7380 + 10 * at}" for at in range(count)}
            listed = ",".join(f"{name}={address}" for name, address in addresses.items())
            env = STEADY | {"TOCSIN_CLUSTER": listed} | env
            cluster = stack.enter_context(Replicas(tmp_path, count, env=env))
            for node in cluster.nodes:
                node.network = machine.file
                node.env["TOCSIN_CLUSTER_ADDRESS"] = addresses[node.name]
            return cluster

        yield make


def examine(node):
    """What the doctor says about the cluster: the codes of its findings, and the rest."""
    if node.alive:
        options, env = [], {"TOCSIN_SERVER": f"127.0.0.1:{node.port}", "TOCSIN_KEY": KEY}
    else:
        options, env = ["--local"], node.env | {"TOCSIN_DATABASE": node.database_url()}
    # Not a fork, which would run outside of the private network.
    line = [*tocsin_command(), "doctor", "--json", *options]
    done = subprocess.run(line, env=clean_environment(env), capture_output=True, check=False)
    (check,) = (check for check in json.loads(done.stdout)["checks"] if check["name"] == "cluster")
    return [finding["code"] for finding in check["findings"]], check["detail"]


def assert_refused(node):
    ended = node.run_to_end()
    assert ended.code == 2, ended.output
    for words in ("read and change everything", "tocsin cluster certs", "--cluster-tls off"):
        assert words in " ".join(ended.output.split())
    assert not list(node.events("etcd.started"))


@pytest.mark.parametrize(
    ("host", "count", "env"),
    [
        pytest.param(EXPOSED, 3, {}, id="without-waiting-for-the-other-nodes"),
        pytest.param(EXPOSED, 1, {TLS: ""}, id="an-empty-variable-is-no-choice"),
        pytest.param("node.test", 1, {}, id="a-host-name-listens-on-all-interfaces"),
    ],
)
def test_a_new_cluster_beyond_loopback_is_refused(nodes_at, host, count, env):
    assert_refused(nodes_at(host, count, **env).nodes[0])


@pytest.mark.parametrize(
    ("host", "env", "is_mentioned"),
    [
        pytest.param("127.0.0.1", {}, False, id="only-this-machine-reaches-loopback"),
        pytest.param(EXPOSED, {TLS: "../tls"}, False, id="certificates-protect-the-ports"),
        pytest.param(EXPOSED, {TLS: "off"}, True, id="the-operator-has-asked-for-it"),
    ],
)
def test_a_new_cluster_starts_and_needs_no_attention(nodes_at, tmp_path, host, env, is_mentioned):
    create_certificate_authority(tmp_path / "tls")
    codes, detail = examine(nodes_at(host, **env).start().nodes[0])
    assert (codes, "TLS is off" in detail) == ([], is_mentioned)


def test_a_refused_start_does_not_make_the_cluster_an_existing_one(nodes_at, tmp_path):
    cluster = nodes_at(EXPOSED)
    (node,) = cluster.nodes
    assert_refused(node)
    assert_refused(node)
    assert examine(node)[0] == ["no_tls"]
    create_certificate_authority(tmp_path / "tls")
    node.env[TLS] = str(tmp_path / "tls")
    cluster.start()


def test_an_existing_cluster_starts_and_takes_a_new_disk_and_the_doctor_says_so(nodes_at):
    cluster = nodes_at(EXPOSED, 3, **{TLS: "off"}).start()
    cluster.wait_healthy()
    for node in cluster.nodes:
        node.kill()
        del node.env[TLS]
    cluster.start().wait_healthy()
    replaced = cluster.followers()[0]
    assert list(replaced.events("cluster.no_tls"))
    assert examine(replaced)[0] == ["no_tls"]

    replaced.terminate()
    assert examine(replaced)[0] == ["no_tls"]
    shutil.rmtree(replaced.home)
    replaced.home.mkdir()
    cluster.start().wait_healthy()


def test_on_an_external_etcd_only_the_founder_must_choose(nodes_at, tmp_path):
    def is_etcd_up():
        line = ["etcdctl", "endpoint", "health"]
        return subprocess.run(line, capture_output=True, check=False).returncode == 0

    cluster = nodes_at(EXPOSED, 2, TOCSIN_CLUSTER="", TOCSIN_ETCD="http://127.0.0.1:2379")
    founder, joiner = cluster.nodes
    line = [*die_together(), "etcd"]
    with subprocess.Popen(line, cwd=tmp_path, stderr=subprocess.DEVNULL) as etcd:
        try:
            wait_until(is_etcd_up, "etcd answers")
            assert_refused(founder)
            founder.env[TLS] = "off"
            cluster.start([founder]).start([joiner]).wait_healthy()
        finally:
            etcd.kill()
