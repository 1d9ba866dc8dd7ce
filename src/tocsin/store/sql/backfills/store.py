"""The SQL implementation of ``BackfillStore``."""

from collections.abc import Mapping, Sequence

from sqlalchemy import Connection, bindparam, func, or_, select, text, true, union_all
from typing_extensions import override

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.backfills.downstream import Upstream
from tocsin.domain.backfills.model import Backfill, cancel, cover_periods
from tocsin.domain.backfills.pacing import (
    RECENT_RUNS,
    PoolDemand,
    Surroundings,
    advance,
    estimate_duration,
    is_check_due,
)
from tocsin.domain.backfills.selection import Coverage, PeriodHistory
from tocsin.domain.errors import Conflict
from tocsin.domain.executions.model import Execution, Reason, State, TriggerKind, execution_id
from tocsin.domain.executions.run_context import context_from_text
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.jobs.model import Job, Overlap
from tocsin.store.port.backfills import BackfillStore
from tocsin.store.port.idempotency_keys import IdempotentRequest
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.backfills.rows import (
    BACKFILL,
    OPEN_BACKFILLS,
    lock_open_backfills,
    write_backfills,
)
from tocsin.store.sql.backfills.tables import RUNNING, backfills
from tocsin.store.sql.common.base import StoreBase, read_transaction, write_transaction
from tocsin.store.sql.common.idempotency_keys import find_duplicate_request, store_request
from tocsin.store.sql.common.ids import is_id, min_id_at_time
from tocsin.store.sql.common.json_fields import json_equals
from tocsin.store.sql.common.rows import execution_from_row
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.dependencies.expected_releases import load_expected_releases
from tocsin.store.sql.dependencies.parent_results import load_result_time
from tocsin.store.sql.dependencies.work import note_waiting_run
from tocsin.store.sql.executions.finished_runs import record_outcomes
from tocsin.store.sql.executions.store import WITHOUT_BODIES
from tocsin.store.sql.executions.tables import LIVE, PAST_PARENTS, executions
from tocsin.store.sql.executions.unfinished import READ_JOB, write_cancellations
from tocsin.store.sql.jobs.tables import jobs, timers
from tocsin.store.sql.maintenance.retention import moving_until
from tocsin.store.sql.pools.entries import load_pools_in_use

MAX_EXAMINED = 1_000
"""How many of a job's executions, and of the earliest timers and waits, one check reads."""

_run = executions.c
_OF_JOB = _run.job_id == bindparam("of")
_SUCCEEDED = _run.state == State.SUCCEEDED.value
_IS_BACKFILL = _run.trigger == TriggerKind.BACKFILL.value
_PERIOD = func.coalesce(_run.original_fire_time, _run.fire_time)

_COVERING = select(_PERIOD.label("period"), _run.trigger, _run.finished_at, _run.context).where(
    _OF_JOB,
    _run.id >= bindparam("since"),
    _PERIOD.between(bindparam("first"), bindparam("last")),
    or_(_run.trigger == TriggerKind.SCHEDULE.value, _run.original_fire_time.is_not(None)),
    or_(_SUCCEEDED, text(LIVE)),
    _run.input.is_(None),
)
_RUN_BY_ID = select(*WITHOUT_BODIES).where(_run.id == bindparam("key"))
_UNFINISHED = (
    select(*WITHOUT_BODIES).where(_OF_JOB, text(LIVE), text(PAST_PARENTS)).limit(MAX_EXAMINED)
)
_LOCK_RUNS = select(executions).where(_OF_JOB, text(LIVE), _IS_BACKFILL).with_for_update()
_NEWEST = select(executions).where(_OF_JOB).order_by(_run.id.desc()).limit(10 * RECENT_RUNS)
_JOB = select(*READ_JOB).where(jobs.c.id == bindparam("of"))
_LOCK_JOB = select(jobs.c.id).where(jobs.c.id == bindparam("of")).with_for_update()
_TRY_LOCK_JOB = _LOCK_JOB.with_for_update(skip_locked=True)
_NEXT_DUE = select(timers.c.due_at).where(timers.c.job_id == bindparam("of"))

_BY_ID = select(backfills.c.data).where(backfills.c.id == bindparam("key"))
_TRY_LOCK = _BY_ID.where(text(RUNNING)).with_for_update(skip_locked=True)
_NEWEST_FIRST = select(backfills.c.data).order_by(backfills.c.id.desc())
_OPEN = OPEN_BACKFILLS.order_by(backfills.c.id.desc())
_OPEN_OF_JOB = _OPEN.where(backfills.c.job_id == bindparam("of"))
_CHECKS = select(backfills.c.id, backfills.c.check_at).where(text(RUNNING))

