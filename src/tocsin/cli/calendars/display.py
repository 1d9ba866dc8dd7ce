"""Terminal output for calendars."""

from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import date
from typing import Any, TypeAlias

from rich.text import Text

from tocsin.cli.common.times import now_ms
from tocsin.cli.display.output import (
    DetailView,
    ListTable,
    console,
    print_line,
    print_note,
)
from tocsin.domain.calendars.model import WEEKDAYS
from tocsin.domain.instant import DAY, day_to_date

Item: TypeAlias = Mapping[str, Any]

MAX_CHANGED_DAYS = 15
MAX_LEFT_OUT = 10


def _format_source(calendar: Item) -> str:
    place = calendar["country"] or calendar["market"]
    if calendar["region"]:
        place += f" ({calendar['region']})"
    count = len(calendar["closed"]) + len(calendar["open"])
    entries = f"{count:,} {'entry' if count == 1 else 'entries'}" if count else ""
    return ", ".join(filter(None, (place, entries))) or "no holidays"


def _format_weekend(calendar: Item) -> str:
    return ", ".join(map(str.capitalize, calendar["closed_weekdays"])) or "none"


def _coming_days(days: Sequence[Item], length: int) -> list[Item]:
    first, end = (day_to_date(now_ms() // DAY + ahead).isoformat() for ahead in (0, length))
    return [day for day in days if first <= day["date"] < end]


def print_calendars(calendars: Sequence[Item]) -> None:
    """Print a table of calendars."""
    table = ListTable(
        "NAME", "DATES", "WEEKEND", "NEXT HOLIDAY", "UNTIL", flexible=("DATES", "NAME")
    )
    for calendar in calendars:
        closed = (day["date"] for day in _coming_days(calendar["days"], 3_660) if not day["open"])
        until = calendar["known_until"] or ""
        table.add(
            calendar["name"],
            _format_source(calendar),
            _format_weekend(calendar),
            next(closed, ""),
            until,
        )
    table.print("no calendars; create one with 'tocsin calendars set NAME --country US'")


def print_calendar(calendar: Item, year: int | None) -> None:
    """Print a calendar, with its dates in a year or in the next twelve months."""
    out = console()
    out.print(Text(calendar["name"], style="bold"))
    if calendar["description"]:
        out.print(Text(calendar["description"]))
    out.print()
    details = DetailView()
    details.add("Dates", _format_source(calendar))
    details.add("Weekend", _format_weekend(calendar))
    if until := calendar["known_until"]:
        library = calendar["library"]
        details.add("Known until", f"{until} ({library})" if library else until)
    details.print()
    out.print()
    days = calendar["days"]
    in_year = [day for day in days if day["date"].startswith(f"{year}-")]
    _print_days(_coming_days(days, 366) if year is None else in_year, "STATE")


def _print_days(days: Sequence[Item], title: str) -> None:
    table = ListTable("DATE", title, "NAME", flexible=("NAME",))
    for day in days:
        when = f"{date.fromisoformat(day['date']):%a} {day['date']}"
        table.add(when, "open" if day["open"] else "closed", day["name"])
    table.print("no holidays in this range")


def _print_import(change: Item) -> None:
    """Print each year's number of closed weekdays, which shows whether a file closes too many."""
    calendar = change["calendar"]
    closed = (date.fromisoformat(day["date"]) for day in calendar["days"] if not day["open"])
    weekend = calendar["closed_weekdays"]
    years = Counter(day.year for day in closed if WEEKDAYS[day.weekday()] not in weekend)
    console().print()
    table = ListTable("YEAR", "CLOSED WEEKDAYS")
    for year, count in years.items():
        table.add(str(year), str(count))
    table.print("no weekday is closed")
    if names := change.get("left_out"):
        more = f" and {len(names) - MAX_LEFT_OUT:,} more" if len(names) > MAX_LEFT_OUT else ""
        print_note(f"left out: {', '.join(names[:MAX_LEFT_OUT])}{more}")
    print_note("to choose other entries, use --only or --except")


def print_warnings(change: Item) -> None:
    """Print what may be a mistake in a change."""
    for warning in change.get("warnings", ()):
        print_note(f"warning: {warning}")


def print_change(
    verb: str, name: str, change: Item, *, dry_run: bool, imported: bool = False
) -> None:
    """Print a changed calendar, the coming days that change, and the effects on runs."""
    calendar, findings = change["calendar"], change["rehearsal"]["findings"]
    until = f", known until {calendar['known_until']}" if calendar["known_until"] else ""
    done = f"would {verb}" if dry_run else f"{verb}d"
    print_line(f"{done} {name}: {_format_source(calendar)}{until}")
    if imported:
        _print_import(change)
    changed = calendar["days"] if imported and verb == "create" else change["changed_days"]
    if days := _coming_days(changed, 3_660):
        console().print()
        _print_days(days[:MAX_CHANGED_DAYS], "BECOMES")
        if len(days) > MAX_CHANGED_DAYS:
            print_note(f"and {len(days) - MAX_CHANGED_DAYS:,} later days")
    if verb == "update":
        console().print()
        for text in [finding["text"] for finding in findings] or [
            "No run changes in the coming year"
        ]:
            console().print(Text(text))
