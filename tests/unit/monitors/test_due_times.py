"""The times that follow from a monitor's settings."""

import pytest

from tests.support import build
from tests.support.build import DAY, HOUR, MINUTE, NOW, at, cron, every
from tests.support.fields import assert_fields
from tests.support.monitors.states import HOURLY, hourly, minute, monitor_state, open_run, unproven
from tests.support.tables import table
from tocsin.domain.instant import parse_instant
from tocsin.domain.monitors.due_times import (
    count_due_times,
    due_after_report,
    due_after_run,
    due_not_before,
    find_missed_since,
    find_overdue,
    find_warning_time,
    first_due_not_yet_missed,
    next_due_time,
    record_replaced_schedule,
    report_deadline,
    review_overdue,
    run_deadline,
    shows_life,
)
from tocsin.domain.monitors.model import MonitorSpec
from tocsin.domain.monitors.state import Overdue, Run


@pytest.mark.parametrize(
    ("fields", "early"),
    [
        ({"schedule": cron("*/10 * * * *")}, MINUTE),
        ({}, 5 * MINUTE),
        ({"early": 0}, 0),
        ({"early": HOUR}, HOUR),
    ],
)
def test_a_report_counts_for_a_due_time_from_exactly_as_early_as_allowed(fields, early):
    spec = MonitorSpec(**{"schedule": cron("0 0 * * *")} | fields)
    assert due_after_report(spec, NOW - early - 1) == NOW
    assert due_after_report(spec, NOW - early) > NOW


@pytest.mark.parametrize(
    ("schedule", "grace", "allowed"),
    [
        (every(HOUR), 0, 0),
        (every(HOUR, jitter=MINUTE), None, 7 * MINUTE),
        (at(NOW), None, 10 * MINUTE),
    ],
)
def test_the_deadline_is_after_the_grace_and_the_jitter(schedule, grace, allowed):
    assert report_deadline(MonitorSpec(schedule=schedule, grace=grace), NOW) == NOW + allowed


@pytest.mark.parametrize(
    ("setting", "minutes", "extra"),
    [(None, -61, 0), (None, -60, HOUR), (None, 59, HOUR), (None, 61, 0), (0, 0, 0), (DAY, 0, DAY)],
)
def test_the_extra_grace_applies_within_an_hour_of_a_clock_change(setting, minutes, extra):
    spec = MonitorSpec(
        schedule=cron("* * * * *", "Europe/Berlin"), grace=0, clock_change_grace=setting
    )
    due = parse_instant("2026-03-29T01:00:00Z") + minutes * MINUTE
    assert report_deadline(spec, due) == due + extra


@pytest.mark.parametrize(
    ("fields", "limit"),
    [({}, DAY), ({"longest_run": 2 * DAY}, 2 * DAY), ({"stale_after": HOUR}, HOUR)],
)
def test_a_weekly_run_may_be_silent_for_a_day_by_default(fields, limit):
    run = Run(id="a", started_at=NOW, seen_at=NOW)
    assert run_deadline(MonitorSpec(schedule=every(7 * DAY), **fields), run) == NOW + limit


@pytest.mark.parametrize(
    ("schedule", "since", "due"),
    [
        (None, NOW, None),
        (HOURLY, NOW, minute(60)),
        (every(HOUR), minute(7), minute(67)),
        (every(HOUR, starts_at=minute(30)), NOW, minute(90)),
        (every(HOUR, ends_at=minute(60)), NOW, minute(60)),
        (every(HOUR, ends_at=minute(60)), NOW + 1, None),
        (every(HOUR, ends_at=minute(60)), NOW - 1, minute(60) - 1),
    ],
)
def test_an_interval_is_due_a_whole_interval_later_within_its_bounds(schedule, since, due):
    assert next_due_time(MonitorSpec(schedule=schedule), since) == due


@table(
    ("fields", "at", "due"),
    {
        "by default a report may be five minutes early": ({}, minute(-5), minute(60)),
        "an earlier report leaves the time due": ({}, minute(-5) - 1, NOW),
        "a report within those five minutes counts": ({}, minute(-4), minute(60)),
        "the setting early replaces the default": ({"early": 10 * MINUTE}, minute(-10), minute(60)),
        "a report before that leaves the time due": ({"early": 10 * MINUTE}, minute(-10) - 1, NOW),
        "a frequent schedule allows a tenth of its gap": (
            {"schedule": cron("*/10 * * * *")},
            minute(-1),
            minute(10),
        ),
        "a report before that tenth leaves the time due": (
            {"schedule": cron("*/10 * * * *")},
            minute(-1) - 1,
            NOW,
        ),
        "an interval counts from the report, so early does not apply": (
            {"schedule": every(MINUTE), "early": HOUR},
            NOW,
            minute(1),
        ),
        "an early report satisfies a one-off time, and nothing is due after it": (
            {"schedule": build.at(NOW)},
            minute(-5),
            None,
        ),
    },
)
def test_a_report_shortly_before_a_due_time_satisfies_it(fields, at, due):
    assert due_after_report(hourly(**fields).spec, at) == due


