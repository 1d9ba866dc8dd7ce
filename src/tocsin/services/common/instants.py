"""Validation of instant fields."""

from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.instant import Millis, parse_instant
from tocsin.services.common.validation import add_problem


def read_instant(value: object, field: str, problems: list[FieldProblem]) -> Millis | None:
    """Parse an RFC 3339 timestamp; if invalid, append to ``problems`` and return ``None``."""
    try:
        if not isinstance(value, str):
            raise ValueError("must be a string such as 2026-12-24T18:00:00Z")  # noqa: TRY004
        return parse_instant(value)
    except ValueError as error:
        add_problem(problems, field, str(error))
        return None


def require_instant(value: object, field: str) -> Millis:
    """Parse an RFC 3339 timestamp; raises ``InvalidInput`` if it is invalid."""
    problems: list[FieldProblem] = []
    found = read_instant(value, field, problems)
    if found is None:
        raise InvalidInput(problems)
    return found
