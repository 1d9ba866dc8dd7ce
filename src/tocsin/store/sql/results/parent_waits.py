"""Releasing and ending the executions that wait for their parents.

Such an execution is pending without ``available_at``, so claims do not read it and it costs nothing
until a row of ``parent_waits`` wakes it. The overlap policy applies when it is released.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import islice
from typing import Any

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, delete, func, select, text

from tocsin.domain.alerts.detection.blocked_runs import blocked_signal
from tocsin.domain.claims.misfire_and_overlap import (
    LiveCounts,
    OverlapDecision,
    apply_overlap_policy,
    is_for_scheduled_time,
    is_replaceable,
    max_queued_runs,
    queue_on_overlap,
)
from tocsin.domain.claims.queue_limits import admit_handler_run, admit_retry
from tocsin.domain.dependencies.failure_handlers import identify_work
from tocsin.domain.dependencies.model import MAX_PARENTS, Need, ParentWait
from tocsin.domain.dependencies.waits import (
    Decision,
    Outcome,
    decide,
    is_handler_trigger,
    list_likely_needs,
)
from tocsin.domain.executions.model import Execution, Reason, State, TriggerKind, close_execution
from tocsin.domain.executions.run_context import NO_CONTEXT, context_to_text, update_context
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.jobs.model import Job, Overlap
from tocsin.store.port.dependencies import DependencyChanges
from tocsin.store.port.write_cost import divide_by_cost
from tocsin.store.sql.alerts.signals import add_signals
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.row_batches import insert_rows, update_rows
from tocsin.store.sql.common.rows import try_decode_execution
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.dependencies.parent_links import ParentLinks
from tocsin.store.sql.dependencies.tables import job_parents, parent_waits
from tocsin.store.sql.dependencies.wakeups import make_due
from tocsin.store.sql.executions.tables import AWAITS_PARENTS, executions
from tocsin.store.sql.executions.unfinished import (
    MAX_REPLACED,
    load_queued_handler_work,
    lock_unfinished_executions,
    write_cancellations,
)
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.periods.reader import read_periods_in
from tocsin.store.sql.results.finished_runs import record_outcomes

WAITS_PER_TRANSACTION = 200
"""The waiting runs that one step decides about, each counted once for each of its parents."""

CATCH_UP_RECHECK: Millis = 5 * SECOND
"""How often a deadline is checked again while results may be delayed by an outage."""

MAX_CAUSES = 50

READS_PER_BACKLOG = 20
"""A batch takes at least one in this many of each namespace's due waits, up to ``MAX_SHARES``.

Choosing a batch reads all due waits, so batches of a fixed size would take quadratic time.
"""

MAX_SHARES = 10
"""A batch takes at most this many times a namespace's usual share of due waits."""

_REASONS = {
    Outcome.GIVE_UP: Reason.UPSTREAM,
    Outcome.FOLLOW_SKIP: Reason.PARENT_SKIPPED,
    Outcome.NOT_NEEDED: Reason.NOT_NEEDED,
}

wait = parent_waits.c

# These statements are built once, because building them takes longer than running them.
_IS_WAITING = in_ids(executions.c.id), text(AWAITS_PARENTS)
_TRY_LOCK = select(executions).where(*_IS_WAITING).with_for_update(skip_locked=True)
_WAITING = select(executions.c.id).where(*_IS_WAITING)
_TRY_LOCK_JOBS = select(jobs.c.id).where(in_ids(jobs.c.id)).with_for_update(skip_locked=True)
_OF_RUNS = in_ids(wait.execution_id)
_DELETE = (
    delete(parent_waits)
    .where(_OF_RUNS)
    .returning(wait.execution_id, wait.parent_id, wait.report_from)
)
_RUNS = select(wait.execution_id, wait.job_id)
_DUE = _RUNS.where(wait.check_at <= bindparam("now"))
_FIRST_DUE = _DUE.order_by(wait.check_at).limit(bindparam("limit"))
_DUE_OF_JOBS = _DUE.where(in_ids(wait.job_id)).limit(bindparam("limit"))
_STILL_DUE = _DUE.where(_OF_RUNS)
_ranked = (
    _DUE.add_columns(
        func.row_number()
        .over(partition_by=jobs.c.namespace, order_by=(wait.check_at, wait.execution_id))
        .label("turn"),
        func.count().over(partition_by=jobs.c.namespace).label("total"),
    )
    .outerjoin_from(parent_waits, jobs, jobs.c.id == wait.job_id)
    .subquery()
    .c
)
_IN_TURN = (
    select(_ranked.execution_id, _ranked.job_id)
    .where(
        (_ranked.turn <= bindparam("share")) | (_ranked.turn * READS_PER_BACKLOG <= _ranked.total),
        _ranked.turn <= bindparam("most"),
    )
    .order_by(_ranked.turn)
)
_PARENT_COUNTS = (
    select(job_parents.c.job_id, func.count())
    .where(in_ids(job_parents.c.job_id))
    .group_by(job_parents.c.job_id)
)
_AWAITED = select(wait.parent_id).where(in_ids(wait.job_id)).distinct().order_by(wait.parent_id)


