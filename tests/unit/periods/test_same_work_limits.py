"""The limits and rare histories of ``same_work``. ``test_same_work`` has the usual stories."""

import pytest

from tests.support import build
from tests.support.build import DAY, HOUR, SECOND, cron, failed_attempt
from tests.support.tables import table
from tests.unit.periods.facts import (
    CANCELLED,
    CREATED,
    DAILY,
    EVERY,
    HOURLY,
    LATEST,
    MONTHLY,
    NOW,
    ON_DEMAND,
    ONCE,
    PAUSED,
    POLLS,
    SINCE,
    STRICT,
    TOMORROW,
    UNKNOWN_ZONE,
    WEEKLY,
    YESTERDAY,
    Facts,
    T,
    daily,
    job,
    key_of,
    marked,
    ran,
    retried,
    triggered,
)
from tests.unit.periods.ledger import at
from tests.unit.schedule import office
from tocsin.domain.dependencies.model import ParentWait
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.periods.same_work import find_repeated, is_done_by_later_run, list_shared_spans
from tocsin.domain.periods.starts import PastSchedule

PAID, FAILED = ran("succeeded"), ran("failed")
C, NOON, LAST_WEEK, MONDAY = T + HOUR, T + 6 * HOUR, T - 7 * DAY, at("01-11T00:00")
FRIDAYS, FRIDAY, LAST_FRIDAY = cron("0 6 * * FRI"), T + 3 * DAY, T - 4 * DAY


def strict(schedule, *runs, **values):
    return job(schedule, *runs, **STRICT, **values)


def was(*formers):
    return {"past": [PastSchedule(*former) for former in formers]}


def time_of(period):
    return period and period.key.time


@pytest.mark.parametrize(
    ("record", "now", "repeated"),
    [
        (strict(DAILY, PAID, created_at=NOW + DAY - 1), NOW, T),
        (strict(DAILY, PAID, created_at=NOW + DAY), NOW, None),
        (strict(DAILY, evidence={"expired": True}), NOW, T),
        (strict(DAILY, ran("skipped"), marks=marked("moved", at=T - 1)), NOW, None),
        (strict(DAILY, FAILED, triggered("succeeded", extra=False, input="{}")), NOW, None),
        (strict(DAILY, ran("succeeded", YESTERDAY), FAILED), NOW, None),
        (strict(DAILY, FAILED, ran("pending", TOMORROW)), TOMORROW - 6 * HOUR - 1, None),
        (strict(DAILY, ran("pending"), skipped_fire_at=T), T - SECOND, T),
        (strict(DAILY, skipped_fire_at=T, marks=marked("done", at=YESTERDAY)), T - HOUR, T),
        (strict(DAILY, skipped_fire_at=T, marks=marked("skipped", at=YESTERDAY)), T - HOUR, None),
        (strict(DAILY, ran("succeeded"), retried("failed")), NOW, T),
        (strict(UNKNOWN_ZONE, PAID), NOW, None),
        (strict(MONTHLY, skipped_fire_at=T, marks=marked("done", at=CREATED)), CREATED + DAY, T),
        (
            strict(cron("0 6 31 * *"), ran("succeeded", T + 19 * DAY)),
            T + 19 * DAY + 1,
            T + 19 * DAY,
        ),
        (strict(FRIDAYS, ran("failed", LAST_FRIDAY)), NOW, None),
        (strict(FRIDAYS, ran("timed_out", LAST_FRIDAY)), NOW, LAST_FRIDAY),
        (strict(FRIDAYS, marks=marked("done", LAST_FRIDAY)), NOW, FRIDAY),
        (strict(WEEKLY, ran("timed_out", LAST_WEEK), FAILED), T, None),
        (strict(WEEKLY, ran("timed_out", LAST_WEEK), FAILED), NOW, None),
        (strict(ONCE, ran("succeeded", YESTERDAY), FAILED), NOW, None),
        (strict(ONCE, triggered("succeeded", YESTERDAY)), T - 1, YESTERDAY),
        (strict(ONCE, evidence={"expired": True}), T, T),
        (strict(ONCE, evidence={"expired": True}), NOW, T),
        (strict(ONCE, marks=marked("done", at=YESTERDAY)), T - 1, T),
        (strict(ONCE, ran("pending")), T - SECOND, T),
        (strict(build.at(NOON), triggered("succeeded", T), **was((T - 1, DAILY))), NOW, T),
        (strict(build.at(NOON), triggered("succeeded", T), **was((T, DAILY))), NOW, None),
        (strict(build.at(NOON), triggered("succeeded", T), **was((C, ON_DEMAND))), NOW, T),
        (strict(HOURLY, ran("pending", available_at=None)), NOW, T),
        (strict(HOURLY, ran("pending")), NOW, None),
        (strict(POLLS, ran("pending", attempts=(failed_attempt(),))), NOW, T),
    ],
)
def test_what_a_trigger_repeats_at_the_limits(record, now, repeated):
    assert time_of(find_repeated(Facts(record, now=now), record.subject, now)) == repeated


