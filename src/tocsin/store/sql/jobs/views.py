"""Job views: jobs with their next fire, last execution and health."""

from collections.abc import Sequence

from sqlalchemy import Connection, bindparam, func, or_, select, text

from tocsin.domain.executions.model import Execution, TriggerKind
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.store.port import JobView
from tocsin.store.port.jobs import JobState
from tocsin.store.sql.backfills.tables import NO_BACKFILL
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import is_id, min_id_at_time
from tocsin.store.sql.common.rows import execution_from_row
from tocsin.store.sql.executions.tables import LIVE, executions
from tocsin.store.sql.jobs.related_rows import (
    HAS_CHILDREN,
    HAS_ENTRIES,
    HAS_UNFINISHED_RUNS,
    IS_HANDLER,
)
from tocsin.store.sql.jobs.tables import FAILING, health, jobs, timers

_IDLE = (JobStatus.COMPLETED, JobStatus.PAUSED)

_FIRES = select(timers.c.job_id, timers.c.fire_at).where(
    timers.c.job_id.in_(bindparam("ids", expanding=True))
)
_newest = executions.alias("newest")
_NEWEST = select(
    select(_newest.c.id)
    .where(_newest.c.job_id == jobs.c.id, _newest.c.id < bindparam("before"))
    .order_by(_newest.c.id.desc())
    .limit(1)
    .scalar_subquery()
).where(jobs.c.id.in_(bindparam("ids", expanding=True)))
# A separate statement: as a join, PostgreSQL may scan all executions.
_BY_IDS = select(executions).where(executions.c.id.in_(bindparam("ids", expanding=True)))
_NEWEST_CURRENT = (
    select(executions)
    .where(
        executions.c.job_id == bindparam("of"),
        executions.c.id < bindparam("before"),
        or_(text(NO_BACKFILL), executions.c.original_fire_time >= bindparam("period")),
    )
    .order_by(executions.c.id.desc())
    .limit(1)
)
_FAILING = select(health.c.job_id, health.c.since, health.c.failures).where(
    health.c.job_id.in_(bindparam("ids", expanding=True)), text(FAILING)
)
_UNFINISHED = (
    select(executions.c.job_id, executions.c.trigger)
    .where(executions.c.job_id.in_(bindparam("ids", expanding=True)), text(LIVE))
    .distinct()
)

_NEWEST_PLANNED = (
    select(func.coalesce(executions.c.skipped_until, executions.c.fire_time))
    .where(
        executions.c.id < bindparam("before"), executions.c.trigger == TriggerKind.SCHEDULE.value
    )
    .order_by(executions.c.id.desc())
    .limit(1)
)
_LAST_PLANNED = _NEWEST_PLANNED.where(executions.c.job_id == bindparam("job_id"))
_STATES = select(
    jobs.c.id,
    _NEWEST_PLANNED.where(executions.c.job_id == jobs.c.id).scalar_subquery(),
    HAS_CHILDREN | IS_HANDLER,
    HAS_UNFINISHED_RUNS | HAS_ENTRIES,
).where(in_ids(jobs.c.id))


def load_job_views(conn: Connection, found: Sequence[Job], now: Millis) -> list[JobView]:
    """Load the next fire, last execution and health of each job."""
    if not found:
        return []
    ids = [job.id for job in found]
    fires = {row.job_id: row.fire_at for row in conn.execute(_FIRES, {"ids": ids})}
    newest = conn.scalars(_NEWEST, {"ids": ids, "before": min_id_at_time(now + 1)})
    rows = conn.execute(
        _BY_IDS, {"ids": [execution for execution in newest if execution is not None]}
    )
    last = {row.job_id: _skip_older_periods(conn, execution_from_row(row), now) for row in rows}
    failing = {row.job_id: row for row in conn.execute(_FAILING, {"ids": ids})}
    unfinished: dict[str, set[TriggerKind]] = {}
    if idle := [job.id for job in found if job.status in _IDLE]:
        for job_id, trigger in conn.execute(_UNFINISHED, {"ids": idle}):
            unfinished.setdefault(job_id, set()).add(TriggerKind(trigger))
    return [
        JobView(
            job=job,
            next_fire_at=fires.get(job.id),
            last_execution=last.get(job.id),
            failing_since=failing[job.id].since if job.id in failing else None,
            # A job whose failures were not counted yet has failed at least once.
            failures=max(1, failing[job.id].failures) if job.id in failing else 0,
            unfinished=frozenset(unfinished.get(job.id, ())),
        )
        for job in found
    ]


def load_job_states(
    conn: Connection, found: Sequence[Job], now: Millis, planned_until: Millis
) -> dict[str, JobState]:
    """Load what planning a change reads about each job, by id."""
    views = {view.job.id: view for view in load_job_views(conn, found, now)}
    rows = conn.execute(_STATES, {"ids": list(views), "before": min_id_at_time(planned_until + 1)})
    return {
        job_id: JobState(
            view=views[job_id],
            last_planned=None if planned is None else min(planned, planned_until),
            is_named=bool(is_named),
            has_work=bool(has_work),
        )
        for job_id, planned, is_named, has_work in rows
    }


def _skip_older_periods(conn: Connection, newest: Execution, now: Millis) -> Execution:
    """Pass over backfill runs for earlier periods, which say nothing about the job's state now."""
    if newest.trigger is not TriggerKind.BACKFILL:
        return newest
    period = last_planned_fire(conn, newest.job_id, until=now) or now
    bounds = {"of": newest.job_id, "before": min_id_at_time(now + 1), "period": period}
    row = conn.execute(_NEWEST_CURRENT, bounds).first()
    return newest if row is None else execution_from_row(row)


def last_planned_fire(
    conn: Connection, job_id: str, *, until: Millis = MAX_INSTANT
) -> Millis | None:
    """Return the latest fire time up to ``until`` that has a scheduled execution."""
    # Ids sort by fire time, so the newest row is the last planned.
    if not is_id(job_id):
        return None
    found = conn.scalar(_LAST_PLANNED, {"job_id": job_id, "before": min_id_at_time(until + 1)})
    return None if found is None else min(found, until)
