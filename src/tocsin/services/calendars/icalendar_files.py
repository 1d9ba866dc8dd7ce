"""The closed days in an iCalendar file (RFC 5545): the days of its all-day events."""

import re
from collections import defaultdict
from collections.abc import Iterator
from datetime import date, datetime, time, timedelta, tzinfo
from functools import cache
from itertools import islice
from typing import Any

from tocsin.domain.calendars.dates import make_date_range
from tocsin.domain.calendars.imports import ImportEntry, Meaning
from tocsin.domain.schedule.open_days import date_to_day
from tocsin.services.calendars.recurrence_rules import DateBudget, expand_rule

MAX_EVENTS = 5_000
"""The most events in a file, and the most occurrences of all of them."""

MAX_RULES = 200

_BEGIN = re.compile(r"^[\ufeff\s]*BEGIN:VCALENDAR", re.IGNORECASE)
# A type such as "State Observance", but no sentence such as "Closed in observance of Labor Day".
_OBSERVANCE = re.compile(
    r"(?!.*(?:holiday|closed))(?:\w+ ){0,2}(?:observances?|gedenktag)(?: in .*)?", re.IGNORECASE
)
_EMPTY_RULE = re.compile(r"^RRULE:\n", re.IGNORECASE | re.MULTILINE)
_ZONE_OF_DATE = re.compile(
    r';TZID=(?:"[^"\n]{0,200}"|[^;:\n]{0,200})(?=(?:;[^:\n]{0,40})?:\d{8}[\d,]*$)',
    re.IGNORECASE | re.MULTILINE,
)
_LONG_ZONE = re.compile(r';TZID=(?:"[^"\n;]{200,}"|[^";:\n]{200,})', re.IGNORECASE)
_ZONE_BOUNDARY = re.compile(r"(?:(?P<begin>BEGIN)|END)\b.*:\s*VTIMEZONE", re.IGNORECASE)
_EASTERN_OFFSET = timedelta(hours=13, minutes=45)
"""Brings midnight in the zones from Hawaii to New Zealand, given in UTC, to its own date."""


def is_icalendar(text: str) -> bool:
    """Whether a text begins like an iCalendar file."""
    return _BEGIN.match(text) is not None


def parse_icalendar(text: str, years: range) -> list[ImportEntry]:
    """List the all-day events in some years; raises ``ValueError`` if the file is unusable."""
    import icalendar

    try:
        # Bytes, because the library takes a string of one line for a path.
        calendars = icalendar.Calendar.from_ical(_tidy(text).encode(), multiple=True)
    except Exception as error:  # noqa: BLE001  # The library raises many kinds.
        raise ValueError(f"is not valid iCalendar text: {str(error)[:200]}") from None
    if not calendars:
        raise ValueError("is incomplete: END:VCALENDAR is missing")
    events: list[Any] = [event for calendar in calendars for event in calendar.walk("VEVENT")]
    recurring = sum("RRULE" in event for event in events)
    if len(events) > MAX_EVENTS or recurring > MAX_RULES:
        raise ValueError(f"may have {MAX_EVENTS:,} events, of which {MAX_RULES} may recur")
    found = list(islice(_list_occurrences(events, years, DateBudget(recurring)), MAX_EVENTS + 1))
    if len(found) > MAX_EVENTS:
        raise ValueError(f"has more than {MAX_EVENTS:,} dates; for weekly closures, use `weekend`")
    if not found:
        raise ValueError(
            f"has no all-day event in the years {years[0]} to {years[-1]}; "
            "an event with a time of day closes no day"
        )
    return found


def _tidy(text: str) -> str:
    """Unfold the lines, and remove trailing spaces, empty rules and time zones that say nothing."""
    unfolded = re.sub(r"\r?\n[ \t]", "", text.lstrip("\ufeff \t\r\n"))
    stripped = "\n".join(_skip_zone_definitions(map(str.rstrip, unfolded.split("\n"))))
    return _ZONE_OF_DATE.sub("", _LONG_ZONE.sub("", _EMPTY_RULE.sub("", stripped)))


def _skip_zone_definitions(lines: Iterator[str]) -> Iterator[str]:
    """The library would evaluate their rules without a bound, and keep them for later files.

    Known zones need no definition. Times in any other count as local times.
    """
    inside = False
    for line in lines:
        boundary = _ZONE_BOUNDARY.fullmatch(line)
        if not (boundary or inside):
            yield line
        inside = bool(boundary["begin"]) if boundary else inside


