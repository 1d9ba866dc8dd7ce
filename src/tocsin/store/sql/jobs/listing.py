"""Paginated job queries."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, TypeAlias

from sqlalchemy import Connection, false, func, select, text, true, tuple_

from tocsin.domain.errors import InvalidInput
from tocsin.domain.executions.model import State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.health import UNHEALTHY, JobHealth
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.store.port import JobQuery, JobSort, JobView, Page, ScheduledJobList
from tocsin.store.port.jobs import COUNTED_PAGES
from tocsin.store.sql.common.ids import is_id
from tocsin.store.sql.common.job_cache import JobCache, row_size
from tocsin.store.sql.common.rows import Row
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.jobs.columns import READ_JOB
from tocsin.store.sql.jobs.filters import LAST_STATE, JobFilter, build_filter
from tocsin.store.sql.jobs.health import RANKS, build_rank, select_troubled
from tocsin.store.sql.jobs.scans import JobOrder, JobScan, Position, merge_ids, select_if_matching
from tocsin.store.sql.jobs.tables import DELETED, FAILING, NOT_DELETED, health, jobs, timers
from tocsin.store.sql.jobs.views import load_job_views

_Match: TypeAlias = tuple[Any, ...]
"""A job's sort key or ``None``, and its id. The last of a page is its cursor."""

MAX_PAGE_SIZE = 8 * 1_048_576
MAX_SCHEDULED_SIZE = 64 * 1_048_576
"""The ``decoded_size`` at which a page, and the list of scheduled jobs, end early."""

ROWS_PER_READ = 100

_BY_ID = JobOrder(columns=[jobs.c.id], index="sqlite_autoindex_jobs_1")
_BY_FIRE = JobOrder(columns=[timers.c.fire_at, timers.c.job_id], index="timers_fire")
_FAILING = JobOrder(columns=[health.c.job_id], index="health_failing", conditions=[text(FAILING)])
_WITH_RESULT = JobOrder(columns=[health.c.job_id], index=None)
_RANKS = ((0, State.FAILED, _FAILING), (1, State.SUCCEEDED, _WITH_RESULT))
"""The sort key of each last result, and the index that has its jobs."""

_HEALTH_GROUPS = (UNHEALTHY, *((state,) for state in JobHealth if state not in UNHEALTHY))
_DIGITS = frozenset(map(str, RANKS.values()))

_IDLE = select(timers.c.fire_at).where(timers.c.job_id == jobs.c.id).scalar_subquery().is_(None)


def list_jobs(
    conn: Connection, statements: Statements, cache: JobCache, query: JobQuery
) -> Page[JobView]:
    """Return a page of jobs."""
    _require_valid_cursor(query)
    filters = build_filter(conn, query)
    find = {
        JobSort.NEXT_FIRE: _find_by_next_fire,
        JobSort.LAST_RESULT: _find_by_last_result,
        JobSort.HEALTH: _find_by_health,
    }.get(query.sort, _find_by_column)
    # One more shows whether a page follows.
    found = [] if filters is None else find(conn, query, filters, query.limit + 1)
    rows, count = _load_rows(conn, statements, found[: query.limit], MAX_PAGE_SIZE)
    page = [job for job, _ in _in_order(cache.decode_rows(rows), found)]
    return Page(
        items=load_job_views(conn, page, query.now),
        next=found[count - 1] if len(found) > count else None,
    )


def list_scheduled_jobs(
    conn: Connection, statements: Statements, cache: JobCache, query: JobQuery
) -> ScheduledJobList:
    """List jobs by next fire time, then jobs without a timer, newest first."""
    filters = build_filter(conn, query)
    if filters is None:
        return ScheduledJobList(jobs=[], total=0)
    size = query.limit
    found = JobScan(order=_BY_FIRE, filter=filters, descending=False).find(conn, (), size)
    found += _find_idle(conn, replace(query, descending=True), filters, (), size - len(found))
    total = len(found)
    if total == size:
        counted = select(jobs.c.id).where(*filters.conditions).limit(COUNTED_PAGES * size)
        total = conn.execute(select(func.count()).select_from(counted.subquery())).scalar_one()
    rows, _ = _load_rows(conn, statements, found, MAX_SCHEDULED_SIZE)
    # Cached, because the web UI polls this list.
    return ScheduledJobList(jobs=_in_order(cache.keep_rows(rows), found), total=total)


