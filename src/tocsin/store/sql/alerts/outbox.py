"""The SQL queue of alert messages: leasing each channel's next message, and recording results."""

from collections.abc import Sequence
from typing import override
from uuid import UUID, uuid5

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, case, delete, func, select, text, update

from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.alerts.outbox.channel_rate_limit import (
    ChannelState,
    MessageBatch,
    acquire_channel,
    next_batch,
    release_channel,
)
from tocsin.domain.alerts.outbox.combined_notification import MAX_INCIDENTS
from tocsin.domain.alerts.outbox.due_notifications import find_recovery_time, schedule_notification
from tocsin.domain.alerts.outbox.entry import (
    PERMANENT_ERROR_RETRY,
    MessagePriority,
    OutboxEntry,
    as_reported,
    begin_delivery,
    build_notified_state,
    confirm_delivery,
    retry_delay,
)
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.instant import FOREVER, MINUTE, Millis
from tocsin.store.port.alerts import Delivery, IncidentView
from tocsin.store.port.outbox import Message, MessagePart, OutboxStore, QueuedOutput
from tocsin.store.sql.alerts.incident_list import store_delivery
from tocsin.store.sql.alerts.incidents import (
    load_incident_views,
    load_incidents,
    omit_relapsed_subjects,
    query_incidents,
    save_incidents,
)
from tocsin.store.sql.alerts.outbox_rows import (
    NEXT_DUE,
    OF_CHANNEL,
    entry_from_row,
    entry_row,
    load_channels,
    lock_outbox_rows,
    retry_failed_messages,
    save_channel,
)
from tocsin.store.sql.alerts.output_messages import (
    begin_output_attempt,
    end_output_attempt,
    next_output_message,
)
from tocsin.store.sql.alerts.policies import StoredPolicies
from tocsin.store.sql.alerts.scheduled_messages import (
    begin_attempt,
    end_attempt,
    next_scheduled_message,
)
from tocsin.store.sql.alerts.signals import lock_incidents
from tocsin.store.sql.alerts.tables import (
    HAS_PENDING,
    HAS_WORK,
    OPEN,
    channel_states,
    incidents,
    notices,
    output_messages,
)
from tocsin.store.sql.common.base import StoreBase, engine_transaction, read_transaction
from tocsin.store.sql.common.json_fields import json_has_field
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import upsert_rows

_DUE_CHANNELS = (
    select(channel_states.c.namespace, channel_states.c.channel)
    .where(text(HAS_WORK), channel_states.c.due_at <= bindparam("now"))
    .order_by(channel_states.c.due_at)
    .limit(bindparam("limit"))
)
_IS_DUE = notices.c.due_at <= bindparam("now")
_BACKLOG = (
    select(
        notices.c.priority,
        func.count(case((_IS_DUE, 1))).label("due"),
        func.min(case((~_IS_DUE, notices.c.due_at))).label("next_at"),
    )
    .where(*OF_CHANNEL, text(HAS_PENDING), notices.c.priority.is_not(None))
    .group_by(notices.c.priority)
)
_DUE = (
    select(notices)
    .where(*OF_CHANNEL, text(HAS_PENDING), notices.c.priority == bindparam("rank"), _IS_DUE)
    .with_for_update()
)
_OLDEST = _DUE.order_by(notices.c.due_at, notices.c.incident_id).limit(1)
_NEWEST = _DUE.order_by(notices.c.due_at.desc()).limit(MAX_INCIDENTS)
_COMBINED_MEMBER = select(notices.c.digest).where(notices.c.digest == bindparam("of")).limit(1)
_OPEN_MEMBERS = select(incidents.c.data).where(
    notices.c.digest == bindparam("of"), incidents.c.id == notices.c.incident_id, text(OPEN)
)
_IS_ACKNOWLEDGED = json_has_field(incidents.c.data, "acknowledged_at")
_POSTPONE = (
    update(notices)
    .where(notices.c.incident_id == bindparam("of"), notices.c.channel == bindparam("to"))
    .values(due_at=bindparam("at"))
)


