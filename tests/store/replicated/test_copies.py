"""Copies that are new, behind, damaged or different."""

import asyncio

import pytest

from tests.simulation.replicated.acts import fact, facts, write
from tests.simulation.replicated.cluster import Cluster, scenario
from tests.simulation.replicated.faults import ToPeers
from tests.support.build import job
from tests.support.store import drive
from tocsin.domain.errors import (
    InvalidInput,
    StoreFull,
    StoreUnavailable,
)
from tocsin.node import databases
from tocsin.store.replicated.log import LOG


@scenario
async def test_new_nodes_that_start_together_found_one_cluster(cluster: Cluster) -> None:
    await asyncio.gather(*(cluster.start(name).opened for name in ("n1", "n2")))
    await write(await cluster.leader(), fact("a"))
    assert facts(await cluster.agreed()) == {"a"}


@scenario
async def test_a_new_node_takes_a_snapshot_and_goes_on_from_its_position(cluster: Cluster) -> None:
    (leader,) = await cluster.gather(1)
    for name in "ab":
        await write(leader, fact(name))
    cluster.etcd.trim(cluster.etcd.revision)
    await cluster.start("n2").opened
    await write(leader, fact("c"))
    assert facts(await cluster.agreed()) == set("abc")
    assert cluster.seen["copy.restored"] == 1


@pytest.mark.parametrize(("missed", "snapshots"), [("", 0), ("a", 0), ("ab", 1)])
@scenario
async def test_a_node_takes_a_snapshot_only_where_trimmed_entries_are_missing(
    cluster: Cluster, missed: str, snapshots: int
) -> None:
    leader, follower = await cluster.gather(2)
    follower.kill()
    for name in missed:
        await write(leader, fact(name))
    await asyncio.sleep(1)
    cluster.etcd.trim(cluster.etcd.revision)
    await write(leader, fact("z"))
    cluster.start("n2")
    assert facts(await cluster.agreed()) == {*missed, "z"}
    assert cluster.seen["copy.restored"] == snapshots


@scenario
async def test_a_snapshot_comes_from_a_follower_where_the_leader_gives_none(
    cluster: Cluster,
) -> None:
    leader, _ = await cluster.gather(2)
    await write(leader, fact("a"))
    cluster.cuts.add(("n1", ToPeers))
    cluster.start("n3")
    assert facts(await cluster.agreed()) == {"a"}


@pytest.mark.parametrize("fault", ["left-out delivery", "repeated delivery", "broken watch"])
@scenario
async def test_each_entry_is_applied_once_and_in_order(cluster: Cluster, fault: str) -> None:
    leader, _ = await cluster.gather(2)
    await write(leader, fact("a"))
    await cluster.agreed()
    cluster.planned.append((fault, "n2", LOG))
    for name in "bc":
        await write(leader, fact(name))
    assert facts(await cluster.agreed()) == set("abc")
    assert cluster.planned == cluster.taken_out == []


@pytest.mark.parametrize(
    ("damage", "reason"),
    [
        (fact("a", "other"), "a row of facts has other values in it"),
        ("DELETE FROM facts", "a row of facts is missing in it"),
        (fact("b"), "a row of facts exists already in it"),
    ],
)
@scenario
async def test_a_copy_with_other_old_values_makes_itself_anew(
    cluster: Cluster, damage: str, reason: str
) -> None:
    leader, _ = await cluster.gather(2)
    await write(leader, fact("a", "old"))
    await cluster.agreed()
    cluster.tamper("n2", damage)
    await write(leader, fact("a", "new"), fact("b"))
    assert dict((await cluster.agreed())["facts"]) == {"a": "new", "b": ""}
    assert cluster.taken_out == [("n2", reason)]


