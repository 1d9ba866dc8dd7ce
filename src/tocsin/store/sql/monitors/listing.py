"""Paginated monitor queries and counts by health."""

from collections.abc import Iterable, Sequence
from typing import Any

from sqlalchemy import ColumnElement, Connection, Select, case, exists, func, or_, select, text

from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Health
from tocsin.domain.sources.names import source_tag
from tocsin.store.port import Cursor, Page
from tocsin.store.port.monitors import HealthCount, MonitorQuery, MonitorSort, MonitorWithState
from tocsin.store.sql.common.ids import is_id
from tocsin.store.sql.common.json_fields import json_equals, json_has_field
from tocsin.store.sql.common.rows import sanitize_text
from tocsin.store.sql.common.scans import contains_text
from tocsin.store.sql.monitors.rows import try_decode_monitor
from tocsin.store.sql.monitors.tables import NOT_UP, monitor_tags, monitors, watches

ORDER = (Health.DOWN, Health.UNKNOWN, Health.LATE, Health.NEW, Health.PAUSED, Health.UP)
"""Health values, most urgent first."""

IS_ALERTING = json_equals(watches.c.data, "told", value=True)
"""The SQL condition that a monitor has an active alert (``alerting``, stored as ``told``)."""

_IN_DOUBT = (
    text(NOT_UP),
    or_(
        watches.c.health == Health.UNKNOWN.value,
        (watches.c.health == Health.NEW.value) & IS_ALERTING,
        (watches.c.health == Health.PAUSED.value) & json_has_field(watches.c.data, "unresolved"),
    ),
)


def list_monitors(conn: Connection, query: MonitorQuery) -> Page[MonitorWithState]:
    """Return a page of monitors, omitting unreadable rows."""
    if query.sort is MonitorSort.NAME:
        page = _page_query(conn, query)
        if query.healths:
            page = page.where(
                or_(*(_health_condition(health, query.now) for health in query.healths))
            )
        if query.cursor is not None:
            page = page.where(monitors.c.name > _read_cursor_text(query.cursor, 0))
        rows = conn.execute(page.order_by(monitors.c.name).limit(query.limit + 1)).all()
        part = rows[: query.limit]
        next_cursor = (part[-1].name,) if len(rows) > len(part) else None
        return Page(items=_decode_rows(part), next=next_cursor)
    return _list_monitors_by_health(conn, query)


def _list_monitors_by_health(conn: Connection, query: MonitorQuery) -> Page[MonitorWithState]:
    found: list[tuple[int, Any]] = []
    first, after = 0, None
    if query.cursor is not None:
        after, rank = _read_cursor_text(query.cursor, 1), query.cursor[0]
        if not is_id(after) or not isinstance(rank, int) or not 0 <= rank < len(ORDER):
            raise _invalid_cursor_error()
        first = rank
    for rank, health in enumerate(ORDER):
        if rank < first or (query.healths and health not in query.healths):
            continue
        page = _page_query(conn, query).where(_health_condition(health, query.now))
        if after is not None and rank == first:
            page = page.where(monitors.c.id > after)
        size = query.limit + 1 - len(found)
        rows = conn.execute(page.order_by(monitors.c.id).limit(size))
        found += [(rank, row) for row in rows]
        if len(found) > query.limit:
            break
    part = found[: query.limit]
    next_cursor: Cursor | None = None
    if len(found) > len(part):
        next_cursor = (part[-1][0], part[-1][1].id)
    return Page(items=_decode_rows([row for _, row in part]), next=next_cursor)


def _decode_rows(rows: Iterable[Any]) -> list[MonitorWithState]:
    return [
        current
        for current in map(try_decode_monitor, rows)
        if isinstance(current, MonitorWithState)
    ]


def count_monitors(
    conn: Connection,
    namespace: str | None,
    now: Millis,
    tag: str | None = None,
    *,
    any_tags: Sequence[str] | None = None,
) -> HealthCount:
    """Count the monitors in each health status, treating overdue "up" monitors as late."""
    seen = case(
        (_health_condition(Health.LATE, now), Health.LATE.value), else_=watches.c.health
    ).label("seen")
    counted = select(seen, func.count()).group_by(seen)
    if (tags := any_tags if tag is None else [tag]) is not None:
        has_tag = monitor_tags.c.tag.in_([sanitize_text(name) for name in tags])
        tagged = select(monitor_tags.c.monitor_id).where(has_tag)
        counted = counted.where(watches.c.monitor_id.in_(tagged))
    if namespace is not None:
        counted = counted.join_from(watches, monitors, watches.c.monitor_id == monitors.c.id)
        counted = counted.where(monitors.c.namespace == sanitize_text(namespace))
    return HealthCount(healths={Health(name): count for name, count in conn.execute(counted).all()})


def select_with_health(
    conn: Connection, namespace: str, health: Health, *, any_tags: tuple[str, ...] | None
) -> Select[Any]:
    """Select the rows of the monitors that are down, unknown, new or paused."""
    query = _page_query(conn, MonitorQuery(namespace=namespace, any_tags=any_tags, now=0))
    return query.where(text(NOT_UP), watches.c.health == health.value)


def _page_query(conn: Connection, query: MonitorQuery) -> Select[Any]:
    page = (
        select(monitors, watches.c.reports, watches.c.data)
        .join_from(monitors, watches, watches.c.monitor_id == monitors.c.id)
        .where(monitors.c.namespace == sanitize_text(query.namespace))
    )
    for name in query.tags:
        page = page.where(_tag_condition(monitor_tags.c.tag == sanitize_text(name)))
    if query.any_tags is not None:
        page = page.where(
            _tag_condition(monitor_tags.c.tag.in_([sanitize_text(tag) for tag in query.any_tags]))
        )
    if query.parent is not None:
        page = page.where(json_equals(monitors.c.spec, "parent", query.parent))
    if query.in_doubt:
        page = page.where(*_IN_DOUBT)
    if query.text:
        page = page.where(contains_text(conn, monitors.c.search, query.text))
    if query.registered is not None:
        column = monitors.c.scheduler_id
        page = page.where(column.is_not(None) if query.registered else column.is_(None))
    if query.has_source is not None:
        tag, prefix = monitor_tags.c.tag, source_tag("")
        tagged = select(monitor_tags.c.monitor_id).where(tag > prefix, tag < f"{prefix}~")
        page = page.where(
            monitors.c.id.in_(tagged) if query.has_source else monitors.c.id.not_in(tagged)
        )
    return page


def _tag_condition(condition: ColumnElement[bool]) -> ColumnElement[bool]:
    return exists().where(monitor_tags.c.monitor_id == monitors.c.id, condition)


def _health_condition(health: Health, now: Millis) -> ColumnElement[bool]:
    """Build the SQL condition for monitors that have the given health status at ``now``."""
    overdue = watches.c.due_at.is_not(None) & (watches.c.due_at < now)
    up = watches.c.health == Health.UP.value
    match health:
        case Health.LATE:
            return up & overdue
        case Health.UP:
            return up & ~overdue
        case _:
            return watches.c.health == health.value


def _read_cursor_text(cursor: Cursor, index: int) -> str:
    value = cursor[index] if len(cursor) > index else None
    if not isinstance(value, str) or value != sanitize_text(value):
        raise _invalid_cursor_error()
    return value


def _invalid_cursor_error() -> InvalidInput:
    return InvalidInput.of("cursor", "does not belong to this list; take it from its last page")