class SqlOutbox(StoreBase, OutboxStore):
    """Leases each channel's next message and records the result, under the incident lock."""

    @override
    @read_transaction
    def next_message_due(self, conn: Connection) -> Millis | None:
        earliest: Millis | None = conn.scalar(NEXT_DUE)
        return earliest

    @override
    @engine_transaction
    def claim_messages(
        self, tx: Transaction, lease: str, *, now: Millis, until: Millis, limit: int
    ) -> Sequence[Message]:
        lock_incidents(tx.conn)
        due = tx.conn.execute(_DUE_CHANNELS, {"now": now, "limit": limit}).all()
        policies = StoredPolicies(tx.conn, tx.cache.policies)
        messages = []
        for namespace, name in due:
            queue = _ChannelQueue(
                tx.conn, namespace, name, policies.get(namespace, AlertPolicy()), now
            )
            if (message := queue.claim(lease, until)) is not None:
                messages.append(message)
                if len(message.parts) > MAX_INCIDENTS // 10:
                    # This message combines many incidents. Leave the other channels to the next
                    # transaction, to keep this one short.
                    break
        return messages

    @override
    @engine_transaction
    def retry_failed_channels(self, tx: Transaction, *, now: Millis) -> None:
        lock_incidents(tx.conn)
        waiting = tx.conn.execute(_DUE_CHANNELS.limit(None), {"now": FOREVER})
        for namespace in sorted({row.namespace for row in waiting}):
            for name, channel in load_channels(tx.conn, namespace).items():
                if channel.error is not None:
                    retry_failed_messages(tx, namespace, name, now)

    @override
    @engine_transaction
    def renew_message(self, tx: Transaction, message: Message, *, until: Millis) -> None:
        if (channel := _lock_leased_channel(tx.conn, message)) is not None:
            renewed = replace(channel, blocked_until=until)
            save_channel(tx.conn, message.namespace, message.channel, renewed, until)
            _postpone_messages(
                tx.conn, message.channel, [part.view.state.id for part in message.parts], until
            )

    @override
    @engine_transaction
    def record_attempt(
        self,
        tx: Transaction,
        message: Message,
        delivery: Delivery,
        *,
        reference: str | None = None,
        retry_after: Millis | None = None,
        permanent: bool = False,
    ) -> None:
        conn = tx.conn
        channel = _lock_leased_channel(conn, message)
        now, error = delivery.at, None if delivery.partial else delivery.error
        # A channel that cannot edit its earlier messages sends nothing for an update (`CHANGED`).
        # Such an attempt does not prove that the channel works, so it is normally left out of the
        # channel's history of deliveries.
        skipped = (
            delivery.notification_type is NotificationType.CHANGED
            and reference is None
            and error is None
            and not delivery.is_recovery
        )
        retried = any(part.entry.tries for part in message.parts)
        if not skipped or retried or (channel and channel.combined_end_at and not message.parts):
            store_delivery(conn, delivery)
        if channel is None:
            return
        channel = release_channel(channel, now, error=error, retry_after=retry_after)
        queued, failed = message.summary, error is not None
        if queued is None:
            channel = _update_channel_after_attempt(channel, message, delivery)
        elif isinstance(queued, QueuedOutput):
            end_output_attempt(
                conn,
                message.namespace,
                message.channel,
                queued,
                now,
                failed=failed,
                permanent=permanent,
                reference=reference,
            )
        else:
            end_attempt(conn, message.namespace, queued, now, failed=failed, permanent=permanent)
        save_channel(conn, message.namespace, message.channel, channel, now)
        tx.alerts.wake = True
        parts = {part.view.state.id: part for part in message.parts}
        states, rows = load_incidents(conn, parts), lock_outbox_rows(conn, parts)
        updated = []
        for state in states:
            part, entry = parts[state.id], entry_from_row(rows[state.id][message.channel], state)
            if reference is not None and message.combined_id is None:
                entry = replace(entry, reference=reference)
            if error is None:
                updated.append(confirm_delivery(entry, part.receipt, now))
                continue
            due_at = now + retry_delay(part.entry.tries, permanent=permanent)
            updated.append(replace(entry, error=error, permanent_error=permanent, due_at=due_at))
        save_incidents(tx, states, StoredPolicies(conn, tx.cache.policies), now, updated=updated)


