"""The outbox entries of scheduled messages: reliability digests and daily summaries.

Every write holds the incident lock.
"""

from collections.abc import Mapping

from sqlalchemy import ColumnElement, Connection, bindparam, delete, select, update

from tocsin.domain.alerts.notification import ReportSummary
from tocsin.domain.alerts.outbox.channel_rate_limit import ChannelState
from tocsin.domain.alerts.outbox.entry import retry_delay
from tocsin.domain.alerts.summaries.daily_summary import KeptOut, is_summarized
from tocsin.domain.instant import Millis
from tocsin.domain.reliability.period import Day
from tocsin.store.port.attention import LastSummary
from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.port.outbox import QueuedSummary
from tocsin.store.sql.alerts.outbox_rows import load_channels, schedule_channel_check
from tocsin.store.sql.alerts.signals import lock_incidents
from tocsin.store.sql.common.codecs import StructCodec
from tocsin.store.sql.common.metadata_keys import delete_metadata, has_prefix, swap_metadata
from tocsin.store.sql.common.tables import facts
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.reliability.tables import reliability_digests as digests
from tocsin.store.sql.resources.lookup import load_documents

_SUMMARY = StructCodec(ReportSummary)
_DAILY = "daily:"
"""Precedes a channel's name in the row of its daily summary. No digest has a colon in its name."""
_DELAYED = "delayed:"
"""The same for the summary that follows a recurring silence."""
_KEPT_OUT = "kept_out/"
"""Precedes a namespace and a channel in the metadata key of what that summary is to have."""
_KEPT = StructCodec(KeptOut)
_PENDING = digests.c.due_at.is_not(None)
_NEXT = (
    select(digests)
    .where(digests.c.namespace == bindparam("of"), digests.c.channel == bindparam("to"), _PENDING)
    .order_by(digests.c.due_at, digests.c.name)
    .limit(1)
)


def _key_conditions(namespace: str, name: str) -> tuple[ColumnElement[bool], ...]:
    return digests.c.namespace == namespace, digests.c.name == name


def last_queued_period(conn: Connection, digest: Document) -> Day:
    """Return the end of the newest range of days for which a digest's report was queued, or 0."""
    query = select(digests.c.period_end).where(*_key_conditions(digest.namespace, digest.name))
    return conn.scalar(query) or 0


def queue_digest_message(
    tx: Transaction, digest: Document, summary: ReportSummary, period_end: Day, now: Millis
) -> bool:
    """Queue a digest's report for the days up to ``period_end``; return whether it was queued.

    It is not if that report or a later one was queued before, or if ``digest`` has been edited or
    deleted since it was read.
    """
    conn = tx.conn
    lock_incidents(conn)
    current = digest in load_documents(conn, digest.namespace, DocumentKind.DIGEST)
    if not current or last_queued_period(conn, digest) >= period_end:
        return False
    row = {"name": digest.name, "period_end": period_end}
    _save_message(tx, digest.namespace, str(digest.data["channel"]), row, summary, now=now)
    return True


def discard_daily_summaries(
    conn: Connection, namespace: str, channel: str, *, deleted: bool
) -> None:
    """Discard a channel's unsent summaries, and their rows after its deletion."""
    for prefix in (_DAILY, _DELAYED):
        discard_scheduled_message(conn, namespace, prefix + channel, deleted=deleted)
    delete_metadata(conn, f"{_KEPT_OUT}{namespace}/{channel}")


def load_kept_out(conn: Connection) -> Mapping[tuple[str, str], KeptOut]:
    """Return what recurring silences have kept out of summaries, by namespace and channel."""
    rows = conn.execute(select(facts).where(has_prefix(_KEPT_OUT)))
    keyed = ((key.split("/"), _KEPT.try_load(value)) for key, value in rows)
    return {(key[1], key[2]): kept for key, kept in keyed if kept}


def queue_delayed_summary(
    tx: Transaction, channel: Document, summary: ReportSummary | None, *, day: Day, now: Millis
) -> None:
    """Queue the summary of what was kept out, unless another node has."""
    lock_incidents(tx.conn)
    if delete_metadata(tx.conn, f"{_KEPT_OUT}{channel.namespace}/{channel.name}") and summary:
        row = {"name": _DELAYED + channel.name, "period_end": day}
        _save_message(tx, channel.namespace, channel.name, row, summary, now=now)


