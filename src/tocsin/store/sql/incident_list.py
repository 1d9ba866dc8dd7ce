"""Queries for incidents and their deliveries."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from sqlalchemy import ColumnElement, Connection, Select, false, or_, select, text

from tocsin.domain.alerts.state import IncidentState
from tocsin.domain.instant import MINUTE
from tocsin.store.port.alerts import MAX_LISTED_SUBJECTS, Delivery, IncidentQuery, IncidentView
from tocsin.store.sql.ids import is_id, min_id_at_time
from tocsin.store.sql.incidents import load_incident_views, query_incidents
from tocsin.store.sql.monitoring_rows import DELIVERY, SUBJECT
from tocsin.store.sql.monitoring_tables import (
    CLOSED,
    OPEN,
    deliveries,
    incident_subjects,
    incidents,
    notices,
)
from tocsin.store.sql.rows import dump_json


def find_incidents(conn: Connection, query: IncidentQuery) -> Sequence[IncidentView]:
    """List matching incidents, newest first."""
    page = select(incidents.c.data)
    if query.namespace is not None:
        page = page.where(incidents.c.namespace == query.namespace)
    if query.incident_id is not None:
        page = page.where(incidents.c.id == query.incident_id)
    if query.number is not None:
        page = page.where(incidents.c.number == query.number)
    if query.open is not None:
        page = page.where(text(OPEN if query.open else CLOSED))
    if query.severity is not None:
        page = page.where(incidents.c.data.contains(f'"severity":"{query.severity}"'))
    if query.before is not None:
        if not is_id(query.before):
            return []
        page = page.where(incidents.c.id < query.before)
    if query.subject is not None:
        subjects = incident_subjects.c
        # Also matches deleted subjects. Names need no JSON escaping.
        named = subjects.data.contains(f'"name":"{query.subject}"', autoescape=True)
        same = subjects.subject_id == query.subject if is_id(query.subject) else named
        page = page.where(incidents.c.id.in_(select(subjects.incident_id).where(same)))
    page = page.order_by(incidents.c.id.desc())
    if query.any_tags is None:
        return load_incident_views(conn, query_incidents(conn, page.limit(query.limit)))
    tagged = select(incident_subjects.c.incident_id).where(
        incident_subjects.c.incident_id == incidents.c.id, _any_tag_condition(query.any_tags)
    )
    page = page.where(tagged.exists()).limit(query.limit)
    found: list[IncidentView] = []
    rest = page
    while len(found) < query.limit and (batch := query_incidents(conn, rest)):
        views = (
            _load_view_filtered_by_tags(conn, one, query.any_tags, query.subject) for one in batch
        )
        found += filter(None, views)
        rest = page.where(incidents.c.id < batch[-1].id)
    return found[: query.limit]


def _any_tag_condition(tags: Sequence[str]) -> ColumnElement[bool]:
    """Build a coarse SQL filter for incident members whose JSON contains any of the tags."""
    data = incident_subjects.c.data
    return or_(false(), *(data.contains(dump_json(tag), autoescape=True) for tag in tags))


def _load_view_filtered_by_tags(
    conn: Connection, incident: IncidentState, tags: Sequence[str], required: str | None
) -> IncidentView | None:
    """Return a view of an incident with only the jobs and monitors that have one of the tags.

    Returns ``None`` if none match, or if ``required`` (an id or name) is not among the matches.
    """
    rows = select(incident_subjects.c.data).where(
        incident_subjects.c.incident_id == incident.id, _any_tag_condition(tags)
    )
    visible = [
        one for one in SUBJECT.load_readable(conn.scalars(rows)) if set(one.tags) & set(tags)
    ]
    if not any(required in (None, one.id, one.name) for one in visible):
        return None
    visible.sort(key=lambda one: (one.recovered_at is not None, one.since, one.id))
    down = sum(one.recovered_at is None for one in visible)
    return IncidentView(
        state=replace(incident, subjects=len(visible), down=down),
        subjects=visible[:MAX_LISTED_SUBJECTS],
    )


def find_deliveries(conn: Connection, state: IncidentState, limit: int) -> Sequence[Delivery]:
    """Return an incident's deliveries, newest first."""
    table = deliveries.c
    # The list of a digest's incidents is the only array in a delivery.
    in_digest = [
        table.data.like(f'%"digest_of":[{before}{state.number}{after}%')
        for before in ("", "%,")
        for after in (",%]", "]")
    ]
    # Scan each channel's history since the incident opened, allowing for clock skew.
    page = (
        select(table.data)
        .where(
            table.namespace == state.namespace,
            table.channel.in_(select(notices.c.channel).where(notices.c.incident_id == state.id)),
            table.id >= min_id_at_time(state.opened_at - MINUTE),
            or_(table.data.contains(f'"incident_id":"{state.id}"'), *in_digest),
        )
        .order_by(table.id.desc())
        .limit(limit)
    )
    return [DELIVERY.load(row) for row in conn.scalars(page)]


def store_delivery(conn: Connection, delivery: Delivery) -> None:
    """Add a delivery attempt to an alert channel's history."""
    row = {"namespace": delivery.namespace, "channel": delivery.channel, "id": delivery.id}
    conn.execute(deliveries.insert(), {**row, "data": DELIVERY.dump(delivery)})


def delivery_history_query(namespace: str, channel: str) -> Select[Any]:
    """Build the query for a channel's history, newest first."""
    return (
        select(deliveries.c.data)
        .where(deliveries.c.namespace == namespace, deliveries.c.channel == channel)
        .order_by(deliveries.c.id.desc())
    )


def last_deliveries(
    conn: Connection, namespace: str, channels: Sequence[str]
) -> dict[str, Delivery]:
    """Return the last delivery of each channel."""
    found = {}
    # One index lookup per channel.
    for name in channels:
        row = conn.scalar(delivery_history_query(namespace, name).limit(1))
        if row is not None:
            found[name] = DELIVERY.load(row)
    return found
