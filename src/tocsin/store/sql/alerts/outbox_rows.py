"""Row access for the alert outbox: one entry per (incident, channel), one state per channel."""

from collections import defaultdict
from collections.abc import Collection
from typing import Any

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, func, or_, select, text, update

from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.alerts.outbox.channel_rate_limit import ChannelState
from tocsin.domain.alerts.outbox.entry import MessagePriority, OutboxEntry, build_notified_state
from tocsin.domain.instant import Millis
from tocsin.store.sql.alerts.tables import (
    HAS_PENDING,
    HAS_WORK,
    channel_states,
    notices,
    output_messages,
)
from tocsin.store.sql.common.codecs import StructCodec
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.rows import sanitize_text
from tocsin.store.sql.common.scans import select_minimum
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.reliability.tables import reliability_digests as digests

_ENTRY = StructCodec(OutboxEntry)
_CHANNEL = StructCodec(ChannelState)

OF_CHANNEL = notices.c.namespace == bindparam("of"), notices.c.channel == bindparam("to")

_ROWS = (
    select(notices)
    .where(notices.c.incident_id.in_(bindparam("ids", expanding=True)))
    .with_for_update()
)
_CHANNELS = select(channel_states).where(channel_states.c.namespace == bindparam("of"))
_WAKE = (
    update(channel_states)
    .where(
        channel_states.c.namespace == bindparam("of"),
        channel_states.c.channel == bindparam("to"),
        or_(channel_states.c.due_at.is_(None), channel_states.c.due_at > bindparam("at")),
    )
    .values(due_at=bindparam("at"))
)
_RETRY = (
    update(notices)
    .where(*OF_CHANNEL, text(HAS_PENDING), notices.c.error.is_not(None))
    .values(due_at=bindparam("at"))
)
_RETRY_SCHEDULED = (
    update(digests)
    .where(digests.c.namespace == bindparam("of"), digests.c.channel == bindparam("to"))
    .where(digests.c.due_at.is_not(None))
    .values(due_at=bindparam("at"))
)
_RETRY_OUTPUT = (
    update(output_messages)
    .where(output_messages.c.namespace == bindparam("of"))
    .where(output_messages.c.channel == bindparam("to"), output_messages.c.due_at > bindparam("at"))
    .values(due_at=bindparam("at"))
)

NEXT_DUE = select_minimum(channel_states.c.due_at, HAS_WORK)


def lock_outbox_rows(conn: Connection, incident_ids: Collection[str]) -> dict[str, dict[str, Any]]:
    """Lock and return the outbox rows of incidents, by incident and channel."""
    found: dict[str, dict[str, Any]] = defaultdict(dict)
    for part in sorted_chunks(incident_ids):
        for row in conn.execute(_ROWS, {"ids": part}):
            found[row.incident_id][row.channel] = row
    return found


def load_entries(conn: Connection, state: IncidentState) -> dict[str, OutboxEntry]:
    """Read the outbox entries of an incident by channel, without locking them."""
    rows = conn.execute(select(notices).where(notices.c.incident_id == state.id))
    return {row.channel: entry_from_row(row, state) for row in rows}


def entry_from_row(row: Any, stored: IncidentState) -> OutboxEntry:
    """Decode an outbox row; ``stored`` is its incident's state before this transaction began."""
    entry = None if row.data is None else _ENTRY.try_load(row.data)
    if entry is None or (entry.sequence, _latest_message_number(entry)) != (row.told, row.wanted):
        return _rebuild_entry(row, stored)
    return replace(entry, due_at=row.due_at, tries=row.tries, reference=row.reference)


def entry_row(entry: OutboxEntry, namespace: str) -> dict[str, object]:
    """Encode an outbox entry as a row; ``data`` is valid only if ``told`` and ``wanted`` match."""
    return {
        "incident_id": entry.incident_id,
        "channel": entry.channel,
        "telling": (entry.pending or NotificationType.CHANGED).value,
        "wanted": _latest_message_number(entry),
        "told": entry.sequence,
        "due_at": entry.due_at,
        "tries": entry.tries,
        "since": entry.since,
        "reference": entry.reference,
        "error": entry.error and sanitize_text(entry.error),
        "namespace": namespace,
        "priority": None if entry.priority is None else entry.priority.value,
        "digest": entry.combined_id,
        "data": _ENTRY.dump(entry),
    }


