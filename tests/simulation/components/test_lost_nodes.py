"""A node of a cluster that dies is reported; planned changes of the cluster are not."""

from asyncio import sleep
from types import SimpleNamespace

import pytest

from tests.support.stories.installation import MINUTE, STORES, simulate
from tocsin.domain.components.lost_nodes import LostNode, NodeStart, find_still_lost

WAIT = 3 * MINUTE


@pytest.fixture(autouse=True)
def _as_on_postgresql(monkeypatch):
    """tests/chaos/components/test_lost_node.py has real nodes on PostgreSQL."""
    databases = SimpleNamespace(database_kind=lambda _: "postgresql")
    monkeypatch.setattr("tocsin.node.assembly.databases", databases)


async def start(site, *names):
    for name in names:
        await site.start(name)
    await sleep(20)


async def stop(site, name):
    await site.deployment.stop(site._process(name), graceful=True)


async def lost(site):
    return [one["name"] for one in await site.problems() if one["kind"] == "node_lost"]


@pytest.mark.parametrize("store", STORES)
def test_a_dead_node_is_reported_until_it_returns_although_another_restarts(store):
    async def story(site):
        await start(site, "node-2")
        await site.kill("node-2")
        await sleep(WAIT)
        assert (await lost(site), site.events()) == (["node-2"], ["opened"])
        await stop(site, "node-1")
        await start(site, "node-1")
        await sleep(MINUTE)
        assert (await lost(site), site.events()) == (["node-2"], ["opened"])
        await start(site, "node-2")
        await sleep(MINUTE)
        assert (await lost(site), site.events()) == ([], ["opened", "closed"])

    simulate(story, store)


@pytest.mark.slow
def test_a_scale_down_a_restart_and_a_replacement_under_a_new_name_are_quiet():
    async def story(site):
        await start(site, "scaled", "crashed", "replaced", "draining")
        await stop(site, "scaled")
        site.node("draining").parts.engine.stop = lambda _: sleep(3_600)
        site.node("draining").stop()
        await sleep(20)
        for name in ("crashed", "replaced", "draining"):
            await site.kill(name)
        await sleep(MINUTE)
        await start(site, "crashed", "new")
        await stop(site, "new")
        await sleep(WAIT)
        assert (await lost(site), site.events()) == ([], [])

    simulate(story)


@pytest.mark.slow
def test_closing_the_incident_forgets_the_node_but_not_its_next_death():
    async def story(site):
        for round_number in (1, 2):
            await start(site, "node-2")
            await site.kill("node-2")
            await sleep(WAIT)
            assert (await lost(site), site.events().count("opened")) == (["node-2"], round_number)
            await site.api("POST", f"/incidents/{(await site.incidents())[0]['id']}/close")
            await sleep(MINUTE)
            assert await lost(site) == []

    simulate(story)


def test_a_new_node_replaces_only_one_dead_node():
    peers = ("a", "b", "c")
    dead = [
        LostNode(incarnation=name, start=NodeStart(name, 1), last_seen=10, peers=peers)
        for name in "ab"
    ]
    running = [NodeStart("c", 1), NodeStart("new", 11)]
    left = find_still_lost(dead, running)
    assert [node.incarnation for node in left] == ["b"]
    assert find_still_lost(left, running) == left
    assert find_still_lost(dead, [*running, NodeStart("a", 12)]) == []


def test_a_survivor_of_the_same_name_is_no_return_but_a_new_lease_is():
    dead = [LostNode(incarnation="1", start=NodeStart("host", 2), last_seen=10, peers=("host",))]
    assert find_still_lost(dead, [NodeStart("host", 1)]) == dead
    assert find_still_lost(dead, [NodeStart("host", 2)]) == []
