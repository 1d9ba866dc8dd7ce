"""A read on a follower sees every acknowledged write, also while the leader changes."""

import asyncio

import pytest

from tests.simulation.replicated.acts import fact, facts, write
from tests.simulation.replicated.cluster import scenario
from tests.simulation.replicated.faults import ToPeers
from tocsin.node.replication.routing import LeaderRouter


def reader(node):
    """Return a function that sends a GET to a node, and returns the facts that it saw."""
    seen = []

    async def app(scope, receive, send):
        seen.append(facts(node.rows))
        await send({"type": "http.response.start", "status": 200, "headers": []})

    front = LeaderRouter(
        app,
        replica=node.replica,
        wire=None,
        peers=ToPeers(node.cluster, node.name),
        serves=lambda: False,
        forget_keys=None,
    )

    async def read():
        scope = {"method": "GET", "path": "/api/v1/jobs", "headers": []}
        await front(scope, None, lambda _: asyncio.sleep(0))
        return seen[-1]

    return read


@pytest.mark.slow(except_for=["n3-crash"])
@pytest.mark.parametrize("event", ["handover", "crash", "lost response"])
@pytest.mark.parametrize("follower", ["n2", "n3"])
@scenario
async def test_a_read_waits_for_the_next_leader(cluster, event, follower):
    leader, *_ = await cluster.gather()
    node = cluster.nodes[follower]
    slow = {"handover": 0.3, "crash": 0.3, "lost response": 1.3}[event]
    object.__setattr__(node.replica._runner, "_dawdle", lambda: asyncio.sleep(slow))
    await write(leader, fact("acknowledged"))
    await asyncio.sleep(0.01)
    object.__setattr__(node.replica._runner, "_dawdle", lambda: asyncio.sleep(0))
    assert not facts(node.rows)
    if event == "handover":
        leader.status.stopping = True
        leader.resign()
    elif event == "crash":
        leader.kill()
    else:
        cluster.planned.append(("lost answer", follower, "position"))
    assert await reader(node)() == {"acknowledged"}


@scenario
async def test_only_the_first_read_of_an_outage_waits(cluster):
    _, follower, _ = await cluster.gather()
    cluster.cuts.add((follower.name, ToPeers))
    read = reader(follower)
    await asyncio.wait_for(read(), 4.1)
    await asyncio.wait_for(read(), 0.01)
