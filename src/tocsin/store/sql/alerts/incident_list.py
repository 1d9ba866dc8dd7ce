"""Queries for incidents and their deliveries."""

from collections.abc import Sequence
from heapq import nlargest
from typing import Any

from sqlalchemy import (
    ColumnElement,
    Connection,
    Row,
    Select,
    delete,
    false,
    func,
    or_,
    select,
    text,
    tuple_,
)

from tocsin.domain.alerts.incident_part import limit_to_subjects
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.instant import MINUTE, Millis
from tocsin.store.port.alerts import MAX_LISTED_SUBJECTS, Delivery, IncidentQuery, IncidentView
from tocsin.store.port.page import Page
from tocsin.store.sql.alerts.incidents import load_incident_views, query_incidents
from tocsin.store.sql.alerts.rows import DELIVERY, SUBJECT
from tocsin.store.sql.alerts.tables import OPEN, deliveries, incident_subjects, incidents, notices
from tocsin.store.sql.common.ids import FIRST_ID, LAST_ID, is_id, min_id_at_time
from tocsin.store.sql.common.json_fields import json_equals, json_has_field, json_includes
from tocsin.store.sql.common.rows import dump_json
from tocsin.store.sql.common.scans import build_page, find_scan_end

_OWN = incident_subjects.alias("own").c


def find_incidents(conn: Connection, query: IncidentQuery) -> Page[IncidentView]:
    """List matching incidents, newest first."""
    if query.before is not None and not is_id(query.before):
        return Page(items=[], next=None)
    key, conditions = _candidate_key(query), _incident_conditions(query)
    end = None
    if conditions and not _is_few(query):
        end = find_scan_end(conn, _candidate_ids(query, key, FIRST_ID))
    ids = _candidate_ids(query, key, end or FIRST_ID)
    data = incidents.c.data
    if key is incidents.c.id:
        page = ids.with_only_columns(data).where(*conditions)
    else:
        # Use a subquery for each candidate. With a join, the planner might begin by reading all
        # incidents.
        match = select(data).where(incidents.c.id == key, *conditions).scalar_subquery()
        page = ids.with_only_columns(match.label("data")).where(match.is_not(None))
    page = page.limit(query.limit + 1)
    if query.any_tags is None:
        found = list(load_incident_views(conn, query_incidents(conn, page)))
    else:
        found, rest = [], page
        while len(found) <= query.limit and (batch := query_incidents(conn, rest)):
            tags, subject = query.any_tags, query.subject
            views = (_load_view_filtered_by_tags(conn, state, tags, subject) for state in batch)
            found += (view for view in views if view and query.open in {None, view.state.open})
            rest = page.where(key < batch[-1].id)
    return build_page(found, query.limit, end, lambda view: view.state.id)


def _candidate_key(query: IncidentQuery) -> ColumnElement[str]:
    return _OWN.incident_id if _is_by_subject(query) else incidents.c.id


def _candidate_ids(query: IncidentQuery, key: ColumnElement[str], first: str) -> Select[Any]:
    """Select the ids of the incidents to examine from an index, down to the id ``first``."""
    ids, end = select(key), query.before or LAST_ID
    if _is_by_subject(query):
        ids = ids.where(_OWN.subject_id == query.subject)
    elif query.namespace is not None and not _is_few(query):
        # Compare namespace and id as a pair, which forces the index on both. With `namespace = …`,
        # PostgreSQL may scan the incidents of all namespaces by id.
        place = tuple_(incidents.c.namespace, key)
        ids = ids.where(place >= (query.namespace, first), place < (query.namespace, end))
        return ids.order_by(incidents.c.namespace.desc(), key.desc())
    elif query.namespace is not None:
        ids = ids.where(incidents.c.namespace == query.namespace)
    if query.open:
        ids = ids.where(text(OPEN))
        if query.incident_id is None and query.number is None:
            ids = ids.with_hint(incidents, "INDEXED BY incidents_open", "sqlite")
    return ids.where(key >= first, key < end).order_by(key.desc())


def _is_few(query: IncidentQuery) -> bool:
    """Whether the query is for open incidents or a single one, so it need not scan closed ones."""
    return bool(query.open) or query.incident_id is not None or query.number is not None


def _is_by_subject(query: IncidentQuery) -> bool:
    return query.subject is not None and is_id(query.subject) and not query.open


