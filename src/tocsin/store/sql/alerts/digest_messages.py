"""The outbox entries of reliability digests, which send a report to a channel on a schedule.

They are unrelated to the digests that combine incidents. Every write holds the incident lock.
"""

from sqlalchemy import ColumnElement, Connection, bindparam, delete, select, update

from tocsin.domain.alerts.due_notifications import retry_delay
from tocsin.domain.alerts.notification import ReportSummary
from tocsin.domain.instant import Millis
from tocsin.domain.reliability.period import Day
from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.port.outbox import QueuedSummary
from tocsin.store.sql.alerts.outbox_rows import load_channels, schedule_channel_check
from tocsin.store.sql.alerts.signals import lock_incidents
from tocsin.store.sql.common.codecs import StructCodec
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.reliability.tables import reliability_digests as digests
from tocsin.store.sql.resources.lookup import load_documents

_SUMMARY = StructCodec(ReportSummary)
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
    namespace, channel = digest.namespace, str(digest.data["channel"])
    current = digest in load_documents(conn, namespace, DocumentKind.DIGEST)
    if not current or last_queued_period(conn, digest) >= period_end:
        return False
    row = {"namespace": namespace, "name": digest.name, "channel": channel, "tries": 0}
    message = {"period_end": period_end, "due_at": now, "data": _SUMMARY.dump(summary)}
    upsert_rows(conn, digests, [row | message])
    state = load_channels(conn, namespace).get(channel)
    schedule_channel_check(conn, namespace, channel, state, now)
    tx.alerts.wake = True
    return True


def next_digest_message(conn: Connection, namespace: str, channel: str) -> QueuedSummary | None:
    """Return the pending digest message that a channel is to send next."""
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
    """Increment the attempt count of a digest message, before it is sent."""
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


def discard_digest_message(conn: Connection, namespace: str, name: str, *, deleted: bool) -> None:
    """Discard a scheduled report's unsent message after an edit, or its row after deletion."""
    entry = delete(digests).where(*_key_conditions(namespace, name))
    conn.execute(entry if deleted else entry.where(_PENDING))
