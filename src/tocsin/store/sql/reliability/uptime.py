"""Counting the uptime of monitors from their health transitions."""

from collections import defaultdict
from collections.abc import Sequence
from typing import Any

from sqlalchemy import ColumnElement, Connection, bindparam, case, func, literal_column, select

from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import REPORTS_KEPT, Health
from tocsin.domain.monitors.state import Outage, Transition
from tocsin.domain.reliability.counts import DailyCounts, count_uptime
from tocsin.store.sql.common.ids import min_id_at_time
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.monitors.outages import outage_ended_since
from tocsin.store.sql.monitors.rows import TRANSITION, parse_monitor_retention
from tocsin.store.sql.monitors.tables import monitors, outages, transitions, watches
from tocsin.store.sql.reliability.days import merge_daily_counts
from tocsin.store.sql.reliability.labels import archive_monitor_label
from tocsin.store.sql.reliability.progress import lock_progress, save_progress
from tocsin.store.sql.reliability.tables import reliability_days

_FIRST_ID = bindparam("first", type_=transitions.c.id.type)
_NEXT_CHANGE = (
    select(transitions.c.data)
    .where(transitions.c.monitor_id == monitors.c.id, transitions.c.id >= _FIRST_ID)
    .order_by(transitions.c.id)
    .limit(literal_column("1"))
)
_PAGE = (
    select(
        monitors.c.id,
        monitors.c.namespace,
        monitors.c.created_at,
        watches.c.health,
        _NEXT_CHANGE.scalar_subquery().label("change"),
        case((monitors.c.spec.contains('"retention":"'), monitors.c.spec)).label("spec"),
    )
    .join_from(monitors, watches, watches.c.monitor_id == monitors.c.id)
    .order_by(monitors.c.id)
    .limit(1_000)
)
_OF_MONITOR = transitions.c.monitor_id == bindparam("of")
_CHANGES = (
    select(transitions.c.data)
    .where(_OF_MONITOR, transitions.c.id >= _FIRST_ID, transitions.c.id < bindparam("last"))
    .order_by(transitions.c.id)
)
_EARLIER = (
    select(transitions.c.id)
    .where(_OF_MONITOR, transitions.c.id < _FIRST_ID)
    .order_by(transitions.c.id)
    .limit(literal_column("1"))
)
_COUNT = select(func.count()).where(_OF_MONITOR)
_MAY_BE_TRIMMED = select(
    case((_EARLIER.scalar_subquery().is_(None), _COUNT.scalar_subquery() >= bindparam("kept")))
)


def count_monitor_uptime(
    conn: Connection, *conditions: ColumnElement[bool], start: Millis, end: Millis, now: Millis
) -> DailyCounts:
    """Count the daily uptime and downtime of the matching monitors between two instants."""
    counts: DailyCounts = defaultdict(dict)
    if start >= end:
        return counts
    overlapping = select(outages).where(outage_ended_since(start + 1), outages.c.started_at < end)
    downtime = [Outage(start=first, end=last) for first, last in conn.execute(overlapping)]
    query = page = _PAGE.where(*conditions)
    while rows := conn.execute(page, {"first": min_id_at_time(start)}).all():
        for row in rows:
            health, changes, known_since = _load_history(conn, row, start, end, now)
            for day, part in count_uptime(health, changes, downtime, start=known_since, end=end):
                if (total := counts[row.namespace, day].setdefault(row.id, part)) is not part:
                    total.add(part)
        page = query.where(monitors.c.id > rows[-1].id)
    return counts


def _load_history(
    conn: Connection, row: Any, start: Millis, end: Millis, now: Millis
) -> tuple[Health, Sequence[Transition], Millis]:
    """Return a monitor's health at ``start``, its later changes, and when its history begins."""
    retention = row.spec and parse_monitor_retention(row.spec)
    known_since = max(start, row.created_at, now - retention if retention else 0)
    following = row.change and TRANSITION.try_load(row.change)
    if not following:
        return Health(row.health), (), known_since
    bounds = {"of": row.id, "first": min_id_at_time(start), "last": min_id_at_time(end)}
    if conn.scalar(_MAY_BE_TRIMMED, {**bounds, "kept": REPORTS_KEPT}):
        known_since = max(known_since, following.at)
    return following.before, TRANSITION.load_readable(conn.scalars(_CHANGES, bounds)), known_since


def archive_monitor(conn: Connection, monitor_id: str, now: Millis) -> None:
    """Keep the label and the recent uptime of a monitor that is about to be deleted."""
    archive_monitor_label(conn, monitor_id, now)
    progress = lock_progress(conn)
    if progress.uptime_until:
        counts = count_monitor_uptime(
            conn, monitors.c.id == monitor_id, start=progress.uptime_until, end=now, now=now
        )
        upsert_rows(conn, reliability_days, merge_daily_counts(conn, counts))
        # Invalidates a rollup that has read this monitor and not yet written.
        save_progress(conn, progress, progress)