@table(
    ("expression", "when_closed", "paid", "now", "is_repeat"),
    {
        "a run brought forward into July has done August's work": (
            "0 6 1 * *",
            "previous",
            "07-31T06:00",
            "08-03T09:00",
            True,
        ),
        "last month is other work": ("0 6 1 * *", "previous", "07-01T06:00", "08-03T09:00", False),
        "a run postponed to Monday does the week before": (
            "0 6 * * SUN",
            "next",
            "08-03T06:00",
            "08-02T09:00",
            True,
        ),
    },
)
def test_a_trigger_repeats_the_run_that_a_calendar_moved_out_of_its_span(
    expression, when_closed, paid, now, is_repeat
):
    paid, now = office.at(paid), office.at(now)
    schedule = office.schedule(expression, when_closed)
    record = strict(schedule, ran("succeeded", paid), created_at=office.at("01-01T00:00"))
    found = find_repeated(Facts(record, now=now), record.subject, now)
    assert time_of(found) == (paid if is_repeat else None)


def edit(record, schedule, status=JobStatus.ACTIVE):
    return build.changed(record.subject, now=NOW, schedule=schedule, status=status)


NEXT_CALL, RETRYING = build.at(TOMORROW + HOUR), ran("pending", attempts=(failed_attempt(),))


@table(
    ("record", "new", "time", "repeated"),
    {
        "a running call may do it": (job(DAILY, ran("running")), daily(12), NOON, T),
        "a run that awaits a retry goes on": (job(DAILY, RETRYING), daily(12), NOON, T),
        "the edit drops an unstarted run": (job(DAILY, ran("pending")), daily(12), NOON, None),
        "a timeout may have done it": (job(DAILY, ran("timed_out")), daily(12), NOON, T),
        "a cancellation hides no call": (
            job(DAILY, ran("timed_out"), **CANCELLED),
            daily(12),
            NOON,
            T,
        ),
        "a job with windows repeats no work after an edit": (
            job(DAILY, PAID, **SINCE),
            daily(12),
            NOON,
            None,
        ),
        "the latest of two runs is named": (
            job(daily(4, 6), ran("succeeded", T - 2 * HOUR), PAID),
            daily(12, 18),
            NOON,
            T,
        ),
        "with the other run skipped, the day gets no run too many": (
            job(daily(6, 18), PAID, skipped_fire_at=NOON + 6 * HOUR),
            daily(12, 18),
            NOON,
            None,
        ),
        "a skip on another day still gives this day a run too many": (
            job(daily(6, 18), PAID, skipped_fire_at=TOMORROW),
            daily(12, 18),
            NOON,
            T,
        ),
        "a skip of a past time still gives the day a run too many": (
            job(daily(6, 18), PAID, skipped_fire_at=C),
            daily(12, 18),
            NOON,
            T,
        ),
        "a job that may repeat ignores triggers": (
            job(ON_DEMAND, triggered("succeeded")),
            daily(12),
            NOON,
            None,
        ),
        "a trigger did the day": (strict(ON_DEMAND, triggered("succeeded")), daily(12), NOON, C),
        "a trigger counts from the week's start": (
            strict(ON_DEMAND, triggered("succeeded", MONDAY)),
            FRIDAYS,
            FRIDAY,
            MONDAY,
        ),
        "last week's trigger is other work": (
            strict(ON_DEMAND, triggered("succeeded", MONDAY - 1)),
            FRIDAYS,
            FRIDAY,
            None,
        ),
        "hourly runs are other work": (strict(HOURLY, PAID), daily(12), NOON, None),
        "half a day's work is other work": (strict(daily(6, 18), PAID), daily(12), NOON, None),
        "a weekly run counts on its own day": (strict(WEEKLY, PAID), daily(12), NOON, T),
        "a daily run is not the week's": (strict(DAILY, PAID), FRIDAYS, FRIDAY, None),
        "a one-off call did the week's work": (strict(ONCE, PAID), FRIDAYS, FRIDAY, T),
        "a tracked one-off run counts too": (job(ONCE, PAID, **EVERY), FRIDAYS, FRIDAY, T),
        "an untracked one may be repeated": (job(ONCE, PAID, **LATEST), FRIDAYS, FRIDAY, None),
        "a one-off time repeats today's run": (strict(DAILY, PAID), build.at(NOON), NOON, T),
        "a call tomorrow is new work": (strict(DAILY, PAID), build.at(TOMORROW), TOMORROW, None),
        "a one-off time repeats a trigger": (
            strict(ON_DEMAND, triggered("succeeded")),
            build.at(NOON),
            NOON,
            C,
        ),
        "a call up to a day before the new time is the same work": (
            strict(NEXT_CALL, PAID),
            build.at(TOMORROW),
            TOMORROW,
            T,
        ),
        "a call over a day earlier is other work under a reused name": (
            strict(NEXT_CALL, PAID),
            build.at(TOMORROW + 1),
            TOMORROW + 1,
            None,
        ),
        "a cancelled job's older call counts": (
            strict(NEXT_CALL, PAID, **CANCELLED),
            build.at(FRIDAY),
            FRIDAY,
            T,
        ),
        "an older call that was retried counts": (
            strict(NEXT_CALL, FAILED, retried("succeeded")),
            build.at(FRIDAY),
            FRIDAY,
            T,
        ),
        "an older call that still runs counts": (
            strict(NEXT_CALL, ran("running")),
            build.at(FRIDAY),
            FRIDAY,
            T,
        ),
        "an older call marked as done counts": (
            strict(NEXT_CALL, FAILED, marks=marked("done")),
            build.at(FRIDAY),
            FRIDAY,
            T,
        ),
        "a trigger counts days later": (
            strict(NEXT_CALL, triggered("succeeded")),
            build.at(FRIDAY),
            FRIDAY,
            C,
        ),
        "a trigger has done the work, although a later call was skipped": (
            strict(NEXT_CALL, triggered("succeeded", YESTERDAY), ran("skipped")),
            build.at(FRIDAY),
            FRIDAY,
            YESTERDAY,
        ),
    },
)
def test_what_an_edit_repeats_at_the_limits(record, new, time, repeated):
    found = find_repeated(Facts(record), record.subject, time, edited=edit(record, new))
    assert time_of(found) == repeated


