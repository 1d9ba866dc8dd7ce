"""Signals: job and monitor health changes, turned into incidents before a transaction commits.

The ``signals`` table holds only the signals that could not be applied and await a retry, and job
pauses requested by alert rules. Function names here call those signals "deferred", which has
nothing to do with deferred runs.
"""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from sqlalchemy import Connection, bindparam, delete, exists, func, literal_column, select, text

from tocsin.domain.alerts.policy.rule_pauses import JobPauseRequest
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.instant import Millis
from tocsin.store.sql.alerts.rows import SIGNAL
from tocsin.store.sql.alerts.tables import STILL_DOWN, incident_subjects, job_deadlines, signals
from tocsin.store.sql.common.codecs import Codec
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import CHUNK, sorted_chunks
from tocsin.store.sql.common.metadata_keys import lock_metadata
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import insert_new_rows
from tocsin.store.sql.dependencies.tables import job_parents
from tocsin.store.sql.jobs.tables import FAILING, health
from tocsin.store.sql.periods.tables import LATEST, undone_periods

LAST_INCIDENT = "last_incident"
"""The metadata key for the number of the newest incident."""

FULL_SWEEP_AT = "full_sweep_at"
"""The metadata key for the time at which the next full sweep is to run."""

_PAUSE = Codec(JobPauseRequest)
_PAUSING = "pause"

_DOWN = (
    select(incident_subjects.c.subject_id)
    .where(text(STILL_DOWN))
    .with_hint(incident_subjects, "INDEXED BY incident_subjects_down", "sqlite")
)
_ALERTING = _DOWN.where(in_ids(incident_subjects.c.subject_id)).union_all(
    select(signals.c.subject_id).where(in_ids(signals.c.subject_id))
)
_INCIDENT_OF = select(incident_subjects.c.incident_id).where(
    text(STILL_DOWN), incident_subjects.c.subject_id == bindparam("of")
)
# Ordered, so that PostgreSQL reads the partial index instead of searching the table for a match.
_FIRST_FAILING = (
    select(health.c.job_id)
    .where(text(FAILING))
    .order_by(health.c.job_id)
    .limit(literal_column("1"))
)
_FIRST_PARENT = (
    select(job_parents.c.parent_id).order_by(job_parents.c.parent_id).limit(literal_column("1"))
)
_FIRST_LATEST = (
    select(undone_periods.c.job_id)
    .where(text(LATEST))
    .order_by(undone_periods.c.job_id)
    .limit(literal_column("1"))
    .with_hint(undone_periods, "INDEXED BY undone_periods_latest", "sqlite")
)
_ANY = select(
    exists(select(signals.c.at)) | exists(_DOWN),
    exists(select(job_deadlines.c.due)),
    _FIRST_FAILING.scalar_subquery().is_not(None),
    _FIRST_PARENT.scalar_subquery().is_not(None),
    _FIRST_LATEST.scalar_subquery().is_not(None),
)
_WAITS = signals.c.sign != _PAUSING
_TAKE = (
    delete(signals)
    .where(_WAITS, signals.c.subject_id.in_(bindparam("ids", expanding=True)))
    .returning(signals.c.at, signals.c.data)
)


class NeededLookups(NamedTuple):
    """Which lookups are needed to store a batch of run results.

    Each field says whether the store has any such row at all: a subject that is down or has a
    stored signal, a job with a deadline, a failing job, a job with parents, or a latest time on
    the list of undone work. If not, the lookup is skipped.
    """

    down: bool = False
    deadlines: bool = False
    failing: bool = False
    parents: bool = False
    latest_entries: bool = False


def lock_incidents(conn: Connection) -> int:
    """Take the lock for all incidents and the outbox; return the number of the newest incident.

    To avoid deadlocks, the caller must not then wait for a job, execution or monitor row.
    """
    return int(lock_metadata(conn, LAST_INCIDENT, "0"))


def add_signals(tx: Transaction, found: Sequence[Signal], *, now: Millis = 0) -> None:
    """Queue job or monitor health changes, to be turned into incidents before the commit.

    The latest signal's time serves as the current time, so pass ``now`` if the signals are older.
    """
    if found:
        work = tx.alerts
        work.signals += found
        work.now = max(work.now, now, *(signal.at for signal in found))


