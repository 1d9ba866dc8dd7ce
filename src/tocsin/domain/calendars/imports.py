"""Which entries of an imported file close or open days."""

from collections.abc import Iterable, Sequence
from enum import Enum, auto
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

    def matches(self, texts: Sequence[str]) -> bool:
        """Whether its name or labels contain one of the texts, in any case."""
        searched = f"{self.dates.name}\n{self.labels}".casefold()
        return any(text.casefold() in searched for text in texts)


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
    closed, opened, left_out = [], [], []
    for entry in entries:
        selected = entry.matches(only) if only else entry.meaning is not Meaning.OBSERVANCE
        if not selected or entry.matches(excluded):
            left_out.append(entry.dates.name or str(entry.dates))
        elif entry.meaning is Meaning.WORKDAY:
            opened.append(entry.dates)
        else:
            closed.append(entry.dates)
    return ImportedDates(closed, opened, list(dict.fromkeys(left_out)))
