"""Loading of the health of jobs, with the cause from their incident or their runs."""

from collections.abc import Collection
from dataclasses import replace
from typing import Any

from sqlalchemy import (
    Connection,
    bindparam,
    func,
    select,
)

from tocsin.domain.alerts.detection.job_signals import EXPLANATIONS, MAX_ERROR
from tocsin.domain.alerts.incident import AlertType, Subject
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.health import UNDONE, UNHEALTHY, JobCondition, JobHealth
from tocsin.domain.targets.description import one_line_cause
from tocsin.store.sql.alerts.job_activity import load_down_subjects
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.rows import try_decode_execution
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.jobs.health import CAUSES, build_rank
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.periods.tables import undone_periods

_RUNS = select(executions).where(executions.c.id.in_(bindparam("ids", expanding=True)))
_UNDONE = (
    select(undone_periods.c.job_id, func.count())
    .where(undone_periods.c.job_id.in_(bindparam("ids", expanding=True)))
    .group_by(undone_periods.c.job_id)
)


def load_conditions(
    conn: Connection, job_ids: Collection[str], *, now: Millis
) -> dict[str, JobCondition]:
    """Implement ``JobStore.get_job_conditions``."""
    states, found = list(JobHealth), dict[str, JobCondition]()
    for part in sorted_chunks(job_ids):
        ranks = conn.execute(select(jobs.c.id, build_rank(now)).where(jobs.c.id.in_(part)))
        healths = {job_id: states[rank] for job_id, rank in ranks}
        found |= {job_id: JobCondition(health=state) for job_id, state in healths.items()}
        if unhealthy := {key: state for key, state in healths.items() if state in UNHEALTHY}:
            found |= _load_causes(conn, unhealthy)
        for job_id, count in conn.execute(_UNDONE, {"ids": part}):
            if job_id in found:
                found[job_id] = replace(found[job_id], undone=count)
    return found


def _load_causes(conn: Connection, healths: dict[str, JobHealth]) -> dict[str, JobCondition]:
    found = {
        subject.id: _describe_alert(healths[subject.id], subject)
        for subject in load_down_subjects(conn, healths)
    }
    if others := sorted(healths.keys() - found.keys()):
        rows = conn.execute(CAUSES, {"ids": others}).all()
        ids = [row.execution_id for row in rows if row.execution_id]
        decoded = map(try_decode_execution, conn.execute(_RUNS, {"ids": ids}))
        runs = {run.job_id: run for run in decoded if run is not None}
        found |= {row.id: _describe(healths[row.id], row, runs.get(row.id)) for row in rows}
    return found


def _describe_alert(state: JobHealth, subject: Subject) -> JobCondition:
    return JobCondition(
        health=state,
        reason=subject.trouble,
        error=subject.error,
        since=subject.since,
        missed_since=subject.missed_since,
        execution_id=subject.execution_id,
        waits_for_parent=bool(subject.caused_by),
        awaited=subject.awaited,
    )


def _describe(state: JobHealth, row: Any, run: Execution | None) -> JobCondition:
    """Describe an unhealthy job that is in no incident."""
    if state is JobHealth.LATE and row.undone_since is not None:
        return JobCondition(health=state, reason=UNDONE, since=row.undone_since)
    if state is JobHealth.LATE or (run is None and state is JobHealth.UNKNOWN):
        return JobCondition(health=state, reason=AlertType.LATE, since=row.due)
    if run is not None and state is JobHealth.UNKNOWN:
        return JobCondition(
            health=state,
            reason=AlertType.MISSED,
            error=EXPLANATIONS.get(run.reason),
            since=run.fire_time,
            execution_id=run.id,
        )
    error = one_line_cause(run.attempts[-1].error) if run and run.attempts else None
    return JobCondition(
        health=state,
        reason=AlertType.FAILED,
        error=error and error[:MAX_ERROR],
        since=row.failing_since,
        execution_id=run.id if run else None,
    )
