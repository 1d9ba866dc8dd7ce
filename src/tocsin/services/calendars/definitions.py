"""Validation of calendar definitions."""

from calendar import day_name
from collections.abc import Iterator, Sequence
from dataclasses import replace

from tocsin.domain.calendars.dates import DateRange, parse_date_list, parse_date_range
from tocsin.domain.calendars.imports import ImportedDates, ImportEntry, select_entries
from tocsin.domain.calendars.model import WEEKDAYS, YEARS_AHEAD, YEARS_BACK, Calendar, format_day
from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.instant import DAY, Millis, day_to_date
from tocsin.domain.schedule.day_parsing import parse_date
from tocsin.domain.schedule.open_days import MAX_CLOSED_RUN, OpenDays
from tocsin.services.calendars.icalendar_files import is_icalendar, parse_icalendar
from tocsin.services.calendars.libraries import load_holidays, require_library
from tocsin.services.calendars.schemas import MAX_DATES, READ_ONLY, CalendarIn
from tocsin.services.common.validation import MAX_PROBLEMS, add_problem, validate_input

_WEEKDAY_NUMBERS = {
    name.lower(): number for names in (WEEKDAYS, day_name) for number, name in enumerate(names)
}


def read_calendar(data: object, *, now: Millis, previous: Calendar | None = None) -> Calendar:
    """Validate a calendar definition; raises ``InvalidInput`` with all problems."""
    return read_calendar_and_import(data, now=now, previous=previous)[0]


def read_calendar_and_import(
    data: object, *, now: Millis, previous: Calendar | None = None
) -> tuple[Calendar, ImportedDates]:
    """Like ``read_calendar``, and also return what ``import_text`` contributed.

    The holidays of ``previous`` are kept if it has the same country or market, so that saving
    does not depend on a node's version of the library. Otherwise this may take a second.
    """
    fields = validate_input(CalendarIn, data, READ_ONLY)
    problems: list[FieldProblem] = []
    this_year = day_to_date(now // DAY).year
    years = range(this_year - YEARS_BACK, this_year + YEARS_AHEAD + 1)
    closed = set(_read_dates("closed", fields.get("closed"), problems))
    imported = _read_import(fields, years, problems)
    calendar = Calendar(
        description=fields.get("description") or "",
        country=fields.get("country"),
        region=fields.get("region"),
        market=fields.get("market"),
        weekend=_read_weekend(fields.get("weekend"), problems),
        closed=tuple(sorted(closed.union(imported.closed))),
        open=tuple(sorted({*_read_dates("open", fields.get("open"), problems), *imported.open})),
        until=_read_until(fields.get("until"), problems),
    )
    if calendar.country and calendar.market:
        add_problem(problems, "market", "excludes country: their holidays differ", "conflict")
    if calendar.region and not calendar.country:
        add_problem(problems, "region", "needs a country", "conflict")
    if (
        count := sum(len(date_range.days) for date_range in calendar.closed + calendar.open)
    ) > MAX_DATES:
        message = f"lists {count:,} days together with `open`; at most {MAX_DATES:,} are accepted"
        add_problem(problems, "closed", message, "too_long")
    if problems:
        raise InvalidInput(problems[:MAX_PROBLEMS])
    if any(calendar.source):
        kept = previous.holidays if previous and previous.source == calendar.source else None
        calendar = replace(calendar, holidays=kept or load_holidays(calendar, years, this_year))
    _require_open_days(calendar.open_days)
    return calendar, imported


def _read_dates(
    field: str, texts: Sequence[str] | None, problems: list[FieldProblem]
) -> Iterator[DateRange]:
    for index, text in enumerate(texts or ()):
        try:
            yield parse_date_range(text)
        except ValueError as error:
            add_problem(problems, f"{field}.{index}", str(error))


def _read_import(fields: CalendarIn, years: range, problems: list[FieldProblem]) -> ImportedDates:
    only, excluded = fields.get("import_only") or (), fields.get("import_except") or ()
    filter_field = "import_only" if only else "import_except" if excluded else None
    if (text := fields.get("import_text")) is None:
        if filter_field:
            add_problem(problems, filter_field, "needs a file to import", "conflict")
        return ImportedDates()
    if is_icalendar(text):
        require_library("import_text", "icalendar")
    try:
        if is_icalendar(text):
            entries = parse_icalendar(text, years)
        else:
            entries = list(map(ImportEntry, parse_date_list(text)))
    except ValueError as error:
        add_problem(problems, "import_text", str(error))
        return ImportedDates()
    imported = select_entries(entries, only, excluded)
    if not (imported.closed or imported.open):
        names = ", ".join(imported.left_out[:3])
        cause = "leaves nothing to import" if filter_field else "has only observances"
        message = f"{cause}; select entries by a part of their name, such as: {names}"
        add_problem(problems, filter_field or "import_text", message)
    return imported


def _read_weekend(
    names: Sequence[str] | None, problems: list[FieldProblem]
) -> frozenset[int] | None:
    if names is None:
        return None
    weekend = set()
    for index, name in enumerate(names):
        if (number := _WEEKDAY_NUMBERS.get(name.strip().lower())) is None:
            message = f"must be one of {', '.join(WEEKDAYS)}"
            add_problem(problems, f"weekend.{index}", message, "not_one_of")
        else:
            weekend.add(number)
    if len(weekend) == len(WEEKDAYS):
        message = "must leave a day open, or jobs would stop when the listed dates end"
        add_problem(problems, "weekend", message, "out_of_range")
    return frozenset(weekend)


def _read_until(text: str | None, problems: list[FieldProblem]) -> int | None:
    try:
        return None if text is None else parse_date(text)
    except ValueError as error:
        add_problem(problems, "until", str(error))
        return None


def _require_open_days(days: OpenDays) -> None:
    reached = 0
    for day in sorted(days.exceptions):
        if day >= reached and not days.is_open(day):
            first, reached = days.closed_run(day, -1).stop + 1, days.closed_run(day, 1).stop
            if reached - first > MAX_CLOSED_RUN:
                message = (
                    f"has no business day from {format_day(first)} to {format_day(reached - 1)}; "
                    f"at most {MAX_CLOSED_RUN} days in a row can be closed. Pause the jobs instead"
                )
                raise InvalidInput.of("closed", message, "out_of_range")