class _ChannelQueue:
    """The pending messages of one channel, within a transaction."""

    def __init__(
        self, conn: Connection, namespace: str, name: str, policy: AlertPolicy, now: Millis
    ) -> None:
        self._conn = conn
        self._namespace = namespace
        self._name = name
        self._policy = policy
        self._now = now
        self._params = {"of": namespace, "to": name, "now": now}
        self._state = load_channels(conn, namespace)[name]
        scheduled = next_scheduled_message(conn, namespace, name)
        reports = [
            message
            for message in (scheduled, next_output_message(conn, namespace, name))
            if message
        ]
        self._summary = min(reports, key=lambda message: message.due_at, default=None)

    def claim(self, lease: str, until: Millis) -> Message | None:
        """Lease and return the channel's next message; if none is ready, schedule a recheck."""
        enabled = {channel.name: channel.enabled for channel in self._policy.channels}.get(
            self._name
        )
        if enabled is None:
            delete_channel_state(self._conn, self._namespace, self._name)
            return None
        ended = next(filter(self._combined_has_ended, self._state.open_combined), None)
        acknowledged = None if ended else self._find_acknowledged_combined()
        ended = ended or acknowledged
        batch = self._next_batch(combined_ended=ended is not None) if enabled else FOREVER
        if not isinstance(batch, MessageBatch):
            self._save_channel_state(batch)
            return None
        parts: Sequence[MessagePart] = ()
        views: Sequence[IncidentView] = ()
        combined_id, summary = ended, None
        if batch.priority is MessagePriority.SUMMARY and self._summary is not None:
            combined_id, summary = None, self._summary
            if isinstance(summary, QueuedOutput):
                begin_output_attempt(self._conn, self._namespace, self._name, summary)
            else:
                begin_attempt(self._conn, self._namespace, summary)
        elif batch.priority is not MessagePriority.COMBINED_END:
            parts, combined_id = self._claim_entries(batch, lease, until)
            if not parts:
                return None
        elif acknowledged is not None:
            states = query_incidents(self._conn, _OPEN_MEMBERS.params(of=acknowledged))
            views = load_incident_views(self._conn, list(states))
        self._state = acquire_channel(self._state, batch, lease, now=self._now, until=until)
        self._save_channel_state(until)
        return Message(
            namespace=self._namespace,
            channel=self._name,
            lease=lease,
            parts=parts,
            combined_id=combined_id,
            acknowledged=views,
            summary=summary,
        )

    def _combined_has_ended(self, combined_id: str) -> bool:
        return self._conn.scalar(_COMBINED_MEMBER, {"of": combined_id}) is None

    def _find_acknowledged_combined(self) -> str | None:
        """Return a combined message of which the channel does not know that all is acknowledged."""
        if self._name in self._policy.programs:
            return None
        skipped = (*self._state.acknowledged_combined, self._state.unconfirmed_combined)
        for combined_id in self._state.open_combined:
            members = _OPEN_MEMBERS.params(of=combined_id).limit(1)
            if (
                combined_id not in skipped
                and self._conn.scalar(members.where(~_IS_ACKNOWLEDGED)) is None
                and self._conn.scalar(members) is not None
            ):
                return combined_id
        return None

    def _next_batch(self, *, combined_ended: bool) -> MessageBatch | Millis | None:
        backlog = self._conn.execute(_BACKLOG, self._params).all()
        due = {MessagePriority(row.priority): row.due for row in backlog if row.due}
        later: list[Millis | None] = [row.next_at for row in backlog]
        if combined_ended and self._state.combined_end_at <= self._now:
            due[MessagePriority.COMBINED_END] = 1
        elif combined_ended:
            later.append(self._state.combined_end_at)
        if self._summary is not None and self._summary.due_at <= self._now:
            due[MessagePriority.SUMMARY] = 1
        elif self._summary is not None:
            later.append(self._summary.due_at)
        batch = next_batch(self._state, due, self._now)
        if isinstance(batch, MessageBatch):
            return batch
        return min((time for time in (batch, *later) if time is not None), default=None)

    def _claim_entries(
        self, batch: MessageBatch, lease: str, until: Millis
    ) -> tuple[list[MessagePart], str | None]:
        conn, params = self._conn, {**self._params, "rank": batch.priority.value}
        query = _NEWEST if batch.is_combined else _OLDEST
        rows = {row.incident_id: row for row in conn.execute(query, params)}
        states = load_incidents(conn, rows)
        combined_id = self._assign_combined_id(batch, lease) if len(states) > 1 else None
        parts, entries = [], []
        views = omit_relapsed_subjects(conn, load_incident_views(conn, states))
        for state, view in zip(states, views, strict=True):
            stored = entry_from_row(rows.pop(state.id), state)
            entry = after = schedule_notification(state, stored, self._policy, self._now)
            if not (view.state.subjects or entry.needs_resolve):
                # All subjects of this incident are down again in newer ones, and the channel has no
                # message about it to update. Send nothing.
                after = OutboxEntry(
                    incident_id=state.id,
                    channel=self._name,
                    sequence=(entry.unconfirmed or entry).sequence,
                )
            elif entry.pending is not None and entry.priority is batch.priority:
                recovery_at = find_recovery_time(state, entry, self._policy, self._now)
                after, receipt = begin_delivery(
                    as_reported(state, entry),
                    entry,
                    entry.pending,
                    combined_id,
                    is_recovery=recovery_at == self._now
                    and entry.pending is NotificationType.CHANGED,
                )
                after = replace(after, due_at=until)
                shown = IncidentView(state=as_reported(view.state, entry), subjects=view.subjects)
                parts.append(MessagePart(view=shown, entry=entry, receipt=receipt))
            entries.append(entry_row(after, self._namespace))
        upsert_rows(conn, notices, entries)
        # The rows that remain belong to incidents that cannot be decoded. Try them again later.
        _postpone_messages(conn, self._name, list(rows), self._now + MINUTE)
        return parts, combined_id

    def _assign_combined_id(self, batch: MessageBatch, lease: str) -> str:
        combined_id = str(uuid5(UUID(lease), f"{self._namespace}/{self._name}"))
        if batch.priority is not MessagePriority.RECOVERY:
            combined_id = self._state.unconfirmed_combined or combined_id
            open_ids = tuple(dict.fromkeys((*self._state.open_combined, combined_id)))
            self._state = replace(
                self._state, open_combined=open_ids, unconfirmed_combined=combined_id
            )
        return combined_id

    def _save_channel_state(self, due_at: Millis | None) -> None:
        save_channel(self._conn, self._namespace, self._name, self._state, due_at)