_DUE_SOON = (
    select(timers.c.job_id)
    .where(timers.c.exact == true(), timers.c.due_at <= bindparam("until"))
    .order_by(timers.c.due_at)
    .limit(MAX_EXAMINED)
    .subquery()
)
_ABOUT_TO_START = select(backfills.c.job_id).where(
    text(RUNNING),
    select(_run.id)
    .where(_run.job_id == backfills.c.job_id, text(LIVE), _run.state == State.PENDING.value)
    .where(text(PAST_PARENTS))
    .limit(1)
    .scalar_subquery()
    .is_not(None),
)
_RELEASED_SOON = select(jobs.c.id).where(jobs.c.id.in_(bindparam("released", expanding=True)))
_rivals = union_all(select(_DUE_SOON), _ABOUT_TO_START, _RELEASED_SOON).subquery()
_RIVAL = select(jobs.c.id).where(jobs.c.id == _rivals.c.job_id).correlate(_rivals)


class SqlBackfills(StoreBase, BackfillStore):
    """The SQL implementation of ``BackfillStore``."""

    @override
    @read_transaction
    def get_period_history(
        self, conn: Connection, job_id: str, first: Millis, last: Millis
    ) -> PeriodHistory:
        if first < moving_until(conn):
            raise Conflict(
                "after an upgrade, a day of history is being moved, so Tocsin cannot tell yet "
                "which periods have succeeded; try again later"
            )
        bounds = {"of": job_id, "since": min_id_at_time(first), "first": first, "last": last}
        rows = conn.execute(_COVERING, bounds).all()
        reported = BACKFILL.load_readable(conn.scalars(_OPEN_OF_JOB, {"of": job_id}))
        return PeriodHistory(
            runs=[
                Coverage(
                    period=row.period,
                    finished=row.finished_at is not None,
                    scheduled=row.trigger == TriggerKind.SCHEDULE,
                    params=row.context and context_from_text(row.context).params,
                )
                for row in rows
            ],
            failed={failure.fire_time for one in reported for failure in one.failures},
        )

    @override
    @write_transaction
    def add_backfill(
        self,
        tx: Transaction,
        backfill: Backfill,
        *,
        read_at: Millis,
        downstream: Sequence[Backfill] = (),
        request: IdempotentRequest | None = None,
        audit: Sequence[AuditEntry] = (),
    ) -> Backfill:
        conn = tx.conn
        job_ids = sorted(one.job_id for one in (backfill, *downstream))
        for job_id in job_ids:
            conn.execute(_LOCK_JOB, {"of": job_id})  # Orders concurrent backfills and retries.
        taken = find_duplicate_request(conn, request)
        earlier = taken.result if taken and isinstance(taken.result, list) else []
        if earlier and (found := _load(conn, str(earlier[0]))):
            return found
        for job_id in job_ids:
            for other in BACKFILL.load_readable(conn.scalars(_OPEN_OF_JOB, {"of": job_id})):
                if other.running:
                    return other
        backfill = _without_covered_periods(conn, backfill, read_at)
        write_backfills(conn, [backfill, *downstream])
        store_request(conn, None if taken else request)
        write_audit(conn, self._statements, audit)
        tx.alerts.wake = True
        return backfill

    @override
    @read_transaction
    def get_backfill(self, conn: Connection, backfill_id: str) -> Backfill | None:
        return _load(conn, backfill_id)

    @override
    @read_transaction
    def list_backfills(self, conn: Connection, job_id: str, limit: int) -> Sequence[Backfill]:
        query = _NEWEST_FIRST.where(backfills.c.job_id == job_id).limit(limit)
        return BACKFILL.load_readable(conn.scalars(query))

    @override
    @read_transaction
    def list_open_backfills(self, conn: Connection) -> Sequence[Backfill]:
        return BACKFILL.load_readable(conn.scalars(_OPEN))

    @override
    @read_transaction
    def list_due_backfills(self, conn: Connection, now: Millis) -> Sequence[str]:
        rows = conn.execute(_CHECKS.order_by(backfills.c.check_at))
        return [row.id for row in rows if is_check_due(row.check_at, now)]

    @override
    @write_transaction
    def advance_backfill(
        self, tx: Transaction, backfill_id: str, *, now: Millis
    ) -> Execution | None:
        conn = tx.conn
        if (data := conn.scalar(_TRY_LOCK, {"key": backfill_id})) is None:
            return None
        before = BACKFILL.load(data)
        job = self._load_job(conn, before.job_id)
        parents = [
            Upstream(one, parent.spec.schedule)
            for key in before.upstream
            if (one := _load(conn, key)) and (parent := self._load_job(conn, one.job_id))
        ]
        around = None if job is None else _load_surroundings(conn, before, job, parents, now)
        after, run = advance(before, around, now)
        if job is not None and run is not None:
            if job.spec.overlap is not Overlap.ALLOW and not _reserve_job(conn, job):
                return None
            self._statements.insert_executions(conn, [run])
            if run.awaits_parents:
                note_waiting_run(tx, run, now)
        write_backfills(conn, [after])
        return run

    def _load_job(self, conn: Connection, job_id: str) -> Job | None:
        row = conn.execute(_JOB, {"of": job_id}).first()
        return None if row is None else self._cache.decode_row(row)

    @override
    @write_transaction
    def cancel_backfills(
        self, tx: Transaction, job_id: str, *, now: Millis, audit: Sequence[AuditEntry] = ()
    ) -> tuple[Sequence[Backfill], Sequence[Execution]]:
        conn = tx.conn
        # In the order of a result's locks. A run may start in between, so they are read again.
        conn.execute(_LOCK_RUNS, {"of": job_id})
        found = lock_open_backfills(conn, [job_id])[::-1]
        cancelled = [cancel(one, now) for one in [one for one in found if one.running] or found]
        if not cancelled:
            return (), ()
        write_backfills(conn, cancelled)
        runs = [execution_from_row(row) for row in conn.execute(_LOCK_RUNS, {"of": job_id})]
        ended = write_cancellations(conn, runs, Reason.REQUESTED, now)
        record_outcomes(tx, ended)
        write_audit(conn, self._statements, audit)
        return cancelled, ended


