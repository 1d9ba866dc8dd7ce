"""Loading of claimed executions and their jobs."""

from collections.abc import Sequence

from sqlalchemy import Connection, Text, cast, select, text

from tocsin.domain.jobs.model import Job
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.rows import EXECUTION_WIDTH, Row
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.executions.tables import CLAIMED, executions
from tocsin.store.sql.jobs.tables import jobs

_SORTED = cast(executions.c.id, Text)
"""The cast forces a sort instead of a full primary key scan."""


def load_claimed_rows(
    conn: Connection,
    incarnation: str,
    limit: int | None = None,
    ids: Sequence[str] | None = None,
    *,
    lock: bool = False,
) -> list[Row]:
    """Return the execution rows that a node has claimed, in id order, with the job version last."""
    query = (
        select(executions, jobs.c.version)
        .select_from(executions.outerjoin(jobs, jobs.c.id == executions.c.job_id))
        .where(text(CLAIMED), executions.c.owner == incarnation)
        .order_by(_SORTED)
        .limit(limit)
    )
    if lock:
        query = query.with_for_update(of=executions, skip_locked=True)
    if ids is not None:
        query = query.where(executions.c.id.in_(ids))
    return [tuple(row) for row in conn.execute(query)]


def load_jobs_for_rows(
    conn: Connection, statements: Statements, cache: JobCache, rows: Sequence[Row]
) -> dict[str, Job]:
    """Load the jobs of claimed execution rows, omitting unreadable jobs."""
    versions = {row[1]: row[EXECUTION_WIDTH] for row in rows if row[EXECUTION_WIDTH] is not None}
    return cache.load(conn, statements, list(versions.items()))
