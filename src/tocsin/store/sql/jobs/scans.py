"""Finding the first jobs that match a filter, in the order of an index.

A scan follows that index until it has examined more rows than the filter has candidates, and then
sorts these instead. So its cost follows the cheaper way, and neither finished nor deleted jobs
slow down a list of others.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, TypeAlias

from sqlalchemy import (
    Column,
    ColumnElement,
    Connection,
    Select,
    and_,
    case,
    select,
    tuple_,
    union_all,
)

from tocsin.store.sql.jobs.filters import Candidates, JobFilter
from tocsin.store.sql.jobs.tables import jobs

MIN_STEP = 50
"""Rows in the first step of a scan at least. Each further step is four times as long."""

Position: TypeAlias = tuple[Any, ...]
"""A job's values of ``JobOrder.columns``."""

_BY_ID = "INDEXED BY sqlite_autoindex_jobs_1"


def merge_ids(parts: Sequence[Select[Any]]) -> ColumnElement[Any]:
    """Return the column of a subquery that has each id of these queries once."""
    ids = union_all(*(select(part.subquery()) for part in parts)).subquery()
    return select(ids).distinct().subquery("candidates").c[0]


def select_if_matching(value: Any, job_id: Any, *conditions: Any) -> Select[Any]:
    """Select a value if a job meets the conditions, and otherwise null."""
    # With these in WHERE, PostgreSQL may scan a namespace that it takes for empty, for each id.
    job = select(case((and_(*conditions), value))).where(jobs.c.id == job_id)
    return job.with_hint(jobs, _BY_ID, "sqlite")


@dataclass(frozen=True, kw_only=True)
class JobOrder:
    """An index of jobs, or of a table with at most one row for each."""

    columns: Sequence[Column[Any]]
    """The sort key, if there is one, and the job's id."""
    index: str | None
    """Its name in SQLite, which has no statistics and so needs hints."""
    conditions: Sequence[Any] = ()
    """What selects the part of the index."""
    is_unique: bool = False
    """Whether the key is unique, and the index has no id."""


@dataclass(frozen=True, kw_only=True)
class JobScan:
    """The jobs of one index that match a filter."""

    order: JobOrder
    filter: JobFilter
    descending: bool

    def find(self, conn: Connection, after: Position, limit: int) -> list[Position]:
        """Return the first matches after a position, which is empty at the start."""
        found: list[Position] = []
        step = max(2 * limit, MIN_STEP)
        indexed = self._select_indexed()
        while len(found) < limit:
            rest = indexed.where(*self._beyond(after[: len(indexed.selected_columns)]))
            end = tuple(conn.execute(rest.offset(step - 1).limit(1)).first() or ())
            matches = self._select_matches(indexed, after, end)
            found += map(tuple, conn.execute(matches.limit(limit - len(found))))
            if len(found) == limit or not end:
                break
            for candidates in self.filter.candidates:
                if candidates.are_at_most(conn, step):
                    return found + self._sort(conn, candidates, end, limit - len(found))
            after, step = end, 4 * step
        return found

    def _select_indexed(self) -> Select[Any]:
        order = self.order
        columns = order.columns[:1] if order.is_unique else order.columns
        found = select(*columns).where(*order.conditions).order_by(*map(self._direct, columns))
        if order.index is None:
            return found
        return found.with_hint(columns[0].table, f"INDEXED BY {order.index}", "sqlite")

    def _select_matches(self, indexed: Select[Any], after: Position, end: Position) -> Select[Any]:
        job_id, conditions = self.order.columns[-1], self.filter.conditions
        if job_id is not jobs.c.id:
            conditions = [self._select_job(jobs.c.id, job_id).scalar_subquery().is_not(None)]
        within = [*self._beyond(after), *(~condition for condition in self._beyond(end))]
        return indexed.with_only_columns(*self.order.columns).where(*within, *conditions)

    def _sort(
        self, conn: Connection, candidates: Candidates, after: Position, limit: int
    ) -> list[Position]:
        columns = self.order.columns
        job_id = merge_ids(candidates.parts)
        job = self._select_job(columns[0], job_id, *self.order.conditions, *self._beyond(after))
        job = job.where(columns[-1] == job_id)
        key = job.scalar_subquery().label("sort_key")
        first = select(key, job_id).order_by(self._direct(key).nulls_last(), self._direct(job_id))
        rows = conn.execute(first.limit(limit))
        return [tuple(row)[-len(columns) :] for row in rows if row.sort_key is not None]

    def _select_job(self, value: Any, job_id: Any, *conditions: Any) -> Select[Any]:
        """Select a value if a job matches, and otherwise null."""
        return select_if_matching(value, job_id, *conditions, *self.filter.conditions)

    def _beyond(self, position: Position) -> list[Any]:
        if not position:
            return []
        key = tuple_(*self.order.columns[: len(position)])
        return [key < position if self.descending else key > position]

    def _direct(self, column: Any) -> Any:
        return column.desc() if self.descending else column.asc()
