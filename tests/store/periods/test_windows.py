"""Periods that another run has done, or may have done: in long outages, and as history expires."""

import pytest
from msgspec.structs import replace

from tests.support import build
from tests.support.build import DAY, HOUR, MINUTE, NOW, cron, every, job, triggered
from tests.support.store.drive import (
    add,
    change,
    claim_all,
    claim_one,
    executions,
    period_states,
    record,
    trigger,
)
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.executions.after_attempt import settle_attempt
from tocsin.domain.executions.model import ErrorKind
from tocsin.domain.executions.retention import Retention
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.jobs.model import DeliveryMode, JobSpec, JobStatus, Overlap, Track
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.state import PeriodState
from tocsin.domain.targets.command import CommandTarget
from tocsin.domain.targets.http import HttpTarget
from tocsin.store.port import NewJob
from tocsin.store.sql.executions import period_runs as runs
from tocsin.store.sql.periods import past_schedules

WINDOWED = HttpTarget(url="https://example.com/pay?since={{ since }}")
ON_ALL_RUNNERS = CommandTarget(
    command="pay", runner=("db",), args=("{{ since }}",), all_runners=True
)
COMMANDS = {"capabilities": frozenset({"command"})}
SINGLE_CALL = {"retry": RetryPolicy(max_attempts=1), "delivery": DeliveryMode.AT_MOST_ONCE}
KEPT = 30 * DAY


def refuse(claim, now):
    attempt = build.attempt(started_at=now, error_kind=ErrorKind.CONNECTION)
    return settle_attempt(claim.execution, attempt, claim.job.spec, now=now, request_written=False)


def time_out(claim, now):
    return build.fail(claim, now, error_kind=ErrorKind.TIMEOUT, http_status=None)


async def add_hourly(store, **fields):
    fields["track"] = Track.LATEST  # Retention spares listed periods.
    await add(store, pay := job("pay", every(HOUR), created_at=NOW - 1, **SINGLE_CALL | fields))
    await store.register(build.node(ttl=100 * DAY))
    return pay


async def run_hours(store, *ends, first=NOW):
    for number, end in enumerate(ends):
        time = first + number * HOUR
        await record(store, end(await claim_one(store, time), time), now=time)


async def expire(store, before):
    await store.delete_history(before=before, limit=100)
    await store.trim_job_histories(
        now=before + KEPT, default=Retention(executions=KEPT), start=None, limit=100
    )


async def first_state(store, of):
    (state,) = await period_states(store, of, [PeriodKey(NOW)], NOW + KEPT)
    return state


async def test_an_uncertain_window_is_found_after_any_number_of_refused_calls(store, monkeypatch):
    monkeypatch.setattr(runs, "UNCONFIRMED_READ", 4)
    pay = await add_hourly(store, target=WINDOWED)
    await run_hours(store, *[refuse] * 6)
    assert await first_state(store, pay) is PeriodState.OPEN
    await run_hours(store, time_out, first=NOW + 6 * HOUR)
    assert await first_state(store, pay) is PeriodState.UNCERTAIN


@pytest.mark.parametrize("fields", [{}, {"retention": KEPT}, {"success_retention": DAY}])
async def test_an_uncertain_period_becomes_unknown_when_its_call_expires(store, fields):
    pay = await add_hourly(store, **fields)
    await run_hours(store, time_out)
    await expire(store, NOW - DAY)
    assert await first_state(store, pay) is PeriodState.UNCERTAIN
    await expire(store, NOW + 1)
    assert await first_state(store, pay) is PeriodState.UNKNOWN


@pytest.mark.slow(except_for=["sqlite-succeed-done-fields1"])
@pytest.mark.parametrize("fields", [{}, {"retention": KEPT}])
@pytest.mark.parametrize(
    ("end", "state"), [(build.succeed, PeriodState.DONE), (time_out, PeriodState.UNCERTAIN)]
)
async def test_a_window_is_kept_as_long_as_a_failure_inside_it(
    store, monkeypatch, fields, end, state
):
    # As in format 4, where the windows of such a job could overlap.
    monkeypatch.setattr(JobSpec, "applied_overlap", Overlap.ALLOW)
    pay = await add_hourly(store, target=WINDOWED, **fields)
    slow = await claim_one(store, NOW)
    await run_hours(store, end, first=NOW + HOUR)
    await record(store, build.fail(slow, NOW + 5 * HOUR), now=NOW + 5 * HOUR)
    for hours in range(1, 5):
        await expire(store, NOW + hours * HOUR)
        assert await first_state(store, pay) is state
    await expire(store, NOW + 5 * HOUR)
    assert await first_state(store, pay) is PeriodState.UNKNOWN
    assert await executions(store) == []


async def test_a_named_run_is_kept_until_the_failure_before_it_is_deleted(store):
    pay = await add_hourly(store)
    named_at = NOW + 10 * MINUTE
    slow = await claim_one(store, NOW)
    await trigger(store, triggered(pay, named_at, original_fire_time=NOW), now=named_at)
    await run_hours(store, build.succeed, first=named_at)
    await record(store, build.fail(slow, NOW + 65 * MINUTE), now=NOW + 65 * MINUTE)
    for before in (NOW + 1, named_at + 1):
        await store.delete_history(before=before, limit=100)
        assert await first_state(store, pay) is PeriodState.DONE


