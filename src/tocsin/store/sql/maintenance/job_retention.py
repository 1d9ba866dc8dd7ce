"""Retention job by job: of successes, of jobs with their own, and of rows that ended too late.

A job without anything to delete costs a few index lookups, whatever the size of its history.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from contextlib import suppress
from itertools import takewhile
from typing import Any, NamedTuple

from sqlalchemy import Connection, bindparam, func, literal, select, text

from tocsin.domain.executions.model import State, TriggerKind
from tocsin.domain.executions.retention import NEWEST_KEPT, Retention
from tocsin.domain.executions.run_context import context_from_text
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import JobStatus
from tocsin.store.sql.backfills.tables import NO_BACKFILL
from tocsin.store.sql.common.bulk_query import BulkQuery
from tocsin.store.sql.common.columns import Id
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import FIRST_ID, min_id_at_time, sorted_chunks
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.executions.period_runs import load_skipped_ranges
from tocsin.store.sql.executions.tables import UNSUCCESSFUL, executions
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.maintenance.retention import (
    CAN_BE_DELETED,
    ENDED_BEFORE,
    EXAMINED_ID,
    IS_RETAINED,
    JOB_RETENTIONS,
    MAY_HAVE_SUCCEEDED,
    OLDEST_OF_JOB,
    delete_executions,
    delete_tombstones,
    lock_position,
    next_mark,
    own_retention,
)
from tocsin.store.sql.maintenance.tables import history_marks

MAX_JOBS = 500
"""Jobs visited in one transaction at most, since each may need a statement."""

_row = executions.c
_JOBS = BulkQuery(
    JOB_RETENTIONS.add_columns(jobs.c.status, OLDEST_OF_JOB.scalar_subquery().label("oldest_id"))
    .where(jobs.c.id >= bindparam("start"))
    .order_by(jobs.c.id)
    .limit(bindparam("limit"))
)
_first_unexamined = OLDEST_OF_JOB.where(_row.id > func.coalesce(EXAMINED_ID, literal(FIRST_ID, Id)))
_newest = (
    select(_row.id)
    .where(_row.job_id == jobs.c.id, _row.id < bindparam("present"), text(NO_BACKFILL))
    .order_by(_row.id.desc())
    .correlate(jobs)
)
# A run for an earlier period does not replace a job's last success.
_IS_REGULAR_SUCCESS = (_row.state == State.SUCCEEDED.value) & _row.original_fire_time.is_(None)
_is_regular_success = _IS_REGULAR_SUCCESS.label("is_regular_success")
_spared = _newest.add_columns(_is_regular_success).limit(NEWEST_KEPT).subquery()
_spared_success = select(_spared.c.id).where(_spared.c.is_regular_success)
_SUCCESS_RANGES = BulkQuery(
    select(
        jobs.c.id,
        _first_unexamined.scalar_subquery().label("first"),
        _newest.offset(NEWEST_KEPT - 1).limit(1).scalar_subquery().label("spared"),
        _spared_success.limit(1).scalar_subquery().label("spared_success"),
    ).where(in_ids(jobs.c.id))
)
_range = (
    select(_row.id, _row.state, MAY_HAVE_SUCCEEDED)
    .where(
        _row.job_id == bindparam("of"), _row.id >= bindparam("first"), _row.id < bindparam("end")
    )
    .order_by(_row.id)
    .limit(bindparam("limit"))
)
_EXPIRED = BulkQuery(_range.where(CAN_BE_DELETED))
_FINISHED = BulkQuery(
    _range.where(_row.finished_at.is_not(None)).add_columns(
        _row.retry_of,
        _row.trigger,
        _row.original_fire_time,
        _row.fire_time,
        _row.context,
        _is_regular_success,
        ENDED_BEFORE.label("is_old"),
        IS_RETAINED.label("is_retained"),
    )
)
_UNSUCCESSFUL_TIMES = select(func.coalesce(_row.original_fire_time, _row.fire_time)).where(
    _row.job_id == bindparam("of"),
    _row.id >= bindparam("first"),
    _row.id < bindparam("end"),
    text(UNSUCCESSFUL),
)
_NEXT_SUCCESS = (
    select(_row.id)
    .where(_row.job_id == bindparam("of"), _row.id > bindparam("after"), _IS_REGULAR_SUCCESS)
    .order_by(_row.id)
    .limit(1)
)


class _Range(NamedTuple):
    """Executions of one job, from the id ``first`` to before ``end``, that have expired."""

    job: Any
    first: str
    end: str
    before: Millis
    """The start of the time that the retention keeps."""
    only_successes: bool
    may_hold_last: bool = False
    """Whether the job's last success, which stays, is not among its newest executions."""


