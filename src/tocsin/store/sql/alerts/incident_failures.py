"""Queries for all jobs and monitors of an incident, and for the executions that failed in it."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from sqlalchemy import Connection, bindparam, select, text

from tocsin.domain.alerts.incident import Subject
from tocsin.domain.executions.model import Execution, State, TriggerKind
from tocsin.domain.instant import HOUR, Millis
from tocsin.store.port import ExecutionQuery
from tocsin.store.sql.alerts.rows import SUBJECT
from tocsin.store.sql.alerts.tables import incident_subjects
from tocsin.store.sql.common import scans
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.rows import execution_from_row
from tocsin.store.sql.executions.listing import WITHOUT_BODIES, select_in_index_order
from tocsin.store.sql.executions.tables import UNSUCCESSFUL, executions
from tocsin.store.sql.jobs.tables import jobs

_STATES = (State.CANCELLED, State.FAILED, State.SKIPPED)

_EARLY_END: Millis = HOUR
"""How long before its fire time a run may have ended: it is claimed ahead, and clocks differ."""

_WITH_MANY = select(jobs.c.id).where(
    in_ids(jobs.c.id),
    select(executions.c.job_id)
    .where(executions.c.job_id == jobs.c.id, text(UNSUCCESSFUL))
    .with_hint(executions, "INDEXED BY executions_notable_job", "sqlite")
    .offset(bindparam("most"))
    .limit(1)
    .scalar_subquery()
    .is_not(None),
)
_ENDED = (
    select(*WITHOUT_BODIES)
    .where(in_ids(executions.c.job_id), text(UNSUCCESSFUL))
    .where(executions.c.finished_at.between(bindparam("since"), bindparam("until")))
    .with_hint(executions, "INDEXED BY executions_notable_job", "sqlite")
    .order_by(executions.c.job_id, executions.c.state, executions.c.id.desc())
)


def load_incident_subjects(conn: Connection, incident_id: str) -> Sequence[Subject]:
    """Return every job and monitor of an incident."""
    rows = select(incident_subjects.c.data).where(incident_subjects.c.incident_id == incident_id)
    return SUBJECT.load_readable(conn.scalars(rows.order_by(incident_subjects.c.subject_id)))


def load_unsuccessful(
    conn: Connection, periods: Mapping[str, tuple[Millis, Millis]]
) -> Sequence[Execution]:
    """Return the failed, cancelled and skipped executions that ended in each job's period.

    Runs of backfills are left out. A job with few such executions shares its query with the others
    whose period begins at the same time, as those of an incident mostly do.
    """
    found: dict[str, list[Execution]] = {job_id: [] for job_id in periods}
    with_many = {
        job_id
        for part in sorted_chunks(periods)
        for job_id in conn.scalars(_WITH_MANY, {"ids": part, "most": scans.SCAN_LIMIT})
    }
    by_start: dict[Millis, list[str]] = defaultdict(list)
    for job_id, (since, until) in periods.items():
        if job_id in with_many:
            for state in _STATES:
                found[job_id] += _scan_back(conn, job_id, state, since, until)
        else:
            by_start[since].append(job_id)
    for since, ids in by_start.items():
        for part in sorted_chunks(ids):
            last = max(periods[job_id][1] for job_id in part)
            for row in conn.execute(_ENDED, {"ids": part, "since": since, "until": last}):
                if _counts(row, until=periods[row.job_id][1]):
                    found[row.job_id].append(execution_from_row(row))
    return [execution for own in found.values() for execution in own]


def _counts(row: Any, *, until: Millis) -> bool:
    is_in_time = row.finished_at <= until and row.fire_time < until + _EARLY_END
    return bool(is_in_time and row.trigger != TriggerKind.BACKFILL.value)


def _scan_back(
    conn: Connection, job_id: str, state: State, since: Millis, until: Millis
) -> Iterator[Execution]:
    """Yield a job's executions in ``state`` that ended in ``[since, until]``, except backfills.

    The index is by fire time, and a run can end any time after that. It is therefore read backwards
    in batches, until a batch has no run that ended at or after ``since``.
    """
    row = executions.c
    query = ExecutionQuery(until=until + _EARLY_END)
    while True:
        end = scans.find_scan_end(conn, select_in_index_order(query, state, job_id))
        scan = select_in_index_order(query, state, job_id, through=end)
        ended = scan.with_only_columns(*WITHOUT_BODIES).where(row.finished_at >= since)
        rows = conn.execute(ended).all()
        yield from (execution_from_row(row) for row in rows if _counts(row, until=until))
        if end is None or not rows:
            return
        query = ExecutionQuery(cursor=(end,))
