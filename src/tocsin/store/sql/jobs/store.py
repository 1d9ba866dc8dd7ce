"""SQL storage for job definitions and their timers."""

from collections import Counter
from collections.abc import Sequence
from typing import Literal

from sqlalchemy import Connection, bindparam, delete, select, text, update
from typing_extensions import override

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.alerts.grouping import pausing_rule
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.claims.misfire_and_overlap import Timer
from tocsin.domain.errors import Conflict, InvalidInput, StoreError
from tocsin.domain.executions.job_changes import plan_revision
from tocsin.domain.executions.model import Execution, Reason
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.jobs.codec import spec_from_json
from tocsin.domain.jobs.model import Job, JobSpec, JobStatus
from tocsin.domain.jobs.sizes import LARGE_SIZE, decoded_size
from tocsin.domain.schedule.kinds import OnDemand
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
from tocsin.store.port.jobs import Rebase, name_taken_problem
from tocsin.store.port.write_cost import MIN_BULK_COST, write_cost
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.alerts.signals import (
    add_signals,
    find_alerting_subjects,
    request_full_sweep,
    request_subject_review,
)
from tocsin.store.sql.alerts.sweep import is_job_failing, report_pause_by_rule
from tocsin.store.sql.calendars.stale_copies import require_current_calendar
from tocsin.store.sql.changes.bookkeeping import (
    SIZE,
    capacity_error,
    count_by_namespace,
    count_new_jobs,
    insert_related_rows,
    reject_taken_names,
    update_required_capability,
)
from tocsin.store.sql.changes.group_commit import create_job_batches
from tocsin.store.sql.changes.job_changes import (
    begin_revision,
    continue_revision,
    has_revision,
)
from tocsin.store.sql.changes.large_writes import SqlLargeWrites
from tocsin.store.sql.claims.clock_rewind import (
    RewindTransaction,
    find_future_rows,
    reset_future_timestamps,
)
from tocsin.store.sql.common.base import WriteKind, read_method, read_transaction, write_transaction
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.idempotency_keys import (
    find_duplicate_request,
    find_request,
    store_request,
)
from tocsin.store.sql.common.ids import id_chunks, is_id, sorted_chunks
from tocsin.store.sql.common.rows import (
    PAUSE_COLUMNS,
    UNREADABLE,
    job_row,
    parse_definition,
    storable_job_tags,
    timer_row,
)
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.dependencies.work import note_job_change
from tocsin.store.sql.executions.unfinished import READ_JOB, last_planned_fire
from tocsin.store.sql.jobs.batch_lock import require_no_unfinished_batch
from tocsin.store.sql.jobs.deadlines import clear_deadlines, request_checks
from tocsin.store.sql.jobs.listing import list_jobs, list_scheduled_jobs
from tocsin.store.sql.jobs.names import HAS_NAME, IN_NAMESPACE
from tocsin.store.sql.jobs.streaming import resolve_jobs
from tocsin.store.sql.jobs.tables import NOT_DELETED, TIMED_PAUSE, job_tags, jobs, timers
from tocsin.store.sql.jobs.views import load_job_views
from tocsin.store.sql.maintenance.expired_jobs import find_finished_jobs
from tocsin.store.sql.periods.since_windows import revise_windows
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
_OLD = (
    select(jobs.c.name, jobs.c.version, jobs.c.status, jobs.c.kind, jobs.c.size, jobs.c.spec)
    .add_columns(jobs.c.namespace, *(jobs.c[name] for name in PAUSE_COLUMNS))
    .where(jobs.c.id == bindparam("job_id"))
    .with_for_update()
)
_FIRE_AT = select(timers.c.fire_at).where(timers.c.job_id == bindparam("job_id")).with_for_update()
_TAGS = select(job_tags.c.tag).where(job_tags.c.job_id == bindparam("job_id"))
_DELETE_TIMER = delete(timers).where(timers.c.job_id == bindparam("job_id"))
_UPDATE_JOB = update(jobs).where(jobs.c.id == bindparam("job_id"))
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
            rows = [job_row(one.job, one.written) for one in jobs]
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
                for one, outcome in zip(sets, outcomes, strict=True):
                    if outcome is None:
                        self._cache.put(_jobs_due_soon(one.jobs))
                return outcomes
        return [await self._create_single_batch(one, limits) for one in sets]

    async def _create_single_batch(self, one: JobBatch, limits: StorageLimits) -> CreateOutcome:
        try:
            return await self.create_jobs(
                one.jobs, limits=limits, request=one.request, audit=one.audit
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

    def _change_job(
        self,
        tx: Transaction,
        job: Job,
        *,
        if_version: int,
        if_fire_at: Millis | Literal["any"] | None = "any",
        rebase: Rebase | None = None,
        timer: Timer | None,
        limits: StorageLimits,
        cancel_waiting: Reason | None = None,
        closing: Sequence[Execution] = (),
        now: Millis,
        audit: Sequence[AuditEntry] = (),
    ) -> Sequence[Execution] | None:
        conn = tx.conn
        if not is_id(job.id):
            return None
        # Lock the timer before the job, in the same order as claims.
        fire_at = conn.execute(_FIRE_AT, {"job_id": job.id}).scalar()
        old = conn.execute(_OLD, {"job_id": job.id}).first()
        if old is None or old.version != if_version:
            return None
        if if_fire_at not in {"any", fire_at}:
            if not (rebase and isinstance(if_fire_at, int) and fire_at and fire_at > if_fire_at):
                return None
            change = rebase(fire_at, last_planned_fire(conn, job.id, until=fire_at - 1))
            if change is None:
                return None
            job, timer, closing = change.job, change.timer, change.closing
        if job.name != old.name or job.status is JobStatus.DELETED:
            require_no_unfinished_batch(tx, job.namespace)
        require_current_calendar(conn, job.namespace, job.spec.schedule, old.spec)
        row = job_row(job)
        had_timer = old.status == JobStatus.ACTIVE and old.kind != OnDemand.name
        status = JobStatus.COMPLETED if had_timer and fire_at is None else JobStatus(old.status)
        changes = counters.compute_deltas(
            [(status, old.size, job.namespace)],
            [(job.status, row[SIZE], job.namespace)],
        )
        growth = changes.get(counters.BYTES, 0)
        over = capacity_error(conn, self._statements, limits, added=Counter(), growth=growth)
        if not self._statements.replace_job(conn, row):
            raise InvalidInput([name_taken_problem(job, "name")])
        if over is not None:
            raise over
        pause = {name: getattr(job, name) for name in PAUSE_COLUMNS}
        if any(getattr(old, name) != value for name, value in pause.items()):
            conn.execute(_UPDATE_JOB, {"job_id": job.id, **pause})
        _change_tags(conn, self._statements, job)
        update_required_capability(conn, job)
        conn.execute(_DELETE_TIMER, {"job_id": job.id})
        if timer is not None:
            self._statements.insert_timers(conn, [timer_row(timer)])
        old_spec = _parse_spec(old.spec)
        ended = begin_revision(tx, job, plan_revision(old_spec, job, cancel_waiting), now)
        if closing:
            existed = self._statements.insert_executions(conn, closing)
            ended += [execution for execution in closing if execution.id not in existed]
        if old_spec is not None:
            revise_windows(conn, job, old_spec, now)
        record_outcomes(tx, ended)
        self._signal_job_change(tx, job, status, now, audit)
        note_job_change(tx, job, old.name, old_spec, now)
        tx.counter_changes.update(changes)
        write_audit(tx, audit, [old.namespace, job.namespace])
        return ended

    change_job = write_transaction(_change_job)

    @override
    async def continue_change(self, job_id: str, *, now: Millis) -> Sequence[Execution] | None:
        def work(tx: Transaction) -> Sequence[Execution]:
            ended = continue_revision(tx, job_id, now)
            record_outcomes(tx, ended)
            return ended

        is_unfinished = await self._db.read(lambda conn: has_revision(conn, job_id))
        return await self._write(work, "bulk") if is_unfinished else None

    def _signal_job_change(
        self, tx: Transaction, job: Job, was: JobStatus, now: Millis, audit: Sequence[AuditEntry]
    ) -> None:
        """Update alerts after a job is edited, paused, cancelled or deleted.

        A job that a rule pauses stays in its incident until it is resumed and has succeeded.
        A retirement and its end leave an incident as it is.
        """
        sign = _SET_ASIDE.get(job.status)
        if sign is None or job.status is was or (was is JobStatus.RETIRED and job.is_paused):
            is_down = request_subject_review(tx, job.id)
            resumed = is_down and was is JobStatus.PAUSED and not job.is_paused
            if resumed:
                request_checks(tx.conn, [job.id], now)  # It may have succeeded during the pause.
            if resumed or (not is_down and is_job_failing(tx.conn, job.id)):
                request_full_sweep(tx, now)  # Another rule may apply to it now.
            return
        rule = next(filter(None, (pausing_rule(entry.actor) for entry in audit)), None)
        if rule is not None:
            report_pause_by_rule(tx, job.id, rule, now)
        clear_deadlines(tx.conn, [job.id])
        if rule is None and find_alerting_subjects(tx.conn, [job.id]):
            add_signals(tx, [Signal(kind=SubjectKind.JOB, id=job.id, sign=sign, at=now)])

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
                self._change_job(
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


def _parse_spec(text: str) -> JobSpec | None:
    """Decode a stored definition. An edit may replace one that is unreadable."""
    try:
        return spec_from_json(parse_definition(text))
    except UNREADABLE:
        return None


def _change_tags(conn: Connection, statements: Statements, job: Job) -> None:
    old = set(conn.scalars(_TAGS, {"job_id": job.id}))
    new = storable_job_tags(job.spec)
    for tag in sorted(old - new):
        conn.execute(delete(job_tags).where(job_tags.c.tag == tag, job_tags.c.job_id == job.id))
    if new - old:
        statements.insert_tags(conn, [(tag, job.id) for tag in sorted(new - old)])


_SET_ASIDE = {
    JobStatus.PAUSED: SignalKind.SET_ASIDE,
    JobStatus.CANCELLED: SignalKind.SET_ASIDE,
    JobStatus.DELETED: SignalKind.DELETED,
}

NO_STORAGE_LIMITS = StorageLimits(max_jobs=2**62, max_bytes=2**62)

CACHE_HORIZON = 10 * MINUTE
"""Only new jobs due this soon are cached, so large batches do not evict jobs in use."""


def _jobs_due_soon(new: Sequence[NewJob]) -> list[Job]:
    return [
        one.job
        for one in new
        if one.timer is not None
        and one.timer.due_at - one.job.created_at < CACHE_HORIZON
        and decoded_size(one.text) <= LARGE_SIZE
    ]


def _is_store_failure(error: Exception) -> bool:
    return isinstance(error, StoreError) and type(error) is not StoreError
