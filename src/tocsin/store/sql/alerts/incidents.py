"""Reading and writing incidents; each write also updates the incident's queued notifications."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from msgspec.structs import replace
from sqlalchemy import ColumnElement, Connection, Select, bindparam, func, or_, select, text, update

from tocsin.domain.alerts.incident import Subject
from tocsin.domain.alerts.incident_state import IncidentMembership, IncidentState
from tocsin.domain.alerts.outbox.due_notifications import reconcile_outbox
from tocsin.domain.alerts.outbox.entry import OutboxEntry
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.subject_order import order_subjects, worst_first
from tocsin.domain.instant import SECOND, Millis
from tocsin.store.port.alerts import MAX_LISTED_SUBJECTS, IncidentView
from tocsin.store.sql.alerts.outbox_rows import (
    entry_from_row,
    entry_row,
    load_channels,
    lock_outbox_rows,
    schedule_channel_check,
)
from tocsin.store.sql.alerts.policies import StoredPolicies
from tocsin.store.sql.alerts.rows import INCIDENT, SUBJECT
from tocsin.store.sql.alerts.signals import lock_incidents
from tocsin.store.sql.alerts.tables import STILL_DOWN, incident_subjects, incidents, notices
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import upsert_rows

REVIEW_MARGIN: Millis = 10 * SECOND
"""A review due within this time counts as due already, since nodes' clock readings differ."""

LARGE_INCIDENT = 100
SUBJECTS_PER_MILLISECOND = 2
"""The review of a large incident waits a millisecond for this many subjects: at most 5 seconds."""

_BY_ID = select(incidents.c.data, incidents.c.id, incidents.c.look_at).where(
    incidents.c.id.in_(bindparam("ids", expanding=True))
)
_SUBJECTS = select(incident_subjects.c.incident_id, incident_subjects.c.data).where(
    in_ids(incident_subjects.c.incident_id)
)
_FIRST_SUBJECTS = _SUBJECTS.order_by(
    incident_subjects.c.recovered_at.is_not(None),
    incident_subjects.c.subject_id.not_in(bindparam("wanted", expanding=True)),
    incident_subjects.c.subject_id,
).limit(MAX_LISTED_SUBJECTS)
_NAMED_SUBJECTS = _SUBJECTS.where(
    incident_subjects.c.subject_id.in_(bindparam("named", expanding=True))
)
_newer = incident_subjects.alias("newer")
_RELAPSED = select(incident_subjects.c.incident_id, incident_subjects.c.subject_id).where(
    incident_subjects.c.incident_id.in_(bindparam("ids", expanding=True)),
    incident_subjects.c.recovered_at.is_not(None),
    # A subquery instead of a join, so that PostgreSQL starts from these incidents.
    select(func.count())
    .where(_newer.c.subject_id == incident_subjects.c.subject_id, text(STILL_DOWN))
    .scalar_subquery()
    > 0,
)
_RELEASE_SUBJECTS = (
    update(incident_subjects)
    .where(incident_subjects.c.incident_id == bindparam("of"), text(STILL_DOWN))
    .values(recovered_at=bindparam("at"))
)


def query_incidents(conn: Connection, query: Select[Any]) -> list[IncidentState]:
    """Run a query that selects ``incidents.data`` and decode the rows, skipping corrupt ones."""
    return INCIDENT.load_readable(conn.scalars(query).all())


def load_incidents(conn: Connection, ids: Collection[str]) -> list[IncidentState]:
    """Load incidents by id, skipping corrupt rows."""
    rows = (data for part in sorted_chunks(ids) for data in conn.scalars(_BY_ID, {"ids": part}))
    return INCIDENT.load_readable(rows)