def _load(conn: Connection, backfill_id: str) -> Backfill | None:
    data = conn.scalar(_BY_ID, {"key": backfill_id}) if is_id(backfill_id) else None
    return None if data is None else BACKFILL.load(data)


def _without_covered_periods(conn: Connection, backfill: Backfill, read_at: Millis) -> Backfill:
    since = min_id_at_time(read_at - MINUTE)  # Allows for another node's clock.
    bounds = {"of": backfill.job_id, "since": since, "first": backfill.first, "last": backfill.last}
    rows = conn.execute(_COVERING, bounds)
    covered = {row.period for row in rows if row.finished_at is None or row.finished_at > read_at}
    return cover_periods(backfill, covered, backfill.created_at)


def _load_scheduled_run(conn: Connection, backfill: Backfill) -> Execution | None:
    """Load the scheduled run of a downstream backfill's next period."""
    if not backfill.upstream or (period := backfill.next_period) is None:
        return None
    row = conn.execute(_RUN_BY_ID, {"key": execution_id(backfill.job_id, period)}).first()
    return None if row is None else execution_from_row(row)


def _load_surroundings(
    conn: Connection, backfill: Backfill, job: Job, parents: Sequence[Upstream], now: Millis
) -> Surroundings:
    of_job = {"of": job.id}
    scheduled = _load_scheduled_run(conn, backfill)
    succeeded = [row for row in conn.execute(_NEWEST, of_job) if row.state == State.SUCCEEDED]
    recent = [execution_from_row(row) for row in succeeded[:RECENT_RUNS]]
    estimate = estimate_duration(job.spec, recent, now - backfill.progress_at)
    may_delay_child = job.spec.after or job.spec.pool
    releases = load_expected_releases(conn, now, MAX_EXAMINED) if may_delay_child else {}
    due = conn.scalar(_NEXT_DUE, of_job), releases.get(job.id)
    return Surroundings(
        job=job,
        unfinished=[execution_from_row(row) for row in conn.execute(_UNFINISHED, of_job)],
        next_due=min(filter(None, due), default=None),
        estimate=estimate,
        parents=parents,
        pool=_load_pool_demand(conn, job, releases, now),
        scheduled=scheduled,
        result_time=lambda need: load_result_time(conn, need),
    )


def _load_pool_demand(
    conn: Connection, job: Job, releases: Mapping[str, Millis], now: Millis
) -> PoolDemand | None:
    if (pool := job.spec.pool) is None:
        return None
    key = (job.namespace, pool)
    if (state := load_pools_in_use(conn, now, [key]).get(key)) is None:
        return None

    def count_due(until: Millis) -> int:
        in_pool = jobs.c.namespace == job.namespace, json_equals(jobs.c.spec, "pool", pool)
        is_rival = _RIVAL.where(*in_pool).scalar_subquery().is_not(None)
        count = select(func.count()).select_from(_rivals).where(is_rival)
        released = [job_id for job_id, at in releases.items() if at <= until]
        return conn.scalar(count, {"until": until, "released": released}) or 0

    return PoolDemand(state.load, state.first_due is not None, count_due)


def _reserve_job(conn: Connection, job: Job) -> bool:
    """Lock a job against triggers and claims; return whether it still has no unfinished run.

    Claims skip a locked job, so it is locked only to start a run, when none is due.
    """
    of_job = {"of": job.id}
    locked = conn.scalar(_TRY_LOCK_JOB, of_job) is not None
    return locked and conn.execute(_UNFINISHED, of_job).first() is None
