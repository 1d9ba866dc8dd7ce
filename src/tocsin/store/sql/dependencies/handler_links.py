"""The links from jobs to their failure handlers.

A rename of a handler changes all its links at once, so that no failure misses it. The definitions
of the jobs follow a page at a time, and their links are *stale* until then.
"""

from collections.abc import Iterable, Sequence

from sqlalchemy import Connection, and_, bindparam, delete, select, text, update

from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobSpec, JobStatus
from tocsin.store.port.operations import Operation, OperationKind
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import FIRST_ID, sorted_chunks
from tocsin.store.sql.common.row_batches import insert_rows
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.dependencies.tables import STALE, failure_handlers
from tocsin.store.sql.jobs.tables import NOT_DELETED, jobs
from tocsin.store.sql.operations.rows import finish_operation, lock_operation, save_operation

link = failure_handlers.c

_OF_HANDLER = link.namespace == bindparam("space"), link.handler_name == bindparam("name")
_USERS = (
    select(link.job_id)
    .where(*_OF_HANDLER, link.job_id > bindparam("after"))
    .order_by(link.job_id)
    .limit(bindparam("limit"))
)
_RENAME = update(failure_handlers).where(*_OF_HANDLER)
_STALE = (
    select(link.job_id, link.handler_name)
    .where(link.namespace == bindparam("space"), text(STALE))
    .order_by(link.stale_since)
    .limit(bindparam("limit"))
)
_MARK_FRESH = update(failure_handlers).where(in_ids(link.job_id)).values(stale_since=None)
_UNLINK = delete(failure_handlers).where(link.job_id == bindparam("of"))
_IS_HANDLER = and_(jobs.c.namespace == link.namespace, jobs.c.name == link.handler_name)
_HANDLERS = select(
    link.job_id, select(jobs.c.id).where(_IS_HANDLER, text(NOT_DELETED)).scalar_subquery()
).where(in_ids(link.job_id))


def link_handlers(conn: Connection, new: Iterable[Job]) -> None:
    """Store the links of jobs that have none yet."""
    rows = [
        {"job_id": job.id, "namespace": job.namespace, "handler_name": job.spec.on_failure}
        for job in new
        if job.spec.on_failure and job.status is not JobStatus.DELETED
    ]
    if rows:
        insert_rows(conn, failure_handlers, rows)


def update_handler_links(
    tx: Transaction, job: Job, old_name: str, old: JobSpec | None, now: Millis
) -> None:
    """Apply an edit or a deletion to a job's own link, and a rename to the links to it."""
    is_deleted = job.status is JobStatus.DELETED
    if old is None or old.on_failure != job.spec.on_failure or (is_deleted and old.on_failure):
        tx.conn.execute(_UNLINK, {"of": job.id})
        link_handlers(tx.conn, [job])
    if job.name != old_name and not is_deleted:
        rename = _RENAME.values(handler_name=job.name, stale_since=now)
        if tx.conn.execute(rename, {"space": job.namespace, "name": old_name}).rowcount:
            state = f"{job.id}/{job.version}"
            operation = Operation(OperationKind.HANDLER_RENAME, job.namespace, job.namespace, state)
            save_operation(tx.conn, operation)
            tx.dependency_work(now).handler_rename = operation


def continue_handler_rename(tx: Transaction, operation: Operation, now: Millis) -> None:
    """Have the transaction update the next definitions, unless another node has finished them."""
    if (locked := lock_operation(tx.conn, operation)) is not None:
        tx.dependency_work(now).handler_rename = locked


def list_stale_handler_links(conn: Connection, namespace: str, limit: int) -> dict[str, str]:
    """Return, by job id, the names of handlers that definitions have yet to take over."""
    rows = conn.execute(_STALE, {"space": namespace, "limit": limit})
    return {row.job_id: row.handler_name for row in rows}


def mark_handlers_followed(conn: Connection, operation: Operation, job_ids: Sequence[str]) -> None:
    """Mark some links as fresh, and finish the operation with the last of them."""
    if job_ids:
        conn.execute(_MARK_FRESH, {"ids": sorted(job_ids)})
    if not list_stale_handler_links(conn, operation.namespace, 1):
        finish_operation(conn, operation)


def list_handled_ids(conn: Connection, handler: Job, after: str, limit: int) -> Sequence[str]:
    """Return the ids of the jobs that name a handler, in ascending order."""
    values = {"space": handler.namespace, "name": handler.name, "limit": limit}
    return conn.scalars(_USERS, values | {"after": after or FIRST_ID}).all()


def find_handler_ids(conn: Connection, job_ids: Iterable[str]) -> dict[str, str | None]:
    """Return the id of each job's handler, if the job names one; ``None`` if that is gone."""
    return {
        job_id: handler_id
        for part in sorted_chunks(job_ids)
        for job_id, handler_id in conn.execute(_HANDLERS, {"ids": part})
    }
