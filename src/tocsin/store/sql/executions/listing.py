"""Paginated execution queries.

The indexes order executions by id: all of them, those of a job, and the unsuccessful ones by state.
Other filters use a bounded scan. If it finds too little for a namespace or tag that has few jobs,
the list continues job by job, so that a quiet one costs the same next to any amount of history.
"""

from dataclasses import replace
from itertools import accumulate
from operator import attrgetter, itemgetter
from typing import Any, NamedTuple
from uuid import UUID

from sqlalchemy import (
    ColumnElement,
    Connection,
    Select,
    and_,
    bindparam,
    exists,
    func,
    literal,
    null,
    select,
    text,
    tuple_,
)

from tocsin.domain.deferred.attempts import Phase
from tocsin.domain.errors import InvalidInput
from tocsin.domain.executions.model import Execution, State
from tocsin.store.port import ExecutionQuery, Page
from tocsin.store.sql.common.ids import is_id, min_id_at_time, sorted_chunks
from tocsin.store.sql.common.rows import Row, execution_from_row
from tocsin.store.sql.common.scans import build_page, find_scan_end, has_at_most
from tocsin.store.sql.deferred.tables import deferred_attempts
from tocsin.store.sql.executions.large_rows import LIGHT_COLUMNS, complete_rows, unread_size
from tocsin.store.sql.executions.tables import CLAIMED, LIVE, UNSUCCESSFUL, executions, success_gaps
from tocsin.store.sql.jobs.tables import job_tags, jobs
from tocsin.store.sql.jobs.tag_filters import (
    required_tag_sets,
    select_by_each_tag_set,
    tag_conditions,
)

_WITH_ERROR = (State.PENDING, State.CLAIMED, State.FAILED, State.CANCELLED)
"""States in which the last attempt may have failed."""

_WAITS_FOR_WORKER = exists().where(
    deferred_attempts.c.execution_id == executions.c.id,
    deferred_attempts.c.phase == Phase.WAITING.value,
)

MAX_MERGED_JOBS = 5_000
"""Maximum jobs to read individually; a list of more continues with another scan."""

MAX_UNREAD = 5_000
"""A page ends early if its large rows would have a greater ``unread_size``."""

_USED_TAG = (
    select(job_tags.c.tag).where(job_tags.c.tag.in_(bindparam("tags", expanding=True))).limit(1)
)

_GAP = select(success_gaps).where(success_gaps.c.job_id == bindparam("of"))

_row = executions.c

WITHOUT_BODIES = [
    null().label(column.name) if column.name in {"attempts", "input"} else column
    for column in executions.columns
]
"""The columns of an execution, with null for the large ones."""


class Scan(NamedTuple):
    """The result of examining a bounded number of executions."""

    rows: list[Row]
    """The first matches, up to one more than the page holds."""
    end: str | None
    """The last id that was examined; ``None`` if the page is full or there are no others."""


def list_executions(conn: Connection, query: ExecutionQuery) -> Page[Execution]:
    """Return a page of executions with their attempts."""
    if query.job_id is not None and not is_id(query.job_id):
        return Page(items=[], next=None)
    if query.job_id is not None and (tag_sets := required_tag_sets(query)):
        job_id = literal(query.job_id, _row.job_id.type)
        if not conn.scalar(select(and_(*tag_conditions(tag_sets, job_id)))):
            return Page(items=[], next=None)
        query = replace(query, tags=(), any_tags=None)
    if any(conn.scalar(_USED_TAG, {"tags": tags}) is None for tags in required_tag_sets(query)):
        _id_range(query, None)  # Rejects an invalid cursor.
        return Page(items=[], next=None)
    page = _scan_once(conn, query)
    items = list(page.items)
    while page.next is not None and len(items) < query.limit and not query.bounded:
        page = _scan_once(conn, replace(query, cursor=page.next, limit=query.limit - len(items)))
        items += page.items
    return Page(items=items, next=page.next)


