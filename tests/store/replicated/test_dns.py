"""Nodes that find each other by the addresses of one name, as behind a headless service."""

from pathlib import Path

import pytest

from tests.support.processes.preludes import prelude, replace_hosts_file
from tests.support.processes.process import free_port
from tests.support.processes.replicas import STEADY, Replicas

pytestmark = [pytest.mark.needs("user-namespaces", "etcd"), pytest.mark.alone]


def test_nodes_are_found_by_the_addresses_of_a_name(tmp_path: Path) -> None:
    port, hosts = free_port(), tmp_path / "hosts"
    env = {**STEADY, "TOCSIN_CLUSTER": f"dns:peers.test:{port}", "TOCSIN_CLUSTER_SIZE": "2"}
    with Replicas(tmp_path, 2, env=env) as them:
        hosts.write_text("".join(f"{one.address} peers.test\n" for one in them.nodes))
        for node in them.nodes:
            node.env |= prelude(replace_hosts_file, str(hosts)) | {"RESOLV_MULTI": "on"}
            node.env["TOCSIN_CLUSTER_ADDRESS"] = f"{node.address}:{port}"
        copies = them.start().nodes[1].replication()["copies"]
        assert sorted(one["name"] for one in copies) == ["n1", "n2"]
        assert sorted(one["role"] for one in copies) == ["follower", "leader"]