def _load_rows(
    conn: Connection, statements: Statements, matches: Sequence[_Match], size: int
) -> tuple[list[Row], int]:
    """Load the first matches until they have a size; return their rows, and how many they are."""
    rows: list[Row] = []
    for start in range(0, len(matches), ROWS_PER_READ):
        ids = [job_id for _, job_id in matches[start : start + ROWS_PER_READ]]
        loaded = {str(row[0]): row for row in statements.load_jobs(conn, sorted(ids))}
        for count, job_id in enumerate(ids, start + 1):
            if (row := loaded.get(job_id)) is not None:
                rows.append(row)
                size -= row_size(row)
            if size <= 0:
                return rows, count
    return rows, len(matches)


def _in_order(found: Mapping[str, Job], matches: Sequence[_Match]) -> list[tuple[Job, Any]]:
    """Return the readable jobs with their sort keys."""
    return [(found[job_id], key) for key, job_id in matches if job_id in found]


def _find_by_column(
    conn: Connection, query: JobQuery, filters: JobFilter, size: int
) -> list[_Match]:
    found: list[_Match] = []
    for order in _column_orders(query):
        scan = JobScan(order=order, filter=filters, descending=query.descending)
        found += scan.find(conn, query.cursor or (), size)
    return sorted(found, reverse=query.descending)


def _column_orders(query: JobQuery) -> Iterator[JobOrder]:
    """Yield the indexes that together have a namespace's jobs in the query's order."""
    columns, inside = [jobs.c[query.sort.value], jobs.c.id], jobs.c.namespace == query.namespace
    if query.sort is not JobSort.NAME:
        index = "jobs_created" if query.sort is JobSort.CREATED else "jobs_updated"
        yield JobOrder(columns=columns, index=index, conditions=[inside])
        return
    if set(query.statuses) != {JobStatus.DELETED}:
        existing = [inside, text(NOT_DELETED)]
        yield JobOrder(columns=columns, index="jobs_name", conditions=existing, is_unique=True)
    if JobStatus.DELETED in query.statuses:
        deleted = [inside, text(DELETED)]
        yield JobOrder(columns=columns, index="jobs_deleted_name", conditions=deleted)


def _find_by_next_fire(
    conn: Connection, query: JobQuery, filters: JobFilter, size: int
) -> list[_Match]:
    """Find jobs by next fire time, then jobs without a timer."""
    if query.cursor and query.cursor[0] is None:
        return _find_idle(conn, query, filters, query.cursor[1:], size)
    scan = JobScan(order=_BY_FIRE, filter=filters, descending=query.descending)
    found = scan.find(conn, query.cursor or (), size)
    return found + _find_idle(conn, query, filters, (), size - len(found))


def _find_idle(
    conn: Connection, query: JobQuery, filters: JobFilter, after: Position, size: int
) -> list[_Match]:
    scan = JobScan(order=_BY_ID, filter=filters.narrow(_IDLE), descending=query.descending)
    return [(None, job_id) for (job_id,) in scan.find(conn, after, size)]


def _find_by_last_result(
    conn: Connection, query: JobQuery, filters: JobFilter, size: int
) -> list[_Match]:
    """Find failing jobs, then successful jobs, then jobs that never ran.

    Descending order swaps the first two.
    """
    found: list[_Match] = []
    cursor = query.cursor or ()
    for rank, state, order in [*_RANKS[:: -1 if query.descending else 1], (None, None, _BY_ID)]:
        if cursor and cursor[0] != rank:
            continue
        if query.last_state in {None, state}:
            group = filters.narrow(LAST_STATE.is_not_distinct_from(state and state.value))
            scan = JobScan(order=order, filter=group, descending=query.descending)
            found += [
                (rank, job_id) for (job_id,) in scan.find(conn, cursor[1:], size - len(found))
            ]
        cursor = ()
    return found