def list_due_waits(conn: Connection, now: Millis, limit: int) -> Sequence[tuple[str, str]]:
    """Return (execution id, job id) of the oldest waits due for a check, one per awaited parent."""
    return conn.execute(_FIRST_DUE, {"now": now, "limit": limit}).all()


def list_waits_in_turn(conn: Connection, now: Millis, share: int) -> dict[str, str]:
    """Return each namespace's oldest due waits, interleaved, as job ids by execution id.

    A namespace gets up to ``share`` waits, or up to ``MAX_SHARES`` times that if it has a backlog.
    """
    values = {"now": now, "share": share, "most": share * MAX_SHARES}
    return dict(conn.execute(_IN_TURN, values).all())


def keep_due_waits(conn: Connection, ids: Collection[str], now: Millis) -> set[str]:
    """Return the execution ids, among ``ids``, that have a wait that is due for a check."""
    return set(conn.scalars(_STILL_DUE, {"ids": sorted(ids), "now": now}))


def list_due_waits_of_jobs(
    conn: Connection, job_ids: Collection[str], now: Millis, limit: int
) -> Sequence[tuple[str, str]]:
    """Return (execution id, job id) for up to ``limit`` due waits of these jobs, in no order."""
    values = {"ids": sorted(job_ids), "now": now, "limit": limit}
    return conn.execute(_DUE_OF_JOBS, values).all() if job_ids else ()


def take_first_waits(conn: Connection, runs: Mapping[str, str], limit: int) -> dict[str, str]:
    """Return the leading runs whose numbers of parents add up to at most ``limit``.

    ``runs`` maps execution ids to job ids. The first run is returned even if it exceeds the limit.
    """
    if len(runs) * MAX_PARENTS <= limit:
        return dict(runs)
    first = list(islice(runs.items(), limit))
    counts: dict[str, int] = dict(
        conn.execute(_PARENT_COUNTS, {"ids": [job_id for _, job_id in first]}).all()
    )
    return dict(next(divide_by_cost(first, lambda run: counts.get(run[1], 1), limit), ()))


def _find(conn: Connection, query: Any, ids: Iterable[str]) -> set[str]:
    parts = sorted_chunks(ids)
    return {found_id for part in parts for found_id in conn.scalars(query, {"ids": part})}


