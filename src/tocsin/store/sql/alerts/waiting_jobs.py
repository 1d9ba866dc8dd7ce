"""The part of the sweep that adds a waiting job to the incident of the parent that it waits for."""

from collections.abc import Sequence

from sqlalchemy import Connection, bindparam, exists, select, text, update

from tocsin.domain.alerts.detection.blocked_runs import waiting_signal
from tocsin.domain.instant import Millis
from tocsin.store.sql.alerts.rows import SUBJECT
from tocsin.store.sql.alerts.signals import add_signals
from tocsin.store.sql.alerts.tables import STILL_DOWN, incident_subjects
from tocsin.store.sql.common.rows import try_decode_execution
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.dependencies.tables import UNREPORTED, parent_waits
from tocsin.store.sql.dependencies.work import lock_dependencies
from tocsin.store.sql.executions.tables import AWAITS_PARENTS, executions

_wait, _member = parent_waits.c, incident_subjects.c
_DOWN_PARENTS = select(_member.data).where(
    text(STILL_DOWN), exists().where(_wait.parent_id == _member.subject_id, text(UNREPORTED))
)
_UNREPORTED = select(_wait.execution_id).where(
    text(UNREPORTED), _wait.parent_id == bindparam("of"), _wait.report_from <= bindparam("at")
)
_MARK_REPORTED = (
    update(parent_waits)
    .where(_wait.execution_id == bindparam("run"), _wait.parent_id == bindparam("of"))
    .values(report_from=None)
)
_TRY_LOCK = (
    select(executions)
    .where(executions.c.id.in_(bindparam("ids", expanding=True)), text(AWAITS_PARENTS))
    .with_for_update(skip_locked=True)
)
_WAITING = select(executions.c.id).where(
    executions.c.id.in_(bindparam("ids", expanding=True)), text(AWAITS_PARENTS)
)


def find_waiting_runs(conn: Connection, _now: Millis) -> Sequence[str]:
    """Find runs that wait for a period in which a parent went down, as ``run/parent`` ids."""
    return [
        f"{run}/{parent.id}"
        for parent in SUBJECT.load_readable(conn.scalars(_DOWN_PARENTS))
        for run in conn.scalars(_UNREPORTED, {"of": parent.id, "at": parent.last_at})
    ]


def report_waiting_runs(tx: Transaction, keys: Sequence[str], now: Millis) -> None:
    """Raise a signal that adds each waiting run's job to its parent's incident, if it can join.

    ``keys`` are ``run/parent`` pairs of ids. Each pair is marked, so that it is tried only once.
    """
    pairs = [(run, parent_id) for run, _, parent_id in (key.partition("/") for key in keys)]
    lock_dependencies(tx.conn)
    ids = {"ids": [run for run, _ in pairs]}
    # Lock the runs, so that a concurrent pause of the job waits for this transaction, sees the new
    # alert and ends it.
    rows = tx.conn.execute(_TRY_LOCK, ids).all()
    runs = {run.id: run for run in map(try_decode_execution, rows) if run is not None}
    locked_by_others = set(tx.conn.scalars(_WAITING, ids)) - {row.id for row in rows}
    if done := [{"run": run, "of": of} for run, of in pairs if run not in locked_by_others]:
        tx.conn.execute(_MARK_REPORTED, done)
    add_signals(tx, [waiting_signal(runs[run], of, now) for run, of in pairs if run in runs])
