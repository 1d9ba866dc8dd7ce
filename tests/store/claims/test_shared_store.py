"""Claims are short where other namespaces wait for them."""

import pytest

from tests.store.pools.waiters import add_due
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import HOUR, NOW, at, job, node
from tests.support.store.drive import add, claim, join
from tocsin.domain.dependencies.model import Parent
from tocsin.store.port import newest_work_quota
from tocsin.store.sql.claims.candidates import MAX_SHARED_CHILDREN


async def test_a_poll_finds_other_nodes(store):
    found = []
    for name in ("inc-a", "inc-b"):
        await store.register(node(name))
        found.append((await store.pending_work(NOW, key="")).has_several_nodes)
    assert found == [False, True]


@pytest.mark.parametrize("kind", ["job", "monitor"])
async def test_a_poll_finds_other_namespaces(store, kind):
    await add(store, job("first", namespace="other"), job("second", namespace="other"))
    assert not (await store.pending_work(NOW, key="")).has_several_namespaces
    await getattr(await AlertDesk(store).open(), kind)("own")
    assert (await store.pending_work(NOW, key="")).has_several_namespaces


@pytest.mark.parametrize(("is_shared", "claims"), [(False, 1), (True, 3)])
async def test_many_children_take_several_claims_without_a_pause(store, is_shared, claims):
    await join(store)
    await add(store, job("parent", at(NOW + HOUR)))
    after, count = (Parent(name="parent"),), 2 * MAX_SHARED_CHILDREN + 1
    children = [job(f"child-{number}", at(NOW), after=after) for number in range(count)]
    await add_due(store, *children)
    completed = []
    for left in reversed(range(claims)):
        claimed = await claim(store, is_shared=is_shared)
        completed += claimed.completed
        assert (claimed.more, claimed.exact_at == NOW + 1) == (bool(left), bool(left))
    assert sorted(completed) == sorted(child.id for child in children)


async def test_the_newest_children_leave_most_of_a_short_claim_to_the_oldest(store):
    await join(store)
    await add(store, job("parent", at(NOW + HOUR)))
    after, limit = (Parent(name="parent"),), 4 * MAX_SHARED_CHILDREN
    times = range(NOW - limit, NOW + 1)
    children = [job(f"child-{time}", at(time), after=after) for time in times]
    await add_due(store, *children)
    claimed = await claim(store, is_shared=True, exact_limit=limit)
    newest = newest_work_quota(MAX_SHARED_CHILDREN)
    expected = children[: MAX_SHARED_CHILDREN - newest] + children[-newest:]
    assert set(claimed.completed) == {child.id for child in expected}
