"""Row encoding for PostgreSQL's ``COPY``.

``COPY`` parses rows at two thirds of the cost of arrays and inserts them in bulk, but needs two
round trips and has no ``ON CONFLICT``. See https://www.postgresql.org/docs/current/sql-copy.html,
"Text Format".
"""

from collections.abc import Sequence
from typing import Any, Final

from tocsin.store.postgres.arrays import join_with_nul, validate_integers

MIN_COPY_ROWS: Final = 100
"""The row count from which ``COPY`` is faster."""

_ESCAPES: Final = (("\\", "\\\\"), ("\n", "\\n"), ("\r", "\\r"), ("\t", "\\t"))
"""Backslash is escaped first, because the other escapes add backslashes."""


def encode_copy_rows(rows: Sequence[Sequence[Any]]) -> bytes:
    """Encode one or more rows of equal length in ``COPY`` text format.

    Raises ``ValueError`` for unstorable text and ``OverflowError`` for integers beyond 64 bits.
    """
    encoded = map(_encode_column, zip(*rows, strict=True))
    return ("\n".join(map("\t".join, zip(*encoded, strict=True))) + "\n").encode()


def _encode_column(values: tuple[Any, ...]) -> Sequence[str]:
    kinds = set(map(type, values))
    if len(kinds) == 1:
        (kind,) = kinds
        # In a batch of jobs, half of the columns are constant.
        if values.count(values[0]) == len(values):
            return (_encode_field(values[0]),) * len(values)
        if issubclass(kind, str):
            return _escape_texts(values)
        if kind is int:
            validate_integers(values)
            return tuple(map(str, values))
    return tuple(map(_encode_field, values))


def _escape_texts(values: tuple[str, ...]) -> Sequence[str]:
    original = joined = join_with_nul(values)
    for plain, escaped in _ESCAPES:
        if plain in joined:
            joined = joined.replace(plain, escaped)
    return values if joined is original else joined.split("\0")


def _encode_field(value: Any) -> str:
    if value is None:
        return "\\N"
    if value is True:
        return "t"
    if value is False:
        return "f"
    if isinstance(value, int):
        validate_integers((value,))
        return str(value)
    return _escape_texts((value,))[0]
