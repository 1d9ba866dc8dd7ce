"""The step of a claim that loads due work with everything that its decisions need."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace
from sqlalchemy import Connection

from tocsin.domain.claims.misfire_and_overlap import (
    LiveCounts,
)
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, Overlap
from tocsin.store.port import ClaimRequest
from tocsin.store.sql.claims.candidates import (
    Candidate,
    DueWork,
    order_candidates,
    read_due_work,
)
from tocsin.store.sql.claims.overdue_parents import pace_children
from tocsin.store.sql.common.rows import EXECUTION_WIDTH, try_decode_execution
from tocsin.store.sql.common.statements import DueTimer
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.executions.payload_budget import PayloadBudget
from tocsin.store.sql.executions.tables import EXECUTION_COLUMNS
from tocsin.store.sql.executions.unfinished import (
    load_planned_fire_times,
    postpone_unprocessable_work,
)
from tocsin.store.sql.periods.since_windows import find_windowed

ROOM_RETRY_DELAY: Millis = 100
"""The delay before claiming again, if a job was too large for the node or was being edited."""

NONE_LIVE = LiveCounts()

_AVAILABLE_AT, _DUE = map(EXECUTION_COLUMNS.index, ("available_at", "due"))
# Reading a member from its enum class is slow, so the code for every fire uses this alias.
_ALLOW = Overlap.ALLOW


class LoadedWork(NamedTuple):
    """The due work that a claim may take."""

    candidates: Sequence[Candidate]
    """In the order in which to take them."""
    jobs: Mapping[str, Job]
    lost_jobs: set[str]
    """The ids of jobs that have no row. Any other job missing from ``jobs`` is unreadable."""
    windowed: set[str]
    """The ids of jobs that use ``{{ since }}``. Timers stored in format 4 may not say exact."""
    live: Mapping[str, LiveCounts]
    overlapping: set[str]
    """The ids of jobs that forbid overlap, but still have several runs from before that edit."""
    max_runs: Mapping[str, int]
    """For each job with a large definition, the most runs that may be claimed from its timer."""
    plan_until: Mapping[str, Millis]
    """For each job that follows an overdue parent's schedule, the last due time to plan."""
    children_behind: bool
    """Whether timers were left out because their jobs' parents are overdue."""
    unreadable: list[str]
    """The ids of the executions whose rows cannot be decoded."""
    more: bool
    unread_from: list[Millis]
    retry_at: Millis | None
    """When to claim again for the work that exceeded this claim's budget of bytes, if any did."""


def load_due_work(tx: Transaction, request: ClaimRequest, budget: PayloadBudget) -> LoadedWork:
    """Lock and load due timers and executions with their jobs, within the budget of bytes."""
    work, retry_at = read_due_work(tx.conn, tx.statements, request), None
    versions = {timer[0]: timer[4] for _, timer in work.timers}
    versions.update({row[1]: row[EXECUTION_WIDTH] for row in work.executions})
    jobs, rows, left = budget.load(versions, work.executions, work.timers)
    if left:
        work = _leave_work(tx.conn, request, work, left)
        retry_at = request.now + (1 if work.more else ROOM_RETRY_DELAY)
    work, plan_until, children_behind = pace_children(tx.conn, work, jobs, request.now)
    work, held = _lock_exclusive_jobs(tx, request, work, jobs)
    live = _count_live_runs(tx, work.timers, jobs, request.now) if work.timers else {}
    # The transaction that holds a job may be adding a run to it, so its fire is not claimed ahead.
    live.update(dict.fromkeys(held, LiveCounts(running=1)))
    candidates: list[Candidate] = [
        (timer[2], timer[0], exact, timer) for exact, timer in work.timers
    ]
    unreadable, pending = [], []
    for row in rows:
        if (execution := try_decode_execution(row)) is None:
            unreadable.append(row[0])
            continue
        pending.append(execution)
        leaves_at = execution.due if execution.available_at is None else execution.available_at
        candidates.append((leaves_at, execution.id, execution.exact, execution))
    return LoadedWork(
        candidates=candidates and order_candidates(candidates, request, jobs),
        jobs=jobs,
        lost_jobs={row[1] for row in rows if row[EXECUTION_WIDTH] is None},
        windowed=set(find_windowed(jobs.values())),
        live=live,
        overlapping=_find_overlapping_jobs(tx, pending, jobs),
        max_runs=budget.limit_runs(),
        plan_until=plan_until,
        children_behind=children_behind,
        unreadable=unreadable,
        more=work.more,
        unread_from=work.unread_from,
        retry_at=retry_at,
    )


