"""The links between jobs, and how an edit of a parent reaches its children."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, cron, every, timer
from tests.support.store.drive import add, change, claim_all, delete, view
from tests.unit.store.scenarios import add_monitor, check_waits, hourly, parents, start
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.errors import Conflict
from tocsin.domain.executions.model import Reason
from tocsin.domain.jobs.model import JobStatus


async def link_of(store, child):
    (link,) = await store.read_periods(lambda reader: reader.list_parents(child), now=NOW)
    return link


async def edit(store, old, now=NOW, **fields):
    return await change(store, old, now=now, timer=timer(old, after=now), **fields)


async def test_a_name_is_resolved_by_kind_and_namespace_among_what_exists(store):
    await start(store, gone := hourly("gone"))
    await change(store, gone, name="a", status=JobStatus.DELETED)
    feed = await add_monitor(store, "a")
    await add(store, own := hourly("a"), foreign := hourly("a", namespace="other"))
    children = [
        hourly("b", "a"),
        hourly("c", "a", namespace="other"),
        hourly("d", Parent(kind=SubjectKind.MONITOR, name="a")),
    ]

    await add(store, *children)

    assert [(await link_of(store, child)).id for child in children] == [own.id, foreign.id, feed.id]


async def test_a_parent_can_be_deleted_after_its_last_child(store):
    await start(store, a := hourly("a"), b := hourly("b", "a"), c := hourly("c", "a"))

    for child in (b, c):
        with pytest.raises(Conflict):
            await delete(store, a)
        await delete(store, child)
    await delete(store, a)


async def test_generations_are_counted_along_the_longest_chain_up_to_a_limit(store):
    await start(store, a := hourly("a"), hourly("b", "a"), hourly("c", "a", "b"))

    assert [await store.count_generations_below(a.id, limit=limit) for limit in (1, 2, 3)] == [
        1,
        2,
        2,
    ]


async def test_a_link_keeps_the_last_time_at_which_its_parent_was_really_scheduled(store):
    await start(store, a := hourly("a"), child := hourly("child", "a"))

    a = await edit(store, a, NOW + 30 * MINUTE, schedule=cron("10 * * * *"))
    await edit(store, a, NOW + 40 * MINUTE, schedule=cron("20 * * * *"))
    await edit(store, child, NOW + 50 * MINUTE, description="edited")

    link = await link_of(store, child)
    assert (link.rescheduled_at, link.last_period) == (NOW + 40 * MINUTE, NOW)


async def test_two_edits_reach_all_children_in_steps(store, monkeypatch):
    monkeypatch.setattr("tocsin.store.sql.dependencies.edited_parents.LINKS_PER_STEP", 1)
    monkeypatch.setattr("tocsin.store.sql.dependencies.store.EDITS_PER_TRANSACTION", 1)
    children = [hourly(name, "a", inherits_schedule=True) for name in "bcd"]
    await start(store, a := hourly("a"), *children)

    await edit(store, await edit(store, a, schedule=every(DAY)), name="renamed")
    assert [(await link_of(store, child)).rescheduled_at for child in children] == [NOW] * 3
    await check_waits(store, NOW + SECOND)

    specs = [(await view(store, child)).job.spec for child in children]
    assert [(spec.after, spec.schedule) for spec in specs] == [(parents("renamed"), every(DAY))] * 3
    assert (await store.pending_work(NOW, key="")).dependencies_at is None


async def test_a_child_that_is_saved_with_its_parents_old_schedule_catches_up(store):
    await start(
        store,
        hourly("a", schedule=every(DAY)),
        child := hourly("child", "a", inherits_schedule=True),
    )
    assert (await store.pending_work(NOW, key="")).dependencies_at == NOW

    await check_waits(store, NOW)

    assert (await view(store, child)).job.spec.schedule == every(DAY)


async def test_waiting_children_are_listed_for_a_range_of_the_parents_periods(store):
    await start(
        store, a := hourly("a"), b := hourly("b", "a", wait=DAY), c := hourly("c", "a", wait=DAY)
    )
    for hour in range(4):
        await claim_all(store, NOW + hour * HOUR)
    await store.cancel_executions(job_id=c.id, reason=Reason.REQUESTED, now=NOW + 3 * HOUR)

    span = NOW + HOUR, NOW + 2 * HOUR
    assert await store.list_waiting_children(a.id, *span) == [(b.id, *span, False)]