@pytest.mark.parametrize(
    ("state", "expected"),
    [
        ({}, None),
        ({"due_at": NOW + 1}, None),
        ({"due_at": NOW}, {"since": NOW, "earlier_misses": 0}),
        ({"due_at": NOW, "overdue": Overdue(since=minute(-60))}, {"since": minute(-60)}),
        ({"due_at": minute(-120), "misses": 5}, {"earlier_misses": 5}),
        ({"due_at": minute(-120), "misses": 5, "missed_at": minute(-120)}, {"earlier_misses": 4}),
        ({"due_at": minute(-120), "misses": 5, "missed_at": minute(-60)}, {"earlier_misses": 3}),
        ({"due_at": minute(-120), "misses": 5, "missed_at": minute(-180)}, {"earlier_misses": 5}),
        ({"due_at": minute(-120), "misses": 1, "missed_at": minute(-60)}, {"earlier_misses": 0}),
    ],
)
def test_an_overdue_run_keeps_the_number_of_misses_before_it(state, expected):
    assert_fields(find_overdue(hourly().spec, monitor_state(**state), NOW), expected)


@table(
    ("began", "until", "earliest", "overdue_since"),
    {
        "an earlier run leaves the time overdue": (minute(-60), minute(90), NOW, NOW),
        "the next time before the edit is overdue": (NOW, minute(90), minute(60), minute(60)),
        "a time at the edit's instant is overdue": (NOW, minute(60), minute(60), minute(60)),
        "no old time after the edit is overdue": (NOW, minute(59), minute(59), None),
    },
)
def test_a_delayed_run_is_compared_with_the_replaced_schedule(
    began, until, earliest, overdue_since
):
    overdue = record_replaced_schedule(Overdue(since=NOW), HOURLY, until)
    found, rest = review_overdue(MonitorSpec(), overdue, began, began)
    assert found == earliest
    assert (rest and rest.since) == overdue_since


def test_only_the_last_eight_replaced_schedules_are_kept():
    overdue = Overdue(since=NOW)
    for until in range(10):
        overdue = record_replaced_schedule(overdue, None, until)
    assert [replaced.until for replaced in overdue.schedules] == list(range(2, 10))


@table(
    ("schedule", "due", "earliest", "expected"),
    {
        "no due time stays none": (HOURLY, None, NOW, None),
        "without a schedule nothing moves": (None, minute(-9), NOW, minute(-9)),
        "the earliest time itself is allowed": (HOURLY, minute(7), minute(7), minute(7)),
        "a later time stays": (HOURLY, minute(8), minute(7), minute(8)),
        "it may move to the earliest time itself": (HOURLY, minute(-60), NOW, NOW),
        "otherwise it moves to the next scheduled time": (HOURLY, minute(-60), NOW + 1, minute(60)),
        "an interval is due at once": (every(HOUR), NOW, minute(7), minute(7)),
        "nothing is due after the end": (every(HOUR, ends_at=minute(6)), NOW, minute(7), None),
    },
)
def test_a_due_time_moves_to_the_first_one_that_is_not_too_early(schedule, due, earliest, expected):
    assert due_not_before(MonitorSpec(schedule=schedule), due, earliest) == expected


@pytest.mark.parametrize(
    ("due_at", "missed_at", "expected"),
    [
        (None, NOW, None),
        (NOW, None, NOW),
        (NOW, minute(-90), NOW),
        (NOW, NOW, minute(60)),
        (NOW, minute(70), minute(120)),
    ],
)
def test_the_first_uncounted_due_time_follows_the_last_counted_miss(due_at, missed_at, expected):
    assert (
        first_due_not_yet_missed(hourly().spec, monitor_state(due_at=due_at, missed_at=missed_at))
        == expected
    )


@table(
    ("schedule", "until", "expected"),
    {
        "a time at the end is counted": (HOURLY, minute(120), (3, minute(120))),
        "a time just after the end is not counted": (HOURLY, minute(120) - 1, (2, minute(120) - 1)),
        "an interval is counted up to its last due time, to keep its rhythm": (
            every(HOUR),
            minute(150),
            (3, minute(120)),
        ),
        "nothing is due after the schedule's end": (
            every(HOUR, ends_at=minute(70)),
            minute(150),
            (2, minute(60)),
        ),
    },
)
def test_due_times_are_counted_with_both_ends(schedule, until, expected):
    assert count_due_times(schedule, NOW, until) == expected