@pytest.mark.parametrize("name", ["n1", "n2"], ids=["leader", "follower"])
@scenario
async def test_a_copy_with_another_hash_says_so_is_taken_out_and_made_anew(
    cluster: Cluster, name: str
) -> None:
    *_, witness = await cluster.gather(check_interval=2)
    cluster.tamper(name, fact("stray"))
    cluster.cuts.add((name, ToPeers))
    await asyncio.sleep(4)
    (told,) = (one for one in witness.replica.roster.replicas() if one.problem)
    assert (told.name, told.role) == (name, "restoring")
    assert "its rows differ from those of the other copies" in told.problem
    assert (await cluster.leader()).name != name
    with pytest.raises(StoreUnavailable, match="no usable copy"):
        await cluster.nodes[name].store.get_metadata("stray")
    cluster.cuts.clear()
    assert facts(await cluster.agreed()) == set()


@scenario
async def test_a_restart_does_not_make_a_copy_that_differs_good(cluster: Cluster) -> None:
    leader, follower, _ = await cluster.gather(check_interval=5)
    cluster.tamper("n2", fact("stray"))
    cluster.cuts.add(("n2", ToPeers))
    await cluster.until(lambda: follower.replica.status.last_error)
    follower.kill()
    cluster.cuts.clear()
    again = cluster.start("n2")
    await again.opened
    assert await again.store.get_metadata("stray") is None
    await write(leader, fact("a"))
    assert facts(await cluster.agreed()) == {"a"}
    assert not again.replica.copy.rejected


@scenario
async def test_a_copy_that_was_used_alone_does_not_join_again(cluster: Cluster) -> None:
    leader, follower = await cluster.gather(2)
    await drive.add(leader.store, job())
    await cluster.agreed()
    follower.kill()
    databases.migrate(f"sqlite:///{cluster.path('n2')}")  # as a single node does when it starts
    with pytest.raises(InvalidInput, match="not of this cluster"):
        await cluster.start("n2").opened


@pytest.mark.parametrize(("slow", "hashes"), [(1, 5), (2, 2)])
@scenario
async def test_hashes_become_rare_only_where_they_are_slow_again(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, slow: int, hashes: int
) -> None:
    (leader,) = await cluster.gather(1, check_interval=5)
    seconds = iter([1] * slow)

    async def begin() -> asyncio.Task[str]:
        return asyncio.create_task(asyncio.sleep(next(seconds, 0), "hash"))

    monkeypatch.setattr(leader.replica.readers, "start_checksum", begin)
    await asyncio.sleep(29)
    assert len(cluster.etcd.values(LOG)) == hashes


@pytest.mark.parametrize("page", [0, 20])
@scenario
async def test_a_damaged_file_is_replaced(cluster: Cluster, page: int) -> None:
    leader, follower = await cluster.gather(2, check_interval=2)
    await write(leader, fact("a"))
    follower.kill()
    with cluster.path("n2").open("r+b") as file:
        file.seek(page * 4_096)
        file.write(b"\xff" * 4_096)
    cluster.start("n2")
    await cluster.until(lambda: cluster.seen["copy.restored"])
    assert "its file is damaged" in cluster.taken_out[0][1]
    assert facts(await cluster.agreed()) == {"a"}


@pytest.mark.parametrize(
    ("change", "refusal"),
    [("cluster = 'other'", "not of this cluster"), ("position = 999", "ahead of the log")],
)
@scenario
async def test_data_that_the_log_does_not_have_is_never_replaced(
    cluster: Cluster, change: str, refusal: str
) -> None:
    leader, follower = await cluster.gather(2)
    await drive.add(leader.store, job())
    await cluster.agreed()
    follower.kill()
    cluster.tamper("n2", f"UPDATE replica SET {change}")
    before = follower.rows
    with pytest.raises(InvalidInput, match=refusal):
        await cluster.start("n2").opened
    assert follower.rows == before


@scenario
async def test_a_leader_that_has_a_problem_still_gives_snapshots(cluster: Cluster) -> None:
    (leader,) = await cluster.gather(1)
    await write(leader, fact("a"))
    leader.replica.status.last_error = StoreFull("the disk is full")
    await cluster.until(lambda: leader.replica.roster.replicas()[0].problem)
    new = cluster.start("n2")
    await cluster.until(new.opened.done)
    assert await new.store.get_metadata("a") is not None