def load_alert_times(
    conn: Connection, incident_ids: Collection[str], channel: str
) -> dict[str, Millis]:
    """Return when a channel last got an alert or a reminder of each of these incidents."""
    query = select(notices.c.data).where(notices.c.channel == channel, notices.c.data.is_not(None))
    rows = (
        data
        for part in sorted_chunks(incident_ids)
        for data in conn.scalars(query.where(notices.c.incident_id.in_(part)))
    )
    return {entry.incident_id: entry.alerted_at for entry in _ENTRY.load_readable(rows)}


def load_waiting_alerts(conn: Connection, due_before: Millis) -> dict[tuple[str, str], Millis]:
    """Return when each channel's newest alert or failed message before an instant became due."""
    row = notices.c
    failed = row.error.is_not(None) & (row.priority != MessagePriority.UPDATE.value)
    query = (
        select(row.namespace, row.channel, func.max(row.since))
        .where(text(HAS_PENDING), row.since <= due_before)
        .where(or_(row.priority == MessagePriority.ALERT.value, failed))
        .group_by(row.namespace, row.channel)
    )
    return {(namespace, channel): since for namespace, channel, since in conn.execute(query)}


def load_channels(conn: Connection, namespace: str) -> dict[str, ChannelState]:
    """Load the stored sending states of a namespace's alert channels, by channel name."""
    rows = conn.execute(_CHANNELS, {"of": namespace})
    return {row.channel: _CHANNEL.try_load(row.data) or ChannelState() for row in rows}


def save_channel(
    conn: Connection, namespace: str, name: str, state: ChannelState, due_at: Millis | None
) -> None:
    """Store a channel's state, and when to check it for due messages."""
    due_at = None if due_at is None else max(due_at, state.blocked_until)
    row = {"namespace": namespace, "channel": name, "due_at": due_at, "data": _CHANNEL.dump(state)}
    upsert_rows(conn, channel_states, [row])


def schedule_channel_check(
    conn: Connection, namespace: str, name: str, state: ChannelState | None, due_at: Millis
) -> None:
    """Schedule a check for a channel's due messages at ``due_at``, or later if it is blocked."""
    if state is None:
        save_channel(conn, namespace, name, ChannelState(), due_at)
    else:
        conn.execute(_WAKE, {"of": namespace, "to": name, "at": max(due_at, state.blocked_until)})


def retry_failed_messages(tx: Transaction, namespace: str, name: str, now: Millis) -> None:
    """Make a channel's failed messages due now, after an edit, a successful test or a start."""
    conn = tx.conn
    params = {"of": namespace, "to": name, "at": now}
    has_scheduled = conn.execute(_RETRY_SCHEDULED, params).rowcount > 0
    if (state := load_channels(conn, namespace).get(name)) is not None or has_scheduled:
        conn.execute(_RETRY, params)
        conn.execute(_RETRY_OUTPUT, params)
        schedule_channel_check(conn, namespace, name, state, now)
        tx.alerts.wake = True


def _latest_message_number(entry: OutboxEntry) -> int:
    return entry.sequence if entry.pending is None else entry.sequence + 1


def _rebuild_entry(row: Any, stored: IncidentState) -> OutboxEntry:
    """Rebuild an entry whose ``data`` is missing or damaged from the other columns of its row.

    The channel is assumed to be up to date, except for a message that is queued or has failed.
    """
    queued = row.wanted > row.told
    owed = NotificationType(row.telling) if queued or row.error else None
    if stored.open and row.error and owed is NotificationType.CHANGED:
        owed = NotificationType.REMINDER
    received = (
        build_notified_state(stored, NotificationType.CHANGED, row.told) if row.told else None
    )
    if received and owed:
        acknowledged_at = (
            None if owed is NotificationType.ACKNOWLEDGED else received.acknowledged_at
        )
        received = replace(received, open=True, acknowledged_at=acknowledged_at)
    return OutboxEntry(
        incident_id=row.incident_id,
        channel=row.channel,
        sequence=row.told,
        received=received,
        unconfirmed=None if owed is None else build_notified_state(stored, owed, row.told + 1),
        needs_resolve=bool(row.told or row.tries),
        has_message=row.told > 0,
        reference=row.reference,
        combined_id=row.digest,
        pending=owed if queued else None,
        due_at=row.due_at,
        since=row.since,
        tries=row.tries,
        error=row.error,
    )
