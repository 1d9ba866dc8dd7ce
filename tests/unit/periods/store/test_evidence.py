"""What decides a period that has no successful run of its own."""

from functools import partial

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, cron, every, fail, failed_attempt
from tests.support.store.drive import add, change
from tests.unit.store.scenarios import (
    WINDOWED,
    add_runs,
    finish,
    hourly,
    reasons,
    result,
    start,
)
from tocsin.domain.executions.model import ErrorKind, Reason, State, TriggerKind
from tocsin.domain.executions.run_context import RunContext
from tocsin.domain.jobs.model import DeliveryMode
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.state import Cause

JOB = hourly("a")


async def test_each_skipped_range_includes_its_last_time_and_no_more(store):
    await start(store, JOB)
    ranges = [
        result(
            JOB,
            hour,
            State.SKIPPED,
            reason=reason,
            skipped_count=2,
            skipped_until=NOW + (hour + 1) * HOUR,
        )
        for hour, reason in [(0, Reason.MISFIRE), (3, Reason.OVERLAP), (5, Reason.CHANGED)]
    ]

    await add_runs(store, JOB, *ranges, result(JOB, 8))

    assert await reasons(store, JOB, 1, 2, 4, 6, 7) == [
        Reason.MISFIRE,
        Cause.NO_RUN,
        Reason.OVERLAP,
        Reason.CHANGED,
        Cause.NO_RUN,
    ]


async def test_only_scheduled_times_from_the_timer_on_are_expected(store):
    await add(store, JOB, after=NOW)

    assert await reasons(store, JOB, 0, 1, 1.5, 2) == [
        Cause.NO_RUN,
        Cause.EXPECTED,
        Cause.NO_RUN,
        Cause.EXPECTED,
    ]


@pytest.mark.parametrize(("now", "due"), [(NOW, NOW + MINUTE), (NOW + HOUR, NOW + HOUR)])
async def test_an_expected_period_is_checked_again_after_its_jitter(store, now, due):
    await add(store, of := hourly("a", schedule=every(HOUR, jitter=MINUTE)))

    periods = await store.read_periods(
        lambda reader: reader.load_periods(of, [PeriodKey(NOW)]), now=now
    )

    assert periods[PeriodKey(NOW)].check_at == due + 15 * SECOND


async def test_only_the_times_inside_a_rules_pauses_are_lost_to_it(store):
    await add(store, JOB, after=NOW + DAY)
    for hour, by_rule in [(0, True), (2, False), (3, True)]:
        began = NOW + hour * HOUR
        store.put(
            "past_pauses", subject_id=JOB.id, began_at=began, ended_at=began + HOUR, by_rule=by_rule
        )

    assert await reasons(store, JOB, 1, 2, 3, 4) == [
        Cause.PAUSED_BY_RULE,
        Cause.NO_RUN,
        Cause.NO_RUN,
        Cause.PAUSED_BY_RULE,
    ]


@pytest.mark.parametrize(
    ("kind", "neighbour"),
    [(TriggerKind.SCHEDULE, Cause.SCHEDULE_CHANGED), (TriggerKind.MANUAL, Cause.NO_RUN)],
)
async def test_a_run_of_another_schedule_leaves_the_times_on_both_sides_unknown(
    store, kind, neighbour
):
    await start(store, JOB)

    await add_runs(store, JOB, result(JOB, 1.5, trigger=kind), result(JOB, 4))

    assert await reasons(store, JOB, 0, 1, 2, 3) == [
        Cause.NO_RUN,
        neighbour,
        neighbour,
        Cause.NO_RUN,
    ]


async def test_a_run_of_another_schedule_is_found_behind_a_page_of_regular_ones(store):
    await start(store, JOB)

    await add_runs(store, JOB, *(result(JOB, hour) for hour in [*range(1, 10), 10.5]))

    assert await reasons(store, JOB, 0, 10) == [Cause.NO_RUN, Cause.SCHEDULE_CHANGED]


