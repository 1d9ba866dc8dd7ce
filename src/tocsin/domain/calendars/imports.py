"""Which entries of an imported file close or open days."""

from collections.abc import Iterable, Sequence
from enum import Enum, auto
from functools import cache
from typing import NamedTuple

from tocsin.domain.calendars.dates import DateRange


class Meaning(Enum):
    """What a file says about an entry's days."""

    CLOSED = auto()
    WORKDAY = auto()
    OBSERVANCE = auto()
    """A day with a name, on which people work as usual."""


class ImportEntry(NamedTuple):
    """A line of a list, or an occurrence of an event."""

    dates: DateRange
    meaning: Meaning = Meaning.CLOSED
    labels: str = ""
    """Its type and categories, such as ``Federal Holiday``."""


class ImportedDates(NamedTuple):
    """What a file adds to a calendar."""

    closed: Sequence[DateRange] = ()
    open: Sequence[DateRange] = ()
    left_out: Sequence[str] = ()
    """The names of its other entries."""


def select_entries(
    entries: Iterable[ImportEntry], only: Sequence[str], excluded: Sequence[str]
) -> ImportedDates:
    """Filter a file's entries. An observance closes its day only if ``only`` selects it."""

    @cache  # All occurrences of an event have its labels, which may be long.
    def is_selected(name: str, labels: str, meaning: Meaning) -> bool:
        searched = f"{name}\n{labels}".casefold()
        if any(text.casefold() in searched for text in excluded):
            return False
        if only:
            return any(text.casefold() in searched for text in only)
        return meaning is not Meaning.OBSERVANCE

    closed, opened, left_out = [], [], []
    for entry in entries:
        if not is_selected(entry.dates.name, entry.labels, entry.meaning):
            left_out.append(entry.dates.name or str(entry.dates))
        elif entry.meaning is Meaning.WORKDAY:
            opened.append(entry.dates)
        else:
            closed.append(entry.dates)
    return ImportedDates(closed, opened, list(dict.fromkeys(left_out)))