def load_incident_views(conn: Connection, states: Sequence[IncidentState]) -> list[IncidentView]:
    """Load up to ``MAX_LISTED_SUBJECTS`` subjects of each incident: the worst and the newest."""
    small = [state.id for state in states if state.subjects <= MAX_LISTED_SUBJECTS]
    queries = [(_SUBJECTS, {"ids": part}) for part in sorted_chunks(small)]
    # Add the incident's id, which matches no subject, so that the list `wanted` is never empty.
    # PostgreSQL cannot infer the type of an empty list.
    queries += [
        (
            _FIRST_SUBJECTS,
            {"ids": [state.id], "wanted": [*dict(state.worst), *state.newest, state.id]},
        )
        for state in states
        if state.subjects > MAX_LISTED_SUBJECTS
    ]
    rows = defaultdict(list)
    for query, params in queries:
        for incident_id, data in conn.execute(query, params).all():
            rows[incident_id].append(data)
    views = []
    for state in states:
        subjects = SUBJECT.load_readable(rows[state.id])
        if state.subjects > MAX_LISTED_SUBJECTS:
            with_causes = load_causes(conn, state.id, subjects) + subjects
            subjects = worst_first(with_causes)[:MAX_LISTED_SUBJECTS]
        views.append(IncidentView(state=state, subjects=order_subjects(subjects)))
    return views


def load_members(conn: Connection, ids: Collection[str]) -> dict[str, list[Subject]]:
    """Load all subjects of some incidents, by the id of the incident."""
    rows = defaultdict(list)
    for part in sorted_chunks(ids):
        for incident_id, data in conn.execute(_SUBJECTS, {"ids": part}):
            rows[incident_id].append(data)
    return {incident_id: SUBJECT.load_readable(texts) for incident_id, texts in rows.items()}


def load_causes(conn: Connection, incident_id: str, listed: Sequence[Subject]) -> list[Subject]:
    """Load the causes of the ``listed`` subjects that are not among them, the remotest first."""
    causes: list[Subject] = []
    seen, found = {subject.id for subject in listed}, list(listed)
    while named := {cause for subject in found for cause in subject.causes} - seen:
        seen |= named
        parameters = ({"ids": [incident_id], "named": part} for part in sorted_chunks(named))
        rows = (row for own in parameters for row in conn.execute(_NAMED_SUBJECTS, own))
        found = SUBJECT.load_readable(row.data for row in rows)
        causes = found + causes
    return causes


def omit_relapsed_subjects(conn: Connection, views: Sequence[IncidentView]) -> list[IncidentView]:
    """Remove the jobs and monitors that have left each incident and are down in another one.

    A message about the earlier incident would otherwise report them as recovered.
    """
    ids = [
        view.state.id
        for view in views
        if not view.state.open or view.state.down < view.state.subjects
    ]
    relapsed = defaultdict(set)
    for part in sorted_chunks(ids):
        for incident_id, subject_id in conn.execute(_RELAPSED, {"ids": part}):
            relapsed[incident_id].add(subject_id)
    result = []
    for view in views:
        state, omitted = view.state, relapsed[view.state.id]
        remaining = state.subjects - len(omitted)
        state = replace(state, subjects=remaining, down=min(state.down, remaining))
        subjects = [subject for subject in view.subjects if subject.id not in omitted]
        result.append(IncidentView(state=state, subjects=subjects))
    return result


