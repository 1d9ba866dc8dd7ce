"""An etcd that somebody else runs, with TLS and users."""

import signal
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.support.processes.process import die_together, free_port, wait_until
from tests.support.processes.replicas import STEADY, Replicas, command
from tocsin.cluster.certificates import create_certificate_authority, issue_certificate

pytestmark = [pytest.mark.needs("linux", "etcd"), pytest.mark.alone]


@pytest.fixture
def settings(tmp_path: Path) -> Iterator[dict[str, str]]:
    """Those for an etcd whose user may use one prefix, and whose tokens last a second."""
    create_certificate_authority(tmp_path / "ca")
    tls = issue_certificate(tmp_path / "ca", ["127.0.0.1"], tmp_path)
    url = f"https://127.0.0.1:{free_port()}"
    flags = (
        f"--data-dir {tmp_path}/etcd --listen-client-urls {url} --advertise-client-urls {url} "
        f"--listen-peer-urls http://127.0.0.1:0 --cert-file {tls.certificate} --key-file {tls.key} "
        "--bcrypt-cost 4 --auth-token-ttl 1"
    )

    def control(words: str) -> bool:
        line = ["etcdctl", f"--endpoints={url}", f"--cacert={tls.authority}", *words.split()]
        return subprocess.run(line, capture_output=True, check=False).returncode == 0

    line = [*die_together(), "etcd", *flags.split()]
    with subprocess.Popen(line, stderr=subprocess.DEVNULL) as etcd:
        try:
            wait_until(lambda: control("endpoint health"), "etcd answers")
            for words in (
                "user add root:root",
                "user add tocsin:right",
                "role add tocsin",
                "role grant-permission tocsin --prefix readwrite tocsin/",
                "user grant-role tocsin tocsin",
                "auth enable",
            ):
                assert control(words), words
            yield {
                **STEADY,
                "TOCSIN_CLUSTER": "",
                "TOCSIN_ETCD": f"https://127.0.0.1:{free_port()},{url}",  # the first is down
                "TOCSIN_ETCD_CA": str(tls.authority),
                "TOCSIN_ETCD_USER": "tocsin",
                "TOCSIN_ETCD_PASSWORD": "right",
            }
        finally:
            etcd.kill()


@pytest.mark.exhaustive
def test_nodes_share_it(tmp_path: Path, settings: dict[str, str]) -> None:
    with Replicas(tmp_path, 3, env=settings) as them:
        for node in them.nodes:
            node.env["TOCSIN_CLUSTER_ADDRESS"] = node.address
        stranger = them.nodes[2]
        stranger.env["TOCSIN_ETCD_PASSWORD"] = "wrong"
        refused = stranger.run_to_end()
        assert (refused.code, "invalid user ID or password" in refused.output) == (2, True)

        them.start(them.nodes[:2]).wait_healthy()
        leader, (follower,) = them.leader(), them.followers()
        assert not list(leader.events("etcd.started"))
        follower.post("/jobs", {"name": "a", "schedule": {"every": "1d"}, "target": {"log": "x"}})
        stranger.env |= {"TOCSIN_ETCD_PASSWORD": "right", "TOCSIN_SECRET_KEY": "ab" * 32}
        assert f"lacks the master key of {leader.name}" in stranger.run_to_end().output
        assert command(follower, "cluster", "leave", stranger.name).returncode == 0
        assert leader.terminate() == 0
        follower.post("/jobs/a/pause", expect=200)

        # With a mistyped prefix it would found a second cluster from its copy, and both would fire.
        leader.env["TOCSIN_ETCD_PREFIX"] = "tocsin/other"
        assert "this node belongs to one" in leader.run_to_end().output
        assert command(follower, "cluster", "leave", leader.name).returncode == 0
        them.wait_healthy()
        assert not list(follower.events("log.not_trimmed"))

        # No leader can tell the first node to start that its master key is gone.
        assert follower.terminate() == 0
        Path(f"{follower.database}.key").unlink()
        assert "lacks the master key that it last ran with" in follower.run_to_end().output


@pytest.mark.exhaustive
def test_a_full_quota_is_freed_while_one_member_is_down(tmp_path):
    quota = str(8 << 20)
    cluster = Replicas(
        tmp_path, 1, env={**STEADY, "TOCSIN_CLUSTER": "", "TOCSIN_ETCD_QUOTA": quota}
    )
    hosts = [f"{cluster.network}.{number}" for number in (11, 12, 13)]
    peers = ",".join(f"{host}=http://{host}:7381" for host in hosts)

    def start_member(host):
        client, peer = f"http://{host}:7382", f"http://{host}:7381"
        flags = (
            f"--name {host} --initial-cluster {peers} --quota-backend-bytes {quota} "
            f"--listen-client-urls {client} --advertise-client-urls {client} "
            f"--listen-peer-urls {peer} --initial-advertise-peer-urls {peer}"
        )
        line = [*die_together(), "etcd", *flags.split()]
        member = stack.enter_context(
            subprocess.Popen(line, cwd=tmp_path, stderr=subprocess.DEVNULL)
        )
        stack.callback(member.kill)
        return member

    def is_full():
        line = ["etcdctl", f"--endpoints={hosts[1]}:7382", "put", "filler"]
        result = subprocess.run(line, input=b"x" * 900_000, capture_output=True, check=False)
        return b"space exceeded" in result.stderr

    with ExitStack() as stack, cluster:
        members, [node] = list(map(start_member, hosts)), cluster.nodes
        node.env["TOCSIN_ETCD"] = ",".join(f"http://{host}:7382" for host in hosts)
        node.env["TOCSIN_CLUSTER_ADDRESS"] = node.address
        cluster.start()
        members[0].kill()
        node.send(signal.SIGSTOP)  # Otherwise it would trim in time.
        wait_until(is_full, "the quota is reached")
        node.send(signal.SIGCONT)
        job = {"schedule": {"every": "1d"}, "target": {"log": "x"}}
        wait_until(lambda: node.client.put("/api/v1/jobs/a", json=job).is_success, "writes resume")
        wait_until(lambda: list(node.events("log.was_full")), "it has made room")
