"""Paginated job queries."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

from sqlalchemy import (
    ColumnElement,
    Connection,
    Select,
    and_,
    bindparam,
    exists,
    func,
    literal_column,
    or_,
    select,
    text,
)

from tocsin.domain.errors import InvalidInput
from tocsin.domain.execution import State
from tocsin.domain.job import JobStatus
from tocsin.store.port import Cursor, JobQuery, JobSort, JobView, Page, ScheduledJobList
from tocsin.store.sql import counters
from tocsin.store.sql.bulk_query import BulkQuery
from tocsin.store.sql.finishing_jobs import SHOWN_STATUS, count_as_active, count_finishing_jobs
from tocsin.store.sql.ids import is_id
from tocsin.store.sql.job_cache import JobCache
from tocsin.store.sql.job_views import load_job_views
from tocsin.store.sql.live import READ_JOB, STATUS
from tocsin.store.sql.rows import Row, sanitize_text
from tocsin.store.sql.search import contains_text
from tocsin.store.sql.tables import (
    DELETED,
    FAILING,
    NOT_DELETED,
    PAUSED_OR_CANCELLED,
    health,
    job_tags,
    jobs,
    timers,
)

MAX_SORTED_JOBS = 2_000
"""Maximum matches to fetch and sort; with more, an ordered scan fills a page sooner."""

_SET_ASIDE = frozenset({JobStatus.PAUSED, JobStatus.CANCELLED})

# SQLite has no statistics, so it needs index hints.
_BY_ID = "INDEXED BY sqlite_autoindex_jobs_1"
_BY_STATUS = "INDEXED BY jobs_set_aside"
_BY_FIRE = "INDEXED BY timers_fire"
_BY_FAILURE = "INDEXED BY health_failing"

_IDLE = ~exists().where(timers.c.job_id == jobs.c.id)

# Both are in the order of a partial index.
_DELETED_IDS = select(jobs.c.id).where(text(DELETED)).order_by(jobs.c.updated_at)
_EXISTING_IDS = BulkQuery(
    select(jobs.c.id)
    .where(jobs.c.namespace == bindparam("namespace"), text(NOT_DELETED))
    .order_by(jobs.c.name)
    .limit(bindparam("limit"))
)

_RANKS = (FAILING, "last_state <> 'failed'")
"""The conditions that rank jobs by last result; each group is read in id order."""


@dataclass(frozen=True, kw_only=True)
class _JobFilter:
    """The SQL conditions that select the jobs matching a ``JobQuery``."""

    conditions: list[ColumnElement[bool]]
    hint: str | None = None
    """An index hint for ``jobs``, if few rows match."""
    none: bool = False
    """Whether the result is known to be empty."""


def list_jobs(conn: Connection, cache: JobCache, query: JobQuery) -> Page[JobView]:
    """Return a page of jobs."""
    filters = _build_filter(conn, query)
    rows = [] if filters.none else _fetch_page(conn, query, filters)
    part = rows[: query.limit]
    if not part:
        return Page(items=[], next=None)
    last = part[-1]
    # The last column is the sort key.
    found = cache.decode_rows(row[:-1] for row in part)
    return Page(
        items=load_job_views(conn, list(found.values()), query.now),
        next=(last[-1], last[0]) if len(rows) > len(part) else None,
    )


def list_scheduled_jobs(conn: Connection, cache: JobCache, query: JobQuery) -> ScheduledJobList:
    """List jobs by next fire time, then jobs without a timer, newest first."""
    filters = _build_filter(conn, replace(query, sort=JobSort.NEXT_FIRE))
    if filters.none:
        return ScheduledJobList(jobs=[], total=0)
    first = replace(query, descending=False, cursor=None)
    rows = _fetch_jobs_with_timer(conn, first, filters, query.limit)
    if len(rows) < query.limit:
        newest = _select_jobs_without_sort_key(
            replace(first, descending=True), filters, _IDLE, None
        )
        rows += [(*row, None) for row in conn.execute(newest.limit(query.limit - len(rows)))]
    total = len(rows)
    if total == query.limit:
        count = select(func.count()).select_from(jobs).where(*filters.conditions)
        total = conn.execute(count).scalar_one()
    found = cache.decode_rows(row[:-1] for row in rows)
    return ScheduledJobList(
        jobs=[(found[row[0]], row[-1]) for row in rows if row[0] in found], total=total
    )


def _fetch_page(conn: Connection, query: JobQuery, filters: _JobFilter) -> list[Row]:
    """Fetch a page of rows, plus one to detect a next page."""
    if query.sort is JobSort.NEXT_FIRE:
        return _fetch_by_next_fire(conn, query, filters)
    if query.sort is JobSort.LAST_RESULT:
        return _fetch_by_last_result(conn, query, filters)
    return _fetch_by_column(conn, query, filters, jobs.c[query.sort.value])


def _fetch_by_column(
    conn: Connection, query: JobQuery, filters: _JobFilter, key: ColumnElement[Any]
) -> list[Row]:
    page = select(*READ_JOB, key.label("sort_key")).where(*filters.conditions)
    if filters.hint is not None:
        page = page.with_hint(jobs, filters.hint, "sqlite")
    if query.cursor is not None:
        page = page.where(*_cursor_conditions(query, key, jobs.c.id))
    order = [key, jobs.c.id]
    if key is jobs.c.name and JobStatus.DELETED not in query.statuses:
        # Names of non-deleted jobs are unique, and their index has no id column.
        del order[1:]
    if query.descending:
        order = [column.desc() for column in order]
    return [tuple(row) for row in conn.execute(page.order_by(*order).limit(query.limit + 1))]


def _fetch_by_next_fire(conn: Connection, query: JobQuery, filters: _JobFilter) -> list[Row]:
    """Fetch jobs by next fire time, then jobs without a timer."""
    size = query.limit + 1
    found: list[Row] = []
    cursor = query.cursor
    if cursor is None or cursor[0] is not None:
        found = _fetch_jobs_with_timer(conn, query, filters, size)
        cursor = None
    if len(found) < size:
        rest = _select_jobs_without_sort_key(query, filters, _IDLE, cursor).limit(size - len(found))
        found += [(*row, None) for row in conn.execute(rest)]
    return found


def _fetch_jobs_with_timer(
    conn: Connection, query: JobQuery, filters: _JobFilter, limit: int
) -> list[Row]:
    """Fetch the jobs that have a next fire time, ordered by that time (the last column)."""
    key, tie = timers.c.fire_at, timers.c.job_id
    page = (
        select(*READ_JOB, key.label("sort_key"))
        .select_from(timers.join(jobs, jobs.c.id == tie))
        .where(*filters.conditions)
    )
    if filters.hint is None:
        page = page.with_hint(timers, _BY_FIRE, "sqlite")
    else:
        page = page.with_hint(jobs, filters.hint, "sqlite")
    if query.cursor is not None:
        page = page.where(*_cursor_conditions(query, key, tie))
    order = (key.desc(), tie.desc()) if query.descending else (key, tie)
    return [tuple(row) for row in conn.execute(page.order_by(*order).limit(limit))]


def _fetch_by_last_result(conn: Connection, query: JobQuery, filters: _JobFilter) -> list[Row]:
    """Fetch failing jobs, then successful jobs, then jobs that never ran.

    Descending order swaps the first two. Each group is read by index, so cost follows page size.
    """
    size = query.limit + 1
    found: list[Row] = []
    cursor = query.cursor
    ranks = list(enumerate(_RANKS))
    for rank, condition in ranks[::-1] if query.descending else ranks:
        if len(found) == size:
            return found
        if cursor is not None and cursor[0] != rank:
            continue
        of_health: ColumnElement[Any] = health.c.job_id
        if filters.hint is None and conn.dialect.name == "sqlite":
            # The unary plus forces SQLite to start the join from `health`.
            of_health = literal_column("+health.job_id")
        page = (
            select(*READ_JOB)
            .select_from(health.join(jobs, jobs.c.id == of_health))
            .where(text(condition), *filters.conditions)
        )
        if filters.hint is not None:
            page = page.with_hint(jobs, filters.hint, "sqlite")
        elif condition is FAILING:
            page = page.with_hint(health, _BY_FAILURE, "sqlite")
        page = _order_by_id(page, query, health.c.job_id, cursor)
        found += [(*row, rank) for row in conn.execute(page.limit(size - len(found)))]
        cursor = None
    if len(found) < size:
        if cursor is not None and cursor[0] is not None:
            raise _invalid_cursor_error()
        unknown = ~exists().where(health.c.job_id == jobs.c.id)
        rest = _select_jobs_without_sort_key(query, filters, unknown, cursor).limit(
            size - len(found)
        )
        found += [(*row, None) for row in conn.execute(rest)]
    return found


def _select_jobs_without_sort_key(
    query: JobQuery, filters: _JobFilter, without: ColumnElement[bool], cursor: Cursor | None
) -> Select[Any]:
    page = select(*READ_JOB).where(without, *filters.conditions)
    page = page.with_hint(jobs, filters.hint or _BY_ID, "sqlite")
    return _order_by_id(page, query, jobs.c.id, cursor)


def _order_by_id(
    page: Select[Any], query: JobQuery, key: ColumnElement[str], cursor: Cursor | None
) -> Select[Any]:
    if cursor is not None:
        after = _read_cursor_text(cursor, 1)
        page = page.where(key < after if query.descending else key > after)
    return page.order_by(key.desc() if query.descending else key)


def _cursor_conditions(
    query: JobQuery, key: ColumnElement[Any], tie: ColumnElement[str]
) -> list[ColumnElement[bool]]:
    assert query.cursor is not None  # noqa: S101  # narrows the type
    value, last_id = _read_cursor_key(query.cursor, key), _read_cursor_text(query.cursor, 1)
    # The first condition is redundant, but enables an index range scan.
    if query.descending:
        return [key <= value, or_(key < value, and_(key == value, tie < last_id))]
    return [key >= value, or_(key > value, and_(key == value, tie > last_id))]


def _read_cursor_key(cursor: Cursor, key: ColumnElement[Any]) -> str | int:
    if key is jobs.c.name:
        return _read_cursor_text(cursor, 0, plain=True)
    value = cursor[0] if cursor else None
    if not isinstance(value, int):
        raise _invalid_cursor_error()
    return value


def _read_cursor_text(cursor: Cursor, position: int, *, plain: bool = False) -> str:
    value = cursor[position] if len(cursor) == 2 else None
    if not isinstance(value, str) or not (plain or is_id(value)):
        raise _invalid_cursor_error()
    return value


def _invalid_cursor_error() -> InvalidInput:
    return InvalidInput.of("cursor", "does not belong to this list; start again without it")


# --- filters ------------------------------------------------------------------------------------


def _build_filter(conn: Connection, query: JobQuery) -> _JobFilter:
    statuses = query.statuses
    conditions: list[Any] = [jobs.c.namespace == query.namespace]
    hints: list[str] = []
    if JobStatus.DELETED not in statuses:
        conditions.append(text(NOT_DELETED))
        if (few := _find_few_among_deleted(conn, query)) is not None:
            conditions.append(jobs.c.id.in_(few))
            hints.append(_BY_ID)
    if statuses and set(statuses) != set(JobStatus):
        counts, shown = _count_by_status(conn, query)
        conditions.append(shown.in_([status.value for status in statuses]))
        if JobStatus.DELETED not in statuses:
            if not any(counts.get(status) for status in statuses):
                return _JobFilter(conditions=[], none=True)
            if (
                _SET_ASIDE.issuperset(statuses)
                and sum(counts.get(status, 0) for status in statuses) <= MAX_SORTED_JOBS
            ):
                conditions.append(text(PAUSED_OR_CANCELLED))
                hints.append(_BY_STATUS)
    if query.tags:
        tags = [sanitize_text(tag) for tag in query.tags]
        with_all = _select_jobs_with_all_tags(conn, tags)
        found = conn.scalars(with_all.limit(MAX_SORTED_JOBS + 1)).all()
        if not found:
            return _JobFilter(conditions=[], none=True)
        if len(found) <= MAX_SORTED_JOBS:
            conditions.append(jobs.c.id.in_(found))
            hints.append(_BY_ID)
        else:
            conditions += [
                exists().where(job_tags.c.tag == tag, job_tags.c.job_id == jobs.c.id)
                for tag in tags
            ]
    if query.any_tags is not None:
        tagged = select(job_tags.c.job_id).where(
            job_tags.c.tag.in_(map(sanitize_text, query.any_tags))
        )
        if _is_small_enough_to_sort(conn, tagged):
            conditions.append(jobs.c.id.in_(tagged))
            hints.append(_BY_ID)
        else:
            conditions.append(tagged.where(job_tags.c.job_id == jobs.c.id).exists())
    if query.kind is not None:
        conditions.append(jobs.c.kind == query.kind)
    if query.last_state is not None:
        conditions += _last_state_conditions(conn, query.last_state, hints)
    if query.runner is not None:
        conditions.append(jobs.c.spec.like(f'%"runner":%"{query.runner}"%'))
    if query.text:
        conditions.append(contains_text(conn, jobs.c.search, query.text))
    return _JobFilter(conditions=conditions, hint=hints[-1] if hints else None)


def _find_few_among_deleted(conn: Connection, query: JobQuery) -> list[str] | None:
    """Return a namespace's job ids, if sorting them costs less than a scan past deleted jobs.

    Only the index by name omits deleted jobs.
    """
    if query.sort is JobSort.NAME or _is_small_enough_to_sort(conn, _DELETED_IDS):
        return None
    found = _EXISTING_IDS.all(conn, {"namespace": query.namespace, "limit": MAX_SORTED_JOBS + 1})
    return [row.id for row in found] if len(found) <= MAX_SORTED_JOBS else None


def _count_by_status(
    conn: Connection, query: JobQuery
) -> tuple[dict[JobStatus, int], ColumnElement[Any]]:
    """Return the job counts of all namespaces, and the cheapest status that filters correctly."""
    counts = counters.load_storage_usage(conn).by_status
    separates = (JobStatus.ACTIVE in query.statuses) != (JobStatus.COMPLETED in query.statuses)
    finishing = count_finishing_jobs(conn, counts, query.namespace) if separates else 0
    return count_as_active(counts, finishing), SHOWN_STATUS if finishing else STATUS


def _select_jobs_with_all_tags(conn: Connection, tags: Sequence[str]) -> Select[Any]:
    """Select the ids of jobs with all given tags, starting from the rarest tag.

    An ordered scan would read all jobs if the tags are common but their combination is rare.
    """
    rarest = tags[0]
    if len(tags) > 1:
        counted = select(job_tags.c.tag, func.count()).where(job_tags.c.tag.in_(tags))
        sizes = {row[0]: row[1] for row in conn.execute(counted.group_by(job_tags.c.tag))}
        rarest = min(tags, key=lambda tag: sizes.get(tag, 0))
    having = select(job_tags.c.job_id).where(job_tags.c.tag == rarest)
    for tag in tags:
        if tag != rarest:
            also = job_tags.alias()
            is_too = exists().where(also.c.tag == tag, also.c.job_id == job_tags.c.job_id)
            having = having.where(is_too)
    return having


def _last_state_conditions(
    conn: Connection, state: State, hints: list[str]
) -> list[ColumnElement[bool]]:
    # Aliased, because sorting by last result also joins `health`.
    own = health.alias("own_health")
    failing = select(own.c.job_id).where(text(FAILING))
    if state is State.FAILED and _is_small_enough_to_sort(conn, failing):
        hints.append(_BY_ID)
        return [jobs.c.id.in_(failing)]
    return [exists().where(own.c.job_id == jobs.c.id, own.c.last_state == state.value)]


def _is_small_enough_to_sort(conn: Connection, found: Select[Any]) -> bool:
    return conn.scalar(found.offset(MAX_SORTED_JOBS).limit(1)) is None
