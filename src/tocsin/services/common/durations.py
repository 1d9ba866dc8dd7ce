"""Validation of duration fields."""

from collections.abc import Mapping
from functools import lru_cache

from tocsin.domain.duration import format_duration, parse_duration
from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.instant import Millis
from tocsin.services.common.validation import add_problem


def read_duration(
    value: object, field: str, low: Millis, high: Millis, problems: list[FieldProblem]
) -> Millis | None:
    """Parse a duration within bounds; if invalid, append to ``problems`` and return ``None``."""
    if not isinstance(value, str | int | float):
        add_problem(
            problems, field, "must be a duration such as 30s, or a number of seconds", "type"
        )
        return None
    try:
        duration = _parse_cached(value)
    except ValueError as error:
        add_problem(problems, field, str(error))
        return None
    if not low <= duration <= high:
        add_problem(
            problems,
            field,
            f"{format_duration(duration)} is out of range; use "
            f"{format_duration(low)} to {format_duration(high)}",
            "out_of_range",
        )
        return None
    return duration


def read_optional_duration(
    fields: Mapping[str, object], path: str, low: Millis, high: Millis, problems: list[FieldProblem]
) -> Millis | None:
    """Parse an optional duration field; return ``None`` if it is missing or invalid."""
    value = fields.get(path.rpartition(".")[2])
    return None if value is None else read_duration(value, path, low, high, problems)


def require_duration(value: object, field: str, low: Millis, high: Millis) -> Millis:
    """Parse a duration; raises ``InvalidInput`` if it is malformed or out of bounds."""
    problems: list[FieldProblem] = []
    duration = read_duration(value, field, low, high, problems)
    if duration is None:
        raise InvalidInput(problems)
    return duration


# `typed` because True == 1 and hashes alike, but is not a duration.
@lru_cache(maxsize=1_024, typed=True)
def _parse_cached(value: str | float) -> Millis:
    return parse_duration(value)
