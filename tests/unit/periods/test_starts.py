"""The schedule that a job had at a time, and where a period begins."""

import pytest

from tests.support.build import HOUR, cron
from tests.support.tables import table
from tests.unit.periods.facts import (
    CREATED,
    DAILY,
    HOURLY,
    NOW,
    ONCE,
    POLLS,
    UNKNOWN_ZONE,
    YESTERDAY,
    T,
    daily,
    job,
)
from tocsin.domain.periods.starts import (
    PastSchedule,
    find_former_timezone,
    find_period_start,
    find_schedule_at,
    find_schedule_of,
    was_scheduled,
)

TOKYO = cron("0 15 * * *", "Asia/Tokyo")


@table(
    ("until", "former", "then", "origin"),
    {
        "a time before the edit has the old schedule": (T + 1, TOKYO, TOKYO, TOKYO),
        "the edit's own instant has the old schedule": (T, TOKYO, TOKYO, TOKYO),
        "a time after the edit has the new one": (T - 1, TOKYO, DAILY, DAILY),
        "a time that the edit moved into the past comes from the new one": (
            T,
            daily(7),
            daily(7),
            DAILY,
        ),
        "an unknown zone falls back to the new one": (T, UNKNOWN_ZONE, UNKNOWN_ZONE, DAILY),
    },
)
def test_a_period_comes_from_the_first_schedule_since_that_has_its_time(
    until, former, then, origin
):
    arguments = job().subject, [PastSchedule(until, former)], T
    assert find_schedule_at(*arguments) == then
    assert find_schedule_of(*arguments) == origin
    assert was_scheduled(*arguments) is (then == origin)
    assert find_former_timezone(*arguments) == ("Asia/Tokyo" if origin == TOKYO else None)


@pytest.mark.parametrize(
    ("record", "past", "start"),
    [
        (job(), [], YESTERDAY),
        (job(), [(T - HOUR, daily(5))], T - HOUR),
        (job(), [(T - HOUR - 1, daily(5))], YESTERDAY - HOUR),
        (job(), [(YESTERDAY, daily(5))], YESTERDAY - HOUR),
        (job(), [(YESTERDAY - 1, daily(5))], YESTERDAY),
        (job(), [(T, daily(5))], YESTERDAY),
        (job(POLLS), [(NOW, HOURLY)], T - HOUR),
        (job(ONCE), [], CREATED),
        (job(ONCE, created_at=T), [], YESTERDAY),
        (job(POLLS, created_at=NOW), [(NOW, cron("0 * * * *", starts_at=T))], T - HOUR),
    ],
)
def test_a_period_begins_at_the_time_before_it_or_else_at_the_jobs_creation(record, past, start):
    assert find_period_start(record.subject, [PastSchedule(*old) for old in past], T) == start
