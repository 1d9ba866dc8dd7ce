"""At most one node leads, even if the etcd members hold different histories."""

import asyncio

import pytest

from tests.simulation.replicated.acts import fact, write
from tests.simulation.replicated.cluster import scenario
from tests.support.store.consensus import MemoryConsensus
from tests.support.store.copies import first_copy, found
from tocsin.domain.errors import NotLeader, StoreUnavailable
from tocsin.node.replication.divergence import LOG_LOST, DivergenceCheck


class Checks(dict):
    """The divergence check of each simulated node; also the network between them."""

    def __init__(self, cluster, size):
        self.cluster = cluster
        self.names = [f"n{number}" for number in range(size)]
        self.tasks = {}
        self.connected = True

    def start(self, name, etcd):
        self.cluster.members[name] = etcd
        self.cluster.path(name).write_bytes(first_copy())
        node = self.cluster.start(name)
        self[name] = DivergenceCheck(
            replica=node.replica,
            consensus=node.replica._consensus,
            peers=self,
            voters=lambda: asyncio.sleep(0, self.names),
            raft_log_lost=lambda: False,
        )
        self.tasks[name] = node.spawn(self[name].run_until_diverged())
        return node

    async def call(self, address, *_, timeout):
        if address not in self or not self.connected:
            raise NotLeader("no connection")
        return await self[address].fingerprint()

    @property
    def rebuilt(self):
        return [name for name, task in self.tasks.items() if task.done() and not task.exception()]


async def start(cluster, histories):
    """Start one node per letter; equal letters share a history. A dash is a stopped node."""
    checks = Checks(cluster, len(histories))
    members = {letter: MemoryConsensus() for letter in histories}
    for letter, member in members.items():
        await found(member)
        await member.compare_and_set({"state/history": letter.encode()}, when={})
    for name, letter in zip(checks.names, histories, strict=True):
        if letter != "-":
            checks.start(name, members[letter])
    await asyncio.sleep(10)
    return checks


@pytest.mark.slow(except_for=["aa--1-rebuilt1"])
@pytest.mark.parametrize(
    ("histories", "elections", "rebuilt"),
    [
        ("aaa", 1, []),
        ("aa-", 1, []),
        ("baa", 1, ["n0"]),
        ("babaa", 1, ["n0", "n2"]),
        ("ab-", 0, []),
        ("abc", 0, []),
        ("aabb-", 0, []),
    ],
)
@scenario
async def test_only_a_majority_elects_and_only_a_majority_has_a_node_rebuilt(
    cluster, histories, elections, rebuilt
):
    checks = await start(cluster, histories)
    assert (cluster.seen["leader.elected"], checks.rebuilt) == (elections, rebuilt)
    for node in cluster.living:
        assert ("history differs" in node.status.problem) == (node.name in rebuilt or not elections)


@scenario
async def test_a_running_leader_resigns_when_its_member_diverges(cluster):
    """As after a restore of snapshots with memory, where no process restarts."""
    checks = await start(cluster, "aaa")
    old = await cluster.leader()
    cluster.members[old.name] = cluster.members[old.name].snapshot()
    await cluster.until(lambda: not old.status.is_leader, within=2.5)
    await asyncio.sleep(10)
    assert await cluster.leader() is not old
    assert checks.rebuilt == [old.name]


@scenario
async def test_unreachable_peers_do_not_stop_a_verified_leader(cluster):
    checks = await start(cluster, "aaa")
    checks.connected = False
    await asyncio.sleep(10)
    assert (len(cluster.leaders), cluster.seen["leader.resigned"]) == (1, 0)


@scenario
async def test_running_nodes_report_an_etcd_that_was_restored_under_them(cluster):
    checks = await start(cluster, "aaa")
    snapshot = cluster.members["n0"].snapshot()
    leader = await cluster.leader()
    await write(leader, fact("after the snapshot"))
    await asyncio.sleep(1)
    cluster.members = dict.fromkeys(checks.names, snapshot)
    with pytest.raises(StoreUnavailable):
        await write(leader, fact("after the restore"))
    await asyncio.sleep(10)
    assert [node.status.problem for node in cluster.living] == [LOG_LOST] * 3
    assert (cluster.leaders, checks.rebuilt) == ([], [])
