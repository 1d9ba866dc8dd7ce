"""The closed days in an iCalendar file (RFC 5545): the days of its all-day events."""

import re
from collections.abc import Iterator
from datetime import date, datetime, time, timedelta
from itertools import islice
from typing import Any

from tocsin.domain.calendars.dates import make_date_range
from tocsin.domain.calendars.imports import ImportEntry, Meaning
from tocsin.domain.schedule.open_days import date_to_day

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
_DAILY_PARTS = frozenset(
    {"FREQ", "UNTIL", "COUNT", "INTERVAL", "WKST"}
    | {"BYDAY", "BYMONTHDAY", "BYYEARDAY", "BYWEEKNO", "BYMONTH", "BYSETPOS"}
)
_EASTERN_OFFSET = timedelta(hours=13, minutes=45)
"""Brings midnight in the zones from Hawaii to New Zealand, given in UTC, to its own date."""

_CYCLE = 400
"""The years after which dates fall on the same weekdays again."""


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
    if len(events) > MAX_EVENTS or sum("RRULE" in event for event in events) > MAX_RULES:
        raise ValueError(f"may have {MAX_EVENTS:,} events, of which {MAX_RULES} may recur")
    found = list(islice(_list_occurrences(events, years), MAX_EVENTS + 1))
    if len(found) > MAX_EVENTS:
        raise ValueError(f"has more than {MAX_EVENTS:,} dates; for weekly closures, use `weekend`")
    if not found:
        raise ValueError(
            f"has no all-day event in the years {years[0]} to {years[-1]}; "
            "an event with a time of day closes no day"
        )
    return found


def _tidy(text: str) -> str:
    """Unfold the lines, and remove trailing spaces, empty rules and the time zones of dates."""
    unfolded = re.sub(r"\r?\n[ \t]", "", text.lstrip("\ufeff \t\r\n"))
    stripped = "\n".join(line.rstrip() for line in unfolded.split("\n"))
    return _ZONE_OF_DATE.sub("", _EMPTY_RULE.sub("", stripped))


def _list_occurrences(events: list[Any], years: range) -> Iterator[ImportEntry]:
    marks_holidays = any(_special_day(event) == "WORK-HOLIDAY" for event in events)
    for event in events:
        name = str(event.get("SUMMARY", ""))
        try:
            if str(event.get("STATUS", "")).upper() == "CANCELLED" or not (days := _length(event)):
                continue
            meaning, labels = _classify(event, marks_holidays=marks_holidays)
            for start in sorted(_list_starts(event, years) - _replaced_starts(event, events)):
                if start.year <= years[-1] and (start + timedelta(days - 1)).year >= years[0]:
                    first = date_to_day(start)
                    dates = make_date_range(first, first + days - 1, name)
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


def _length(event: Any) -> int:
    """Return the number of days of an all-day event, and 0 for any other."""
    start: date = event.start
    end: date = event.end
    if not isinstance(start, datetime):
        return max(1, (_date_of(end) - start).days)  # Some programs end it on its own date.
    # Others write midnight to midnight, or to a minute before.
    if start.time() != time() or not isinstance(end, datetime):
        return 0
    length: timedelta = end.replace(tzinfo=None) - start.replace(tzinfo=None)
    return (length + timedelta(minutes=1)).days


def _date_of(value: Any) -> date:
    value = value[0] if isinstance(value, tuple) else value
    found: date = value.date() if isinstance(value, datetime) else value
    return found


def _list_starts(event: Any, years: range) -> set[date]:
    first = _date_of(event.start)
    starts = {first, *map(_date_of, event.rdates)}
    for rule in event.rrules:
        starts.update(_expand_rule(dict(rule), event.start, date(years[-1], 12, 31)))
    return starts.difference(map(_date_of, event.exdates))


def _replaced_starts(event: Any, events: list[Any]) -> set[date]:
    """Return the occurrences of a recurring event that other events move or cancel."""
    if "RECURRENCE-ID" in event or ("RRULE" not in event and "RDATE" not in event):
        return set()
    return {
        _date_of(other["RECURRENCE-ID"].dt)
        for other in events
        if "RECURRENCE-ID" in other and other.get("UID") == event.get("UID")
    }


def _last_date(until: date, start: date) -> date:
    """Return the last local date on which a rule may start an event."""
    if not isinstance(until, datetime) or until.tzinfo is None:
        return _date_of(until)
    if isinstance(start, datetime) and start.tzinfo is not None:
        return until.astimezone(start.tzinfo).date()
    # Programs write the local start or end of the last day in UTC, without naming the zone.
    if until.second == 59:
        return (until + timedelta(seconds=1) + _EASTERN_OFFSET).date() - timedelta(1)
    return (until + _EASTERN_OFFSET).date()


def _expand_rule(rule: dict[str, Any], event_start: date, last: date) -> Iterator[date]:
    from dateutil.rrule import rrulestr  # type: ignore[import-untyped]

    if "FREQ" not in rule:
        raise ValueError("its RRULE needs a frequency, as in RRULE:FREQ=YEARLY")
    first, frequency = _date_of(event_start), str(rule["FREQ"][0]).upper()
    if frequency not in {"YEARLY", "MONTHLY", "WEEKLY", "DAILY"} or rule.keys() - _DAILY_PARTS:
        raise ValueError("its RRULE must repeat whole days of the Gregorian calendar")
    if int(rule.get("INTERVAL", [1])[0]) < 1:
        raise ValueError("its INTERVAL must be at least 1")
    last = min([last, *(_last_date(until, event_start) for until in rule.pop("UNTIL", ()))])
    # dateutil searches up to the year 9999 if no further date matches, so start near that year.
    shift = (date.max.year - last.year) // _CYCLE * _CYCLE
    text = ";".join(f"{name}={','.join(map(str, values))}" for name, values in rule.items())
    if first > last:
        return
    found = None
    start = datetime.combine(first.replace(year=first.year + shift), time())
    for found in rrulestr(text, dtstart=start):
        if (day := found.date().replace(year=found.year - shift)) > last:
            return
        yield day
    if found is None:
        raise ValueError("its RRULE matches no date")