def save_incidents(
    tx: Transaction,
    states: Collection[IncidentState],
    policies: StoredPolicies,
    now: Millis,
    *,
    updated: Iterable[OutboxEntry] = (),
    last_open: Mapping[str, IncidentState] | None = None,
    reviewed: bool = False,
) -> None:
    """Store incidents, and queue a message for each channel that is not up to date.

    The outbox entries in ``updated`` replace the stored entries. ``last_open`` has the unsaved
    states in which incidents were before they closed. The caller must hold the incident lock.
    """
    conn = tx.conn
    ids = [state.id for state in states]
    stored = {
        row.id: row for part in sorted_chunks(ids) for row in conn.execute(_BY_ID, {"ids": part})
    }
    rows = lock_outbox_rows(conn, ids)
    overrides = {(entry.incident_id, entry.channel): entry for entry in updated}
    channels = {name: load_channels(conn, name) for name in {state.namespace for state in states}}
    incident_rows, entry_rows = [], []
    due: dict[tuple[str, str], Millis] = {}
    for state in states:
        old, namespace = stored.get(state.id), state.namespace
        before = (INCIDENT.try_load(old.data) if old else None) or state
        entries = {
            name: overrides.get((state.id, name)) or entry_from_row(row, before)
            for name, row in rows[state.id].items()
        }
        errors = {
            name: channel.error for name, channel in channels[namespace].items() if channel.error
        }
        policy = policies.get(namespace, AlertPolicy())
        after, scheduled, review_at = reconcile_outbox(
            state, entries, policy, errors, now, last_open=(last_open or {}).get(state.id)
        )
        if not reviewed and old and old.look_at is not None and old.look_at <= now + REVIEW_MARGIN:
            # This write is no review, so it must not move a review that is already due into the
            # future.
            review_at = old.look_at if review_at is None else min(old.look_at, review_at)
        incident_rows.append(_incident_row(after, review_at))
        for entry in scheduled:
            row, previous = entry_row(entry, namespace), rows[state.id].get(entry.channel)
            if previous is None or previous.data != row["data"]:
                entry_rows.append(row)
            changes_combined = previous is not None and (
                previous.digest != entry.combined_id
                or (previous.digest and before.acknowledged_at != after.acknowledged_at)
            )
            if entry.pending or changes_combined:
                key, time = (namespace, entry.channel), now if changes_combined else entry.due_at
                due[key] = min(time, due.get(key, time))
    upsert_rows(conn, incidents, incident_rows)
    upsert_rows(conn, notices, entry_rows)
    for (namespace, name), time in due.items():
        schedule_channel_check(conn, namespace, name, channels[namespace].get(name), time)
        tx.alerts.wake |= time <= now
    # An incident can be closed while subjects are still down. Release them, so that their next
    # failure opens a new incident.
    if closed := [state for state in states if not state.open and state.down > 0]:
        conn.execute(
            _RELEASE_SUBJECTS, [{"of": state.id, "at": state.closed_at} for state in closed]
        )


def save_memberships(conn: Connection, memberships: Iterable[IncidentMembership]) -> None:
    """Store which jobs and monitors belong to which incidents."""
    rows = [
        {
            "incident_id": membership.incident_id,
            "subject_id": membership.subject.id,
            "recovered_at": membership.subject.recovered_at,
            "data": SUBJECT.dump(membership.subject),
        }
        for membership in memberships
    ]
    upsert_rows(conn, incident_subjects, rows)


def request_reviews(tx: Transaction, ids: Collection[str], now: Millis) -> None:
    """Have incidents re-evaluated after a change of one subject; requires the incident lock.

    A review reads all subjects. That of a large incident therefore waits for further changes, in
    proportion to its size, so that changing every subject takes linear time.
    """
    for state in load_incidents(tx.conn, ids):
        is_large = state.subjects >= LARGE_INCIDENT
        at = now + state.subjects // SUBJECTS_PER_MILLISECOND if is_large else 0
        _review_by(tx, at, incidents.c.id == state.id)


def _review_by(tx: Transaction, at: Millis, *conditions: ColumnElement[bool]) -> None:
    later = or_(incidents.c.look_at.is_(None), incidents.c.look_at > at)
    if tx.conn.execute(update(incidents).where(*conditions, later).values(look_at=at)).rowcount:
        tx.alerts.wake = True


def _incident_row(state: IncidentState, review_at: Millis | None) -> dict[str, object]:
    return {
        "id": state.id,
        "namespace": state.namespace,
        "number": state.number,
        "cause": state.cause,
        "closed_at": state.closed_at,
        "look_at": review_at,
        "data": INCIDENT.dump(state),
    }


def request_incident_review(tx: Transaction, namespace: str) -> None:
    """Schedule a re-evaluation of a namespace's open incidents after a configuration change."""
    lock_incidents(tx.conn)
    _review_by(tx, 0, incidents.c.closed_at.is_(None), incidents.c.namespace == namespace)
