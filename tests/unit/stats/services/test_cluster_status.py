"""The status of a replicated cluster."""

from dataclasses import replace
from types import SimpleNamespace

from tests.support import build
from tests.support.build import NOW
from tests.support.store.stores import InMemory
from tocsin.services.stats.cluster import ClusterService


async def test_the_leader_is_the_newest_incarnation_of_its_node():
    store = InMemory()
    for started, (name, incarnation) in enumerate((("a", "old"), ("a", "new"), ("b", "other"))):
        await store.register(replace(build.node(incarnation, now=NOW + started), name=name))
    membership = SimpleNamespace(overview=lambda: SimpleNamespace(leader="a"))
    cluster = ClusterService(
        store=store,
        now=lambda: NOW,
        node_name="b",
        incarnation=str,
        database="sqlite",
        schema_revision="1",
        membership=membership,
    )
    status = await cluster.snapshot()
    assert (status.coordination, status.leader) == ("replication", "new")
    await store.close()
