"""The jobs and monitors that have yet to get a calendar's new days.

An edit marks its calendar, and the mark stays until none is left, so any node can continue.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from sqlalchemy import Connection, delete, select

from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.resources.kinds import DocumentKind
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.open_days import OpenDays
from tocsin.store.port.documents import Document
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.port.write_cost import MAX_WRITE_COST, divide_by_cost
from tocsin.store.sql.common.metadata_keys import get_metadata, list_metadata, swap_metadata
from tocsin.store.sql.common.rows import job_from_row
from tocsin.store.sql.common.tables import facts
from tocsin.store.sql.jobs.cache import row_size
from tocsin.store.sql.jobs.streaming import stream_job_rows
from tocsin.store.sql.jobs.tables import jobs, timers
from tocsin.store.sql.monitors.rows import try_decode_monitor
from tocsin.store.sql.resources.users import select_job_candidates, select_monitor_candidates

USER_COST = MAX_WRITE_COST // 200
"""The cost of rewriting a small definition."""

_PREFIX = "edited_calendar/"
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


def mark_edited(conn: Connection, calendar: Document) -> None:
    """Record that a version of a calendar has new days, and since when."""
    key = f"{_PREFIX}{calendar.namespace}/{calendar.name}"
    swap_metadata(conn, key, f"{calendar.version} {calendar.updated_at}")


def load_edit_time(conn: Connection, namespace: str, calendar: str) -> Millis | None:
    """Return when a calendar that may have outdated users got its days."""
    mark = load_mark(conn, namespace, calendar)
    return None if mark is None else int(mark.split()[-1])


def load_mark(conn: Connection, namespace: str, calendar: str) -> str | None:
    """Return the mark of a calendar that may have outdated users."""
    return get_metadata(conn, f"{_PREFIX}{namespace}/{calendar}")


def remove_mark(conn: Connection, namespace: str, calendar: str, mark: str) -> None:
    """Remove a calendar's mark, unless a later edit has replaced it."""
    conn.execute(delete(facts).filter_by(name=f"{_PREFIX}{namespace}/{calendar}", value=mark))


def list_marked_calendars(conn: Connection) -> list[list[str]]:
    """Return the namespace and name of each calendar that has a mark."""
    return [name.split("/", 1) for name in list_metadata(conn, _PREFIX)]
