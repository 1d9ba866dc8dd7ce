"""The times that follow from a monitor's settings."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, at, cron, every
from tocsin.domain.instant import parse_instant
from tocsin.domain.monitors.due_times import due_after_report, report_deadline, run_deadline
from tocsin.domain.monitors.model import MonitorSpec
from tocsin.domain.monitors.state import Run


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
