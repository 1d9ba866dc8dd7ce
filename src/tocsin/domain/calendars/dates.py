"""The dates that users list in a calendar, and files with one such date per line."""

import csv
import re
from contextlib import suppress
from datetime import date
from functools import lru_cache
from typing import NamedTuple

from tocsin.domain.instant import day_to_date
from tocsin.domain.schedule.cron_description import MONTH_NAMES
from tocsin.domain.schedule.cron_field import quote_for_error
from tocsin.domain.schedule.day_parsing import YEARS
from tocsin.domain.schedule.open_days import MAX_CLOSED_RUN, date_to_day

MAX_NAME = 100
"""Characters; a longer name of a day is cut."""

_MONTHS = {
    name[:length].lower(): number
    for number, name in enumerate(MONTH_NAMES, 1)
    for length in (3, 4, None)
}
_YEAR, _DAY, _WORD = r"(?P<year>\d{4})", r"(?P<day>\d\d?)", r"(?P<month>[a-z]{3,9})\.?"
_WEEKDAY = r"(?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*\.?,? )?"
_MIDNIGHT = r"(?:[T ]0?0:00(?::00(?:\.0+)?)?(?:Z|[+-]\d\d:?\d\d)?)?"
_FORMS = [
    re.compile(rf"^{_WEEKDAY}{form}{_MIDNIGHT}(?!\w)", re.IGNORECASE | re.ASCII)
    for form in (
        rf"{_YEAR}[-/.](?P<month>\d\d?)[-/.]{_DAY}",
        rf"{_YEAR}(?P<month>\d\d)(?P<day>\d\d)",
        rf"{_DAY}\.(?P<month>\d\d?)\.{_YEAR}",
        rf"{_DAY}(?:st|nd|rd|th|\.)?[ -]{_WORD}[ -]{_YEAR}",
        rf"{_WORD} {_DAY}(?:st|nd|rd|th)?,? {_YEAR}",
    )
]
_FOUR_DIGITS = re.compile(r"\d{4}")
_ANY_ORDER = re.compile(r"\d\d?[-/]\d\d?[-/]\d{2,4}")
_LOOKS_LIKE_DATE = re.compile(r"\d{1,4}[-/.]\d|\d{5}")
_RANGE = re.compile(r" ?(?:\.\.|to|[-/\u2013]) ?")
_EXAMPLES = "2027-01-04, or 2027-12-24..2027-12-31, with an optional name after it"


class DateRange(NamedTuple):
    """One or more consecutive days, both ends included."""

    first: int
    last: int
    name: str = ""

    @property
    def days(self) -> range:
        """All its days."""
        return range(self.first, self.last + 1)

    def __str__(self) -> str:
        last = "" if self.last == self.first else f"..{day_to_date(self.last).isoformat()}"
        return f"{day_to_date(self.first).isoformat()}{last} {self.name}".rstrip()


def make_date_range(first: int, last: int, name: str) -> DateRange:
    """Build a range with a one-line name; raises ``ValueError`` if it is reversed or too long."""
    if not name.isprintable():
        name = "".join(char if char.isprintable() else " " for char in name)
    found = DateRange(
        first, last, " ".join(name.split()).lstrip(" ,;:.#/-\u2013")[:MAX_NAME].rstrip()
    )
    if not 1 <= len(found.days) <= MAX_CLOSED_RUN:
        raise ValueError(
            f"{quote_for_error(str(found))} must end after it begins, "
            f"and within {MAX_CLOSED_RUN} days"
        )
    if _read_date(found.name.removeprefix("to ")):  # It would read back as the end of a range.
        return found._replace(name=f"({found.name[: MAX_NAME - 2]})")
    return found


def remove_days(dates: DateRange, removed: DateRange) -> list[DateRange]:
    """Return the parts of a range before and after another."""
    before = dates._replace(last=min(dates.last, removed.first - 1))
    after = dates._replace(first=max(dates.first, removed.last + 1))
    return [part for part in (before, after) if part.days]


@lru_cache(maxsize=8_192)  # One request decodes its calendar several times.
def parse_date_range(text: str) -> DateRange:
    """Parse a date or a range, and the name after it; raises ``ValueError`` if it is invalid."""
    text = " ".join(text.split())
    if (start := _read_date(text)) is None:
        raise ValueError(_explain(text))
    first, rest = last, _ = start
    if separator := _RANGE.match(rest):
        if end := _read_date(after := rest[separator.end() :]):
            last, rest = end
        elif after[:1].isdigit() and (".." in separator[0] or _LOOKS_LIKE_DATE.match(after)):
            raise ValueError(_explain(after))
    if _read_date(rest.lstrip(" ,;")):
        raise ValueError(
            f"{quote_for_error(text)} has two dates; list each by itself, or join them with .."
        )
    return make_date_range(first, last, rest)


def parse_date_list(text: str) -> list[DateRange]:
    """Parse lines that each hold a date or a range, alone or in any column of a table.

    Lines without a date are titles or headers if they come first, and errors otherwise.
    """
    found: list[DateRange] = []
    for number, line in enumerate(text.splitlines(), 1):
        try:
            cells = _split_cells(line.lstrip("\ufeff"))
            if not cells or cells[0].startswith("#"):
                continue
            dated = [cell for cell in cells if _resembles_date(cell)]
            if dated or found:
                names = [cell for cell in cells if cell not in dated[:1] and not cell.isdigit()]
                found.append(_read_row(dated or cells[:1], names))
        except (ValueError, csv.Error) as error:
            raise ValueError(f"line {number}: {error}") from None
    if not found:
        raise ValueError(f"is neither iCalendar text nor has lines such as {_EXAMPLES}")
    return found


def _resembles_date(cell: str) -> bool:
    """Whether a cell may be meant as a date, so that a typo is not taken for a title."""
    return any(form.match(cell) for form in (*_FORMS, _LOOKS_LIKE_DATE))


def _split_cells(line: str) -> list[str]:
    delimiter = next((separator for separator in "\t;|" if separator in line), ",")
    if delimiter == "," and _read_date(line) and not _read_date(line.partition(",")[0]):
        return [" ".join(line.split())]  # The comma belongs to "January 4, 2027".
    (cells,) = csv.reader([line or " "], delimiter=delimiter, skipinitialspace=True)
    return [" ".join(cell.split()) for cell in cells if cell.strip()]


def _read_row(dated: list[str], names: list[str]) -> DateRange:
    if len(dated) > 1:
        raise ValueError(
            "has several dates; write one per line, or a range as 2027-12-24..2027-12-31"
        )
    first, last, name = parse_date_range(dated[0])
    return make_date_range(first, last, ", ".join(filter(None, [name, *names])))


def _read_date(text: str) -> tuple[int, str] | None:
    """Return the day with which a text begins, and the rest of the text."""
    for form in _FORMS if _FOUR_DIGITS.search(text) else ():  # Most texts are names.
        if match := form.match(text):
            month = _MONTHS.get(match["month"].lower(), match["month"])
            with suppress(ValueError):
                found = date(int(match["year"]), int(month), int(match["day"]))
                if found.year in YEARS:
                    return date_to_day(found), text[match.end() :]
    return None


def _explain(text: str) -> str:
    if _ANY_ORDER.match(text):
        return (
            f"{quote_for_error(text)} may have the day or the month first; "
            "write dates as YEAR-MONTH-DAY, such as 2027-01-04"
        )
    return (
        f"{quote_for_error(text)} does not begin with a date in the years {YEARS[0]} to "
        f"{YEARS[-1]}; write {_EXAMPLES}"
    )