@pytest.mark.parametrize(("schedule", "repeated"), [(ONCE, T), (NEXT_CALL, None)])
def test_cancelling_a_one_off_job_finds_only_the_call_for_its_present_time(schedule, repeated):
    record = strict(schedule, PAID)
    ended = edit(record, schedule, **CANCELLED)
    assert (
        time_of(find_repeated(Facts(record), record.subject, schedule.at, edited=ended)) == repeated
    )


def after_failed_week(*runs):
    return strict(WEEKLY, ran("failed", LAST_WEEK), ran("skipped"), *runs)


@pytest.mark.parametrize(
    ("record", "repeated"),
    [
        (strict(ON_DEMAND, FAILED, triggered("succeeded"), **LATEST), T),
        (strict(ON_DEMAND, ran("skipped"), triggered("succeeded")), C),
        (strict(ON_DEMAND, ran("skipped", wait=ParentWait(since=T)), triggered("succeeded")), None),
        (strict(ON_DEMAND, retried("skipped"), triggered("succeeded")), None),
        (strict(daily(12), ran("skipped"), **was((C, DAILY))), NOON),
        (strict(daily(12), ran("skipped"), **was((C, DAILY)), **PAUSED), NOON),
        (strict(daily(12), ran("skipped"), **was((C, DAILY)), skipped_fire_at=NOON), None),
        (strict(daily(6, 18), ran("skipped"), triggered("succeeded")), None),
        (strict(daily(6, 7), ran("skipped"), ran("succeeded", C), **was((T, DAILY))), C),
        (strict(WEEKLY, ran("skipped"), triggered("succeeded", MONDAY)), MONDAY),
        (after_failed_week(triggered("succeeded", MONDAY)), None),
        (after_failed_week(triggered("succeeded", T - HOUR)), T - HOUR),
        (after_failed_week(triggered("succeeded", TOMORROW)), TOMORROW),
    ],
)
def test_what_a_retry_repeats_at_the_limits(record, repeated):
    facts = Facts(record)
    assert time_of(find_repeated(facts, facts.job, facts.period())) == repeated


def test_the_retry_of_a_custom_run_repeats_no_scheduled_work():
    custom = triggered("failed", input="{}", extra=False)
    facts = Facts(strict(DAILY, PAID, custom))
    assert find_repeated(facts, facts.job, facts.period(key_of(custom))) is None


@pytest.mark.parametrize(
    ("record", "is_done"),
    [
        (job(DAILY, FAILED, triggered("succeeded", T + 1), **EVERY), True),
        (job(DAILY, FAILED, triggered("succeeded", T), **EVERY), False),
        (job(DAILY, FAILED, triggered("succeeded"), **SINCE), False),
        (strict(DAILY, FAILED, triggered("succeeded"), **LATEST), True),
        (strict(UNKNOWN_ZONE, FAILED, triggered("succeeded")), False),
    ],
)
def test_only_a_run_after_a_periods_time_has_done_its_work(record, is_done):
    facts = Facts(record)
    assert is_done_by_later_run(facts, facts.job, facts.period()) is is_done


@pytest.mark.parametrize(
    ("record", "new", "count"),
    [
        (job(ON_DEMAND, PAID, **was((C, DAILY))), daily(12), 1),
        (job(ON_DEMAND, ran("skipped"), **was((C, DAILY))), daily(12), 0),
        (job(DAILY, PAID, **was((C, DAILY))), daily(12), 1),
        (job(ON_DEMAND, PAID, **was((YESTERDAY, daily(7)), (C, DAILY))), daily(12), 1),
        (job(daily(6, 18)), daily(12), 0),
        (job(FRIDAYS), cron("0 6 13 * *"), 1),
        (job(cron("0 6 1 6 *")), cron("0 6 1 7 *"), 0),
    ],
)
def test_a_former_schedule_shares_a_span_once_and_only_if_it_was_due_there(record, new, count):
    assert len(list(list_shared_spans(Facts(record), record.subject, edit(record, new)))) == count
