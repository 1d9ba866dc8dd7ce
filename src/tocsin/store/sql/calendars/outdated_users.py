"""The jobs and monitors that have yet to get a calendar's new days."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from sqlalchemy import Connection, select

from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.resources.kinds import DocumentKind
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.open_days import OpenDays
from tocsin.store.port.documents import Document
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.port.operations import Operation, OperationKind
from tocsin.store.port.write_cost import MAX_WRITE_COST, divide_by_cost
from tocsin.store.sql.common.job_cache import row_size
from tocsin.store.sql.common.rows import job_from_row
from tocsin.store.sql.jobs.streaming import stream_job_rows
from tocsin.store.sql.jobs.tables import jobs, timers
from tocsin.store.sql.monitors.rows import try_decode_monitor
from tocsin.store.sql.operations.rows import find_operation, save_operation
from tocsin.store.sql.resources.users import select_job_candidates, select_monitor_candidates

USER_COST = MAX_WRITE_COST // 200
"""The cost of rewriting a small definition."""

_NEXT_FIRE = select(timers.c.fire_at).where(timers.c.job_id == jobs.c.id).scalar_subquery()


class OutdatedUser(NamedTuple):
    """A job or monitor whose schedule has other days than its calendar."""

    due: Millis
    id: str
    is_job: bool
    cost: int


def is_outdated(schedule: Schedule | None, calendar: str, days: OpenDays) -> bool:
    """Whether a schedule uses a calendar, and lacks its days."""
    own = schedule and schedule.days
    return bool(own and own.calendar == calendar and own.open_days != days)


def find_outdated_users(
    conn: Connection, namespace: str, calendar: str, days: OpenDays
) -> list[Sequence[OutdatedUser]]:
    """Return them in parts that each fit into a transaction, those that are due first in front."""
    users = sorted(_read_users(conn, namespace, calendar, days))
    return list(divide_by_cost(users, lambda user: user.cost, MAX_WRITE_COST))


def _read_users(
    conn: Connection, namespace: str, calendar: str, days: OpenDays
) -> Iterator[OutdatedUser]:
    candidates = select_job_candidates(conn, namespace, DocumentKind.CALENDAR, calendar)
    for *row, fire_at in stream_job_rows(conn, candidates.add_columns(_NEXT_FIRE)):
        with suppress(StoreCorrupt):  # The error is reported when the job is read.
            if is_outdated((job := job_from_row(row)).spec.schedule, calendar, days):
                cost = USER_COST + row_size(row) // 500
                yield OutdatedUser(fire_at or MAX_INSTANT, job.id, is_job=True, cost=cost)
    watched = conn.execute(select_monitor_candidates(namespace, calendar))
    for found in map(try_decode_monitor, watched):
        if isinstance(found, MonitorWithState):
            monitor, due = found.monitor, found.state.due_at or MAX_INSTANT
            if is_outdated(monitor.spec.schedule, calendar, days):
                yield OutdatedUser(due, monitor.id, is_job=False, cost=2 * USER_COST)


def begin_edit(conn: Connection, calendar: Document) -> None:
    """Store the operation of a locked calendar's version that has new days."""
    subject = f"{calendar.namespace}/{calendar.name}"
    state = f"{calendar.version} {calendar.updated_at}"
    save_operation(conn, Operation(OperationKind.CALENDAR_EDIT, subject, calendar.namespace, state))


def load_edit_time(conn: Connection, namespace: str, calendar: str) -> Millis | None:
    """Return when a calendar that may have outdated users got its days."""
    edit = find_operation(conn, OperationKind.CALENDAR_EDIT, f"{namespace}/{calendar}")
    return None if edit is None else int(edit.state.split()[-1])
