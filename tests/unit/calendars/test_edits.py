"""How jobs and monitors follow an edit of their calendar."""

from dataclasses import replace

import pytest

from tests.support.build import HOUR, NOW, job
from tests.support.monitors.monitors import monitor
from tests.support.tables import table
from tests.unit.schedule.office import at, closing, schedule
from tocsin.domain.calendars.dates import DateRange, remove_days
from tocsin.domain.calendars.edits import edit_job, edit_monitor, find_postponed_run
from tocsin.domain.calendars.model import Calendar, Holidays
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.state import MonitorState
from tocsin.domain.schedule.open_days import ALWAYS_OPEN

PAYDAY = schedule("0 7 22 * *", "next")
TUESDAY, WEDNESDAY, THURSDAY = (at(f"04-{day}T07:00") for day in (21, 22, 23))
IN_MAY = at("05-22T07:00")


def test_a_run_that_was_claimed_ahead_is_not_moved():
    _, timer = edit_job(job(schedule=PAYDAY), IN_MAY, closing("04-22"), WEDNESDAY - 500)
    assert timer.fire_at == IN_MAY


@pytest.mark.parametrize(
    ("days", "closed", "skipped"),
    [("22", "04-22", THURSDAY), ("22,23", "04-22", None), ("22", "04-23", WEDNESDAY)],
)
def test_a_skip_follows_its_run_unless_that_merges(days, closed, skipped):
    skipping = replace(job(schedule=schedule(f"0 7 {days} * *", "next")), skipped_fire_at=WEDNESDAY)
    edited, _ = edit_job(skipping, WEDNESDAY, closing(closed), WEDNESDAY - 1)
    assert edited.skipped_fire_at == skipped


def test_a_past_skip_does_not_move_to_the_next_run():
    skipping = replace(job(schedule=PAYDAY), skipped_fire_at=at("01-01T07:00"))
    edited, timer = edit_job(skipping, WEDNESDAY, closing("04-22"), TUESDAY)
    assert edited.skipped_fire_at != timer.fire_at == THURSDAY


def test_a_job_completes_when_its_last_run_moves_beyond_its_end():
    ending = replace(
        job(schedule=replace(PAYDAY, ends_at=THURSDAY - HOUR)), skipped_fire_at=WEDNESDAY
    )
    edited, timer = edit_job(ending, WEDNESDAY, closing("04-22"), TUESDAY)
    assert (edited.status, edited.skipped_fire_at, timer) == ("completed", None, None)


@pytest.mark.parametrize(
    ("updated", "first"), [("04-20T00:00", "04-25T07:00"), ("04-25T08:00", "04-26T07:00")]
)
def test_a_job_that_follows_late_is_owed_the_runs_since_its_last_change(updated, first):
    daily = job(schedule=schedule("0 7 * * *", "skip"), updated_at=at(updated))
    _, timer = edit_job(
        daily, at("04-27T07:00"), ALWAYS_OPEN, at("04-25T09:00"), edited_at=at("04-25T06:00")
    )
    assert timer.fire_at == at(first)


@pytest.mark.parametrize(
    ("state", "due_at"),
    [
        ({"due_at": WEDNESDAY}, TUESDAY + HOUR),
        ({"due_at": WEDNESDAY, "seen_at": TUESDAY}, IN_MAY),
        ({"health": Health.PAUSED}, None),
    ],
)
def test_a_run_that_moves_into_the_past_is_due_now_unless_reported_or_paused(state, due_at):
    payroll = monitor("payroll", schedule("0 7 22 * *", "previous"))
    _, update = edit_monitor(
        payroll, MonitorState(since=NOW, **state), closing("04-22"), TUESDAY + HOUR
    )
    assert update.state.due_at == due_at


@pytest.mark.parametrize(
    ("removed", "left"),
    [
        ((1, 2), [(5, 9)]),
        ((12, 13), [(5, 9)]),
        ((5, 6), [(7, 9)]),
        ((7, 7), [(5, 6), (8, 9)]),
        ((4, 10), []),
    ],
)
def test_removing_days_leaves_the_rest_of_a_range(removed, left):
    assert remove_days(DateRange(5, 9), DateRange(*removed)) == [DateRange(*part) for part in left]


@pytest.mark.parametrize(("until", "known"), [(50, 50), (200, 100)])
def test_a_calendar_ends_with_its_holidays_or_its_own_date(until, known):
    holidays = Holidays(weekend=frozenset(), closed={}, workdays=frozenset(), until=100, library="")
    assert Calendar(holidays=holidays, until=until).last_known_day == known


@table(
    ("times", "was", "due", "postponed"),
    {
        "a due run has moved to the future": (PAYDAY, WEDNESDAY, THURSDAY, WEDNESDAY),
        "a run that was not yet due is not outstanding": (PAYDAY, THURSDAY, IN_MAY, None),
        "no run was due before": (PAYDAY, None, THURSDAY, None),
        "no run is due afterwards": (PAYDAY, WEDNESDAY, None, None),
        "without a calendar nothing moves": (schedule("0 7 22 * *"), WEDNESDAY, THURSDAY, None),
    },
)
def test_only_an_outstanding_run_that_a_calendar_moves_is_postponed(times, was, due, postponed):
    before, after = (MonitorState(since=NOW, due_at=time) for time in (was, due))
    assert find_postponed_run(monitor("payroll", times), before, after, WEDNESDAY) == postponed
