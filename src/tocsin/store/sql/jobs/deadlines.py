"""The rows that make the sweep check a job: it has lost periods, or a run that may be overdue."""

from collections import Counter
from collections.abc import Collection, Sequence
from functools import cache
from typing import Any

from sqlalchemy import Connection, Row, bindparam, case, delete, func, select, update
from sqlalchemy.dialects import postgresql, sqlite

from tocsin.domain.alerts.detection.job_deadlines import (
    GRACE,
    LostPeriods,
    was_replaced_by_newer_run,
)
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.store.sql.alerts.tables import job_deadlines
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks

_OF_JOBS = in_ids(job_deadlines.c.job_id)
_CLEAR = delete(job_deadlines).where(_OF_JOBS)
_LOCK = select(job_deadlines).where(_OF_JOBS).order_by(job_deadlines.c.job_id).with_for_update()
_UPDATE = update(job_deadlines).where(job_deadlines.c.job_id == bindparam("of"))


def add_lost_periods(conn: Connection, executions: Sequence[Execution]) -> None:
    """Record skipped or cancelled runs, oldest first. A job's first loss sets its deadline."""
    replaced = Counter(
        execution.job_id for execution in executions if was_replaced_by_newer_run(execution)
    )
    first = {execution.job_id: execution for execution in reversed(executions)}
    rows = [
        _row(
            key,
            execution.due,
            (execution.finished_at or execution.due) + GRACE,
            execution.finished_at,
            replaced[key],
        )
        for key, execution in sorted(first.items())
    ]
    if rows:
        conn.execute(_upsert_statement(conn.dialect.name), rows)


def request_checks(conn: Connection, job_ids: Collection[str], at: Millis) -> None:
    """Have the first sweep after ``at`` check these jobs."""
    if job_ids:
        rows = [_row(job_id, at, at) for job_id in sorted(set(job_ids))]
        conn.execute(_upsert_statement(conn.dialect.name), rows)


def lock_deadlines(conn: Connection, job_ids: Collection[str]) -> Sequence[Row[Any]]:
    """Lock and return the rows of those jobs that have one."""
    return [row for part in sorted_chunks(job_ids) for row in conn.execute(_LOCK, {"ids": part})]


def lost_periods(row: Row[Any] | None) -> LostPeriods | None:
    """Return the lost periods that a job's row records, if any."""
    if row is None or row.ended_at is None:
        return None
    return LostPeriods(due=row.due, ended_at=row.ended_at)


def update_deadline(conn: Connection, job_id: str, **values: Millis | None) -> None:
    """Set columns of a job's row."""
    conn.execute(_UPDATE, {"of": job_id, **values})


def clear_deadlines(conn: Connection, job_ids: Collection[str]) -> None:
    """Forget the lost periods and the scheduled checks of these jobs."""
    for part in sorted_chunks(job_ids):
        conn.execute(_CLEAR, {"ids": part})


def _row(
    job_id: str, due: Millis, check_at: Millis, ended_at: Millis | None = None, replaced: int = 0
) -> dict[str, object]:
    return {
        "job_id": job_id,
        "due": due,
        "ended_at": ended_at,
        "replaced": replaced,
        "check_at": check_at,
    }


@cache
def _upsert_statement(dialect: str) -> Any:
    insert: Any = (sqlite.insert if dialect == "sqlite" else postgresql.insert)(job_deadlines)
    old, new = job_deadlines.c, insert.excluded
    changes = {
        "due": case((old.ended_at.is_(None), new.due), else_=old.due),
        "ended_at": func.coalesce(old.ended_at, new.ended_at),
        "replaced": old.replaced + new.replaced,
        "check_at": case(
            (new.replaced > 0, new.due),  # The count may have reached a rule's threshold.
            (old.check_at < new.check_at, old.check_at),
            else_=new.check_at,
        ),
    }
    return insert.on_conflict_do_update(index_elements=[old.job_id], set_=changes)
