"""In a backlog, the timers of children follow those of their parents."""

import pytest

from tests.support.build import HOUR, MINUTE, NOW, every, job, succeed
from tests.support.store.drive import add, claim, claim_all, join, record, view
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.instant import FOREVER
from tocsin.store.sql.claims.candidates import MAX_CHILDREN
from tocsin.store.sql.claims.overdue_parents import FEW_CHILDREN

MANY = FEW_CHILDREN + 2


def hourly(name, *after, **fields):
    return job(name, every(HOUR), after=tuple(Parent(name=parent) for parent in after), **fields)


async def start(store, *jobs):
    await join(store)
    await add(store, *jobs)


def children_of(parent, count=MANY, **fields):
    return [hourly(f"{parent}-{number}", parent, **fields) for number in range(count)]


async def count_planned(store, children):
    return sum([(await view(store, child)).next_fire_at > NOW for child in children])


@pytest.mark.slow
async def test_a_claim_plans_a_limited_number_of_children(store):
    await start(store, hourly("a"), *(children := children_of("a", MAX_CHILDREN + 1)))

    first = await claim(store)

    assert await count_planned(store, children) == MAX_CHILDREN
    assert (first.children_behind, first.exact_at) == (True, NOW + 1)
    assert not (await claim(store)).children_behind


@pytest.mark.slow(except_for=["sqlite-0-42"])
@pytest.mark.parametrize(("late", "planned"), [(0, MANY), (MINUTE, FEW_CHILDREN)])
async def test_a_claim_plans_few_children_of_an_overdue_parent(store, late, planned):
    await start(store, hourly("a"), *(children := children_of("a")))

    claimed = await claim(store, NOW + late, limit=0)

    assert await count_planned(store, children) == planned
    assert claimed.children_behind == claimed.more == (planned < MANY)


async def test_children_whose_parent_has_been_claimed_go_first(store):
    ready, early = children_of("a"), children_of("b")
    await start(store, hourly("a"), overdue := hourly("b"), *ready, *early)
    await claim(store, exact_limit=0, busy_jobs=frozenset({overdue.id}))

    await claim(store, NOW + MINUTE, limit=0)

    assert [await count_planned(store, jobs) for jobs in (ready, early)] == [MANY, 0]


@pytest.mark.slow
async def test_late_children_run_the_time_that_their_overdue_parent_has_run(store):
    await start(store, hourly("a"), *children_of("a", inherits_schedule=True))
    (parent,) = await claim_all(store, exact_limit=0)
    await record(store, succeed(parent, NOW))

    started = await claim_all(store, NOW + 3 * HOUR, limit=0)

    assert [call.execution.fire_time for call in started] == [NOW] * MANY


@pytest.mark.slow
async def test_all_children_of_a_parent_that_is_never_claimed_give_up(store):
    await start(store, hourly("a"), *children_of("a", wait=MINUTE))
    await claim_all(store, NOW + MINUTE, limit=0)

    await store.record_availability(NOW + 2 * MINUTE, gap=FOREVER)
    await store.check_dependencies(now=NOW + 2 * MINUTE)

    assert (await store.stats(since=NOW, now=NOW + HOUR)).totals.skipped == MANY
