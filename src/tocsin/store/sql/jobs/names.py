"""Conditions that find a namespace's jobs by name or id, whatever the planner's statistics say.

PostgreSQL takes a namespace that has grown since its last ``ANALYZE`` for a single row. It then
reads all of it, through any index that begins with the namespace.
"""

from collections.abc import Sequence
from typing import Any, override

from sqlalchemy import Dialect, Text, TypeDecorator, bindparam
from sqlalchemy.sql.functions import FunctionElement

from tocsin.store.sql.common.rows import dump_json, sanitize_text
from tocsin.store.sql.jobs.tables import jobs


class _NameList(TypeDecorator[Sequence[str]]):
    impl = Text
    cache_ok = True

    @override
    def process_bind_param(self, value: Sequence[str] | None, dialect: Dialect) -> str:
        return dump_json([sanitize_text(name) for name in value or ()])


class HasName(FunctionElement[Any]):
    """A namespace and a JSON array of names; each dialect compiles the condition."""

    inherit_cache = True


HAS_NAME = HasName(bindparam("namespace", type_=Text), bindparam("names", type_=_NameList()))
"""The undeleted jobs of the parameter ``namespace`` that have one of the parameter ``names``."""

IN_NAMESPACE = jobs.c.namespace + "" == bindparam("namespace")
"""A check that can use no index, for jobs that are found by their id."""
