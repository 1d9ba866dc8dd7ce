"""Deadlines by which a job must succeed after a skipped, cancelled or stalled run."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from functools import cache
from typing import Any

from sqlalchemy import Connection, bindparam, delete, func
from sqlalchemy.dialects import postgresql, sqlite

from tocsin.domain.alerts.job_deadlines import GRACE, was_replaced_by_newer_run
from tocsin.domain.execution import Execution
from tocsin.domain.instant import Millis
from tocsin.store.sql.ids import sorted_chunks
from tocsin.store.sql.monitoring_tables import job_deadlines

_CLEAR = delete(job_deadlines).where(job_deadlines.c.job_id.in_(bindparam("ids", expanding=True)))
_CLEAR_FAILED = _CLEAR.where(job_deadlines.c.replaced == 0)


def add_skipped_run_deadlines(conn: Connection, executions: Sequence[Execution]) -> None:
    """Give the jobs of skipped or cancelled runs a deadline to succeed, unless they have one."""
    replaced = Counter(one.job_id for one in executions if was_replaced_by_newer_run(one))
    first = {one.job_id: one for one in reversed(executions)}
    rows = [
        _deadline_row(key, one.due, one.finished_at, replaced[key])
        for key, one in sorted(first.items())
    ]
    conn.execute(_upsert_statement(conn.dialect.name), rows)


def add_stalled_run_deadlines(conn: Connection, due: Mapping[str, Millis]) -> None:
    """Give jobs with an overdue, stalled run a deadline to succeed, unless they have one."""
    if due:
        rows = [_deadline_row(job_id, time, None, 0) for job_id, time in sorted(due.items())]
        conn.execute(_upsert_statement(conn.dialect.name), rows)


def clear_deadlines(conn: Connection, job_ids: Collection[str], *, failed: bool = False) -> None:
    """Delete the deadlines by which these jobs had to succeed.

    With ``failed``, a job keeps its deadline if the ``replace`` overlap policy cancelled its runs.
    """
    for part in sorted_chunks(job_ids):
        conn.execute(_CLEAR_FAILED if failed else _CLEAR, {"ids": part})


def _deadline_row(
    job_id: str, due: Millis, ended_at: Millis | None, replaced: int
) -> dict[str, object]:
    return {
        "job_id": job_id,
        "due": due,
        "ended_at": ended_at,
        "replaced": replaced,
        "check_at": (ended_at or due) + GRACE,
    }


@cache
def _upsert_statement(dialect: str) -> Any:
    insert: Any = (sqlite.insert if dialect == "sqlite" else postgresql.insert)(job_deadlines)
    old, new = job_deadlines.c, insert.excluded
    changes = {
        "replaced": old.replaced + new.replaced,
        "check_at": func.coalesce(old.check_at, new.due),
    }
    return insert.on_conflict_do_update(index_elements=[old.job_id], set_=changes)
