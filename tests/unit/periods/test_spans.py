"""The day, week or month that a run stands for, and the work that is carried over into one."""

from datetime import date

import pytest

from tests.support import build
from tests.support.build import DAY, HOUR, cron, every
from tests.unit.periods.facts import (
    DAILY,
    DATED,
    HOURLY,
    MONTHLY,
    NOW,
    ONCE,
    TOMORROW,
    WEEKLY,
    Facts,
    T,
    daily,
    job,
    marked,
    ran,
)
from tests.unit.periods.ledger import at
from tocsin.domain.periods.catching_up import find_carried_over
from tocsin.domain.periods.spans import (
    Span,
    find_moved_run,
    find_own_span,
    find_span,
    list_counterparts,
)
from tocsin.domain.periods.starts import PastSchedule

TODAY = Span("today", date(2027, 1, 12), date(2027, 1, 12))
WEEK = Span("this week", date(2027, 1, 11), date(2027, 1, 17))
MONTH = Span("this month", date(2027, 1, 1), date(2027, 1, 31))
NOON, MONDAY, LAST_WEEK = T + 6 * HOUR, at("01-11T00:00"), T - 7 * DAY


@pytest.mark.parametrize(
    ("gap", "span"),
    [(0, TODAY), (36 * HOUR, TODAY), (36 * HOUR + 1, WEEK), (8 * DAY, WEEK), (8 * DAY + 1, MONTH)],
)
def test_the_gap_between_runs_chooses_the_span(gap, span):
    assert find_span(date(2027, 1, 12), gap) == span


@pytest.mark.parametrize(
    ("zone", "start"),
    [
        ("UTC", "01-11T00:00"),
        ("America/Los_Angeles", "01-11T08:00"),
        ("Pacific/Kiritimati", "01-10T10:00"),
        ("Etc/GMT+12", "01-11T12:00"),
    ],
)
def test_a_week_lasts_from_local_midnight_to_local_midnight(zone, start):
    first, end = at(start), at(start) + 7 * DAY
    assert WEEK.find_start(zone) == first
    assert [t for t in (first - 1, first, end - 1, end) if WEEK.includes(t, zone)] == [
        first,
        end - 1,
    ]


@pytest.mark.parametrize(
    ("schedule", "hours"),
    [(daily(0), [-6]), (HOURLY, [-6, -5, -4, -3]), (build.at(T - 6 * HOUR - 1), [])],
)
def test_a_span_lists_up_to_four_times(schedule, hours):
    assert TODAY.list_times(schedule) == [T + hour * HOUR for hour in hours]


@pytest.mark.parametrize(
    ("schedule", "span"),
    [
        (every(DAY - 1), None),
        (ONCE, None),
        (DAILY, TODAY),
        (WEEKLY, WEEK),
        (MONTHLY, MONTH),
        (cron("0 6 * * TUE,FRI"), TODAY),
        (cron("0 6 12 6 *"), MONTH),
    ],
)
def test_a_run_does_the_work_of_a_span_that_it_has_to_itself(schedule, span):
    assert find_own_span(schedule, T) == span


@pytest.mark.parametrize(
    ("own", "other", "moved"),
    [
        (DAILY, daily(12), NOON),
        (daily(4, 6), daily(5, 12), NOON),
        (daily(2, 4, 6), daily(1, 5, 12), NOON),
        (daily(0, 2, 4, 6), daily(1, 3, 5, 12), None),
        (DAILY, daily(12, 18), None),
        (daily(6, 18), daily(12), None),
        (daily(7), daily(12), None),
        (WEEKLY, cron("0 6 * * WED"), TOMORROW),
        (WEEKLY, daily(12), NOON),
    ],
)
def test_an_edit_moves_up_to_three_runs_of_a_span_in_their_order(own, other, moved):
    assert find_moved_run(T, own, other) == moved


@pytest.mark.parametrize(
    ("record", "past", "counterparts"),
    [
        (job(), [], []),
        (job(daily(12)), [(NOW, DAILY)], [NOON]),
        (job(daily(12)), [(NOON, DAILY), (TOMORROW, daily(18))], [T + 12 * HOUR, NOON]),
        (job(), [(T - HOUR, daily(4))], [T - 2 * HOUR]),
        (job(), [(T - 3 * HOUR, daily(4))], []),
        (job(), [(T - HOUR, daily(4)), (NOW, DAILY), (TOMORROW, daily(4))], [T - 2 * HOUR]),
        (job(daily(6, 12), **DATED), [(NOW, DAILY)], [NOON]),
        (job(daily(6, 12)), [(NOW, DAILY)], []),
        (job(daily(12), **DATED), [(NOW, daily(5, 6))], []),
        (job(daily(4), **DATED), [(NOW, DAILY)], [T - 2 * HOUR]),
        (job(), [(T + 33 * DAY - 1, DAILY), (T + 40 * DAY, daily(12))], [NOON]),
        (job(), [(T + 33 * DAY, DAILY), (T + 40 * DAY, daily(12))], []),
        (job(), [(T + 34 * DAY, DAILY), (T + 40 * DAY, daily(12))], []),
    ],
)
def test_counterparts_are_the_times_of_other_schedules_for_the_same_work(
    record, past, counterparts
):
    found = list_counterparts(record.subject, [PastSchedule(*former) for former in past], T)
    assert sorted(found) == sorted(counterparts)


def last_week(ending, **values):
    return job(WEEKLY, ran(ending, LAST_WEEK), **values)


@pytest.mark.parametrize(
    ("record", "span", "time"),
    [
        (last_week("failed"), WEEK, LAST_WEEK),
        (last_week("misfired"), WEEK, LAST_WEEK),
        (last_week("succeeded"), WEEK, None),
        (last_week("running"), WEEK, None),
        (last_week("failed"), TODAY, None),
        (job(WEEKLY), WEEK, None),
        (last_week("failed", created_at=LAST_WEEK + 1), WEEK, None),
        (last_week("failed", marks=marked("done", LAST_WEEK, at=MONDAY)), WEEK, LAST_WEEK),
        (last_week("failed", marks=marked("done", LAST_WEEK, at=NOW)), WEEK, LAST_WEEK),
        (last_week("failed", marks=marked("done", LAST_WEEK, at=MONDAY - 1)), WEEK, None),
        (job(daily(0), ran("failed", MONDAY - DAY)), WEEK, MONDAY - DAY),
    ],
)
def test_the_last_period_before_a_week_is_carried_over_if_it_was_undone_then(record, span, time):
    period = find_carried_over(Facts(record), record.subject, span)
    assert (period and period.key.time) == time
