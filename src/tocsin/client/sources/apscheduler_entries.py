"""The inventory of APScheduler 3."""

import math
import re
from collections import Counter
from collections.abc import Sequence
from datetime import datetime, timedelta, timezone
from functools import partial
from typing import Any

from apscheduler.triggers.cron import CronTrigger
from apscheduler.triggers.cron.expressions import (
    LastDayOfMonthExpression,
    WeekdayPositionExpression,
)
from apscheduler.triggers.date import DateTrigger
from apscheduler.triggers.interval import IntervalTrigger

from .inventory import Entry
from .schedules import Schedule, build_entry, every, listed, oncalendar

_MONDAY = datetime(2024, 1, 1, tzinfo=timezone.utc)
"""The first day of a year, of a month with 31 days, and of a week."""

_RANGES = {
    "year": range(1970, 2200),
    "month": range(1, 13),
    "day": range(1, 32),
    "hour": range(24),
    "minute": range(60),
    "second": range(60),
}


def is_one_off(job: Any) -> bool:
    """Whether a job runs only once, and so has no monitor."""
    return isinstance(job.trigger, DateTrigger)


def has_generated_id(job: Any) -> bool:
    """Whether APScheduler has chosen the job's id."""
    return re.fullmatch(r"[0-9a-f]{32}", job.id) is not None


def assign_keys(jobs: Sequence[Any]) -> dict[str, str]:
    """Map job ids to keys. A generated id changes at each start, so the job's name replaces it."""
    keys = {job.id: job.id for job in jobs}
    generated = [job for job in jobs if has_generated_id(job)]
    alike = Counter((job.name, str(job.trigger)) for job in generated)

    def stable_order(job: Any) -> tuple[str, str, str]:
        # `repr` runs the application's code, such as a query, so it only breaks ties.
        is_tied = alike[job.name, str(job.trigger)] > 1
        arguments = repr((job.args, job.kwargs)) if is_tied else ""
        return str(job.trigger), re.sub(r" at 0x\w+", "", arguments), job.id

    uses = Counter(keys.values())
    for job in sorted(generated, key=stable_order):
        uses[job.name] += 1
        keys[job.id] = job.name if uses[job.name] == 1 else f"{job.name} #{uses[job.name]}"
    return keys


def build_job_entry(job: Any, key: str) -> Entry:
    """Return a job's entry, which is disabled while the job is paused."""
    return build_entry(key, partial(_translate_job, job), enabled=job.next_run_time is not None)


def _translate_job(job: Any) -> Schedule | None:
    """Return no schedule while the trigger has not begun, or the next run is postponed."""
    trigger, now = job.trigger, datetime.now(timezone.utc)
    schedule = translate(trigger)
    if isinstance(trigger, IntervalTrigger):
        latest = now + trigger.interval + timedelta(seconds=trigger.jitter or 0)
        return None if job.next_run_time and job.next_run_time > latest else schedule
    return None if trigger.start_date and trigger.start_date > now else schedule


def translate(trigger: Any) -> Schedule:
    """Translate a trigger, or raise ``ValueError``. A subclass may run at any time."""
    if type(trigger) is IntervalTrigger:
        return every(trigger.interval + timedelta(seconds=trigger.jitter or 0))
    if type(trigger) is not CronTrigger:
        raise ValueError(f"{type(trigger).__name__} cannot be translated")
    fields = {field.name: field for field in trigger.fields}
    if str(fields["week"]) != "*":
        raise ValueError("week numbers cannot be translated")
    weekdays = {
        day
        for day in range(7)
        if fields["day_of_week"].get_next_value(_MONDAY + timedelta(days=day)) == day
    }
    days, only_weekday = _translate_days(fields["day"])
    if only_weekday is not None:
        weekdays &= {only_weekday}
    date = f"{_values(fields['year'])}-{_values(fields['month'])}{days}"
    time = ":".join(_values(fields[name]) for name in ("hour", "minute", "second"))
    schedule = oncalendar(weekdays, date, time, trigger.timezone)
    return {**schedule, "jitter": f"{math.ceil(trigger.jitter)}s"} if trigger.jitter else schedule


def _translate_days(field: Any) -> tuple[str, int | None]:
    """Return the days with their separator, and the weekday of a day such as ``2nd fri``."""
    expressions: Sequence[Any] = field.expressions
    relative = (LastDayOfMonthExpression, WeekdayPositionExpression)
    if not any(isinstance(expression, relative) for expression in expressions):
        return f"-{_values(field)}", None
    if len(expressions) > 1:
        raise ValueError(f"the list of days {field} cannot be translated")
    if isinstance(expressions[0], LastDayOfMonthExpression):
        return "~1", None
    week, weekday = expressions[0].option_num, expressions[0].weekday
    return "~1..7" if week == 5 else f"-{7 * week + 1}..{min(7 * week + 7, 31)}", weekday


def _values(field: Any) -> str:
    if str(field) == "*":
        return "*"
    possible = _RANGES[field.name]
    matching = [
        value
        for value in possible
        if field.get_next_value(_MONDAY.replace(**{field.name: value})) == value  # type: ignore[arg-type]
    ]
    return listed(matching, len(possible))
