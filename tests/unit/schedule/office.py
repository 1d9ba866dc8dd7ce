"""Schedules of 2026 with an office's calendar. 25 April is a Saturday."""

from dataclasses import replace

from tests.support.build import DAY
from tocsin.domain.instant import parse_instant
from tocsin.domain.schedule import parse_schedule
from tocsin.domain.schedule.open_days import OpenDays


def at(text):
    return parse_instant(f"2026-{text}:00Z")


def schedule(expression, when_closed=None, weekend=(5, 6), **fields):
    fields["oncalendar" if ":" in expression else "cron"] = expression
    if when_closed is None:
        return parse_schedule(fields, now=at("01-01T00:00"))
    fields |= {"calendar": "office", "when_closed": when_closed}
    parsed = parse_schedule(fields, now=at("01-01T00:00"))
    return replace(
        parsed, days=replace(parsed.days, open_days=OpenDays(weekend=frozenset(weekend)))
    )


def closing(*days):
    """The weekdays without some holidays."""
    return OpenDays(
        weekend=frozenset({5, 6}), exceptions=frozenset(at(f"{day}T00:00") // DAY for day in days)
    )
