"""Deletion of expired history in bounded batches."""

from collections.abc import Mapping, Sequence

from sqlalchemy import Connection, delete, exists, select, text

from tocsin.domain.instant import Millis
from tocsin.store.sql.ids import min_id_at_time, sorted_chunks
from tocsin.store.sql.reliability.labels import archive_job_labels
from tocsin.store.sql.requests import purge_requests
from tocsin.store.sql.rows import parse_stored_tags
from tocsin.store.sql.tables import DELETED, executions, health, job_tags, jobs, tallies, timers


def delete_history(
    conn: Connection, *, before: Millis, limit: int, rows_before: Millis | None = None
) -> int:
    """Delete finished executions fired before an instant, oldest first.

    With ``rows_before``, deletes only executions before that earlier time; the caller drops the
    partitions of the rest. Ids sort by fire time, so a batch's cost is independent of history size.
    """
    old = conn.execute(
        select(executions.c.id, executions.c.job_id)
        .where(
            executions.c.id < min_id_at_time(rows_before or before),
            executions.c.finished_at.is_not(None),
        )
        .order_by(executions.c.id)
        .limit(limit)
    ).all()
    for ids in sorted_chunks(row.id for row in old):
        conn.execute(delete(executions).where(executions.c.id.in_(ids)))
    conn.execute(delete(tallies).where(tallies.c.minute < before))
    purge_requests(conn, before)
    _delete_tombstones(conn, [row.job_id for row in old], limit)
    return len(old)


def _delete_tombstones(conn: Connection, touched: Sequence[str], limit: int) -> None:
    """Purge deleted jobs that have no executions left.

    Checks the jobs in ``touched``, whose history was just trimmed, and also the longest-deleted
    jobs, which may never have had an execution.
    """
    without_history = ~exists().where(executions.c.job_id == jobs.c.id)
    oldest = select(jobs.c.id).where(text(DELETED)).order_by(jobs.c.updated_at, jobs.c.id)
    for ids in sorted_chunks([*conn.scalars(oldest.limit(limit)), *touched]):
        unused = (jobs.c.id.in_(ids), text(DELETED), without_history)
        if rows := conn.execute(select(jobs.c.id, jobs.c.spec).where(*unused)).all():
            _purge_jobs(conn, {row.id: parse_stored_tags(row.spec) or set() for row in rows})


def _purge_jobs(conn: Connection, tags_by_job: Mapping[str, set[str]]) -> None:
    ids = list(tags_by_job)
    archive_job_labels(conn, ids)
    for column in (jobs.c.id, health.c.job_id, timers.c.job_id):
        conn.execute(delete(column.table).where(column.in_(ids)))
    by_tag: dict[str, list[str]] = {}
    for job_id, tags in tags_by_job.items():
        for tag in tags:
            by_tag.setdefault(tag, []).append(job_id)
    for tag, tagged in by_tag.items():
        conn.execute(delete(job_tags).where(job_tags.c.tag == tag, job_tags.c.job_id.in_(tagged)))
