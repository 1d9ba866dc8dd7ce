"""Leases and rescues with several nodes."""

from dataclasses import replace

from tests.support.build import NOW, at, job, node
from tests.support.store.drive import add, claim_one, join, rescue_all


async def test_nodes_are_listed_by_name_and_then_start(store):
    for incarnation, name, start in [("a", "z", NOW), ("b", "y", NOW + 2), ("c", "y", NOW + 1)]:
        await store.register(replace(node(incarnation, now=start), name=name))

    assert [found.incarnation for found in await store.nodes()] == ["c", "b", "a"]


async def test_every_other_lease_that_ended_before_now_is_revoked(store):
    for incarnation, ttl in {"a": 8, "b": 9, "c": 10, "own": 1}.items():
        await store.register(node(incarnation, ttl=ttl))

    revoked = await store.revoke_expired_leases(now=NOW + 10, by="own")

    assert {found.incarnation for found in revoked} == {"a", "b"}
    assert [found.incarnation for found in await store.nodes()] == ["c", "own"]


async def test_a_limited_rescue_takes_the_oldest_runs_of_all_dead_nodes(store):
    await join(store, "a", "b", "alive")
    for time, owner in enumerate(["alive", "b", "a", "b", "a"], NOW):
        await add(store, job(schedule=at(time)))
        await claim_one(store, time, incarnation=owner)
    await store.leave("a")
    await store.leave("b")

    assert [run.fire_time - NOW for run in await rescue_all(store, NOW + 9, limit=3)] == [1, 2, 3]
    assert [run.fire_time - NOW for run in await rescue_all(store, NOW + 9)] == [4]
