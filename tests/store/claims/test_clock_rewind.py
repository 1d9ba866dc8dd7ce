"""Undoing plans that were made while the clock was ahead."""

from dataclasses import replace
from functools import partial

import pytest

from tests.support.build import (
    DAY,
    HOUR,
    MINUTE,
    NO_LIMITS,
    NOW,
    SECOND,
    at,
    cron,
    every,
    execution,
    fail,
    job,
    node,
    request,
    succeed,
    triggered,
)
from tests.support.store.drive import (
    add,
    claim,
    claim_all,
    delete,
    executions,
    ids,
    join,
    pause,
    record,
    rewind_all,
    stored,
    trigger,
    view,
)
from tocsin.domain.claims.clock_rewind import plan_rewind
from tocsin.domain.executions.model import ErrorKind, Execution, Reason, State
from tocsin.domain.jobs.model import JobStatus, Misfire, MisfirePolicy, Overlap
from tocsin.domain.schedule import Every
from tocsin.store.port import Store

AHEAD = NOW + 2 * HOUR + 20 * SECOND
SKIP = Misfire(policy=MisfirePolicy.SKIP)


async def test_where_no_clock_was_ahead_nothing_changes(store: Store) -> None:
    jobs = [
        job("minutely"),
        job("later", schedule=every(HOUR, anchor=NOW + DAY)),
        job("once", schedule=at(NOW + 500)),
        job("careful", schedule=cron("* * * * *"), overlap=Overlap.SKIP),
    ]
    await join(store)
    await add(store, *jobs)
    await claim_all(store, NOW)
    before = [await view(store, one) for one in jobs], await executions(store)
    assert await rewind_all(store, NOW) == []
    assert ([await view(store, one) for one in jobs], await executions(store)) == before
    assert (await store.storage_usage()).by_status == {JobStatus.ACTIVE: 3, JobStatus.COMPLETED: 1}


@pytest.mark.slow(except_for=["sqlite-1"])
@pytest.mark.parametrize("limit", [1, 500])
async def test_timers_go_back_to_the_first_fire_time_to_come(store: Store, limit: int) -> None:
    minutely, hourly = job("minutely"), job("hourly", schedule=every(HOUR), misfire=SKIP)
    await join(store)
    await add(store, minutely, hourly)
    claims = await claim_all(store, AHEAD)
    await record(store, *(succeed(one, AHEAD) for one in claims), now=AHEAD)
    assert (await view(store, minutely)).next_fire_at == NOW + 2 * HOUR + MINUTE
    now = NOW + 90 * SECOND
    assert await rewind_all(store, now, limit=limit) == sorted([minutely.id, hourly.id])
    assert (await view(store, minutely)).next_fire_at == NOW + 2 * MINUTE
    assert (await view(store, hourly)).next_fire_at == NOW + HOUR
    # What was called stays, and what was skipped remains so as far as it has passed.
    left = {(one.job_name, one.fire_time): one for one in await executions(store)}
    assert set(left) == {
        ("minutely", NOW),
        ("minutely", NOW + 2 * HOUR - MINUTE),
        ("minutely", NOW + 2 * HOUR),
        ("hourly", NOW),
        ("hourly", NOW + 2 * HOUR),
    }
    assert left["minutely", NOW].skipped_until == NOW + MINUTE
    assert left["minutely", NOW].skipped_count == 2
    assert left["hourly", NOW].skipped_until is None
    assert left["hourly", NOW].skipped_count is None
    assert await rewind_all(store, now, limit=limit) == []


async def test_a_time_that_passes_during_the_rewind_is_not_both_skipped_and_run(
    store: Store,
) -> None:
    await join(store)
    await add(store, job("minutely"))
    await claim_all(store, AHEAD)
    now, after = NOW + 2 * MINUTE - 1, None
    while after := (
        await store.rewind(now=now, decide=partial(plan_rewind, now=now), after=after)
    ).next:
        now += SECOND
    (run,) = await claim_all(store, now)
    (skipped,) = [row for row in await executions(store) if row.state is State.SKIPPED]
    assert (skipped.skipped_until, run.execution.fire_time) == (NOW + MINUTE, NOW + 2 * MINUTE)


async def test_a_fire_called_too_early_is_not_called_again(store: Store) -> None:
    hourly = job("hourly", schedule=every(HOUR), misfire=SKIP)
    await join(store)
    await add(store, hourly)
    (early,) = await claim_all(store, AHEAD)
    await record(store, succeed(early, AHEAD), now=AHEAD)
    await rewind_all(store, NOW + MINUTE)
    fired = [
        one.execution.fire_time
        for hours in range(1, 5)
        for one in await claim_all(store, NOW + hours * HOUR)
    ]
    assert fired == [NOW + HOUR, NOW + 3 * HOUR, NOW + 4 * HOUR]