def request_subject_review(tx: Transaction, subject_id: str, now: Millis) -> bool:
    """Have the open incident of an edited job or monitor re-evaluated; ``False`` if none."""
    found = tx.conn.scalars(_INCIDENT_OF, {"of": subject_id}).all()
    if found:
        tx.alerts.reviews.update(found)
        tx.alerts.now = max(tx.alerts.now, now)
    return bool(found)


def request_full_sweep(tx: Transaction, at: Millis) -> None:
    """Schedule a scan for jobs and monitors that are down without an incident, on any node."""
    work = tx.alerts
    work.sweep_at = min(work.sweep_at, at)


def store_signals(conn: Connection, found: Sequence[Signal]) -> None:
    """Store health changes for a later retry, preserving their order per job or monitor.

    Clock skew and late reports make timestamps unreliable for ordering. The caller holds the row
    lock of the job or monitor, which rules out concurrent changes.
    """
    last = _last_signal_positions(conn, {signal.id for signal in found})
    rows = []
    for signal in found:
        position = last[signal.id] = max(signal.at, last.get(signal.id, -1) + 1)
        data = SIGNAL.dump(signal)
        rows.append(
            {"at": position, "subject_id": signal.id, "sign": signal.sign.value, "data": data}
        )
    insert_new_rows(conn, signals, rows)


def _last_signal_positions(conn: Connection, ids: Collection[str]) -> dict[str, int]:
    """Return the highest sort key (``at``) among each subject's rows in the ``signals`` table."""
    found: dict[str, int] = {}
    for part in sorted_chunks(ids):
        in_chunk = signals.c.subject_id.in_(part)
        last = select(signals.c.subject_id, func.max(signals.c.at)).where(in_chunk)
        found.update((row[0], row[1]) for row in conn.execute(last.group_by(signals.c.subject_id)))
    return found


def find_needed_lookups(conn: Connection) -> NeededLookups:
    """Check in one query which kinds of rows the store has at all."""
    return NeededLookups(*conn.execute(_ANY).one())


def find_alerting_subjects(conn: Connection, ids: Collection[str]) -> set[str]:
    """Return the jobs and monitors that are down in an incident or have unprocessed changes."""
    return {
        subject_id
        for part in sorted_chunks(ids)
        for subject_id in conn.scalars(_ALERTING, {"ids": part})
    }


def subjects_with_deferred_signals(conn: Connection, limit: int) -> list[str]:
    """Return the ids of up to ``limit`` subjects whose signals await a retry, oldest first."""
    subjects = select(signals.c.subject_id).where(_WAITS).group_by(signals.c.subject_id)
    return list(conn.scalars(subjects.order_by(func.min(signals.c.at)).limit(limit)).all())


def find_deferred_subjects(conn: Connection, ids: Collection[str]) -> set[str]:
    """Return those of the subjects that have stored signals awaiting a retry."""
    query = select(signals.c.subject_id).where(_WAITS, in_ids(signals.c.subject_id)).distinct()
    return {key for part in sorted_chunks(ids) for key in conn.scalars(query, {"ids": part})}


def pop_deferred_signals(conn: Connection, ids: Sequence[str]) -> list[Signal]:
    """Delete and return these subjects' stored signals that await a retry, oldest first."""
    rows = [
        (row.at, row.data)
        for start in range(0, len(ids), CHUNK)
        for row in conn.execute(_TAKE, {"ids": ids[start : start + CHUNK]})
    ]
    return SIGNAL.load_readable(data for _, data in sorted(rows))


def store_pause_requests(tx: Transaction, pauses: Collection[JobPauseRequest]) -> None:
    """Store alert rules' requests to pause jobs, at most one per job."""
    if pauses:
        rows = [
            {"at": 0, "subject_id": pause.job_id, "sign": _PAUSING, "data": _PAUSE.dump(pause)}
            for pause in pauses
        ]
        insert_new_rows(tx.conn, signals, rows)
        tx.alerts.wake = True


def next_pause_requests(conn: Connection, done: Sequence[str]) -> list[JobPauseRequest]:
    """Delete the pause requests of jobs in ``done``, and return a batch of the rest."""
    is_pause = signals.c.at == 0, ~_WAITS
    forget = delete(signals).where(*is_pause)
    if done:
        conn.execute(forget.where(signals.c.subject_id.in_(done)))
    found = []
    for row in conn.execute(select(signals).where(*is_pause).limit(CHUNK)).all():
        if (pause := _PAUSE.try_load(row.data)) is None:
            conn.execute(forget.where(signals.c.subject_id == row.subject_id))
        else:
            found.append(pause)
    return found
