"""What an idle node learns from its poll."""

import pytest

from tests.store.rows import sql
from tests.support.build import MINUTE, NOW, SECOND, current_node, job
from tests.support.store.drive import add, claim_all, claim_one
from tests.unit.store.scenarios import hourly, start


async def test_the_earliest_end_of_a_wait_and_of_a_lease_are_reported(store):
    await start(store, hourly("a"), hourly("b", "a", wait=MINUTE), hourly("c", "a"))
    await store.register(current_node("inc-b", ttl=SECOND))
    await claim_all(store)

    work = await store.pending_work(NOW, key="")

    assert (work.dependencies_at, work.lease_end_at) == (NOW + MINUTE, NOW + SECOND)


@pytest.mark.parametrize(("gone", "orphans"), [("inc-a", True), ("inc-b", True), ("inc-c", False)])
async def test_the_claims_of_any_missing_node_are_orphans(store, gone, orphans):
    for owner in ("inc-a", "inc-b"):
        await store.register(current_node(owner))
        await add(store, job())
        await claim_one(store, incarnation=owner)

    await sql(store, f"DELETE FROM nodes WHERE incarnation = '{gone}'")

    assert (await store.pending_work(NOW, key="")).orphans is orphans