def delete_channel_state(conn: Connection, namespace: str, name: str) -> None:
    """Delete a channel's outbox state, so that a new channel of that name starts clean."""
    own = select(incidents.c.id).where(incidents.c.namespace == namespace)
    conn.execute(delete(notices).where(notices.c.channel == name, notices.c.incident_id.in_(own)))
    same = channel_states.c.namespace == namespace, channel_states.c.channel == name
    conn.execute(delete(channel_states).where(*same))
    conn.execute(delete(output_messages).filter_by(namespace=namespace, channel=name))


def resend_open_incidents(tx: Transaction, namespace: str, name: str, now: Millis) -> None:
    """Resend unacknowledged incidents to a channel whose destination an edit may have changed."""
    conn = tx.conn
    channel = load_channels(conn, namespace).get(name)
    if channel is not None:
        # An attempt in progress goes to the old destination, so its result must not count.
        blocked_until = channel.blocked_until if channel.lease else 0
        channel = replace(channel, lease=None, blocked_until=blocked_until)
        save_channel(conn, namespace, name, channel, now)
    query = select(incidents.c.data).where(text(OPEN), incidents.c.namespace == namespace)
    found = query_incidents(conn, query.where(~_IS_ACKNOWLEDGED))
    states = [state for state in found if name in state.channels]
    rows = lock_outbox_rows(conn, [state.id for state in states])
    updated: list[OutboxEntry] = []
    for state in states:
        if (
            name in rows[state.id]
            and (entry := entry_from_row(rows[state.id][name], state)).received
        ):
            receipt = build_notified_state(
                state, NotificationType.REMINDER, (entry.unconfirmed or entry).sequence + 1
            )
            updated.append(replace(entry, unconfirmed=receipt))
    save_incidents(tx, states, StoredPolicies(conn, tx.cache.policies), now, updated=updated)


def _lock_leased_channel(conn: Connection, message: Message) -> ChannelState | None:
    """Take the incident lock; return the channel's state if the message still holds its lease."""
    lock_incidents(conn)
    channel = load_channels(conn, message.namespace).get(message.channel)
    return channel if channel is not None and channel.lease == message.lease else None


def _update_channel_after_attempt(
    channel: ChannelState, message: Message, delivery: Delivery
) -> ChannelState:
    """Return a channel's sending state, updated with the result of an attempt to send a message."""
    if delivery.error is not None and not delivery.partial:
        retry_at = delivery.at + PERMANENT_ERROR_RETRY
        return channel if message.parts else replace(channel, combined_end_at=retry_at)
    if message.combined_id == channel.unconfirmed_combined:
        channel = replace(channel, unconfirmed_combined=None)
    if message.acknowledged:
        known = (*channel.acknowledged_combined, str(message.combined_id))
        return replace(channel, acknowledged_combined=known, combined_end_at=0)
    if not message.parts:
        others = tuple(own for own in channel.open_combined if own != message.combined_id)
        known = tuple(own for own in channel.acknowledged_combined if own in others)
        return replace(
            channel, open_combined=others, acknowledged_combined=known, combined_end_at=0
        )
    alert = message.parts[0].entry.priority is MessagePriority.ALERT
    return replace(channel, duration=delivery.duration) if alert else channel


def _postpone_messages(
    conn: Connection, channel: str, incident_ids: Sequence[str], until: Millis
) -> None:
    if incident_ids:
        conn.execute(
            _POSTPONE,
            [{"of": incident_id, "to": channel, "at": until} for incident_id in incident_ids],
        )
