"""Limits on the nesting of JSON values, which recursive code and the encoder need."""

from typing import Final

from tocsin.domain.errors import InvalidInput

MAX_DEPTH: Final = 64


def require_depth(value: object, limit: int, field: str) -> None:
    """Raise ``InvalidInput`` if a JSON value is nested more than ``limit`` levels deep."""
    if nesting_depth(value, limit) > limit:
        raise InvalidInput.of(field, f"must be nested at most {limit} levels deep", "too_deep")


def nesting_depth(value: object, limit: int) -> int:
    """Return the nesting depth of a JSON value; counting stops once it exceeds ``limit``."""
    if isinstance(value, dict):
        inner = value.values()
    elif isinstance(value, list):
        inner = value  # type: ignore[assignment]  # both are iterables of Json
    else:
        return 0
    if limit <= 0:
        return 1
    deepest = 0
    for item in inner:
        if isinstance(item, (dict, list)):
            deepest = max(deepest, nesting_depth(item, limit - 1))
    return deepest + 1