def _leave_work(
    conn: Connection, request: ClaimRequest, work: DueWork, left: Mapping[str, bool]
) -> DueWork:
    """Remove the timers that did not fit into this claim's budget of bytes.

    ``left`` maps the id of each timer or run that did not fit to whether the node has memory for
    it. If so, the next claim reads it.
    """
    timers = {timer[0]: timer[2] for _, timer in work.timers if timer[0] in left}
    runs = {row[0]: row[_AVAILABLE_AT] or row[_DUE] for row in work.executions if row[0] in left}
    # The rows that the node has no memory for would fill every page of due work, and hide the rows
    # behind them. Postpone them briefly.
    if work.more:
        postpone_unprocessable_work(
            conn,
            [key for key in timers if not left[key]],
            [key for key in runs if not left[key]],
            request.ahead_until + 5 * ROOM_RETRY_DELAY,
        )
    next_up = [due for key, due in (timers | runs).items() if left[key]]
    return work._replace(
        timers=[(exact, timer) for exact, timer in work.timers if timer[0] not in left],
        more=work.more or bool(next_up),
        unread_from=work.unread_from + next_up,
    )


def _lock_exclusive_jobs(
    tx: Transaction, request: ClaimRequest, work: DueWork, jobs: Mapping[str, Job]
) -> tuple[DueWork, set[str]]:
    """Lock the jobs that forbid overlap, and were not locked with an exact timer.

    Whatever adds a run to a job locks the job first, so the counts of its runs then stay true. A
    timer that is already due becomes exact, if the request takes exact work. Also returns the ids
    of the jobs that another transaction holds.
    """
    ids = {
        timer[0]
        for exact, timer in work.timers
        if not exact and (job := jobs.get(timer[0])) is not None and job.spec.overlap is not _ALLOW
    }
    if not ids:
        return work, set()
    held = tx.statements.try_lock_jobs(tx.conn, sorted(ids))
    locked = ids - held if request.exact_limit > 0 else ()
    timers = [
        (exact or (timer[0] in locked and timer[2] <= request.now), timer)
        for exact, timer in work.timers
    ]
    return work._replace(timers=timers), held


def _count_live_runs(
    tx: Transaction, timers: Sequence[tuple[bool, DueTimer]], jobs: Mapping[str, Job], now: Millis
) -> dict[str, LiveCounts]:
    conn, statements = tx.conn, tx.statements
    exclusive, replacing = [], []
    for _, timer in timers:
        job = jobs.get(timer[0])
        if job is not None and job.spec.applied_overlap is not _ALLOW:
            exclusive.append(job.id)
            if job.spec.execution_overlap is Overlap.REPLACE:
                replacing.append(job.id)
    if replacing:
        statements.lock_unfinished(conn, replacing)
    live = statements.count_unfinished(conn, exclusive) if exclusive else {}
    for job_id, times in load_planned_fire_times(conn, statements, timers, jobs, now=now).items():
        live[job_id] = replace(live.get(job_id, NONE_LIVE), planned=times)
    return live


def _find_overlapping_jobs(
    tx: Transaction, pending: Sequence[Execution], jobs: Mapping[str, Job]
) -> set[str]:
    """Find the jobs whose due runs would start beside another, although an edit has forbidden it.

    An edit queues only the runs that are waiting at that moment. One that is in a call becomes
    pending later, after a failure, a release or a rescue, and all of these lead to a claim. Nodes
    that claim two such runs at once both count two, so both runs queue.
    """
    edited = {
        job.id
        for run in pending
        if (job := jobs.get(run.job_id)) is not None
        and run.job_version < job.version
        and not run.queued
        and job.spec.execution_overlap is not _ALLOW
    }
    live = tx.statements.count_unfinished(tx.conn, sorted(edited)) if edited else {}
    return {job_id for job_id, counts in live.items() if counts.running > 1}