class WaitResolver:
    """Releases or skips runs that wait for parents, in one transaction, and adds to ``changes``."""

    def __init__(
        self, tx: Transaction, links: ParentLinks, changes: DependencyChanges, now: Millis
    ) -> None:
        self._tx = tx
        self._conn = tx.conn
        self._statements = tx.statements
        self._links = links
        self._changes = changes
        self._now = now
        self._queued_work: dict[str, list[object]] = {}
        """By the id of a failure handler, what its queued runs are to do."""

    def conclude(self, ids: Collection[str]) -> None:
        """Release or end those executions whose wait is over.

        Ending a run takes locks that must not be requested after ``lock_dependencies``, so call
        this first. Neither releasing nor ending needs the lock of dependencies: a concurrent change
        of a parent counts as the later event.
        """
        runs, definitions, decisions = self._decide(ids)
        live = self._lock_jobs_with_overlap(definitions, runs, decisions)
        changed: list[Execution] = []
        for run in runs:
            decision = decisions[run.id]
            if decision.outcome is Outcome.START:
                changed += self._release(run, definitions[run.job_id], decision, live, may_end=True)
            elif decision.outcome is not Outcome.WAIT:
                changed.append(self._skip(run, decision))
        self._write(changed)
        record_outcomes(self._tx, [execution for execution in changed if not execution.live])

    def update(self, ids: Collection[str]) -> None:
        """Release the executions that can start, and store what wakes the others.

        The caller holds ``lock_dependencies``, and so must not wait for the locks that ending or
        replacing a run needs. Such runs are made due for another check, in which ``conclude``
        handles them.
        """
        conn, now = self._conn, self._now
        runs, definitions, decisions = self._decide(ids)
        live = self._lock_jobs_with_overlap(definitions, runs, decisions)
        locked_by_others = _find(conn, _WAITING, set(ids) - decisions.keys())
        reported = {
            (row.execution_id, row.parent_id)
            for part in sorted_chunks(set(ids) - locked_by_others)
            for row in conn.execute(_DELETE, {"ids": part}).all()
            if row.report_from is None
        }
        changed: list[Execution] = []
        blocked: list[Execution] = []
        rows: list[dict[str, object]] = []
        for run in runs:
            decision = decisions[run.id]
            if decision.outcome is Outcome.START and (
                released := self._release(run, definitions[run.job_id], decision, live)
            ):
                changed += released
                continue
            if decision.wait != run.parent_wait:
                changed.append(_with_wait(run, decision.wait))
                if decision.wait.blocked_at == now and decision.outcome is Outcome.WAIT:
                    blocked.append(changed[-1])
            check_at = decision.check_at if decision.check_at > now else now + CATCH_UP_RECHECK
            if decision.outcome is not Outcome.WAIT:
                check_at, self._changes.more = now + 1, True
            rows += _wait_rows(run, decision.wait.unmet, check_at, reported)
        self._write(changed)
        insert_rows(conn, parent_waits, rows)
        self.postpone(locked_by_others)
        own = (run for run in blocked if run.trigger is not TriggerKind.BACKFILL)
        add_signals(self._tx, [blocked_signal(run) for run in own])

    def postpone(self, ids: Collection[str]) -> None:
        """Leave waiting executions to the next periodic check of dependencies."""
        make_due(self._conn, ids, self._now + 1)
        self._changes.more |= bool(ids)

    def postpone_new(self, runs: Iterable[Execution]) -> None:
        """Leave new runs to the next periodic check of dependencies.

        Their check is due at once, so that a later run of the same job cannot start before them.
        """
        if rows := [row for run in runs for row in _wait_rows(run, (), self._now, ())]:
            insert_rows(self._conn, parent_waits, rows)
            self._changes.more = True

    def _decide(
        self, ids: Collection[str]
    ) -> tuple[list[Execution], dict[str, Job], dict[str, Decision]]:
        """Lock the executions that still wait, and decide whether each starts, waits or is skipped.

        Those that another transaction has locked are omitted.
        """
        conn, now = self._conn, self._now
        rows = [
            row for part in sorted_chunks(ids) for row in conn.execute(_TRY_LOCK, {"ids": part})
        ]
        runs = sorted(filter(None, map(try_decode_execution, rows)), key=lambda run: run.id)
        definitions = self._links.load_jobs(run.job_id for run in runs)
        reader = read_periods_in(self._tx, now)
        reader.preload_parents(definitions)
        known = (run for run in runs if run.job_id in definitions)
        reader.preload_periods(
            period
            for run in known
            for period in list_likely_needs(reader, run, definitions[run.job_id])
        )
        decisions = {}
        for run in runs:
            # This node cannot decode the job, so it cannot check the parents. Giving up reports the
            # run as missed, whereas waiting would be silent.
            if (job := definitions.get(run.job_id)) is None:
                record = run.parent_wait or ParentWait(since=run.due)
                decisions[run.id] = Decision(outcome=Outcome.GIVE_UP, wait=record, check_at=now)
                continue
            decisions[run.id] = decide(reader, run, job)
        return runs, definitions, decisions

    def _lock_jobs_with_overlap(
        self,
        definitions: Mapping[str, Job],
        runs: Sequence[Execution],
        decisions: Mapping[str, Decision],
    ) -> dict[str, LiveCounts]:
        """Lock the jobs that limit overlap and have a run to release; count their unfinished runs.

        A job that another transaction has locked is omitted.
        """
        limited = (
            run.job_id
            for run in runs
            if decisions[run.id].outcome is Outcome.START
            and definitions[run.job_id].spec.execution_overlap is not Overlap.ALLOW
        )
        locked = sorted(_find(self._conn, _TRY_LOCK_JOBS, limited))
        counts = self._statements.count_unfinished(self._conn, locked) if locked else {}
        return {job_id: counts.get(job_id, LiveCounts()) for job_id in locked}

    def _release(
        self,
        run: Execution,
        job: Job,
        decision: Decision,
        live: dict[str, LiveCounts],
        *,
        may_end: bool = False,
    ) -> list[Execution]:
        """Make a run due, and apply its overlap policy; return the changed run in a list.

        The list is empty if the run must be checked again later: its job is not in ``live``, or the
        policy would skip or replace a run and ``may_end`` is false.
        """
        overlap, now = job.spec.execution_overlap, self._now
        # A bulk retry spreads its runs over time, so a retry keeps a due time that is still ahead.
        due = max(now, run.due) if run.trigger is TriggerKind.RETRY else now
        run = replace(_with_wait(run, decision.wait), reason=None, due=due, available_at=due)
        if is_handler_trigger(run):
            run = replace(run, context=update_context(run.context, wait=None))
        if decision.timezone:
            run = replace(run, context=update_context(run.context, timezone=decision.timezone))
        if run.trigger is TriggerKind.SCHEDULE and not job.spec.schedule.is_on_demand:
            self._tx.periods.released.append((job, run))
        if overlap is Overlap.ALLOW:
            return [run]
        if (counts := live.get(job.id)) is None:
            return []
        if run.trigger is TriggerKind.RETRY:
            admission = admit_retry(job.spec, counts)
        elif is_handler_trigger(run):
            admission = self._admit_handler_run(run, job, counts)
        else:
            is_fire = run.trigger is TriggerKind.SCHEDULE
            admit = apply_overlap_policy if is_fire else queue_on_overlap
            scheduled, limit = is_for_scheduled_time(run, job.spec), max_queued_runs(job.spec)
            admission = admit(overlap, counts, scheduled=scheduled, limit=limit)
        if (admission.state.final or admission.replaces) and not may_end:
            return []
        if admission.state.final:
            return [close_execution(run, admission.state, admission.reason, now)]
        queued = admission.queued
        if admission.replaces:
            queued = self._replace_runs(job.id)
        if overlap is Overlap.REPLACE and not is_handler_trigger(run):
            # The job's next released run must replace this one, and so has to find it in the
            # database. Without the job's counts, it waits for the next transaction.
            del live[job.id]
        elif queued:
            live[job.id] = replace(counts, queued=counts.queued + 1)
        else:
            live[job.id] = replace(counts, running=counts.running + 1)
        return [replace(run, queued=queued)]

    def _admit_handler_run(self, run: Execution, job: Job, counts: LiveCounts) -> OverlapDecision:
        if job.id not in self._queued_work:
            self._queued_work[job.id] = load_queued_handler_work(self._conn, job.id)
        queued, work = self._queued_work[job.id], identify_work(run.context or NO_CONTEXT)
        admission = admit_handler_run(job.spec, counts, has_twin=work in queued)
        if admission.queued:
            queued.append(work)
        return admission

    def _replace_runs(self, job_id: str) -> bool:
        """Cancel a job's runs in favour of a newer one; return whether any has yet to end."""
        conn = self._conn
        unfinished = lock_unfinished_executions(conn, job_id, MAX_REPLACED)
        others = [run for run in unfinished.runs if not run.awaits_parents]
        ended = write_cancellations(
            conn, filter(is_replaceable, others), Reason.REPLACED, self._now
        )
        record_outcomes(self._tx, ended)
        self._changes.executions += ended
        return unfinished._replace(runs=others).has_remaining(ended)

    def _skip(self, run: Execution, decision: Decision) -> Execution:
        record, reason = decision.wait, _REASONS[decision.outcome]
        if decision.outcome is Outcome.GIVE_UP:
            record = replace(record, causes=self._trace(record.unmet))
        return close_execution(_with_wait(run, record), State.SKIPPED, reason, self._now)

    def _trace(self, unmet: Sequence[Need]) -> tuple[str, ...]:
        """Return the ids of the awaited parents, then of those that they await, and so on."""
        causes = level = [need.id for need in unmet]
        while level and len(causes) < MAX_CAUSES:
            awaited = self._conn.scalars(_AWAITED, {"ids": level})
            level = [parent_id for parent_id in awaited if parent_id not in causes]
            causes = [*causes, *level]
        return tuple(causes)

    def _write(self, changed: Sequence[Execution]) -> None:
        rows = [
            {
                "id": execution.id,
                "state": execution.state.value,
                "reason": None if execution.reason is None else execution.reason.value,
                "queued": execution.queued,
                "due": execution.due,
                "available_at": execution.available_at,
                "finished_at": execution.finished_at,
                "context": context_to_text(execution.context),
            }
            for execution in changed
        ]
        update_rows(self._conn, executions, rows)
        self._changes.executions += changed


def _with_wait(run: Execution, record: ParentWait) -> Execution:
    return replace(run, context=update_context(run.context, wait=record))


def _wait_rows(
    run: Execution, unmet: Sequence[Need], check_at: Millis, reported: Collection[tuple[str, str]]
) -> list[dict[str, object]]:
    row: dict[str, object] = {"execution_id": run.id, "job_id": run.job_id, "check_at": check_at}
    rows = [
        row
        | {
            "parent_id": need.id,
            "period": need.period if need.since is None else None,
            "report_from": None
            if need.standby or run.trigger is TriggerKind.BACKFILL or (run.id, need.id) in reported
            else need.since or need.period,
        }
        for need in unmet
    ]
    # A run without an unmet parent still needs a row, because only these rows make maintenance
    # check it again. That row names the job itself as the parent.
    return rows or [row | {"parent_id": run.job_id, "period": 0, "report_from": None}]
