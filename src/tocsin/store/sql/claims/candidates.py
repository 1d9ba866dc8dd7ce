"""Which due timers and executions a claim reads, and in which order it takes them."""

from collections.abc import Mapping, Sequence
from operator import itemgetter
from typing import Any, NamedTuple, TypeAlias

from sqlalchemy import Column, ColumnElement, Connection, bindparam, select, text

from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.store.port import OVERDUE_AFTER, ClaimRequest, ClaimScope, newest_work_quota
from tocsin.store.sql.common.rows import Row
from tocsin.store.sql.common.statements import ClaimExclusions, DueTimer, Statements
from tocsin.store.sql.executions.tables import EXECUTION_COLUMNS, WAITING, executions
from tocsin.store.sql.jobs.tables import timers as timer_table
from tocsin.store.sql.operations.rows import HAS_JOB_CHANGES

CLAIM_CONDITIONS = f"(SELECT min(namespace) FROM pool_entries) IS NOT NULL, {HAS_JOB_CHANGES}"  # noqa: S608
"""SQL for two flags: whether any run is in a pool, and whether a job's edit is partly applied."""

EXTRA_CANDIDATES = 100
"""Rows read beyond the limit, since skipped or cancelled work uses no capacity."""

MAX_SCOPE_ROWS = 200_000
"""The most rows of one kind that a claim may scan if it skips some namespaces (``ClaimScope``).

The limit lets the claim end well within the node's lease.
"""

MAX_CHILDREN = 200
"""The most timers of jobs with parents that one claim plans.

Their runs begin by waiting, so the node's free slots do not limit them. A transaction decides about
no more waits than this, so further runs would only pile up.
"""

MAX_SHARED_CHILDREN = 40
"""The most timers of jobs with parents that one claim plans while other namespaces wait for it.

Planning such a timer takes five times as long as planning another.
"""


Candidate: TypeAlias = tuple[Millis, str, bool, Any]
"""A due timer or execution, as (due time, job or execution id, whether it is exact, its row)."""

_AVAILABLE_AT = EXECUTION_COLUMNS.index("available_at")


def _overflow_time(due: Column[int], *, exact: bool, since: str) -> ColumnElement[int]:
    """Select the due time of the newest row that would exceed ``MAX_SCOPE_ROWS``, from an index."""
    return (
        select(due)
        .where(due.between(bindparam(since), bindparam("now" if exact else "until")))
        .where(text(f"exact = {exact}" + (f" AND {WAITING}" if due.table is executions else "")))
        .order_by(due.desc())
        .limit(1)
        .offset(bindparam("rows"))
        .scalar_subquery()
    )


_OVERFLOW_TIMES = select(
    _overflow_time(timer_table.c.due_at, exact=False, since="ahead_since"),
    _overflow_time(timer_table.c.due_at, exact=True, since="since"),
    _overflow_time(executions.c.available_at, exact=False, since="since"),
    _overflow_time(executions.c.available_at, exact=True, since="since"),
)


class DueWork(NamedTuple):
    """The rows that a claim has read."""

    timers: list[tuple[bool, DueTimer]]
    """The due timers, each with whether its job is exact (claimed only when it can start)."""
    executions: list[Row]
    more: bool
    unread_from: list[Millis]
    """The last due time read by each query of timers or unqueued executions that hit its limit."""


def read_due_work(conn: Connection, statements: Statements, request: ClaimRequest) -> DueWork:
    """Read the oldest due work, and also the newest if there is more than the request can take."""
    busy = ahead_busy = ClaimExclusions(request.busy_lanes, request.busy_jobs, request.capabilities)
    if (scope := request.scope) is not None:
        since, ahead_since = _bound_scope(conn, request, scope)
        busy = busy._replace(namespaces=scope.skipped_namespaces, since=since)
        ahead_busy = busy._replace(since=ahead_since)
    timers: list[tuple[bool, DueTimer]] = []
    rows: list[Row] = []
    unread_from: list[Millis] = []
    more_queued = False
    for exact, until, limit, busy_timers in (
        (False, request.ahead_until, request.ahead_limit, ahead_busy),
        (True, request.now, request.exact_limit, busy),
    ):
        if limit <= 0:
            continue
        size, quota = limit + EXTRA_CANDIDATES, _newest_quota(request, limit)
        found = statements.due_timers(conn, exact=exact, until=until, busy=busy_timers, limit=size)
        waiting = statements.due_executions(conn, exact=exact, until=until, busy=busy, limit=size)
        if len(found) == size:
            unread_from.append(found[-1][2])
            if quota:
                newest = statements.due_timers(
                    conn, exact=exact, until=until, busy=busy, limit=quota, newest=True
                )
                found = [*found, *_exclude_duplicate_rows(found, newest)]
        if len(waiting) == size:
            unread_from.append(waiting[-1][_AVAILABLE_AT])
            if quota:
                newest_rows = statements.due_executions(
                    conn, exact=exact, until=until, busy=busy, limit=quota, newest=True
                )
                waiting = [*waiting, *_exclude_duplicate_rows(waiting, newest_rows)]
        timers += [(exact, timer) for timer in found]
        rows += waiting
        if exact:
            queued = statements.due_queued_executions(conn, now=until, busy=busy, limit=size)
            rows += queued
            more_queued = len(queued) == size
    return DueWork(timers, rows, more_queued or bool(unread_from), unread_from)