async def test_a_past_time_that_only_the_new_schedule_has_is_unknown(store):
    await start(store, of := hourly("a", schedule=cron("0 */2 * * *")))
    of = await add_runs(store, of, result(of, 0))

    of = await change(store, of, now=NOW + 3 * HOUR, schedule=cron("0 * * * *"))

    assert await reasons(store, of, -1, 1, 2, 3, 5) == [
        Cause.BEFORE_CREATION,
        Cause.SCHEDULE_CHANGED,
        Cause.NO_RUN,
        Cause.SCHEDULE_CHANGED,
        Cause.NO_RUN,
    ]


async def test_a_window_still_counts_after_the_job_stops_using_since(store):
    await start(store, of := hourly("a", target=WINDOWED))
    of = await add_runs(store, of, result(of, 2, context=RunContext(since=NOW)))

    of = await change(store, of, target=JOB.spec.target)

    assert await reasons(store, of, 0, 1) == [Cause.NO_RUN, Cause.WINDOW]


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        *(
            ({"error_kind": kind}, Cause.UNCONFIRMED)
            for kind in (
                ErrorKind.CONNECTION,
                ErrorKind.PROTOCOL,
                ErrorKind.LOST,
                ErrorKind.RUNNER_LOST,
            )
        ),
        ({"http_status": 502}, Cause.UNCONFIRMED),
        ({"http_status": 503}, Cause.NO_RUN),
        ({"http_status": 504}, Cause.UNCONFIRMED),
        ({"error_kind": ErrorKind.EXIT, "details": {"signal": 9}}, Cause.UNCONFIRMED),
        ({"error_kind": ErrorKind.EXIT}, Cause.NO_RUN),
    ],
)
async def test_a_window_without_a_response_may_have_done_its_periods(store, fields, reason):
    await start(store, of := hourly("a", target=WINDOWED, delivery=DeliveryMode.AT_MOST_ONCE))

    await add_runs(
        store,
        of,
        result(
            of, 2, State.FAILED, context=RunContext(since=NOW), attempts=(failed_attempt(**fields),)
        ),
    )

    assert await reasons(store, of, 1) == [reason]


@pytest.mark.parametrize(
    ("first", "other", "reason"),
    [
        (DeliveryMode.AT_MOST_ONCE, DeliveryMode.AT_LEAST_ONCE, Cause.UNCONFIRMED),
        (DeliveryMode.AT_LEAST_ONCE, DeliveryMode.AT_MOST_ONCE, Cause.FAILED),
    ],
)
async def test_a_call_keeps_its_delivery_mode_through_several_edits(store, first, other, reason):
    await start(store, of := hourly("a", delivery=first))
    await finish(store, a=partial(fail, http_status=504))

    for delivery in (other, first):
        of = await change(store, of, delivery=delivery)
        assert await reasons(store, of, 0) == [reason]


async def test_runs_and_windows_are_found_beyond_the_first_read(store, monkeypatch):
    for limit in ("CHUNK", "WINDOWS_READ"):
        monkeypatch.setattr(f"tocsin.store.sql.executions.period_runs.{limit}", 2)
    await start(store, of := hourly("a", target=WINDOWED))

    await add_runs(
        store,
        of,
        *(result(of, hour + 2, context=RunContext(since=NOW + hour * HOUR)) for hour in (0, 2, 4)),
    )

    assert await reasons(store, of, *range(1, 7)) == [Cause.WINDOW, Cause.SUCCEEDED] * 3


async def test_the_search_for_unsettled_periods_finds_each_kind_of_unfinished_work(store):
    await start(store, JOB)
    skips = [Reason.UPSTREAM, Reason.EXPIRED, Reason.QUEUE_FULL, Reason.OVERLAP]
    await add_runs(
        store,
        JOB,
        result(JOB, 1, State.FAILED),
        result(JOB, 2, State.CANCELLED),
        *(result(JOB, hour, State.SKIPPED, reason=reason) for hour, reason in enumerate(skips, 3)),
        result(JOB, 7),
        result(JOB, 8, State.FAILED, original_fire_time=NOW),
    )

    keys, _ = await store.read_periods(
        lambda reader: reader.find_keys(JOB, NOW, NOW + DAY, limit=9, unsettled=True), now=NOW + DAY
    )

    assert keys == {PeriodKey(NOW + hour * HOUR) for hour in range(6)}
