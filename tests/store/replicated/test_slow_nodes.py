"""A slow node gives up the lead and its claims, unless no other node is better."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from tests.simulation.replicated.acts import fact, write
from tests.simulation.replicated.cluster import scenario
from tests.store.replicated.membership import members
from tests.support.build import NOW
from tests.support.store import drive
from tocsin.domain.errors import StoreUnavailable
from tocsin.node.replication.health import DiskProbe, LeaseProbe
from tocsin.node.replication.participant import ClusterParticipant


def watch(node, *, disk="", holds_lease=True):
    """Run a node's health loop; return the mock that moves etcd's leadership."""
    membership = Mock(transfer_raft_leadership=AsyncMock())
    participant = ClusterParticipant(
        replica=node.replica, store=node.store, members=membership, wire=None, peers=None
    )
    participant.attach(None, Mock(holds_lease=lambda: holds_lease), Mock())
    node.spawn(participant.watch_health(SimpleNamespace(problem=disk), LeaseProbe(5)))
    return membership.transfer_raft_leadership


def test_a_disk_is_slow_from_three_slow_syncs_in_five_until_five_are_fast(tmp_path):
    probe, verdicts = DiskProbe(tmp_path), ""
    for sync in "ss.....s.s.s......":
        probe.observe(0.5 if sync == "s" else 0.01)
        verdicts += "S" if probe.problem else "."
    assert verdicts == "...........SSSSS.."


def test_one_large_transaction_does_not_depose_a_leader():
    probe = LeaseProbe(5)
    for second in range(40):
        probe.observe(1, missing=second >= 4, writing_for=second)
    probe.observe(1, missing=True, writing_for=0)
    assert not probe.problem


@scenario
async def test_a_leader_that_cannot_renew_its_lease_gives_up_both_leaderships(cluster):
    old, other, _ = await cluster.gather()
    move_etcd_leader = watch(old, holds_lease=False)
    await asyncio.sleep(10)
    assert await cluster.leader() is not old
    assert move_etcd_leader.called
    [problem] = members(other.status).overview().problems
    assert problem.startswith("n1: its writes as the leader were too slow")
    await asyncio.sleep(30)
    assert (members(other.status).overview().problems, cluster.seen["leader.elected"]) == ([], 2)


@scenario
async def test_the_only_healthy_node_takes_over(cluster):
    *slow, healthy = await cluster.gather()
    for node in slow:
        watch(node, disk="slow")
    await asyncio.sleep(10)
    assert (cluster.leaders, cluster.seen["leader.elected"]) == ([healthy], 2)


@scenario
async def test_leadership_stays_put_if_all_disks_are_slow(cluster):
    nodes = await cluster.gather()
    for node in nodes[::-1]:
        watch(node, disk="slow")
        await asyncio.sleep(5)
    assert (cluster.leaders, cluster.seen["leader.elected"]) == (nodes[:1], 1)
    assert [node.status.problem for node in nodes] == [""] * 3


@scenario
async def test_a_node_that_cannot_read_its_claims_stops_renewing_its_lease(cluster):
    leader, slow, _ = await cluster.gather()
    await drive.join(slow.store, "slow")
    recovered = asyncio.Event()
    object.__setattr__(slow.replica._runner, "_dawdle", recovered.wait)
    await write(leader, fact("a claim"))
    with pytest.raises(StoreUnavailable, match="behind"):
        await slow.store.owned_job_versions("slow")
    with pytest.raises(StoreUnavailable, match="behind"):
        await slow.store.renew("slow", now=NOW, ttl=5_000)
    recovered.set()
    assert await slow.store.renew("slow", now=NOW, ttl=5_000)