def order_candidates(
    candidates: list[Candidate], request: ClaimRequest, jobs: Mapping[str, Job]
) -> list[Candidate]:
    """Sort by due time, except that some of the newest go first, and overloaded namespaces last."""
    ordered = _prioritize_newest(sorted(candidates, key=_sort_key), request, jobs)
    if yielding := request.yielding:
        # Take the work of the namespaces that are not behind first. A concurrent claim for those
        # namespaces skips the rows that this claim has locked, so both claims could otherwise leave
        # that work unclaimed.
        behind = {job.id for job in jobs.values() if job.namespace in yielding}
        ordered.sort(key=lambda candidate: _job_id(candidate) in behind)
    return ordered


def _prioritize_newest(
    candidates: list[Candidate], request: ClaimRequest, jobs: Mapping[str, Job]
) -> list[Candidate]:
    """If more work is due than the node can take, move some of the newest to the front."""
    exact_ones = sum(map(_exact, candidates))
    counts = {True: exact_ones, False: len(candidates) - exact_ones}
    quota = {
        exact: _newest_quota(request, limit)
        for exact, limit in ((False, request.ahead_limit), (True, request.exact_limit))
        if counts[exact] > limit > 0
    }
    if not any(quota.values()):
        return candidates
    first: list[Candidate] = []
    others: list[Candidate] = []
    children = newest_work_quota(max_children(request))
    for candidate in reversed(candidates):
        has_room = quota.get(candidate[2], 0) > 0
        if has_room and _is_child_timer(candidate, jobs):
            has_room, children = children > 0, children - 1
        if has_room:
            quota[candidate[2]] -= 1
            first.append(candidate)
        else:
            others.append(candidate)
    return first + others[::-1]


def max_children(request: ClaimRequest) -> int:
    """Return how many timers of jobs with parents a claim may plan."""
    return MAX_SHARED_CHILDREN if request.is_shared else MAX_CHILDREN


def _is_child_timer(candidate: Candidate, jobs: Mapping[str, Job]) -> bool:
    """Return whether a candidate is a timer that counts towards ``max_children``."""
    _, key, exact, _ = candidate
    return exact and key in jobs and bool(jobs[key].spec.after)


def is_queued(row: object) -> bool:
    """Return whether a candidate's row is an execution that has waited for others of its job."""
    return isinstance(row, Execution) and row.queued


def find_overdue(
    candidates: Sequence[Candidate], jobs: Mapping[str, Job], now: Millis, *, more: bool
) -> list[tuple[Millis, Job]]:
    """Return the overdue candidates with their jobs, oldest first, to measure the backlog."""
    until = now - OVERDUE_AFTER * (1 if more else 2)
    overdue = [
        (due, job)
        for due, key, _, row in candidates
        if due <= until
        # The key of a timer is the id of its job.
        and (job := jobs.get(key) or _find_unqueued_job(row, jobs))
    ]
    return sorted(overdue, key=_due)


def _find_unqueued_job(row: object, jobs: Mapping[str, Job]) -> Job | None:
    return jobs.get(row.job_id) if isinstance(row, Execution) and not row.queued else None


def _job_id(candidate: Candidate) -> str:
    _, key, _, row = candidate
    return row.job_id if isinstance(row, Execution) else key


def _bound_scope(
    conn: Connection, request: ClaimRequest, scope: ClaimScope
) -> tuple[Millis, Millis]:
    """Return the scope's two earliest due times, raised to scan at most ``MAX_SCOPE_ROWS`` rows."""
    bounds = {"since": scope.since, "ahead_since": scope.ahead_since, "rows": MAX_SCOPE_ROWS}
    bounds |= {"now": request.now, "until": request.ahead_until}
    found: Sequence[Millis | None] = conn.execute(_OVERFLOW_TIMES, bounds).one()
    ahead, *others = found
    since = max((at + 1 for at in others if at is not None), default=scope.since)
    return since, scope.ahead_since if ahead is None else ahead + 1


def _newest_quota(request: ClaimRequest, limit: int) -> int:
    return newest_work_quota(limit) if request.scope is None else 0


def _exclude_duplicate_rows[AnyRow: Sequence[Any]](
    found: Sequence[AnyRow], newest: Sequence[AnyRow]
) -> list[AnyRow]:
    ids = {row[0] for row in found}
    return [row for row in newest if row[0] not in ids]


_due = itemgetter(0)
_exact = itemgetter(2)
_sort_key = itemgetter(0, 1)
"""The sort key: due instant, then id."""