def _incident_conditions(query: IncidentQuery) -> list[Any]:
    """Return the query's filters that are tested on each incident that the index scan finds."""
    conditions: list[Any] = []
    if query.incident_id is not None:
        conditions.append(incidents.c.id == query.incident_id)
    if query.number is not None:
        conditions.append(incidents.c.number == query.number)
    # For a caller who is limited to tags, an open incident can be closed.
    if query.open is False and query.any_tags is None:
        # Write the condition as an expression that no index matches. Otherwise SQLite may read all
        # closed incidents from their index, and then sort them.
        conditions.append(func.coalesce(incidents.c.closed_at, -1) >= 0)
    if query.severity is not None:
        conditions.append(json_equals(incidents.c.data, "severity", query.severity.value))
    if _is_by_subject(query):
        if query.namespace is not None:
            conditions.append(incidents.c.namespace == query.namespace)
    elif query.subject is not None:
        subjects = incident_subjects.c
        # Match the name that the incident has stored, so that deleted jobs and monitors are found
        # too.
        named = json_equals(subjects.data, "name", query.subject)
        same = subjects.subject_id == query.subject if is_id(query.subject) else named
        conditions.append(_has_subject(same))
    if query.any_tags is not None:
        conditions.append(_has_subject(any_tag_condition(query.any_tags)))
    return conditions


def _has_subject(condition: ColumnElement[bool]) -> ColumnElement[bool]:
    # Use a scalar subquery. For EXISTS, PostgreSQL may read the subjects of all incidents.
    member = incident_subjects.c
    found = select(member.subject_id).where(member.incident_id == incidents.c.id, condition)
    return found.limit(1).correlate(incidents).scalar_subquery().is_not(None)


def any_tag_condition(tags: Sequence[str]) -> ColumnElement[bool]:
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
        incident_subjects.c.incident_id == incident.id, any_tag_condition(tags)
    )
    visible = [
        member
        for member in SUBJECT.load_readable(conn.scalars(rows))
        if set(member.tags) & set(tags)
    ]
    if not any(required in (None, member.id, member.name) for member in visible):
        return None
    visible.sort(key=lambda member: (member.recovered_at is not None, member.since, member.id))
    return IncidentView(
        state=limit_to_subjects(incident, visible),
        subjects=visible[:MAX_LISTED_SUBJECTS],
    )


def find_deliveries(conn: Connection, state: IncidentState, limit: int) -> Sequence[Delivery]:
    """Return an incident's deliveries, newest first."""
    table = deliveries.c
    is_combined = json_includes(table.data, "digest_of", state.number)
    mentions = json_equals(table.data, "incident_id", state.id) | is_combined
    rows = select(notices.c.channel, notices.c.due_at).where(notices.c.incident_id == state.id)
    found: list[Row[Any]] = []
    for channel, due_at in conn.execute(rows).all():
        ids = select(table.id).where(table.namespace == state.namespace, table.channel == channel)
        # Scan the channel's history since the incident opened, allowing for clock skew.
        page = ids.where(table.id >= min_id_at_time(state.opened_at - MINUTE), mentions)
        if state.closed_at is not None:
            # The last message may be sent some time after the incident closed. Read a limited
            # number of deliveries beyond that time, instead of the channel's whole later history.
            later = ids.where(table.id >= min_id_at_time(max(state.closed_at, due_at)))
            if end := find_scan_end(conn, later.order_by(table.id)):
                page = page.where(table.id <= end)
        found += conn.execute(page.add_columns(table.data).order_by(table.id.desc()).limit(limit))
    return [DELIVERY.load(row.data) for row in nlargest(limit, found, key=lambda row: row.id)]


def delete_deliveries(conn: Connection, before: Millis) -> None:
    """Delete deliveries older than ``before``, channel by channel to avoid scanning newer ones."""
    table, place = deliveries.c, ("", "")
    while True:
        # Skip to the first delivery of the next channel, by comparing with the highest id that the
        # previous one can have.
        following = tuple_(*deliveries.primary_key) > (*place, LAST_ID)
        first = select(*deliveries.primary_key).where(following).order_by(*deliveries.primary_key)
        if (row := conn.execute(first.limit(1)).first()) is None:
            return
        place, end = (row.namespace, row.channel), min_id_at_time(before)
        if row.id < end:
            of_channel = table.namespace == row.namespace, table.channel == row.channel
            conn.execute(delete(deliveries).where(*of_channel, table.id < end))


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


def has_delivered(conn: Connection, namespace: str, channel: str, since: Millis) -> bool:
    """Whether a channel has delivered a message at or after an instant."""
    query = delivery_history_query(namespace, channel).where(
        deliveries.c.id >= min_id_at_time(since),
        ~json_has_field(deliveries.c.data, "error") | json_has_field(deliveries.c.data, "partial"),
    )
    return conn.scalar(query.limit(1)) is not None


def last_deliveries(
    conn: Connection, namespace: str, channels: Sequence[str]
) -> dict[str, Delivery]:
    """Return the last delivery of each channel."""
    found = {}
    # Query each channel separately, because that reads only its newest row from the index.
    for name in channels:
        row = conn.scalar(delivery_history_query(namespace, name).limit(1))
        if row is not None:
            found[name] = DELIVERY.load(row)
    return found