@pytest.mark.parametrize(
    ("schedule", "ended", "due"),
    [
        (HOURLY, minute(59), minute(60)),
        (HOURLY, minute(60), minute(120)),
        (HOURLY, minute(61), minute(120)),
        (every(HOUR), minute(10), minute(70)),
        (None, minute(10), None),
    ],
)
def test_due_times_that_pass_during_a_run_are_ignored(schedule, ended, due):
    assert due_after_run(MonitorSpec(schedule=schedule), NOW, ended) == due


@pytest.mark.parametrize(
    ("trouble", "fields", "expected"),
    [
        ("failed", {"due_at": minute(-6) - 1}, minute(-6) - 1),
        ("failed", {"due_at": minute(-6)}, None),
        ("failed", {"due_at": minute(-5)}, None),
        ("failed", {}, None),
        ("missed", {"due_at": minute(-60)}, None),
        ("failed", {"due_at": minute(-60), "runs": (open_run(),)}, None),
        (
            "failed",
            {
                "due_at": minute(-60),
                "began_at": minute(-99),
                "runs": (open_run(minute(-99), expired=True),),
            },
            None,
        ),
        (
            "failed",
            {
                "due_at": minute(-60),
                "began_at": minute(-98),
                "runs": (open_run(minute(-99), expired=True),),
            },
            minute(-60),
        ),
        (
            "failed",
            {"due_at": minute(-60), "began_at": minute(-98), "runs": (open_run(minute(-99)),)},
            None,
        ),
    ],
)
def test_a_failed_monitor_has_stopped_once_a_deadline_passes_without_a_live_run(
    trouble, fields, expected
):
    assert (
        find_missed_since(
            hourly(grace=6 * MINUTE).spec, monitor_state("down", trouble, **fields), NOW
        )
        == expected
    )


@pytest.mark.parametrize(
    ("fields", "run", "deadline"),
    [
        ({}, {}, minute(66)),
        ({"schedule": None}, {}, NOW + DAY),
        ({"longest_run": MINUTE}, {"resumes_at": minute(60)}, minute(1)),
        ({}, {"resumes_at": minute(60)}, minute(126)),
        ({}, {"usual_limit": HOUR}, minute(60)),
        ({"max_duration": 2 * HOUR}, {}, minute(121)),
        ({"max_duration": MINUTE}, {}, minute(66)),
        ({}, {"wait_until": minute(70)}, minute(70)),
        ({}, {"has_heartbeat": True, "seen_at": minute(2)}, minute(12)),
        ({"stale_after": MINUTE}, {}, minute(1)),
        ({"stale_after": MINUTE}, {"awaits_retry": True}, minute(66)),
        ({}, {"blocked_at": minute(2)}, minute(8)),
        ({"schedule": None}, {"blocked_at": minute(2)}, NOW + DAY),
    ],
)
def test_a_runs_deadline_is_the_first_of_its_limits(fields, run, deadline):
    assert run_deadline(hourly(**fields).spec, open_run(**run)) == deadline


@pytest.mark.parametrize(
    ("run", "at", "expected"),
    [
        ({}, NOW, False),
        ({"has_heartbeat": True}, minute(10) - 1, True),
        ({"has_heartbeat": True}, minute(10), False),
        ({"has_heartbeat": True}, minute(11), False),
        ({"named_at": NOW}, minute(3) - 1, True),
        ({"named_at": NOW}, minute(3), False),
        ({"awaits_retry": True}, minute(99), True),
        ({"parts": ("b",)}, minute(99), True),
    ],
)
def test_a_run_shows_life_by_heartbeats_logs_or_a_wait(run, at, expected):
    assert shows_life(MonitorSpec(), open_run(**run), at) is expected


@pytest.mark.parametrize(
    ("run", "expected"),
    [
        (open_run(NOW - 1), None),
        (open_run(), None),
        (open_run(NOW + 1), NOW),
        (open_run(expired=True), NOW),
    ],
)
def test_a_warning_waits_for_a_run_that_started_in_time(run, expected):
    assert find_warning_time(monitor_state(unproven=unproven(warn_at=NOW), runs=(run,))) == expected


def test_a_monitor_without_a_schedule_has_no_grace():
    assert report_deadline(MonitorSpec(), NOW) == NOW