def load_last_summaries(conn: Connection) -> Mapping[tuple[str, str], LastSummary]:
    """Return the last daily summary of each channel, by namespace and name."""
    query = select(*digests.c["namespace", "channel", "period_end", "due_at"])
    rows = conn.execute(query.where(digests.c.name.startswith(_DAILY))).all()
    states = {name: load_channels(conn, name) for name in {row.namespace for row in rows}}
    return {
        (namespace, channel): LastSummary(
            day, due_at is not None, states[namespace].get(channel, ChannelState()).worked_at
        )
        for namespace, channel, day, due_at in rows
    }


def queue_daily_summary(
    tx: Transaction,
    channel: Document,
    summary: ReportSummary | None,
    *,
    day: Day,
    now: Millis,
    kept_out: KeptOut | None = None,
) -> bool:
    """Queue a channel's summary of a day, or record that it has none; see ``AttentionStore``."""
    conn, namespace, name = tx.conn, channel.namespace, _DAILY + channel.name
    lock_incidents(conn)
    last = conn.scalar(select(digests.c.period_end).where(*_key_conditions(namespace, name)))
    current = channel in load_documents(conn, namespace, DocumentKind.CHANNEL)
    if not current or is_summarized(day, last):
        return False
    if kept_out is not None:
        swap_metadata(conn, f"{_KEPT_OUT}{namespace}/{channel.name}", _KEPT.dump(kept_out))
    row = {"name": name, "period_end": day}
    _save_message(tx, namespace, channel.name, row, summary, now=now)
    return True


def _save_message(
    tx: Transaction,
    namespace: str,
    channel: str,
    key: Mapping[str, object],
    summary: ReportSummary | None,
    *,
    now: Millis,
) -> None:
    """Replace the row that ``key`` names. Without a ``summary``, it has nothing to send."""
    row = {"namespace": namespace, "channel": channel, "tries": 0, **key}
    if summary is None:
        upsert_rows(tx.conn, digests, [row | {"due_at": None, "data": ""}])
        return
    upsert_rows(tx.conn, digests, [row | {"due_at": now, "data": _SUMMARY.dump(summary)}])
    state = load_channels(tx.conn, namespace).get(channel)
    schedule_channel_check(tx.conn, namespace, channel, state, now)
    tx.alerts.wake = True


def next_scheduled_message(conn: Connection, namespace: str, channel: str) -> QueuedSummary | None:
    """Return the pending scheduled message that a channel is to send next."""
    row = conn.execute(_NEXT, {"of": namespace, "to": channel}).first()
    if row is None or (summary := _SUMMARY.try_load(row.data)) is None:
        return None
    return QueuedSummary(
        name=row.name,
        period_end=row.period_end,
        due_at=row.due_at,
        tries=row.tries,
        summary=summary,
    )


def begin_attempt(conn: Connection, namespace: str, queued: QueuedSummary) -> None:
    """Increment the attempt count of a scheduled message, before it is sent."""
    conn.execute(
        update(digests)
        .where(*_key_conditions(namespace, queued.name))
        .values(tries=queued.tries + 1)
    )


def end_attempt(
    conn: Connection,
    namespace: str,
    queued: QueuedSummary,
    now: Millis,
    *,
    failed: bool,
    permanent: bool,
) -> None:
    """Mark a message as sent, or schedule its retry."""
    due_at = now + retry_delay(queued.tries, permanent=permanent) if failed else None
    same = *_key_conditions(namespace, queued.name), digests.c.period_end == queued.period_end
    conn.execute(update(digests).where(*same).values(due_at=due_at))


def discard_scheduled_message(
    conn: Connection, namespace: str, name: str, *, deleted: bool
) -> None:
    """Discard a scheduled message after an edit, or its row after deletion."""
    entry = delete(digests).where(*_key_conditions(namespace, name))
    conn.execute(entry if deleted else entry.where(_PENDING))
