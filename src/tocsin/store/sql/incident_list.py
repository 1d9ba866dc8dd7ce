"""Queries for incidents and their deliveries."""

from collections.abc import Sequence

from sqlalchemy import Connection, select, text

from tocsin.domain.alerts.case import Case
from tocsin.domain.instant import MINUTE
from tocsin.store.port.alerts import CaseView, Delivery, IncidentQuery
from tocsin.store.sql.ids import first_id, is_id
from tocsin.store.sql.situation import cases_of, views_of
from tocsin.store.sql.watch_rows import DELIVERY
from tocsin.store.sql.watch_tables import CLOSED, OPEN, deliveries, incident_subjects, incidents


def find_incidents(conn: Connection, query: IncidentQuery) -> Sequence[CaseView]:
    """Incidents, newest first."""
    page = select(incidents.c.data)
    if query.namespace is not None:
        page = page.where(incidents.c.namespace == query.namespace)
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
        # By name also those that were deleted since; a name has no character that JSON escapes.
        named = subjects.data.contains(f'"name":"{query.subject}"', autoescape=True)
        same = subjects.subject_id == query.subject if is_id(query.subject) else named
        page = page.where(incidents.c.id.in_(select(subjects.incident_id).where(same)))
    page = page.order_by(incidents.c.id.desc())
    if query.any_tags is None:
        return views_of(conn, cases_of(conn, page.limit(query.limit)))
    # Few keys are limited by tags, and the tags are in the subjects: looked at one by one.
    found = []
    for view in views_of(conn, cases_of(conn, page.limit(10 * query.limit))):
        seen = [one for one in view.subjects if set(one.tags) & set(query.any_tags)]
        if seen:
            found.append(CaseView(case=view.case, subjects=seen))
    return found[: query.limit]


def deliveries_of(conn: Connection, case: Case, limit: int) -> Sequence[Delivery]:
    """What channels were told of an incident, newest first."""
    table = deliveries.c
    # The keys lead to the channels' histories since it opened, in which it is looked for. Clocks
    # of nodes may be a little apart.
    page = (
        select(table.data)
        .where(
            table.namespace == case.namespace,
            table.channel.in_(case.channels),
            table.id >= first_id(case.opened_at - MINUTE),
            table.data.contains(f'"incident_id":"{case.id}"'),
        )
        .order_by(table.id.desc())
        .limit(limit)
    )
    return [DELIVERY.load(row) for row in conn.scalars(page)]


def last_deliveries(
    conn: Connection, namespace: str, channels: Sequence[str]
) -> dict[str, Delivery]:
    """What each of some channels was told last."""
    table = deliveries.c
    found = {}
    # The last entry of each key: as many looks into the index as there are channels.
    for name in channels:
        row = conn.scalar(
            select(table.data)
            .where(table.namespace == namespace, table.channel == name)
            .order_by(table.id.desc())
            .limit(1)
        )
        if row is not None:
            found[name] = DELIVERY.load(row)
    return found