def _find_by_health(
    conn: Connection, query: JobQuery, filters: JobFilter, size: int
) -> list[_Match]:
    """Find jobs by health, and then by name. The sort key is the rank's digit and the name."""
    found: list[_Match] = []
    key, job_id = query.cursor or ("", "")
    for group in _HEALTH_GROUPS[:: -1 if query.descending else 1]:
        wanted = tuple(state for state in group if state in (query.healths or JobHealth))
        digits = [str(RANKS[state]) for state in group]
        if len(found) >= size or (key and str(key)[0] not in digits):
            continue
        after, key = (str(key)[1:], job_id) if key else None, ""
        part = replace(query, healths=wanted, sort=JobSort.NAME, cursor=after)
        if wanted and group is UNHEALTHY:
            cursor = query.cursor if after else None
            found += _find_unhealthy(conn, replace(part, cursor=cursor), filters, size - len(found))
        elif wanted and (narrowed := build_filter(conn, part)):
            matches = _find_by_column(conn, part, narrowed, size - len(found))
            found += [(digits[0] + name, match_id) for name, match_id in matches]
    return found


def _find_unhealthy(
    conn: Connection, query: JobQuery, filters: JobFilter, size: int
) -> list[_Match]:
    """Sort the few jobs that may be unhealthy, instead of searching all jobs for them."""
    job_id = merge_ids(select_troubled(query.now))
    rank = select_if_matching(build_rank(query.now), job_id, *filters.conditions).scalar_subquery()
    name = select(jobs.c.name).where(jobs.c.id == job_id).scalar_subquery()
    # Without the offset, the database would compute each rank again wherever it is used.
    ranked = select(rank.label("rank"), name.label("name"), job_id).offset(0).subquery().c
    first = select(*ranked).where(ranked.rank.in_([RANKS[state] for state in query.healths]))
    if query.cursor:
        key, last_id = query.cursor
        position, after = tuple_(*ranked), (int(str(key)[0]), str(key)[1:], last_id)
        first = first.where(position < after if query.descending else position > after)
    order = [column.desc() if query.descending else column for column in ranked]
    rows = conn.execute(first.order_by(*order).limit(size))
    return [(f"{rank}{name}", job_id) for rank, name, job_id in rows]


def _require_valid_cursor(query: JobQuery) -> None:
    match query.sort, query.cursor:
        case _, None:
            return
        case JobSort.HEALTH, (str(key), str(job_id)) if is_id(job_id) and key[:1] in _DIGITS:
            return
        case (
            (JobSort.NAME, (str(), str(job_id)))
            | (JobSort.CREATED | JobSort.UPDATED, (int(), str(job_id)))
            | (JobSort.NEXT_FIRE, (int() | None, str(job_id)))
            | (JobSort.LAST_RESULT, (0 | 1 | None, str(job_id)))
        ) if is_id(job_id):
            return
    raise InvalidInput.of("cursor", "does not belong to this list; start again without it")


def load_next_fires(
    conn: Connection, cache: JobCache, limit: int, namespace: str | None
) -> list[tuple[Job, Millis]]:
    """Return the next jobs to fire, with their due instants."""
    rows: list[Any] = []
    inside = [] if namespace is None else [jobs.c.namespace == namespace]
    for exact in (false(), true()):
        rows += conn.execute(
            select(timers.c.due_at, *READ_JOB)
            .select_from(timers.join(jobs, jobs.c.id == timers.c.job_id))
            .where(timers.c.exact == exact, jobs.c.status == JobStatus.ACTIVE.value, *inside)
            .where(timers.c.fire_at.is_distinct_from(jobs.c.skipped_fire_at))
            .order_by(timers.c.due_at, timers.c.job_id)
            .limit(limit)
        ).all()
    rows.sort(key=lambda row: (row.due_at, row.id))
    found = cache.decode_rows(tuple(row)[1:] for row in rows[:limit])
    return [(found[row.id], row.due_at) for row in rows[:limit] if row.id in found]
