"""Warnings about a valid calendar that probably closes fewer days than its author expects."""

from collections.abc import Iterator

from tocsin.domain.calendars.model import Calendar, format_day

MAX_NAMED = 20


def find_new_warnings(before: Calendar | None, after: Calendar) -> list[str]:
    """List the warnings that an edit causes. They are ASCII, and contain no names of days."""
    known = () if before is None else set(_find_warnings(before))
    return [warning for warning in _find_warnings(after) if warning not in known]


def _find_warnings(calendar: Calendar) -> Iterator[str]:
    if calendar.holidays is not None and (regions := calendar.holidays.regions):
        yield (
            "only the nationwide holidays are closed; for the others, set `region` to one of "
            + join_names([region for region in regions if region.isascii()])
        )
    opened = {day for dates in calendar.open for day in dates.days}
    if overridden := [dates.first for dates in calendar.closed if opened.issuperset(dates.days)]:
        yield (
            f"`closed` has no effect on {join_names(list(map(format_day, overridden)))}, "
            "because `open` takes precedence; remove the date there"
        )


def join_names(names: list[str]) -> str:
    """List the first names, and count the rest."""
    more = f" and {len(names) - MAX_NAMED:,} more" if len(names) > MAX_NAMED else ""
    return ", ".join(names[:MAX_NAMED]) + more
