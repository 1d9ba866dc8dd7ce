"""A list of ids as one parameter, for statements that run for every batch of executions.

``in_`` writes a placeholder per id. SQLAlchemy, the driver and the database then parse a new
statement for each batch, which costs far more than the lookups.
"""

from collections.abc import Sequence
from typing import Any

import orjson
from sqlalchemy import ColumnElement, Dialect, Text, TypeDecorator, bindparam
from sqlalchemy.ext.compiler import compiles
from sqlalchemy.sql.compiler import SQLCompiler
from sqlalchemy.sql.functions import FunctionElement
from typing_extensions import override


def in_ids(column: ColumnElement[str]) -> ColumnElement[bool]:
    """Build the condition that a column's id is in the list given as the parameter ``ids``."""
    return _InList(column, bindparam("ids", type_=_IdList()))


class _IdList(TypeDecorator[Sequence[str]]):
    impl = Text
    cache_ok = True

    @override
    def process_bind_param(self, value: Sequence[str] | None, dialect: Dialect) -> str:
        array = orjson.dumps(value).decode()
        return f"{{{array[1:-1]}}}" if dialect.name == "postgresql" else array


class _InList(FunctionElement[bool]):
    inherit_cache = True


@compiles(_InList)
def _compile_in_list(element: _InList, compiler: SQLCompiler, **options: Any) -> str:
    column, ids = (compiler.process(one, **options) for one in element.clauses)
    if compiler.dialect.name == "postgresql":
        # The subquery parses the array once, not for each row.
        return f"{column} = ANY ((SELECT CAST({ids} AS uuid[]))::uuid[])"
    return f"{column} IN (SELECT value FROM json_each({ids}))"  # noqa: S608  # compiled names
