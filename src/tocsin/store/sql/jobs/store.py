"""SQL storage for job definitions and their timers."""

from collections.abc import Sequence
from typing import override

from sqlalchemy import Connection, bindparam, select, text

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.claims.misfire_and_overlap import Timer
from tocsin.domain.errors import Conflict, StoreError, TocsinError
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.jobs.sizes import LARGE_SIZE, decoded_size
from tocsin.store.port import (
    CreateOutcome,
    Cursor,
    IdempotentRequest,
    JobBatch,
    JobQuery,
    JobStore,
    JobView,
    NewJob,
    Page,
    RewindPlanner,
    RewindResult,
    ScheduledJobList,
    StorageLimits,
)
from tocsin.store.port.jobs import ChangeOutcome, JobState, JobWrite
from tocsin.store.port.write_cost import MIN_BULK_COST, write_cost
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.alerts.job_conditions import load_conditions
from tocsin.store.sql.changes.bookkeeping import (
    SIZE,
    capacity_error,
    count_by_namespace,
    count_new_jobs,
    insert_related_rows,
    reject_taken_names,
)
from tocsin.store.sql.changes.group_commit import create_job_batches
from tocsin.store.sql.changes.job_changes import (
    continue_revision,
    has_revision,
)
from tocsin.store.sql.changes.jobs import (
    NO_STORAGE_LIMITS,
    change_job,
    change_jobs,
)
from tocsin.store.sql.changes.large_writes import SqlLargeWrites
from tocsin.store.sql.claims.clock_rewind import (
    RewindTransaction,
    find_future_rows,
    reset_future_timestamps,
)
from tocsin.store.sql.common.base import (
    WriteKind,
    read_method,
    read_transaction,
    write_method,
)
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.idempotency_keys import (
    find_duplicate_request,
    find_request,
    store_request,
)
from tocsin.store.sql.common.ids import id_chunks, is_id, sorted_chunks
from tocsin.store.sql.common.rows import (
    job_row,
)
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.jobs.batch_lock import require_no_unfinished_batch
from tocsin.store.sql.jobs.columns import READ_JOB
from tocsin.store.sql.jobs.health_counts import count_by_health
from tocsin.store.sql.jobs.listing import list_jobs, list_scheduled_jobs
from tocsin.store.sql.jobs.names import HAS_NAME, IN_NAMESPACE
from tocsin.store.sql.jobs.streaming import load_jobs, resolve_jobs
from tocsin.store.sql.jobs.tables import NOT_DELETED, TIMED_PAUSE, jobs
from tocsin.store.sql.jobs.views import last_planned_fire, load_job_states, load_job_views
from tocsin.store.sql.maintenance.expired_jobs import find_finished_jobs
from tocsin.store.sql.results.finished_runs import record_outcomes
from tocsin.store.sql.stats import counters

# Prebuilt: building these statements takes longer than running them.
_BY_ID = select(*READ_JOB).where(IN_NAMESPACE, jobs.c.id == bindparam("ref"))
_BY_NAME = select(*READ_JOB).where(
    jobs.c.namespace == bindparam("namespace"), jobs.c.name == bindparam("ref"), text(NOT_DELETED)
)
_BY_NAMES = select(*READ_JOB).where(HAS_NAME)
_SIZES_BY_NAME = select(jobs.c.name, jobs.c.size).where(HAS_NAME)
_SIZES_BY_ID = select(jobs.c.id, jobs.c.size).where(IN_NAMESPACE, in_ids(jobs.c.id))
_ENDED_PAUSES = (
    select(jobs.c.namespace, jobs.c.id)
    .where(text(TIMED_PAUSE), jobs.c.paused_until <= bindparam("now"))
    .order_by(jobs.c.paused_until)
)