@pytest.mark.parametrize(
    ("delivery", "end"),
    [
        (DeliveryMode.AT_MOST_ONCE, build.succeed),
        (DeliveryMode.AT_MOST_ONCE, time_out),
        (DeliveryMode.AT_LEAST_ONCE, build.succeed),
    ],
)
async def test_the_first_window_of_an_existing_job_begins_after_its_expired_history(
    store, delivery, end
):
    pay = await add_hourly(store, delivery=delivery)
    await run_hours(store, build.succeed, end)
    await expire(store, NOW + HOUR + MINUTE)
    timer = build.timer(pay, after=NOW + HOUR)
    await change(store, pay, now=NOW + HOUR + MINUTE, timer=timer, target=WINDOWED)
    assert (await claim_one(store, NOW + 2 * HOUR)).execution.context.since == NOW + HOUR


async def test_retention_does_not_shorten_the_first_window_of_a_job_that_has_never_run(store):
    await add(store, job("pay", every(HOUR), target=WINDOWED), after=NOW + 4 * HOUR)
    await store.register(build.node(ttl=DAY))
    await expire(store, NOW + 3 * HOUR)
    assert (await claim_one(store, NOW + 5 * HOUR)).execution.context.since == NOW


@pytest.mark.parametrize("overlap", [Overlap.ALLOW, Overlap.QUEUE])
@pytest.mark.parametrize("target", [WINDOWED, ON_ALL_RUNNERS])
async def test_a_window_begins_after_that_of_a_slow_run(store, target, overlap):
    await add(store, job("pay", every(HOUR), target=target, overlap=overlap))
    await store.register(build.node(ttl=DAY))
    await _check_that_the_next_run_waits(store)


async def test_a_timer_of_format_4_does_not_start_a_window_beside_another(store):
    pay = job("pay", every(HOUR), target=WINDOWED)
    timer = replace(build.timer(pay, after=NOW), exact=False)
    await add(store, NewJob(job=pay, timer=timer))
    await store.register(build.node(ttl=DAY))
    await trigger(store, triggered(pay, NOW, exact=False), now=NOW)
    await _check_that_the_next_run_waits(store)


async def _check_that_the_next_run_waits(store):
    slow = await claim_one(store, NOW, **COMMANDS)
    assert slow.execution.context.since is not None
    assert await claim_all(store, NOW + HOUR, **COMMANDS) == []
    ended = NOW + HOUR + MINUTE
    await record(store, build.succeed(slow, ended), now=ended)
    queued = await claim_one(store, ended, **COMMANDS)
    assert queued.execution.context.since == NOW
    await record(store, build.succeed(queued, ended), now=ended)
    assert (await claim_one(store, NOW + 2 * HOUR, **COMMANDS)).execution.exact


@pytest.mark.parametrize("after", [(), ("load",)])
async def test_windows_in_an_unknown_time_zone_do_not_stop_claims(store, after):
    load = job("load")
    parents = tuple(Parent(name=name) for name in after)
    pay = job(
        "pay", cron("0 * * * *", "Mars/Olympus"), target=WINDOWED, after=parents, **SINGLE_CALL
    )
    await add(store, NewJob(job=load, timer=None), NewJob(job=pay, timer=None))
    await store.register(build.node(ttl=DAY))
    named = {"original_fire_time": NOW + HOUR}
    for hour, end, fields in ((2, build.fail, {}), (3, time_out, {}), (4, build.succeed, named)):
        now = NOW + hour * HOUR
        for of in (load, pay):
            await trigger(store, triggered(of, now, **fields), now=now)
        claims = {claim.job.name: claim for claim in await claim_all(store, now)}
        assert claims.keys() == {"load", "pay"}
        assert claims["pay"].execution.context.since is not None
        await record(store, end(claims["pay"], now), build.succeed(claims["load"], now), now=now)


async def _reschedule(store, of, schedule, now):
    timer = build.timer(of, after=now + DAY)
    return await change(store, of, now=now, timer=timer, schedule=schedule)


async def test_a_repeat_has_the_window_of_its_time_after_a_new_schedule(store):
    pay = await add_hourly(store, target=WINDOWED)
    await run_hours(store, build.succeed, build.succeed)
    now = NOW + HOUR + MINUTE
    pay = await _reschedule(store, pay, every(MINUTE), now)
    await trigger(store, triggered(pay, now, original_fire_time=NOW + HOUR), now=now)
    assert (await claim_one(store, now)).execution.context.since == NOW


async def test_a_job_keeps_its_latest_schedules_until_it_is_purged(store, monkeypatch):
    monkeypatch.setattr(past_schedules, "MAX_SCHEDULES", 4)
    pay = await add_hourly(store)
    for number in range(1, 11):
        pay = await _reschedule(store, pay, every(number * MINUTE), NOW + number)

    def read(reader):
        return [(until, old.interval) for until, old in reader.list_past_schedules(pay)]

    kept = await store.read_periods(read, now=NOW)
    assert 1 < len(kept) < 6
    assert kept == [(NOW + n + 1, n * MINUTE) for n in range(10 - len(kept), 10)]
    await change(store, pay, now=NOW + HOUR, status=JobStatus.DELETED)
    await expire(store, NOW + DAY)
    assert await store.read_periods(read, now=NOW) == []