def _scan_once(conn: Connection, query: ExecutionQuery) -> Page[Execution]:
    states: tuple[State | None, ...] = tuple(dict.fromkeys(query.states))
    if not states:
        states = _WITH_ERROR if query.error_kind is not None else (None,)
    # Merge one indexed page per state, which is fast even for rare states.
    scans = [scan_state(conn, query, state) for state in states]
    ends = [scan.end for scan in scans if scan.end is not None]
    end = (min if query.ascending else max)(ends, default=None)
    rows = [
        row
        for scan in scans
        for row in scan.rows
        if end is None or (row[0] <= end if query.ascending else row[0] >= end)
    ]
    rows.sort(key=itemgetter(0), reverse=not query.ascending)
    fitting = sum(total <= MAX_UNREAD for total in accumulate(map(unread_size, rows)))
    limit = query.limit if fitting == len(rows) else min(query.limit, max(1, fitting))
    page = build_page(rows, limit, end, itemgetter(0))
    items = map(execution_from_row, complete_rows(conn, page.items))
    return Page(items=list(items), next=page.next)


def scan_state(conn: Connection, query: ExecutionQuery, state: State | None) -> Scan:
    """Examine the next executions in one state, or in all."""
    is_live = state is not None and not state.final
    # Callers pass only their own namespace's jobs, so the namespace excludes nothing.
    is_exact = query.job_id is not None and state is not State.SUCCEEDED and not query.error_kind
    if is_live or is_exact:
        return _scan_through(conn, query, state, None)
    indexed = select_in_index_order(query, state, query.job_id)
    # A short scan fills most pages.
    scan = _scan_through(conn, query, state, find_scan_end(conn, indexed, 2 * (query.limit + 1)))
    if scan.end is not None:
        scan = _scan_through(conn, query, state, find_scan_end(conn, indexed))
    if scan.end is None:
        return scan
    if query.job_id is not None:
        end = _skip_gap(conn, query, scan.end) if state is State.SUCCEEDED else scan.end
        return Scan(scan.rows, end)
    # Reading job by job helps only if it is the namespace or a tag that is rare.
    if query.error_kind and _fills_page(conn, replace(query, error_kind=None), state, scan.end):
        return scan
    rest = _scan_by_job(conn, replace(query, cursor=(scan.end,)), state)
    return scan if rest is None else Scan(scan.rows + rest.rows, rest.end)


def _scan_through(
    conn: Connection, query: ExecutionQuery, state: State | None, end: str | None
) -> Scan:
    """Find the first matches between the cursor and the id ``end``."""
    indexed = select_in_index_order(query, state, query.job_id, through=end)
    page = indexed.with_only_columns(*LIGHT_COLUMNS).where(*_other_conditions(query, state))
    rows: list[Row] = list(conn.execute(page.limit(query.limit + 1)))
    return Scan(rows, None if len(rows) > query.limit else end)


def _skip_gap(conn: Connection, query: ExecutionQuery, end: str) -> str:
    """Move the end of a scan past the executions that are known not to have succeeded."""
    gap = conn.execute(_GAP, {"of": query.job_id}).first()
    if gap is None or not gap.after_id < end < gap.before_id:
        return end
    return _add_to_id(gap.before_id, -1) if query.ascending else _add_to_id(gap.after_id, 1)


def _fills_page(conn: Connection, query: ExecutionQuery, state: State | None, end: str) -> bool:
    """Return whether more than a page matches between the cursor and the id ``end``."""
    ids = select_in_index_order(query, state, query.job_id, through=end)
    return not has_at_most(conn, ids.where(*_other_conditions(query, state)), query.limit)


def _scan_by_job(conn: Connection, query: ExecutionQuery, state: State | None) -> Scan | None:
    """Examine the next executions of the query's jobs; return ``None`` if these are too many."""
    if (few := _select_few_jobs(conn, query)) is None:
        return None
    own = few.subquery("own")
    first = select_in_index_order(query, state, own.c.id).limit(1).correlate(own).scalar_subquery()
    heads = conn.execute(select(own.c.id, first.label("first"))).all()
    size, descending = 2 * (query.limit + 1), not query.ascending
    of_job = select_in_index_order(query, state, bindparam("of")).limit(size)
    ids: list[str] = []
    for head in sorted(
        filter(attrgetter("first"), heads), key=attrgetter("first"), reverse=descending
    ):
        if len(ids) == size and (head.first < ids[-1]) == descending:
            break
        ids = sorted([*ids, *conn.scalars(of_job, {"of": head.id})], reverse=descending)[:size]
    matches = select(*LIGHT_COLUMNS).where(*_other_conditions(query, state))
    rows: list[Row] = [
        row for part in sorted_chunks(ids) for row in conn.execute(matches.where(_row.id.in_(part)))
    ]
    return Scan(rows, ids[-1] if len(ids) == size else None)


