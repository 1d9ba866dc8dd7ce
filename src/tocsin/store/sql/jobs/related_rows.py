"""Which of many jobs have rows in another table. Most have none, and so need no query each."""

from collections.abc import Iterable
from functools import cache
from typing import Any

from sqlalchemy import (
    Column,
    ColumnElement,
    Connection,
    Select,
    TextClause,
    literal_column,
    select,
    text,
)

from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.dependencies.tables import failure_handlers, job_parents
from tocsin.store.sql.executions.tables import LIVE, executions
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.periods.tables import undone_periods


def has_row(
    column: ColumnElement[str],
    *conditions: ColumnElement[bool] | TextClause,
    equal_to: Column[str] = jobs.c.id,
) -> ColumnElement[bool]:
    """Build the condition that an indexed column has a job's id in some row.

    With ``EXISTS``, PostgreSQL may read the whole table instead of searching it for each job.
    """
    first = select(column).where(column == equal_to, *conditions).limit(literal_column("1"))
    return first.correlate(equal_to.table).scalar_subquery().is_not(None)


HAS_UNFINISHED_RUNS = has_row(executions.c.job_id, text(LIVE))
HAS_ENTRIES = has_row(undone_periods.c.job_id)
HAS_CHILDREN = has_row(job_parents.c.parent_id)
IS_HANDLER = has_row(
    failure_handlers.c.handler_name,
    failure_handlers.c.namespace == jobs.c.namespace,
    equal_to=jobs.c.name,
)


def find_jobs_with(
    conn: Connection, condition: ColumnElement[bool], ids: Iterable[str]
) -> set[str]:
    """Return those of the ids whose job meets a condition, which must be a module's constant."""
    query = _select_ids(condition)
    return {key for part in sorted_chunks(ids) for key in conn.scalars(query, {"ids": part})}


@cache
def _select_ids(condition: ColumnElement[bool]) -> Select[Any]:
    return select(jobs.c.id).where(in_ids(jobs.c.id), condition)