def trim_job_histories(
    conn: Connection, *, now: Millis, default: Retention, start: str | None, limit: int
) -> str | None:
    """Implement ``MaintenanceStore.trim_job_histories``."""
    position = lock_position(conn)
    size = min(limit, MAX_JOBS)
    page = _JOBS.all(conn, {"start": start or FIRST_ID, "limit": size + 1})
    following = page[size].id if len(page) > size else None
    page, room = page[:size], limit
    doomed: list[str] = []
    newest_deleted: dict[str, str] = {}
    marks: dict[str, dict[str, object]] = {}
    for expired in _expired_ranges(conn, page, default, now):
        job = expired.job
        rows, deletable = _examine(conn, expired, room)
        doomed += [row.id for row in deletable]
        successes = [row.id for row in deletable if row.may_have_succeeded]
        examined = rows[-1].id if rows and expired.only_successes else None
        if successes:
            newest_deleted[job.id] = successes[-1]
        if successes or examined:
            deleted = newest_deleted.get(job.id)
            marks[job.id] = next_mark(job, position, deleted=deleted, examined=examined)
        if not (room := room - len(rows)):
            following = job.id
            break
    if not delete_executions(conn, doomed):
        return start or FIRST_ID
    upsert_rows(conn, history_marks, list(marks.values()))
    delete_tombstones(conn, [job.id for job in page if job.status == JobStatus.DELETED.value])
    return following


def _examine(conn: Connection, expired: _Range, limit: int) -> tuple[Sequence[Any], Sequence[Any]]:
    """Return the first rows of a range, and those of them to delete."""
    job, first, end, before, only_successes, may_hold_last = expired
    bounds = {"of": job.id, "first": first, "end": end, "before": before, "limit": limit}
    if not only_successes:
        rows = _EXPIRED.all(conn, {**bounds, "after": FIRST_ID})
        return rows, rows
    # Each row is examined once, so stop at a success that ended too recently.
    finished = _FINISHED.all(conn, bounds)
    rows = list(takewhile(lambda row: row.is_old or not _expires_early(row), finished))
    successes = list(filter(_expires_early, rows))
    regular = [row for row in successes if row.is_regular_success] if may_hold_last else []
    if regular and conn.scalar(_NEXT_SUCCESS, {"of": job.id, "after": regular[-1].id}) is None:
        successes.remove(regular[-1])
    return rows, _omit_repairs(conn, job.id, successes)


def _omit_repairs(conn: Connection, job_id: str, successes: Sequence[Any]) -> Sequence[Any]:
    """Leave out the successes that did the period of an unsuccessful run, which would reopen."""
    spans = {row.id: span for row in successes if (span := _find_earlier_periods(row))}
    if not spans:
        return successes
    first, last = min(spans.values())[0], max(end for _, end in spans.values())
    bounds = {"of": job_id, "first": min_id_at_time(first), "end": successes[-1].id}
    times = sorted(conn.scalars(_UNSUCCESSFUL_TIMES, bounds))
    ranges = load_skipped_ranges(conn, job_id, first, last)
    repairs = {
        key
        for key, (start, end) in spans.items()
        if bisect_left(times, start) < bisect_right(times, end)
        or any(run.fire_time <= end and start <= (run.skipped_until or 0) for run in ranges)
    }
    return [row for row in successes if row.id not in repairs]


def _find_earlier_periods(row: Any) -> tuple[Millis, Millis] | None:
    """Return the first and last time that a run does through a ``since`` window or ``--for``."""
    time = row.original_fire_time or row.fire_time
    with suppress(ValueError):
        if row.context and (since := context_from_text(row.context).since) is not None:
            return since + 1, time
    return (time, time) if row.original_fire_time else None


def _expires_early(row: Any) -> bool:
    """Whether a run succeeded, and cannot be all that keeps a failed period from running again."""
    may_repair = row.retry_of is not None or row.trigger == TriggerKind.BACKFILL.value
    return row.state == State.SUCCEEDED.value and not (may_repair or row.is_retained)


def _expired_ranges(
    conn: Connection, page: Sequence[Any], default: Retention, now: Millis
) -> list[_Range]:
    """Return the ranges by job; that of a job's successes follows its other range."""
    ranges: list[_Range] = []
    windows: dict[str, _Range] = {}
    for job in page:
        if job.oldest_id is None:
            continue
        keep = default.for_job(
            own_retention(job.spec, "retention"), own_retention(job.spec, "success_retention")
        )
        before = now - keep.executions
        horizon = min_id_at_time(before)
        if job.oldest_id < horizon:
            ranges.append(_Range(job, job.oldest_id, horizon, before, only_successes=False))
        if keep.successes and job.oldest_id < (end := min_id_at_time(now - keep.successes)):
            windows[job.id] = _Range(job, horizon, end, now - keep.successes, only_successes=True)
    for ids in sorted_chunks(windows):
        parameters = {"ids": ids, "present": min_id_at_time(now + 1)}
        for job_id, first, spared, spared_success in _SUCCESS_RANGES.all(conn, parameters):
            window = windows[job_id]
            is_deleted = window.job.status == JobStatus.DELETED.value
            end = window.end if is_deleted else min(window.end, spared or FIRST_ID)
            if first is None or (first := max(first, window.first)) >= end:
                continue
            may_hold_last = spared_success is None and not is_deleted
            ranges.append(window._replace(first=first, end=end, may_hold_last=may_hold_last))
    return sorted(ranges, key=lambda span: (span.job.id, span.first))
