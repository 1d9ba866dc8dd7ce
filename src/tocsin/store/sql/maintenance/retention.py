"""Deletion of expired history in bounded batches.

The server's retention walks the executions by id, which sorts by fire time, and stores its
position. So it reads each row once, however many it has to leave. ``job_retention`` deals with
those later.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from sqlalchemy import Connection, bindparam, case, delete, func, or_, select, text, tuple_, update

from tocsin.domain.duration import parse_duration
from tocsin.domain.executions.model import State, fire_time_from_id
from tocsin.domain.executions.retention import LATE_END
from tocsin.domain.instant import DAY, HOUR, Millis
from tocsin.store.port.write_cost import divide_by_cost
from tocsin.store.sql.backfills.tables import backfills
from tocsin.store.sql.common.bulk_query import BulkQuery
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.idempotency_keys import purge_requests
from tocsin.store.sql.common.ids import FIRST_ID, min_id_at_time, sorted_chunks
from tocsin.store.sql.common.json_fields import json_has_field
from tocsin.store.sql.common.metadata_keys import get_metadata, lock_metadata, set_metadata
from tocsin.store.sql.common.rows import load_json
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.deferred.tables import deferred_attempts
from tocsin.store.sql.executions.missing_history import POSITION_KEY, complete_since
from tocsin.store.sql.executions.period_runs import HAS_NO_RESPONSE
from tocsin.store.sql.executions.tables import (
    UNSUCCESSFUL,
    executions,
    job_windows,
    output_chunks,
    success_gaps,
    trigger_bodies,
)
from tocsin.store.sql.hooks.tables import job_hooks
from tocsin.store.sql.jobs.tables import DELETED, health, job_tags, jobs, timers
from tocsin.store.sql.maintenance.tables import history_marks
from tocsin.store.sql.numbers.rows import delete_number_histories
from tocsin.store.sql.periods.entries import has_period_in
from tocsin.store.sql.periods.marks import delete_marks_and_pauses
from tocsin.store.sql.periods.past_schedules import delete_past_schedules
from tocsin.store.sql.periods.tables import retained_periods, undone_periods
from tocsin.store.sql.reliability.labels import archive_job_labels
from tocsin.store.sql.stats.tables import tallies

OUTPUT_BATCH = 1_000
OUTPUT_BYTES = 2_000_000
"""Rows and bytes of output deleted in one transaction per 500 executions at most."""

ENDED_BEFORE = executions.c.finished_at - LATE_END < bindparam("before")
"""Of the executions fired before an instant, matches those that count as older than it."""

_MAY_HAVE_SUCCEEDED = or_(executions.c.state == State.SUCCEEDED.value, HAS_NO_RESPONSE)
MAY_HAVE_SUCCEEDED = _MAY_HAVE_SUCCEEDED.label("may_have_succeeded")

_earlier = executions.alias("earlier")
_UNSUCCESSFUL_STATES = [state.value for state in (State.FAILED, State.CANCELLED, State.SKIPPED)]
_OUTLASTING_FAILURE = (
    select(_earlier.c.id)
    .with_hint(_earlier, "INDEXED BY executions_notable_job", "sqlite")
    .where(
        _earlier.c.job_id == executions.c.job_id,
        _earlier.c.state.in_(_UNSUCCESSFUL_STATES),
        _earlier.c.id < executions.c.id,
        text(UNSUCCESSFUL),
        _earlier.c.skipped_until.is_not(None) | ~has_period_in(undone_periods, _earlier),
        or_(
            _earlier.c.id <= bindparam("after"),
            _earlier.c.finished_at - LATE_END >= bindparam("before"),
        ),
    )
    .correlate(executions)
)
_IS_FOR_EARLIER_PERIODS = or_(
    executions.c.original_fire_time.is_not(None), json_has_field(executions.c.context, "since")
)
IS_RETAINED = has_period_in(retained_periods, executions)
CAN_BE_DELETED = ~IS_RETAINED & case(
    (
        _IS_FOR_EARLIER_PERIODS & _MAY_HAVE_SUCCEEDED,
        (executions.c.finished_at < bindparam("before")) & ~_OUTLASTING_FAILURE.exists(),
    ),
    else_=ENDED_BEFORE,
)
"""Like ``ENDED_BEFORE``, for a deletion that begins after an id.

