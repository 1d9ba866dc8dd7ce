"""Hints for the query planner of SQLite, which has no statistics."""

from typing import Any

from sqlalchemy.ext.compiler import compiles
from sqlalchemy.sql.compiler import SQLCompiler
from sqlalchemy.sql.functions import FunctionElement


class Likely(FunctionElement[bool]):
    """A condition that most rows meet, so that an index on any other is preferred."""

    inherit_cache = True


@compiles(Likely)
def _compile_likely(element: Likely, compiler: SQLCompiler, **options: Any) -> str:
    condition = compiler.process(element.clauses, **options)
    return f"likely({condition})" if compiler.dialect.name == "sqlite" else condition