def _select_few_jobs(conn: Connection, query: ExecutionQuery) -> Select[Any] | None:
    """Select the ids of the matching jobs, also deleted ones, if a tag or the namespace has few."""
    namespace = select(jobs.c.namespace).where(jobs.c.id == job_tags.c.job_id).scalar_subquery()
    for tagged, others in select_by_each_tag_set(query):
        if has_at_most(conn, tagged, MAX_MERGED_JOBS):
            return tagged.where(namespace == query.namespace, *others).distinct()
    inside = select(jobs.c.id).where(jobs.c.namespace == query.namespace)
    if has_at_most(conn, inside, MAX_MERGED_JOBS):
        return inside.where(*tag_conditions(required_tag_sets(query), jobs.c.id))
    return None


def _other_conditions(query: ExecutionQuery, state: State | None) -> list[ColumnElement[bool]]:
    """Return the conditions that ``select_in_index_order`` leaves out."""
    conditions = [_row.namespace == query.namespace]
    if state is State.SUCCEEDED:
        conditions.append(_row.state == state.value)
    if state is State.CLAIMED and query.waiting_for_worker is not None:
        conditions.append(_WAITS_FOR_WORKER if query.waiting_for_worker else ~_WAITS_FOR_WORKER)
    if query.attempted:
        conditions.append(_row.attempt_count > 0)
    if query.error_kind is not None:
        conditions.append(_row.error_kind == query.error_kind.value)
    return conditions + tag_conditions(required_tag_sets(query), _row.job_id)


def select_in_index_order(
    query: ExecutionQuery, state: State | None, job_id: Any, *, through: str | None = None
) -> Select[Any]:
    """Select the ids that follow the cursor in the index for a state and job, in list order."""
    low, high = _id_range(query, through)
    found = select(_row.id)
    if job_id is not None:
        found = found.where(_row.job_id == job_id)
    order: list[ColumnElement[Any]] = [_row.id]
    condition, index = index_for_state(state, with_job=job_id is not None)
    if state is not None and condition is not None:
        # Without the hint, SQLite scans by id instead of sorting the few live rows.
        found = found.where(text(condition)).with_hint(executions, f"INDEXED BY {index}", "sqlite")
    if state is not None and condition is UNSUCCESSFUL:
        # With a constant state, PostgreSQL may scan by id for failures that ended a year ago.
        order.insert(0, _row.state)
        key = tuple_(*order)
        found = found.where(key >= (state.value, low), key <= (state.value, high))
    else:
        if condition is not None and job_id is None:
            # An expression, or PostgreSQL's generic plan scans all history by id for live rows.
            order = [func.coalesce(_row.id, _row.id)]
        found = found.where(order[0] >= low, order[0] <= high)
        if state is not None and condition is not None:
            found = found.where(_row.state == state.value)
    return found.order_by(*(order if query.ascending else (column.desc() for column in order)))


def _id_range(query: ExecutionQuery, through: str | None) -> tuple[str, str]:
    """Return the lowest and the highest id that a page may have."""
    lows = [min_id_at_time(query.since or 0)]
    highs = [_add_to_id(min_id_at_time(1 << 48 if query.until is None else query.until), -1)]
    near, far = (lows, highs) if query.ascending else (highs, lows)
    if query.cursor is not None:
        last = query.cursor[0] if len(query.cursor) == 1 else None
        if not isinstance(last, str) or not is_id(last):
            raise InvalidInput.of("cursor", "does not belong to this list; start again without it")
        near.append(_add_to_id(last, 1 if query.ascending else -1))
    if through is not None:
        far.append(through)
    return max(lows), min(highs)


def _add_to_id(execution_id: str, step: int) -> str:
    return str(UUID(int=min(max(UUID(execution_id).int + step, 0), (1 << 128) - 1)))


def index_for_state(state: State | None, *, with_job: bool) -> tuple[str | None, str]:
    """Return the condition and name of the partial index that covers an execution state.

    Indexes of unfinished executions are not in id order, but are small enough to sort.
    """
    if state is None or state is State.SUCCEEDED:
        return None, ""
    if state.final:
        return UNSUCCESSFUL, "executions_notable_job" if with_job else "executions_notable"
    if state is State.CLAIMED and not with_job:
        return CLAIMED, "executions_owned"
    return LIVE, "executions_live"
