"""Which periods are on the list of undone work, and for how long."""

from dataclasses import replace
from functools import partial

import pytest

from tests.support.build import DAY, HOUR, NOW, every, fail, succeed
from tests.support.store.drive import add, claim_all, delete
from tests.unit.store.scenarios import (
    WINDOWED,
    add_runs,
    finish,
    hourly,
    reasons,
    result,
    start,
)
from tocsin.domain.executions.model import Reason, State, TriggerKind
from tocsin.domain.executions.retention import Retention
from tocsin.domain.executions.run_context import RunContext
from tocsin.domain.jobs.model import Track
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.marks import Mark, MarkKind
from tocsin.domain.periods.state import Cause
from tocsin.store.port.periods import UndoneQuery

tracked = partial(hourly, track=Track.EVERY)
ALL = UndoneQuery(namespace="default")


async def listed(store, **fields):
    page = await store.list_undone(replace(ALL, **fields), now=NOW + DAY)
    return sorted(f"{of.name}{(period.key.time - NOW) // HOUR}" for of, period in page.items)


async def test_each_failure_is_listed_beside_a_successful_window(store):
    await start(store, a := tracked("a", target=WINDOWED))

    await add_runs(
        store,
        a,
        result(a, 0, context=RunContext(since=NOW - HOUR)),
        result(a, 1, State.FAILED),
        result(a, 2, State.FAILED),
    )

    assert await listed(store) == ["a1", "a2"]


@pytest.mark.parametrize(
    "fields", [{"original_fire_time": NOW + HOUR}, {"context": RunContext(since=NOW)}]
)
async def test_a_rerun_or_a_window_removes_only_the_period_that_it_did(store, fields):
    await start(store, a := tracked("a", target=WINDOWED))
    await add_runs(store, a, result(a, 0, State.FAILED), result(a, 1, State.FAILED))

    await add_runs(store, a, result(a, 2, **fields))

    assert await listed(store) == ["a0"]


@pytest.mark.parametrize("kind", [MarkKind.DONE, MarkKind.SKIPPED])
async def test_a_period_and_that_of_its_parent_are_retained_until_it_is_marked(store, kind):
    await start(store, hourly("a"), b := tracked("b", "a"), tracked("c"))
    await finish(store, a=succeed)
    await finish(store, b=fail, c=fail)

    async def retained():
        await store.trim_job_histories(
            now=NOW + 2 * DAY, default=Retention(executions=DAY), start=None, limit=9
        )
        return {run.job_name for run in store.executions.values()}

    assert await retained() == {"a", "b", "c"}
    await store.mark_periods({b.id: [PeriodKey(NOW)]}, Mark(kind=kind, at=NOW + 1))
    assert (await listed(store), await retained()) == (["c0"], {"c"})


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"any_tags": ["x", "y"]}, ["a0", "b0", "c0"]),
        ({"all_tags": ["x", "y"]}, ["b0"]),
        ({"any_tags": ["y"], "all_tags": ["x"]}, ["b0"]),
        ({"any_tags": []}, []),
        ({"namespace": "other"}, ["d0"]),
        ({"job_id": tracked("a").id}, ["a0"]),
    ],
)
async def test_a_query_selects_the_same_entries_before_and_after_they_expire(
    store, fields, expected
):
    await start(
        store,
        tracked("a", tags=("x",)),
        tracked("b", tags=("x", "y")),
        tracked("c", tags=("y",)),
        tracked("d", tags=("x", "y"), namespace="other"),
    )
    await finish(store, **dict.fromkeys("abcd", fail))

    assert await listed(store, **fields) == expected
    await store.review_undone(now=NOW + 401 * DAY)
    assert await store.count_undone(replace(ALL, **fields)) == (0, len(expected))
    assert await store.dismiss_expired(replace(ALL, **fields)) == len(expected)


async def test_an_entry_expires_after_400_days_and_its_count_goes_with_its_job(store):
    await start(store, a := tracked("a"), tracked("b"))
    await finish(store, a=fail, b=fail)

    for late, expected in [(0, (2, 0)), (1, (0, 2))]:
        await store.review_undone(now=NOW + 400 * DAY + late)
        assert await store.count_undone(ALL) == expected
    await delete(store, a)
    assert await store.count_undone(ALL) == (0, 1)


async def test_a_full_list_keeps_the_newest_entries(store, monkeypatch):
    monkeypatch.setattr("tocsin.store.sql.periods.entries.MAX_ENTRIES", 2)
    await start(store, a := tracked("a"))

    await add_runs(store, a, *(result(a, hour, State.FAILED) for hour in range(4)))

    assert (await listed(store), await store.count_undone(ALL)) == (["a2", "a3"], (2, 2))


async def purge(store, job, *hours):
    await add_runs(
        store, job, *(result(job, hour, State.SKIPPED, reason=Reason.PURGED) for hour in hours)
    )


async def test_an_entry_warns_only_if_its_job_has_no_incident_and_until_it_is_settled(store):
    await start(store, a := tracked("a"), b := tracked("b"))

    await add_runs(store, a, result(a, 0, State.FAILED))
    await purge(store, b, 0)

    assert [warning.name for warning in await store.list_undone_warnings()] == ["b"]
    await store.mark_periods({b.id: [PeriodKey(NOW)]}, Mark(kind=MarkKind.DONE, at=NOW + HOUR))
    assert not await store.list_undone_warnings()


@pytest.mark.parametrize(("hour", "warnings"), [(1, 0), (20, 0), (30, 1)])
async def test_the_same_reason_warns_again_only_after_a_day_without_it(store, hour, warnings):
    await start(store, a := tracked("a"))
    await purge(store, a, 0)
    await store.delete_undone_warnings(await store.list_undone_warnings())

    await purge(store, a, hour)

    assert len(await store.list_undone_warnings()) == warnings


async def test_a_warning_that_replaced_the_reported_one_is_not_deleted(store):
    await start(store, a := tracked("a"))
    warnings = []
    for hour in (0, 30):
        await purge(store, a, hour)
        warnings += await store.list_undone_warnings()

    await store.delete_undone_warnings(warnings[:1])

    assert await store.list_undone_warnings() == [warnings[1]]


@pytest.mark.parametrize(("failed_hour", "warnings"), [(0, 0), (1, 1), (3, 0)])
async def test_a_child_warns_of_a_parents_failure_since_its_previous_time(
    store, failed_hour, warnings
):
    await start(store, a := tracked("a"), b := tracked("b"))
    await add(store, hourly("child", "a", "b", schedule=every(2 * HOUR)), after=NOW)
    await add_runs(store, a, result(a, 2))
    await add_runs(store, b, result(b, 2), result(b, failed_hour, State.FAILED))

    await claim_all(store, NOW + 2 * HOUR)

    assert len(await store.list_undone_warnings()) == warnings


@pytest.mark.parametrize(
    ("state", "extra", "latest"),
    [
        (State.SUCCEEDED, True, Cause.EXTRA_RUN),
        (State.SUCCEEDED, False, Cause.FAILED),
        (State.FAILED, True, Cause.FAILED),
    ],
)
async def test_a_successful_extra_run_puts_only_the_latest_failure_in_doubt(
    store, state, extra, latest
):
    await start(store, a := tracked("a"))
    await add_runs(store, a, result(a, 0, State.FAILED), result(a, 1, State.FAILED))

    await add_runs(
        store, a, result(a, 1.5, state, trigger=TriggerKind.MANUAL, context=RunContext(extra=extra))
    )

    assert await reasons(store, a, 0, 1) == [Cause.FAILED, latest]
