"""The fields ``expect`` and ``usual`` of a job or monitor, and the check of a run's bounds."""

import re
from collections.abc import Iterable, Mapping
from functools import lru_cache
from operator import ge, gt, le, lt
from typing import Any, NamedTuple

from tocsin.domain.duration import parse_duration
from tocsin.domain.instant import SECOND
from tocsin.domain.numbers.scanner import NAME, Reading, Readings, read_numbers
from tocsin.domain.numbers.wording import DURATION, describe_unreadable, format_number
from tocsin.domain.value import Value

MAX_NAMES = 5
"""How many numbers one job or monitor may read from its output. Each is a search of its own."""

NUMBERS = "numbers"
"""The entry of an attempt's ``details`` that holds its readings."""

_BOUND = re.compile(rf" *({NAME}) *([<>]=?) *([^\s=]+) *")
_LIMIT = re.compile(r"-?[0-9]{1,18}(\.[0-9]{1,18})?")
_OPERATORS = {
    ">=": (ge, "at least"),
    "<=": (le, "at most"),
    ">": (gt, "more than"),
    "<": (lt, "less than"),
}


class Bound(NamedTuple):
    """The lowest or highest value that a number may have."""

    name: str
    operator: str
    limit: float

    @property
    def is_minimum(self) -> bool:
        """Whether it is a lower bound."""
        return self.operator.startswith(">")

    def check(self, reading: Reading) -> str | None:
        """Return why a reading breaks the bound, or ``None``."""
        name, limit = self.name, self.limit
        if not isinstance(reading, int | float):
            return describe_unreadable(name, reading)
        is_met, words = _OPERATORS[self.operator]
        if is_met(reading, limit):
            return None
        expected = f"{words} {format_number(name, limit)}"
        return f"{name} is {format_number(name, reading)}, expected {expected}"


@lru_cache(maxsize=4_096)
def parse_bound(text: str) -> Bound:
    """Parse an entry of ``expect``; raises ``ValueError`` with an example if it is invalid."""
    if (parts := _BOUND.fullmatch(text)) is None:
        raise ValueError(
            "must be a name, one of >= <= > <, and a number, such as 'bytes>=1000000' or "
            "'rejected<=0'; a shell needs the quotes"
        )
    name, operator, limit = parts.groups()
    if name == DURATION:
        try:
            return Bound(name, operator, parse_duration(limit) / SECOND)
        except ValueError:
            raise ValueError(f"must end in a duration, such as 'duration{operator}10m'") from None
    if not _LIMIT.fullmatch(limit):
        example = f"'{name}{operator}1000000'"
        raise ValueError(f"must end in a number without separators or units, such as {example}")
    return Bound(name, operator, float(limit))


class NumberRules(Value, frozen=True, kw_only=True):
    """The numbers that a job or monitor checks."""

    expect: tuple[str, ...] = ()
    usual: tuple[str, ...] = ()

    @property
    def bounds(self) -> list[Bound]:
        """The parsed entries of ``expect``."""
        return list(map(parse_bound, self.expect))

    @property
    def names(self) -> list[str]:
        """The names in ``expect`` and ``usual``, each once."""
        return list(dict.fromkeys([*(bound.name for bound in self.bounds), *self.usual]))

    @property
    def scanned(self) -> list[str]:
        """The names that are searched in the output."""
        return [name for name in self.names if name != DURATION]

    def read(self, text: bytes, duration_ms: float | None) -> Readings:
        """Return a reading for each name, from a run's whole output and its duration."""
        return self.complete(read_numbers(self.scanned, text), duration_ms)

    def complete(self, found: Readings, duration_ms: float | None) -> Readings:
        """Return a reading for each name, given those that were ``found`` in the output."""
        seconds = None if duration_ms is None else round(duration_ms / SECOND, 3)
        last = {name: seconds if name == DURATION else found.last.get(name) for name in self.names}
        return Readings(last, found.earlier)

    def find_error(self, readings: Readings, note: str = "") -> str | None:
        """Return why readings fail the run, or ``None``. ``note`` may explain a missing number."""
        errors = dict.fromkeys(
            next(filter(None, map(bound.check, readings.list_values(bound.name))), None)
            for bound in self.bounds
        )
        error = "; ".join(filter(None, errors))
        names = {bound.name for bound in self.bounds} - {DURATION}
        is_missing = any(readings.last.get(name) is None for name in names)
        return f"{error} ({note})" if note and is_missing else error or None


def find_rules(expect: tuple[str, ...], usual: tuple[str, ...]) -> NumberRules | None:
    """Return the rules of a definition's fields; ``None`` if it checks no number."""
    return NumberRules(expect=expect, usual=usual) if expect or usual else None


def combine_readings(all_details: Iterable[Mapping[str, Any] | None]) -> dict[str, Any] | None:
    """Return the details of a run on several hosts: each number's lowest value, if all have one."""
    hosts = [details[NUMBERS] for details in all_details if details and NUMBERS in details]
    if not hosts:
        return None

    def combine(name: str) -> Reading:
        values: list[Any] = [readings.get(name) for readings in hosts]
        unreadable = [value for value in values if not isinstance(value, int | float)]
        found: Reading = unreadable[0] if unreadable else (max if name == DURATION else min)(values)
        return found

    return {NUMBERS: {name: combine(name) for name in hosts[0]}}
