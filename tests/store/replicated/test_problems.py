"""What a cluster says when nodes are away."""

import asyncio
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.simulation.replicated.cluster import Cluster, scenario
from tests.store.replicated.membership import members
from tocsin.domain.errors import InvalidInput, StoreUnavailable
from tocsin.node.replication.directory import NodeDirectory


@scenario
async def test_a_node_that_was_stopped_differs_from_a_dead_one(cluster: Cluster) -> None:
    leader, stopped, dead = await cluster.gather()
    stopped.replica.status.finished = True
    await asyncio.sleep(2)
    stopped.kill()
    dead.kill()
    await asyncio.sleep(10)
    assert members(leader.replica.status).overview().problems == [
        "n2 is stopped",
        "n3 is not responding: it is down, or cut off",
    ]
    # The log is kept for neither.
    assert [one.role for one in leader.replica.roster.replicas()] == ["leader", "silent", "silent"]


@scenario
async def test_a_node_without_a_majority_tells_a_new_one_the_cure(cluster: Cluster) -> None:
    async def fail() -> None:
        raise StoreUnavailable("etcd does not respond")

    (node,) = await cluster.gather(1)
    asked = members(node.replica.status, etcd=SimpleNamespace(members=fail), process=object())
    node.replica.status.etcd_error = StoreUnavailable("etcd does not respond")
    with pytest.raises(StoreUnavailable, match=r"n1 reaches no majority.*start a new cluster"):
        await asked.handle_join("127.0.0.2")


def test_tls_takes_a_new_cluster_and_a_name_a_new_node(tmp_path: Path) -> None:
    home = NodeDirectory(f"sqlite:///{tmp_path}/tocsin.db")
    with home.locked():
        home.update_metadata(cluster_tls=False, node_name="n1")
    with pytest.raises(InvalidInput, match="without it; start it so, or start a new cluster"):
        home.require_same_settings(cluster_tls=True)
    with pytest.raises(
        InvalidInput, match=r"as n1; .* let it leave.*if all nodes change, start a new"
    ):
        home.require_same_settings(node_name="n2")