A rerun or a window stays as long as an earlier failure of its job, whose period would look open.
It counts from its end, because such a failure may also have been created after it.
"""


def _of_mark(column: Any) -> Any:
    # Not a join, for which PostgreSQL may read all marks.
    mark = select(column).where(history_marks.c.job_id == jobs.c.id)
    return mark.correlate(jobs).scalar_subquery()


EXAMINED_ID = _of_mark(history_marks.c.examined_id)
JOB_RETENTIONS = select(
    jobs.c.id,
    case((jobs.c.spec.contains('retention":"'), jobs.c.spec)).label("spec"),
    _of_mark(history_marks.c.successes_since).label("successes_since"),
    EXAMINED_ID.label("examined_id"),
)
"""Selects jobs with their mark, and with their definition if it may set a retention."""

_RETENTIONS_BY_ID = BulkQuery(JOB_RETENTIONS.where(in_ids(jobs.c.id)))
_EXPIRED = BulkQuery(
    select(executions.c.id, executions.c.job_id, MAY_HAVE_SUCCEEDED, CAN_BE_DELETED.label("is_old"))
    .where(
        executions.c.id > bindparam("after"),
        executions.c.id < bindparam("end"),
        executions.c.finished_at.is_not(None),
    )
    .order_by(executions.c.id)
    .limit(bindparam("limit"))
)
_OUTPUT = BulkQuery(
    select(*output_chunks.primary_key, output_chunks.c.end_offset)
    .where(in_ids(output_chunks.c.execution_id))
    .order_by(*output_chunks.primary_key)
    .limit(bindparam("limit"))
)
_DELETE_OUTPUT = delete(output_chunks).where(in_ids(output_chunks.c.execution_id))
_HAS_BODY = in_ids(trigger_bodies.c.execution_id)
_BODY_SIZES = select(trigger_bodies.c.execution_id, func.length(trigger_bodies.c.data)).where(
    _HAS_BODY
)
_DELETE_BODIES = delete(trigger_bodies).where(_HAS_BODY)
_DELETE_ATTEMPTS = delete(deferred_attempts).where(in_ids(deferred_attempts.c.execution_id))
_DELETE_EXECUTIONS = delete(executions).where(in_ids(executions.c.id))
OLDEST_OF_JOB = (
    select(executions.c.id).where(executions.c.job_id == jobs.c.id).order_by(executions.c.id)
).limit(1)
_OLDEST_TOMBSTONES = BulkQuery(
    select(jobs.c.id)
    .where(text(DELETED))
    .order_by(jobs.c.updated_at, jobs.c.id)
    .limit(bindparam("limit"))
)
_UNUSED_TOMBSTONES = select(jobs.c.id).where(
    in_ids(jobs.c.id), text(DELETED), OLDEST_OF_JOB.scalar_subquery().is_(None)
)


def own_retention(spec: str | None, field: str) -> Millis | None:
    """Extract a retention from a stored job definition."""
    try:
        return parse_duration(own) if spec and (own := load_json(spec).get(field)) else None
    except ValueError, TypeError, AttributeError:
        return None


def lock_position(conn: Connection) -> str:
    """Return the position of the server's retention, and keep other nodes from deleting."""
    position = lock_metadata(conn, POSITION_KEY, "")
    if not position:
        position = _first_position(conn)
        set_metadata(conn, POSITION_KEY, position, if_value="")
    return position


def _first_position(conn: Connection) -> str:
    """Estimate how far older versions, which stored no position, have deleted."""
    oldest, installed_at = (
        conn.scalar(select(column).where(key > FIRST_ID).order_by(key).limit(1))
        for column, key in ((executions.c.id, executions.c.id), (jobs.c.created_at, jobs.c.id))
    )
    if oldest is None or installed_at is None or fire_time_from_id(oldest) < installed_at + DAY:
        return FIRST_ID
    return min_id_at_time(fire_time_from_id(oldest))


def delete_history(conn: Connection, *, before: Millis, limit: int) -> int:
    """Implement ``MaintenanceStore.delete_history``."""
    position, end = lock_position(conn), min_id_at_time(before)
    old = _EXPIRED.all(conn, {"after": position, "end": end, "before": before, "limit": limit})
    found = [
        job
        for ids in sorted_chunks(row.job_id for row in old)
        for job in _RETENTIONS_BY_ID.all(conn, {"ids": ids})
    ]
    exempt = {job.id for job in found if own_retention(job.spec, "retention")}
    expired = [row for row in old if row.is_old and row.job_id not in exempt]
    if not delete_executions(conn, [row.id for row in expired]):
        return limit
    newest_success = {row.job_id: row.id for row in expired if row.may_have_succeeded}
    marks = [
        next_mark(job, position, deleted=newest_success.get(job.id))
        for job in found
        # A row in `history_marks` says from when a job's successes are complete. A job without one
        # is assumed to have lost all that lie before the position. So a job with its own retention
        # needs its row now, before the position moves past the executions that it keeps. A job that
        # has a row needs an update only if a success was deleted.
        if job.id in (exempt if job.successes_since is None else newest_success)
    ]
    upsert_rows(conn, history_marks, marks)
    reached = old[-1].id if len(old) == limit else end
    # Past no execution, the position moves only now and then, so that an idle node writes nothing.
    if reached > position and (old or position < min_id_at_time(max(0, before - HOUR))):
        set_metadata(conn, POSITION_KEY, reached, if_value=position)
    conn.execute(delete(tallies).where(tallies.c.minute < before))
    conn.execute(delete(backfills).where(backfills.c.closed_at < before))
    purge_requests(conn, before)
    # The longest-deleted jobs may never have had an execution.
    tombstones = (job.id for job in _OLDEST_TOMBSTONES.all(conn, {"limit": limit}))
    delete_tombstones(conn, [*tombstones, *(row.job_id for row in expired)])
    return len(old)


