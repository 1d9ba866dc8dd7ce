"""The problems of monitors, which reports store so that no check has to search."""

from collections.abc import Iterable, Sequence

from sqlalchemy import Connection

from tocsin.domain.components.refused_schedules import find_refused_schedule
from tocsin.domain.components.tracking import OpenProblem
from tocsin.domain.components.twin_hosts import find_problem
from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.instant import Millis
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.sql.alerts.rows import PROBLEM
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.upsert import insert_new_rows
from tocsin.store.sql.components.tables import component_problems
from tocsin.store.sql.monitors.rows import FIND_MONITORS, try_decode_monitor
from tocsin.store.sql.monitors.tables import monitors


def store_monitor_problems(
    conn: Connection, reported: Iterable[MonitorWithState | StoreCorrupt], now: Millis
) -> None:
    """Store the problems of these monitors, unless they exist.

    The next round of checks opens the incident, and later rounds decide when the problem ends.
    """
    problems = [
        problem
        for current in reported
        if isinstance(current, MonitorWithState)
        for problem in (
            find_problem(current.monitor, current.state, now),
            find_refused_schedule(current.monitor, current.state),
        )
        if problem is not None and not problem.dismissed
    ]
    if problems:
        tracked = (
            OpenProblem(
                problem=problem, namespace=problem.namespace or "", since=now, opened_at=now
            )
            for problem in sorted(problems, key=lambda problem: problem.id)
        )
        rows = [{"id": new.problem.id, "data": PROBLEM.dump(new)} for new in tracked]
        insert_new_rows(conn, component_problems, rows)


def find_monitors_by_name(
    conn: Connection, namespace: str, names: Sequence[str]
) -> dict[str, MonitorWithState]:
    """Implement ``ComponentStore.find_monitors_by_name``."""
    own = FIND_MONITORS.where(monitors.c.namespace == namespace)
    return {
        row.name: current
        for part in sorted_chunks(names)
        for row in conn.execute(own.where(monitors.c.name.in_(part)))
        if isinstance(current := try_decode_monitor(row), MonitorWithState)
    }
