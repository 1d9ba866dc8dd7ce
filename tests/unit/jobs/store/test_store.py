"""Finding jobs by reference, by the end of their pause, and by their expiry."""

from dataclasses import replace

import pytest

from tests.store.rows import ended, history
from tests.support.build import (
    DAY,
    HOUR,
    MINUTE,
    NOW,
    at,
    job,
    triggered,
)
from tests.support.store.drive import (
    add,
    change,
    delete,
    trigger,
    view,
)
from tests.support.tables import table
from tocsin.domain.executions.model import State, TriggerKind
from tocsin.domain.jobs.model import JobStatus
from tocsin.store.sql.common.ids import CHUNK


async def test_references_stay_in_their_namespace_and_only_an_id_finds_a_deleted_job(store):
    own, gone, foreign = known = job("own"), job("gone"), job("foreign", namespace="ops")
    await add(store, own, gone, foreign)
    await delete(store, gone)
    refs = [ref for each in known for ref in (each.id, each.name)]

    assert set(await store.resolve_jobs("default", refs)) == {"own", own.id, gone.id}
    assert set(await store.measure_jobs("default", refs)) == {"own", own.id, gone.id}
    assert set(await store.find_jobs("default", refs)) == {"own"}


@pytest.mark.parametrize("method", ["find_jobs", "resolve_jobs", "measure_jobs"])
async def test_names_are_found_in_every_chunk(store, method):
    await add(store, job("a"), job("z"))
    names = ["a", *(f"missing-{n}" for n in range(CHUNK)), "z"]

    assert set(await getattr(store, method)("default", names)) == {"a", "z"}


async def test_pauses_that_have_ended_are_listed_earliest_first(store):
    await add(store, *(paused := [job(namespace="ops") for _ in range(4)]))
    for of, until in zip(paused, (NOW - 1, NOW, NOW + 1, None), strict=True):
        await change(store, replace(of, paused_until=until), status=JobStatus.PAUSED)
    expected = [("ops", paused[0].id), ("ops", paused[1].id)]

    assert await store.list_ended_pauses(now=NOW, limit=9) == expected
    assert await store.list_ended_pauses(now=NOW, limit=1) == expected[:1]


@table(
    ("status", "fire_time", "updated_at", "expires"),
    {
        "an old completed job expires": (JobStatus.COMPLETED, NOW - 1, NOW - 1, True),
        "a recent run keeps it": (JobStatus.COMPLETED, NOW, NOW - 1, False),
        "a recent change keeps it": (JobStatus.COMPLETED, NOW - 1, NOW, False),
        "a cancelled job's time does not matter": (JobStatus.CANCELLED, NOW + DAY, NOW - 1, True),
        "a paused job is not finished": (JobStatus.PAUSED, NOW - 1, NOW - 1, False),
    },
)
async def test_a_finished_one_off_job_expires_after_its_last_change_and_fire(
    store, status, fire_time, updated_at, expires
):
    await add(store, job("once", at(fire_time), status=status, updated_at=updated_at))

    found, _ = await store.find_finished_jobs(before=NOW, after=None, limit=9)

    assert bool(found) is expires


async def test_a_one_off_job_expires_only_after_its_last_run_has_ended(store):
    once = job("once", at(NOW))
    await history(store, once, ended(once, NOW, finished_at=NOW + HOUR))

    async def expires(before):
        return bool((await store.find_finished_jobs(before=before, after=None, limit=9))[0])

    assert (await expires(NOW + HOUR), await expires(NOW + HOUR + 1)) == (False, True)
    await trigger(store, triggered(once))
    assert not await expires(NOW + DAY)


@pytest.mark.parametrize("status", [JobStatus.PAUSED, JobStatus.COMPLETED])
async def test_a_job_without_a_timer_shows_its_unfinished_runs(store, status):
    await add(store, of := job(status=status))
    await trigger(store, triggered(of))

    assert (await view(store, of)).unfinished == {TriggerKind.MANUAL}


@pytest.mark.parametrize(("period", "shown"), [(NOW - MINUTE, NOW), (NOW, NOW + 5)])
async def test_a_backfill_is_the_last_execution_only_for_the_current_period(store, period, shown):
    of = job()
    backfill = ended(of, NOW + 5, trigger=TriggerKind.BACKFILL, original_fire_time=period)
    await history(store, of, ended(of, NOW, State.FAILED), backfill)

    assert (await view(store, of, now=NOW + 5)).last_execution.fire_time == shown


@pytest.mark.parametrize(
    ("until", "expected"), [(NOW - 1, None), (NOW, NOW), (NOW + DAY, NOW + MINUTE)]
)
async def test_the_last_planned_fire_includes_skipped_ranges_but_no_manual_runs(
    store, until, expected
):
    of = job()
    skipped = ended(of, NOW, State.SKIPPED, skipped_count=2, skipped_until=NOW + MINUTE)
    await history(store, of, skipped, ended(of, NOW + HOUR, trigger=TriggerKind.MANUAL))

    assert await store.last_planned_fire(of.id, until=until) == expected