def next_mark(
    job: Any, position: str, *, deleted: str | None, examined: str | None = None
) -> dict[str, object]:
    """Return the mark of a job from ``JOB_RETENTIONS``, given its newest deleted success.

    A call without a response counts as one.
    """
    since = complete_since(position) if job.successes_since is None else job.successes_since
    return {
        "job_id": job.id,
        "successes_since": max(since, complete_since(deleted or FIRST_ID)),
        "examined_id": examined or job.examined_id or FIRST_ID,
    }


def delete_executions(conn: Connection, ids: Sequence[str]) -> bool:
    """Delete finished executions with their output, bodies and deferred attempts.

    If they have too much output for one transaction, deletes a part of it and returns ``False``.
    """
    parts = [{"ids": part} for part in sorted_chunks(ids)]
    emptied = [_delete_output(conn, part) and _delete_bodies(conn, part) for part in parts]
    if not all(emptied):
        return False
    for part in parts:
        conn.execute(_DELETE_ATTEMPTS, part)
        conn.execute(_DELETE_EXECUTIONS, part)
    return True


def _delete_bodies(conn: Connection, part: Mapping[str, object]) -> bool:
    """Delete a batch of some executions' bodies; return whether none is left."""
    bodies = conn.execute(_BODY_SIZES, part).all()
    if batch := next(divide_by_cost(bodies, lambda body: body[1], OUTPUT_BYTES), ()):
        conn.execute(_DELETE_BODIES, {"ids": [body.execution_id for body in batch]})
    return len(batch) == len(bodies)


def _delete_output(conn: Connection, part: Mapping[str, object]) -> bool:
    """Delete a batch of some executions' output; return whether none is left."""
    output = _OUTPUT.all(conn, {**part, "limit": OUTPUT_BATCH + 1})
    size = 0
    for count, (execution_id, start, end) in enumerate(output):
        if count == OUTPUT_BATCH or size >= OUTPUT_BYTES:
            earlier = tuple_(*output_chunks.primary_key) < (execution_id, start)
            ids = sorted({row.execution_id for row in output[:count]})
            conn.execute(_DELETE_OUTPUT.where(earlier), {"ids": ids})
            return False
        size += end - start
    if output:
        conn.execute(_DELETE_OUTPUT, part)
    return True


def rewind_positions(conn: Connection, now: Millis) -> None:
    """Take back what retention has recorded about times after ``now``."""
    present, mark = min_id_at_time(now), history_marks.c
    position = get_metadata(conn, POSITION_KEY)
    if position is not None and position > present:
        set_metadata(conn, POSITION_KEY, present, if_value=position)
    marks = update(history_marks)
    conn.execute(marks.where(mark.successes_since > now).values(successes_since=now))
    conn.execute(marks.where(mark.examined_id > present).values(examined_id=FIRST_ID))
    conn.execute(delete(success_gaps))


def delete_tombstones(conn: Connection, job_ids: Sequence[str]) -> None:
    """Purge those of the jobs that are deleted and have no executions left."""
    for ids in sorted_chunks(job_ids):
        if unused := conn.scalars(_UNUSED_TOMBSTONES, {"ids": ids}).all():
            _purge_jobs(conn, unused)


def _purge_jobs(conn: Connection, ids: Sequence[str]) -> None:
    archive_job_labels(conn, ids)
    delete_past_schedules(conn, ids)
    delete_marks_and_pauses(conn, ids)
    for column in (
        jobs.c.id,
        job_tags.c.job_id,
        health.c.job_id,
        timers.c.job_id,
        job_hooks.c.job_id,
        job_windows.c.job_id,
        history_marks.c.job_id,
        success_gaps.c.job_id,
        backfills.c.job_id,
    ):
        conn.execute(delete(column.table).where(column.in_(ids)))
    delete_number_histories(conn, ids)
