"""Conditions on the top-level fields of JSON columns.

A search of the text alone would also match nested objects, such as a job's metadata. Here it only
saves parsing most rows. Values must be ASCII, as names, ids and enumerations are.
"""

from sqlalchemy import ColumnElement, Text, case, func, literal, literal_column, or_
from sqlalchemy.sql.functions import FunctionElement

from tocsin.store.sql.common.rows import dump_json, sanitize_text


class JsonField(FunctionElement[str]):
    """The text of a field, given a column and a key; each dialect compiles the expression."""

    type = Text()
    inherit_cache = True


def json_equals(column: ColumnElement[str], key: str, value: str | bool) -> ColumnElement[bool]:
    """Build the condition that a field has a value. It is false, not null, for a missing field."""
    encoded = dump_json(value)
    expected = sanitize_text(value) if isinstance(value, str) else encoded
    return _field(column, key, encoded) == expected


def json_has_field(column: ColumnElement[str], key: str) -> ColumnElement[bool]:
    """Build the condition that an object has a field that is not null or empty."""
    return _field(column, key, "") != ""


def json_includes(column: ColumnElement[str], key: str, number: int) -> ColumnElement[bool]:
    """Build the condition that an array of integers includes a number."""
    numbers = func.rtrim(func.ltrim(_field(column, key, "["), "["), "]")
    return (literal(",") + func.replace(numbers, " ", "", type_=Text) + ",").contains(f",{number},")


def json_ends_with(column: ColumnElement[str], key: str, value: bool) -> ColumnElement[bool]:
    """Build the condition that an array of objects ends with a field. It is false for null."""
    ends = (f'"{key}":{space}{dump_json(value)}}}]' for space in ("", " "))
    return or_(*(func.coalesce(column, "").endswith(end, autoescape=True) for end in ends))


def _field(column: ColumnElement[str], key: str, start: str) -> ColumnElement[str]:
    """Select a field whose JSON begins with ``start``; for others the text may be empty."""
    # A row with a lone surrogate is written with spaces.
    texts = (column.contains(f'"{key}":{space}{start}', autoescape=True) for space in ("", " "))
    field = JsonField(column, literal_column(f"'{key}'"))
    return func.coalesce(case((or_(*texts), field)), "")
