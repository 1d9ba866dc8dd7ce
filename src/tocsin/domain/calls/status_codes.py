"""Patterns that match HTTP status codes, such as ``2xx``, ``404`` and ``500-504``."""

import re
from collections.abc import Iterable
from functools import lru_cache

_TOKEN = re.compile(
    r"(?P<family>[1-5])xx|(?P<low>[1-5]\d\d)(?:-(?P<high>[1-5]\d\d))?", re.IGNORECASE
)


class StatusCodeSet:
    """A set of HTTP status codes, given as tokens such as ``2xx``, ``404`` or ``500-504``.

    Raises ``ValueError`` for an invalid token. Equality and hash are based on the tokens.
    """

    __slots__ = ("_codes", "tokens")

    def __init__(self, tokens: Iterable[str]) -> None:
        self.tokens = tuple(tokens)
        self._codes = _expand_tokens(self.tokens)

    def __contains__(self, status: object) -> bool:
        return status in self._codes

    def __eq__(self, other: object) -> bool:
        return isinstance(other, StatusCodeSet) and self.tokens == other.tokens

    def __hash__(self) -> int:
        return hash(self.tokens)

    def __repr__(self) -> str:
        return f"StatusCodeSet({list(self.tokens)!r})"


@lru_cache(maxsize=1_024)  # Millions of jobs share a handful of rules.
def _expand_tokens(tokens: tuple[str, ...]) -> frozenset[int]:
    return frozenset(code for token in tokens for code in _expand_token(token))


def _expand_token(token: str) -> range:
    match = _TOKEN.fullmatch(token)
    if match is None:
        raise ValueError(
            f"{token!r} is an invalid status rule; use a family (2xx), a code (404) or a range "
            "(500-504)"
        )
    if match["family"]:
        low = int(match["family"]) * 100
        return range(low, low + 100)
    low = int(match["low"])
    high = int(match["high"] or low)
    if high < low:
        raise ValueError(f"{token!r} runs backwards; write the lower code first")
    return range(low, high + 1)