def _list_occurrences(events: list[Any], years: range, budget: DateBudget) -> Iterator[ImportEntry]:
    series = {str(event.get("UID")): event for event in events if _recurs(event)}
    replacements = defaultdict(list)
    for event in events:
        if "RECURRENCE-ID" in event:
            replacements[str(event.get("UID"))].append(event["RECURRENCE-ID"])

    @cache
    def list_replaced(uid: str) -> set[date]:
        """Return the occurrences of a recurring event that other events move or cancel."""
        start = series[uid].start
        return {_local_date(occurrence.dt, start) for occurrence in replacements[uid]}

    first_day, end = (date(year, 1, 1).toordinal() for year in (years.start, years.stop))
    marks_holidays = any(_special_day(event) == "WORK-HOLIDAY" for event in events)
    for event in events:
        name, uid = str(event.get("SUMMARY", "")), str(event.get("UID"))
        try:
            if str(event.get("STATUS", "")).upper() == "CANCELLED":
                continue
            start = _local_start(event, series.get(uid))
            if not (days := _length(start, event.end)):
                continue
            meaning, labels = _classify(event, marks_holidays=marks_holidays)
            starts = _list_starts(event, start, range(first_day - days + 1, end), budget)
            if _recurs(event):
                starts = starts - list_replaced(uid)
            for first in map(date_to_day, sorted(starts)):
                dates = make_date_range(first, first + days - 1, name)
                name = dates.name  # A long one is cut only once.
                yield ImportEntry(dates, meaning, labels)
        except (
            ValueError,
            TypeError,
            KeyError,
            IndexError,
            AttributeError,
            OverflowError,
        ) as error:
            raise ValueError(f"the event {name[:50]!r} cannot be read: {error!s:.200}") from None


def _special_day(event: Any) -> str:
    return str(event.get("X-APPLE-SPECIAL-DAY", "")).upper()


def _classify(event: Any, *, marks_holidays: bool) -> tuple[Meaning, str]:
    """Return what an event says about its days, and its type and categories.

    Google and Thunderbird begin the description with the type. Apple marks days off and working
    days in countries that swap them, and leaves festivals unmarked.
    """
    kind = str(event.get("DESCRIPTION", "")).partition("\n")[0].partition(" - ")[0]
    labels = [label.strip() for label in (kind, *event.categories)]
    special = _special_day(event)
    if special == "ALTERNATE-WORKDAY":
        meaning = Meaning.WORKDAY
    elif (marks_holidays and not special) or any(map(_OBSERVANCE.fullmatch, labels)):
        meaning = Meaning.OBSERVANCE
    else:
        meaning = Meaning.CLOSED
    return meaning, "\n".join(labels)


def _local_start(event: Any, series: Any) -> date:
    """Return an event's start. A moved occurrence may give its series' midnight in UTC."""
    start: date = event.start
    has_time = isinstance(start, datetime) and start.time() != time()
    if has_time and series is not None and "RECURRENCE-ID" in event:
        return _in_zone_of(start, series.start)
    return start


def _length(start: date, end: date) -> int:
    """Return the number of days of an all-day event, and 0 for any other."""
    end = _in_zone_of(end, start)
    if not isinstance(start, datetime):
        return max(1, (_date_of(end) - start).days)  # Some programs end it on its own date.
    # Others write midnight to midnight, or to a minute before.
    if start.time() != time() or not isinstance(end, datetime):
        return 0
    length: timedelta = end.replace(tzinfo=None) - start.replace(tzinfo=None)
    return (length + timedelta(minutes=1)).days


def _list_starts(event: Any, start: date, wanted: range, budget: DateBudget) -> set[date]:
    """Return the days on which an event starts, among some ordinals."""
    first = _date_of(start)
    starts = {first, *(_local_date(added, start) for added in event.rdates)}
    for rule in map(dict, event.rrules):
        ends = (_local_date(until, start).toordinal() + 1 for until in rule.get("UNTIL", ()))
        starts.update(
            expand_rule(rule, first, range(wanted.start, min([wanted.stop, *ends])), budget)
        )
    starts.difference_update(_local_date(excluded, start) for excluded in event.exdates)
    return {day for day in starts if day.toordinal() in wanted}


def _recurs(event: Any) -> bool:
    return "RECURRENCE-ID" not in event and ("RRULE" in event or "RDATE" in event)


def _local_date(value: Any, start: date) -> date:
    """Return the day that a date, time or period means for an event with this start."""
    moment: date = value[0] if isinstance(value, tuple) else value
    if _zone_of(start) or not isinstance(moment, datetime) or moment.tzname() != "UTC":
        return _date_of(_in_zone_of(moment, start))
    # Programs write the local start or end of a day in UTC, without naming the zone.
    if moment.second == 59:
        return (moment + timedelta(seconds=1) + _EASTERN_OFFSET).date() - timedelta(1)
    return (moment + _EASTERN_OFFSET).date()


def _in_zone_of(moment: date, start: date) -> date:
    """Convert a time to the zone of an event's start, if both have a zone."""
    if isinstance(moment, datetime) and moment.tzinfo and (zone := _zone_of(start)):
        return moment.astimezone(zone)
    return moment


def _zone_of(moment: date) -> tzinfo | None:
    return moment.tzinfo if isinstance(moment, datetime) else None


def _date_of(moment: date) -> date:
    return moment.date() if isinstance(moment, datetime) else moment
