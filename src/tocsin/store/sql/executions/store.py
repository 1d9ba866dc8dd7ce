"""The SQL implementation of ``ExecutionStore``."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from sqlalchemy import (
    Connection,
    bindparam,
    null,
    select,
    text,
)
from typing_extensions import override

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.claims.misfire_and_overlap import LiveCounts, is_replaceable
from tocsin.domain.errors import Conflict, NotFound
from tocsin.domain.executions.model import Execution, Reason, TriggerKind, close_execution
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.jobs.model import JobStatus
from tocsin.store.port import (
    AdmissionCheck,
    ExecutionStore,
    IdempotentRequest,
)
from tocsin.store.port.executions import KnownRetries, Rebuild
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.common.base import StoreBase, read_method, write_transaction
from tocsin.store.sql.common.idempotency_keys import find_duplicate_request, store_request
from tocsin.store.sql.common.ids import is_id, min_id_at_time
from tocsin.store.sql.common.rows import execution_from_row
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.executions.buckets import (
    count_by_bucket,
    jobs_with_executions,
    sample_buckets,
)
from tocsin.store.sql.executions.finished_runs import record_outcomes
from tocsin.store.sql.executions.listing import list_executions
from tocsin.store.sql.executions.tables import LIVE, executions
from tocsin.store.sql.executions.unfinished import (
    READ_JOB,
    lock_unfinished_executions,
    write_cancellations,
)
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.pools.entries import add_to_pool_queues, vacate_place

WITHOUT_BODIES = [
    null().label(column.name) if column.name in {"attempts", "input"} else column
    for column in executions.columns
]
"""The columns of an execution, with null for the large ones."""

# Prebuilt: building these statements takes longer than running them.
_BY_ID = select(executions).where(executions.c.id == bindparam("key"))
_LIVE_BY_ID = _BY_ID.where(text(LIVE)).with_for_update()
_RETRIES = select(*WITHOUT_BODIES).where(
    executions.c.job_id == bindparam("job_id"),
    executions.c.id >= bindparam("first"),
    executions.c.retry_of.is_not(None) | (executions.c.trigger == TriggerKind.BACKFILL.value),
)
_RETRIES_OF_PERIOD = _RETRIES.where(executions.c.original_fire_time == bindparam("period"))
_LAST_TRIGGER = (
    select(executions.c.fire_time)
    .where(
        executions.c.job_id == bindparam("job_id"),
        executions.c.id >= bindparam("first"),
        executions.c.id < bindparam("before"),
        executions.c.trigger == TriggerKind.MANUAL.value,
    )
    .order_by(executions.c.id.desc())
    .limit(1)
)
_LOCK_JOB = select(*READ_JOB).where(jobs.c.id == bindparam("job_id")).with_for_update()


def find_execution(conn: Connection, execution_id: str) -> Execution | None:
    """Return an execution with its attempts."""
    if not is_id(execution_id):
        return None
    row = conn.execute(_BY_ID, {"key": execution_id}).first()
    return None if row is None else execution_from_row(row)


def _list_retries(conn: Connection, since: Mapping[str, Millis]) -> Sequence[Execution]:
    return [
        execution_from_row(row)
        for job_id, first in since.items()
        for row in conn.execute(_RETRIES, {"job_id": job_id, "first": min_id_at_time(first)})
    ]


def _find_concurrent_retry(
    conn: Connection, retry: Execution, known: KnownRetries
) -> Execution | None:
    """Return a retry of the same period that was added after the caller read its retries."""
    since = {"job_id": retry.job_id, "first": min_id_at_time(known.since)}
    for row in conn.execute(_RETRIES_OF_PERIOD, {**since, "period": retry.logical_time}).all():
        same_period = row.retry_of is None or row.retry_of in known.executions  # Or a backfill's.
        if same_period and row.id not in known.executions:
            return find_execution(conn, row.id)
    return None


def _find_later_trigger(conn: Connection, execution: Execution) -> Millis | None:
    """Return the fire time of the last trigger that may sort after a new execution."""
    first, before = (min_id_at_time(execution.fire_time + ahead) for ahead in (0, MINUTE))
    found: Millis | None = conn.scalar(
        _LAST_TRIGGER, {"job_id": execution.job_id, "first": first, "before": before}
    )
    return found


class SqlExecutions(StoreBase, ExecutionStore):
    """The SQL implementation of ``ExecutionStore``."""

    get_execution = read_method(find_execution)
    list_executions = read_method(list_executions)
    list_retries = read_method(_list_retries)
    jobs_with_executions = read_method(jobs_with_executions)
    count_by_bucket = read_method(count_by_bucket)
    sample_buckets = read_method(sample_buckets)

    @override
    @write_transaction
    def cancel_executions(
        self,
        tx: Transaction,
        *,
        reason: Reason,
        now: Millis,
        execution_id: str | None = None,
        job_id: str | None = None,
        force: bool = False,
        audit: Sequence[AuditEntry] = (),
    ) -> Sequence[Execution]:
        live: list[Execution] = []
        if execution_id is not None:
            if is_id(execution_id):
                rows = tx.conn.execute(_LIVE_BY_ID, {"key": execution_id})
                live = [execution_from_row(row) for row in rows]
        elif job_id is not None and is_id(job_id):
            live = lock_unfinished_executions(tx.conn, job_id)
        ended = write_cancellations(tx.conn, live, reason, now, force=force)
        record_outcomes(tx, ended)
        if ended:
            write_audit(tx.conn, self._statements, audit)
        return ended

    @override
    @write_transaction
    def add_execution(
        self,
        tx: Transaction,
        execution: Execution,
        *,
        admit: AdmissionCheck,
        now: Millis,
        known: KnownRetries | None = None,
        request: IdempotentRequest | None = None,
        audit: Sequence[AuditEntry] = (),
        rebuild: Rebuild | None = None,
    ) -> tuple[Execution, Sequence[Execution]] | IdempotentRequest:
        conn = tx.conn
        job_id = execution.job_id
        # Lock the job before reading, so that no execution is added concurrently.
        row = conn.execute(_LOCK_JOB, {"job_id": job_id}).first() if is_id(job_id) else None
        taken = find_duplicate_request(conn, request)
        if taken is not None:
            return taken
        if rebuild is not None and (last := _find_later_trigger(conn, execution)) is not None:
            execution, request, audit = rebuild(last + 1)
        existing = find_execution(conn, execution.id)
        if existing is None and known is not None:
            existing = _find_concurrent_retry(conn, execution, known)
        if existing is not None:
            return existing, ()
        if row is None or row.status == JobStatus.DELETED.value:
            raise NotFound(f"the job {execution.job_name!r} ({job_id}) no longer exists")
        if row.status == JobStatus.CANCELLED.value:
            raise Conflict(f"the job {execution.job_name!r} is cancelled and no longer runs")
        job = self._cache.decode_row(row)
        live = self._statements.count_unfinished(conn, [job_id]).get(job_id, LiveCounts())
        admission = admit(job, live)
        replaced: Sequence[Execution] = ()
        place, queued = None, admission.queued
        if admission.replaces:
            unfinished = lock_unfinished_executions(conn, job_id)
            replaceable = list(filter(is_replaceable, unfinished))
            place = vacate_place(conn, replaceable)
            replaced = write_cancellations(conn, replaceable, Reason.REPLACED, now)
            queued = len(replaced) < len(unfinished) or any(one.live for one in replaced)
            record_outcomes(tx, replaced)
        if admission.state.final:
            stored = close_execution(execution, admission.state, admission.reason, now)
        else:
            stored = replace(
                execution,
                state=admission.state,
                reason=admission.reason,
                queued=queued,
            )
        self._statements.insert_executions(conn, [stored])
        if stored.state.final:
            record_outcomes(tx, [stored])
        elif place and job.spec.pool and not stored.queued and stored.due <= now:
            add_to_pool_queues(conn, [(stored, job.spec.pool)], now, {job_id: place})
            stored = replace(stored, available_at=None)
        store_request(conn, request)
        write_audit(conn, self._statements, audit)
        return stored, replaced
