"""An edit neither repeats nor loses a moved run."""

from dataclasses import replace

import pytest

from tests.support.build import job
from tests.unit.schedule.office import at, closing, schedule
from tocsin.domain.calendars.edits import edit_schedule
from tocsin.domain.jobs.rescheduling import reschedule
from tocsin.domain.schedule.nominal_times import nominal_time
from tocsin.domain.schedule.open_days import ALWAYS_OPEN
from tocsin.domain.schedule.pinned_runs import pin_due_runs

EARLY, LATE = (schedule("0 7 25 * *", when_closed) for when_closed in ("previous", "next"))


@pytest.mark.parametrize(
    ("began", "following"), [("04-24T06:00", "05-25T07:00"), ("04-24T08:00", "04-27T07:00")]
)
@pytest.mark.parametrize("by", ["creation", "start"])
def test_a_run_from_before_the_schedule_began_is_still_to_come(began, following, by):
    old = replace(EARLY, starts_at=at(began)) if by == "start" else EARLY
    now, created_at = at("04-24T12:00"), at(began) if by == "creation" else 0
    assert pin_due_runs(old, LATE, now, created_at=created_at).schedule.next_after(now) == at(
        following
    )


@pytest.mark.parametrize(
    ("planned", "following"), [("04-25T07:00", "05-25T07:00"), ("03-25T07:00", "04-27T07:00")]
)
def test_a_day_that_was_closed_after_its_run_does_not_move_it(planned, following):
    now = at("04-25T12:00")
    edited = pin_due_runs(schedule("0 7 25 * *", "skip"), LATE, now, last_planned=at(planned))
    assert edited.schedule.next_after(now) == at(following)


@pytest.mark.parametrize(
    ("expression", "overdue"),
    [("0 7,9 25 * *", at("04-24T07:00")), ("0 19 25 * *", None), ("0 7 24,25 * *", None)],
)
def test_the_first_run_that_moves_into_the_past_is_overdue_unless_it_merges(expression, overdue):
    old, new = schedule(expression, "next"), schedule(expression, "previous")
    assert pin_due_runs(old, new, at("04-24T12:00")).overdue == overdue


def test_a_run_that_is_now_skipped_is_not_overdue():
    assert pin_due_runs(LATE, schedule("0 7 25 * *", "skip"), at("04-26T12:00")).overdue is None


def test_a_run_keeps_its_nominal_time_without_the_calendar():
    plain = pin_due_runs(EARLY, schedule("0 7 25 * *"), at("04-24T12:00")).schedule
    assert nominal_time(plain, at("04-24T07:00")) == at("04-25T07:00")


def test_a_business_day_that_has_run_is_not_repeated_when_it_moves():
    second, now = schedule("0 7 * * *", "skip", business_day=2), at("04-02T12:00")
    edited = edit_schedule(second, closing("04-01"), now).schedule
    assert edited.next_after(now) == at("05-04T07:00")
    assert nominal_time(edited, at("04-02T07:00")) == at("04-02T07:00")


def test_a_month_that_gains_its_business_day_is_owed_the_run():
    none_in_april = schedule("0 7 * 4,7 *", "skip", business_day=23)
    assert edit_schedule(none_in_april, ALWAYS_OPEN, at("04-28T12:00")).overdue == at("04-23T07:00")


@pytest.mark.parametrize(
    ("expression", "skipped"), [("0 7 25 * *", at("04-24T07:00")), ("0 7 24,25 * *", None)]
)
def test_a_skip_follows_an_edited_schedule_unless_its_run_merges(expression, skipped):
    old, new = job(schedule=schedule(expression, "next")), schedule(expression, "previous")
    assert reschedule(old, new, at("04-27T07:00"), at("04-20T00:00"), None).skipped == skipped


@pytest.mark.parametrize(("hour", "runs"), [(9, []), (19, [at("04-25T19:00")])])
def test_catching_up_a_moved_run_adds_no_past_time_of_another_day(hour, runs):
    old = schedule("0 20 23,25 * *", "next", (3, 4))
    new = schedule(f"0 {hour} 23,25 * *", "previous", (3, 4))
    edited = pin_due_runs(old, new, at("04-25T12:00"))
    assert edited.overdue == at(f"04-22T{hour:02}:00")
    assert list(edited.schedule.between(edited.overdue + 1, at("05-01T00:00"))) == runs


def test_a_new_time_does_not_repeat_yesterdays_moved_run():
    now = at("04-25T12:00")
    edited = pin_due_runs(EARLY, schedule("0 9 25 * *", "previous"), now)
    assert (edited.overdue, edited.schedule.next_after(now)) == (None, at("05-25T09:00"))
