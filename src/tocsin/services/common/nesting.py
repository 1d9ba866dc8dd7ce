"""Limits on the nesting of JSON values, which recursive code and the encoder need."""

from itertools import chain, compress, repeat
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
    while depth <= limit:
        # Without a Python loop, because a body can have 85,000 members and this is on the node.
        if not any(map(isinstance, level, repeat((list, dict)))):
            break
        depth += 1
        level = list(filter(None, level))
        lists, dicts = (
            compress(level, map(isinstance, level, repeat(kind))) for kind in (list, dict)
        )
        members = chain(lists, map(dict.values, dicts))
        level = list(chain.from_iterable(members))
    return depth