async def test_a_job_that_seemed_to_have_ended_is_active_again(store: Store) -> None:
    ending = job("ending", schedule=every(HOUR, ends_at=NOW + 2 * HOUR), misfire=SKIP)
    missed = job("missed", schedule=at(NOW + HOUR), misfire=SKIP)
    called = job("called", schedule=at(NOW + 2 * HOUR))
    await join(store)
    await add(store, ending, missed, called)
    await claim_all(store, AHEAD)
    assert (await store.storage_usage()).by_status == {JobStatus.COMPLETED: 3}
    assert await rewind_all(store, NOW + MINUTE) == sorted([ending.id, missed.id])
    for one, fire_at in ((ending, NOW + HOUR), (missed, NOW + HOUR), (called, None)):
        seen = await view(store, one)
        assert (seen.next_fire_at, seen.job.status) == (
            fire_at,
            JobStatus.COMPLETED if fire_at is None else JobStatus.ACTIVE,
        )
        assert seen.job.version == one.version
    assert (await store.storage_usage()).by_status == {JobStatus.ACTIVE: 2, JobStatus.COMPLETED: 1}
    claimed = await claim(store, NOW + HOUR)
    assert {one.job.name for one in claimed.claims} == {"ending", "missed"}


async def test_waiting_executions_are_moved_back_with_the_clock(store: Store) -> None:
    retried, by_hand = job("retried", schedule=at(NOW)), job("by hand")
    patient = job("patient", schedule=at(NOW))
    await join(store)
    await add(store, retried, by_hand, patient)
    claims = {one.job.name: one for one in await claim_all(store, NOW)}
    delay = 5 * SECOND
    failed = fail(claims["retried"], AHEAD)
    waits = fail(claims["patient"], NOW)
    await record(
        store,
        replace(failed, available_at=AHEAD + delay),
        replace(waits, available_at=NOW + HOUR),
        now=AHEAD,
    )
    await trigger(store, triggered(by_hand, AHEAD, available_at=AHEAD), now=AHEAD)
    await rewind_all(store, NOW + MINUTE)
    again = await stored(store, failed)
    assert again.available_at is not None
    assert 0 <= again.available_at - (NOW + MINUTE) <= delay
    assert (await stored(store, triggered(by_hand, AHEAD))).available_at == NOW + MINUTE
    assert (await stored(store, waits)).available_at == NOW + HOUR
    await rewind_all(store, NOW + MINUTE + SECOND)
    assert (await stored(store, failed)).available_at == again.available_at


@pytest.mark.parametrize("ahead", [MINUTE, 2 * HOUR])
async def test_a_retry_of_a_call_that_the_clock_left_behind_waits_for_its_delay(
    store: Store, ahead: int
) -> None:
    retried = job("retried", schedule=at(NOW))
    await join(store)
    await add(store, retried)
    (claimed,) = await claim_all(store, NOW)
    # It began at the right time, and ended while the clock was ahead.
    timeout = {"started_at": NOW, "error_kind": ErrorKind.TIMEOUT, "http_status": None}
    failed = fail(claimed, NOW + ahead, **timeout)
    await record(store, failed, now=NOW + ahead)
    await rewind_all(store, NOW + SECOND)
    again = await stored(store, failed)
    assert again.available_at is not None
    assert 0 < again.available_at - (NOW + SECOND) <= 2 * SECOND


async def test_an_uncalled_future_execution_does_not_block_the_next_fire(store: Store) -> None:
    careful = job("careful", schedule=every(HOUR), overlap=Overlap.SKIP)
    await join(store)
    await add(store, careful)
    await claim(store, AHEAD, exact_limit=1)
    (left,) = await executions(store, states=(State.CLAIMED,))
    await store.release_claims("inc-a", [left.id], now=AHEAD)
    await rewind_all(store, NOW + MINUTE)
    assert await executions(store, states=(State.PENDING,)) == []
    assert ids((await claim(store, NOW + HOUR)).claims) == ids([execution(careful, NOW + HOUR)])


async def test_jobs_that_do_not_fire_get_no_timer(store: Store) -> None:
    paused, deleted = job("paused"), job("deleted")
    await join(store)
    await add(store, paused, deleted)
    await claim_all(store, AHEAD)
    await pause(store, paused, now=AHEAD)
    await delete(store, deleted, now=AHEAD)
    assert await rewind_all(store, NOW + MINUTE) == []
    assert (await view(store, paused)).next_fire_at is None
    assert (await view(store, paused)).job.status is JobStatus.PAUSED