class SqlJobs(SqlLargeWrites, JobStore):
    """The SQL implementation of ``JobStore``."""

    @override
    async def create_jobs(
        self,
        jobs: Sequence[NewJob],
        *,
        limits: StorageLimits,
        request: IdempotentRequest | None = None,
        audit: Sequence[AuditEntry] = (),
    ) -> IdempotentRequest | None:
        def work(tx: Transaction) -> IdempotentRequest | None:
            conn = tx.conn
            taken = find_duplicate_request(conn, request)
            if taken is not None:
                return taken
            # First, so that a concurrent request with the same key blocks and then finds it.
            store_request(conn, request)
            rows = [job_row(job.job, job.written) for job in jobs]
            growth = sum(row[SIZE] for row in rows)
            added = count_by_namespace(jobs)
            for namespace in sorted(added):
                require_no_unfinished_batch(tx, namespace)
            over = capacity_error(conn, self._statements, limits, added=added, growth=growth)
            if over is not None:
                reject_taken_names(conn, jobs)
                raise over
            if not self._statements.insert_jobs(conn, rows):
                reject_taken_names(conn, jobs)
                raise Conflict("a job with one of these ids exists already")
            insert_related_rows(tx, jobs)
            count_new_jobs(tx, jobs, rows)
            write_audit(tx, audit, added)
            return None

        kind: WriteKind = "bulk" if sum(map(write_cost, jobs)) >= MIN_BULK_COST else "user"
        if (staged := await self._plan_stages(jobs)) is None:
            taken = await self._try_write(work, kind)
        else:
            taken = await self._create_in_stages(staged, limits, request, audit)
        if taken is None:
            self._cache.put(_jobs_due_soon(jobs))
        return taken

    @override
    async def create_job_batches(
        self, sets: Sequence[JobBatch], *, limits: StorageLimits
    ) -> Sequence[CreateOutcome]:
        if len(sets) > 1:
            try:
                outcomes = await self._try_write(
                    lambda tx: create_job_batches(tx, sets, limits=limits)
                )
            except Exception as error:
                if _is_store_failure(error):
                    raise
            else:
                for batch, outcome in zip(sets, outcomes, strict=True):
                    if outcome is None:
                        self._cache.put(_jobs_due_soon(batch.jobs))
                return outcomes
        return [await self._create_single_batch(batch, limits) for batch in sets]

    async def _create_single_batch(self, batch: JobBatch, limits: StorageLimits) -> CreateOutcome:
        try:
            return await self.create_jobs(
                batch.jobs, limits=limits, request=batch.request, audit=batch.audit
            )
        except Exception as error:  # noqa: BLE001  # returned to the batch's caller
            return error

    find_request = read_method(find_request)

    @override
    @read_transaction
    def get_job(self, conn: Connection, namespace: str, ref: str, *, now: Millis) -> JobView | None:
        row = conn.execute(
            _BY_ID if is_id(ref) else _BY_NAME, {"namespace": namespace, "ref": ref}
        ).first()
        if row is None:
            return None
        return load_job_views(conn, [self._cache.decode_row(row)], now)[0]

    @override
    @read_transaction
    def get_jobs(self, conn: Connection, ids: Sequence[str]) -> dict[str, Job]:
        return self._cache.decode_rows(
            row for part in id_chunks(ids) for row in self._statements.load_jobs(conn, part)
        )

    @override
    @read_transaction
    def get_job_views(
        self, conn: Connection, ids: Sequence[str], *, now: Millis
    ) -> dict[str, JobView]:
        found = self._cache.decode_rows(self._statements.load_jobs(conn, ids))
        return {view.job.id: view for view in load_job_views(conn, list(found.values()), now)}

    @override
    async def get_job_states(
        self, namespace: str, ids: Sequence[str], *, now: Millis, planned_until: Millis
    ) -> dict[str, JobState]:
        def read(conn: Connection) -> dict[str, JobState]:
            found = load_jobs(conn, self._cache, ids).values()
            own = [job for job in found if job.namespace == namespace]
            return load_job_states(conn, own, now, planned_until)

        await self.finish_batch(namespace)
        return await self._db.read(read)

    @override
    @read_transaction
    def find_jobs(self, conn: Connection, namespace: str, names: Sequence[str]) -> dict[str, Job]:
        found: dict[str, Job] = {}
        for part in sorted_chunks(names):
            rows = conn.execute(_BY_NAMES, {"namespace": namespace, "names": part})
            found.update((job.name, job) for job in self._cache.decode_rows(rows).values())
        return found

    @override
    @read_transaction
    def resolve_jobs(self, conn: Connection, namespace: str, refs: Sequence[str]) -> dict[str, Job]:
        return resolve_jobs(conn, self._cache, namespace, refs)

    @override
    @read_transaction
    def measure_jobs(self, conn: Connection, namespace: str, refs: Sequence[str]) -> dict[str, int]:
        sizes: dict[str, int] = {}
        for part in sorted_chunks(refs):
            sizes.update(
                conn.execute(_SIZES_BY_NAME, {"namespace": namespace, "names": part}).all()
            )
        for part in id_chunks(refs):
            sizes.update(conn.execute(_SIZES_BY_ID, {"namespace": namespace, "ids": part}).all())
        return sizes

    @override
    @read_transaction
    def list_jobs(self, conn: Connection, query: JobQuery) -> Page[JobView]:
        return list_jobs(conn, self._statements, self._cache, query)

    @override
    async def list_scheduled_jobs(self, query: JobQuery) -> ScheduledJobList:
        return await self._db.read(
            lambda conn: list_scheduled_jobs(conn, self._statements, self._cache, query)
        )

    get_job_conditions = read_method(load_conditions)
    count_jobs_by_health = read_method(count_by_health)
    change_job = write_method(change_job)

    @override
    async def change_jobs(
        self, writes: Sequence[JobWrite], *, limits: StorageLimits
    ) -> Sequence[ChangeOutcome]:
        kind: WriteKind = "bulk" if len(writes) > 1 else "user"
        try:
            return await self._write(lambda tx: change_jobs(tx, writes, limits=limits), kind)
        except TocsinError as error:
            if isinstance(error, StoreError):
                raise
            if len(writes) == 1:
                return [error]
        # The transaction has changed nothing, and does not say which write is refused.
        halves = writes[: len(writes) // 2], writes[len(writes) // 2 :]
        return [
            outcome for half in halves for outcome in await self.change_jobs(half, limits=limits)
        ]

    @override
    async def continue_change(self, job_id: str, *, now: Millis) -> Sequence[Execution] | None:
        def work(tx: Transaction) -> Sequence[Execution]:
            ended = continue_revision(tx, job_id, now)
            record_outcomes(tx, ended)
            return ended

        is_unfinished = await self._db.read(lambda conn: has_revision(conn, job_id))
        return await self._write(work, "bulk") if is_unfinished else None

    @override
    async def rewind(
        self, *, now: Millis, decide: RewindPlanner, after: Cursor | None = None, limit: int = 500
    ) -> RewindResult:
        # The search can be slow, so it must not block writers.
        future = await self._db.read(
            lambda conn: find_future_rows(conn, now=now, after=after, limit=limit)
        )

        def work(tx: Transaction) -> list[str]:
            if after is None:
                reset_future_timestamps(tx.conn, self._statements, now)

            def change(job: Job, if_version: int, timer: Timer | None) -> None:
                change_job(
                    tx, job, if_version=if_version, timer=timer, limits=NO_STORAGE_LIMITS, now=now
                )

            transaction = RewindTransaction(
                tx.conn, self._statements, self._cache, decide=decide, change=change
            )
            return transaction.run(future)

        return RewindResult(jobs=await self._write(work), next=future.next)

    @override
    @read_transaction
    def list_ended_pauses(
        self, conn: Connection, *, now: Millis, limit: int
    ) -> Sequence[tuple[str, str]]:
        return [
            (row.namespace, row.id)
            for row in conn.execute(_ENDED_PAUSES.limit(limit), {"now": now})
        ]

    @override
    @read_transaction
    def find_finished_jobs(
        self, conn: Connection, *, before: Millis, after: str | None, limit: int
    ) -> tuple[Sequence[Job], str | None]:
        return find_finished_jobs(
            conn, self._statements, self._cache, before=before, after=after, limit=limit
        )

    last_planned_fire = read_method(last_planned_fire)

    storage_usage = read_method(counters.load_storage_usage)


CACHE_HORIZON = 10 * MINUTE
"""Only new jobs due this soon are cached, so large batches do not evict jobs in use."""


def _jobs_due_soon(new: Sequence[NewJob]) -> list[Job]:
    return [
        new_job.job
        for new_job in new
        if new_job.timer is not None
        and new_job.timer.due_at - new_job.job.created_at < CACHE_HORIZON
        and decoded_size(new_job.text) <= LARGE_SIZE
    ]


def _is_store_failure(error: Exception) -> bool:
    return isinstance(error, StoreError) and type(error) is not StoreError
