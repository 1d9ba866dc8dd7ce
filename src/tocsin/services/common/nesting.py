"""Limits on the nesting of JSON values, which recursive code and the encoder need."""

from typing import Any, Final

from tocsin.domain.errors import InvalidInput

MAX_DEPTH: Final = 64
"""How deep the JSON of a body may be nested."""


def require_depth(value: object, limit: int, field: str) -> None:
    """Raise ``InvalidInput`` if a JSON value is nested more than ``limit`` levels deep."""
    if nesting_depth(value, limit) > limit:
        raise InvalidInput.of(field, f"must be nested at most {limit} levels deep", "too_deep")


def nesting_depth(value: object, limit: int) -> int:
    """Return the nesting depth of a JSON value; counting stops once it exceeds ``limit``."""
    depth = 0
    level: list[Any] = [value]
    while depth <= limit and (level := [item for item in level if isinstance(item, (dict, list))]):
        depth += 1
        level = [
            member
            for item in level
            if item
            for member in (item.values() if isinstance(item, dict) else item)
        ]
    return depth