async def test_a_job_that_was_created_in_the_future_counts_from_now(store: Store) -> None:
    made = job("made", schedule=every(MINUTE, anchor=AHEAD), created_at=AHEAD, updated_at=AHEAD)
    given = job("given", schedule=every(MINUTE, anchor=AHEAD + 1), created_at=AHEAD)
    await add(store, made, given, after=AHEAD)
    assert await rewind_all(store, NOW) == [made.id]
    seen = await view(store, made)
    assert seen.next_fire_at == NOW + 20 * SECOND
    assert isinstance(seen.job.spec.schedule.kind, Every)
    assert (seen.job.version, seen.job.updated_at) == (2, NOW)
    assert (await view(store, given)).next_fire_at == AHEAD + 1
    assert (await store.storage_usage()).jobs == 2


async def test_leases_keys_and_tallies_are_dated_back(store: Store) -> None:
    early = job("early")
    await store.register(node("inc-a", now=AHEAD))
    await store.register(node("inc-b", now=NOW - SECOND))
    await store.create_jobs([], limits=NO_LIMITS, request=request(created_at=AHEAD))
    await add(store, early)
    for one in await claim_all(store, AHEAD):
        await record(store, succeed(one, AHEAD), now=AHEAD)
    await rewind_all(store, NOW)
    by_name = {one.incarnation: one for one in await store.nodes()}
    assert (by_name["inc-a"].heartbeat_at, by_name["inc-a"].lease_until) == (NOW, NOW + 5_000)
    assert by_name["inc-b"].heartbeat_at == NOW - SECOND
    found = await store.find_request("default", "jobs.create", "key-1")
    assert found is not None
    assert found.created_at == NOW
    assert (await store.stats(since=NOW - HOUR, now=NOW)).minutes == []


async def test_the_last_planned_fire_time_is_that_up_to_an_instant(store: Store) -> None:
    minutely = job("minutely")
    await join(store)
    await add(store, minutely)
    await claim_all(store, AHEAD)
    assert await store.last_planned_fire(minutely.id) == NOW + 2 * HOUR
    assert await store.last_planned_fire(minutely.id, until=NOW + HOUR) == NOW + HOUR
    assert await store.last_planned_fire(minutely.id, until=NOW - 1) is None
    assert Reason.MISFIRE in {one.reason for one in await executions(store)}


def covered(rows: list[Execution]) -> list[int]:
    """Seconds from ``NOW`` whose fire has an execution, or lies in a range of skipped ones."""
    return sorted(
        second
        for row in rows
        for second in range(
            (row.fire_time - NOW) // SECOND,
            ((row.skipped_until or row.fire_time) - NOW) // SECOND + 1,
        )
    )


@pytest.mark.exhaustive(except_for=["sqlite-3-skip"])
@pytest.mark.parametrize("overlap", Overlap)
@pytest.mark.parametrize("seconds", [0, 3])
async def test_ranges_leave_out_fires_that_a_clock_that_was_ahead_has_called(
    store: Store, seconds: int, overlap: Overlap
) -> None:
    skip = Misfire(policy=MisfirePolicy.SKIP, grace=0)
    of = job("secondly", schedule=every(SECOND), misfire=skip, overlap=overlap)
    await join(store)
    await add(store, of)
    (early,) = await claim_all(store, NOW + 3 * SECOND, ahead=0)
    assert early.execution.fire_time == NOW + 3 * SECOND
    await record(store, succeed(early, NOW + 3 * SECOND), now=NOW + 3 * SECOND)
    await rewind_all(store, NOW - SECOND)
    for second in range(seconds):
        on_time = await claim_all(store, NOW + second * SECOND, ahead=0)
        await record(store, *(succeed(one, NOW + second * SECOND) for one in on_time))
    (latest,) = await claim_all(store, NOW + 9 * SECOND, ahead=0)
    assert latest.execution.fire_time == NOW + 9 * SECOND
    rows = await executions(store)
    assert covered(rows) == list(range(10))
    assert sum(row.skipped_count or 1 for row in rows) == 10


async def test_an_execution_that_ended_before_its_time_overlaps_with_nothing(store: Store) -> None:
    of = job("careful", schedule=every(SECOND), misfire=SKIP, overlap=Overlap.SKIP)
    await join(store)
    await add(store, of, after=NOW + 2 * SECOND)
    (early,) = await claim_all(store, NOW + 3 * SECOND)
    await record(store, succeed(early, NOW + 3 * SECOND), now=NOW + 3 * SECOND)
    await rewind_all(store, NOW + SECOND)
    (second,) = await claim_all(store, NOW + 2 * SECOND)
    await record(store, succeed(second, NOW + 2 * SECOND), now=NOW + 2 * SECOND)
    claims = await claim_all(store, NOW + 5 * SECOND)
    assert [one.execution.fire_time for one in claims] == [NOW + 4 * SECOND]
