"""A list of ids as one parameter, for statements that run for every batch of executions.

``in_`` writes a placeholder per id. SQLAlchemy, the driver and the database then parse a new
statement for each batch, which costs far more than the lookups.
"""

from collections.abc import Sequence
from typing import override

import orjson
from sqlalchemy import ColumnElement, Dialect, Text, TypeDecorator, bindparam
from sqlalchemy.sql.functions import FunctionElement


def in_ids(column: ColumnElement[str]) -> ColumnElement[bool]:
    """Build the condition that a column's id is in the list given as the parameter ``ids``."""
    return InIdList(column, bindparam("ids", type_=_IdList()))


class _IdList(TypeDecorator[Sequence[str]]):
    impl = Text
    cache_ok = True

    @override
    def process_bind_param(self, value: Sequence[str] | None, dialect: Dialect) -> str:
        return orjson.dumps(value).decode()[1:-1]


class InIdList(FunctionElement[bool]):
    """A column and a text of quoted, comma-separated ids; each dialect compiles the condition."""

    inherit_cache = True
