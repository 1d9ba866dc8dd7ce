"""The SQL implementation of ``AttentionStore``."""

from collections.abc import Mapping, Sequence
from typing import override

from sqlalchemy import Connection

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.attention.items import AttentionList
from tocsin.domain.attention.merging import merge_items
from tocsin.domain.attention.pauses import Pause
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Health
from tocsin.store.port.attention import AttentionStore, SubjectCounts, Troubles
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.alerts import scheduled_messages
from tocsin.store.sql.alerts.outbox_rows import load_alert_times
from tocsin.store.sql.alerts.policies import StoredPolicies
from tocsin.store.sql.alerts.second_chances import count_lost_calls
from tocsin.store.sql.alerts.tables import incidents
from tocsin.store.sql.attention.listing import AttentionReader, select_open_incidents
from tocsin.store.sql.attention.pauses import save_intended
from tocsin.store.sql.attention.warnings import load_warnings
from tocsin.store.sql.common.base import (
    StoreBase,
    read_method,
    read_transaction,
    write_method,
    write_transaction,
)
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.jobs.health_counts import count_by_health
from tocsin.store.sql.monitors.listing import count_monitors


class SqlAttention(StoreBase, AttentionStore):
    """The SQL implementation of ``AttentionStore``."""

    list_warnings = read_method(load_warnings)
    last_summaries = read_method(scheduled_messages.load_last_summaries)
    list_kept_out = read_method(scheduled_messages.load_kept_out)
    count_lost_calls = read_method(count_lost_calls)
    queue_delayed_summary = write_method(scheduled_messages.queue_delayed_summary)
    queue_daily_summary = write_method(scheduled_messages.queue_daily_summary)

    @override
    @read_transaction
    def list_alert_times(
        self, conn: Connection, namespace: str, channel: str
    ) -> Mapping[str, Millis]:
        ids = conn.scalars(select_open_incidents(namespace).with_only_columns(incidents.c.id)).all()
        return load_alert_times(conn, ids, channel)

    @override
    @read_transaction
    def list_attention(
        self,
        conn: Connection,
        namespace: str,
        *,
        now: Millis,
        any_tags: Sequence[str] | None = None,
        limit: int | None = None,
    ) -> AttentionList:
        reader = self._open_reader(conn, namespace, now, any_tags)
        items = reader.list_items()
        return AttentionList(reader.complete(items[:limit]), len(items))

    @override
    @read_transaction
    def list_troubles(
        self,
        conn: Connection,
        namespace: str,
        *,
        now: Millis,
        any_tags: tuple[str, ...] | None = None,
        limit: int,
    ) -> Troubles:
        reader = self._open_reader(conn, namespace, now, any_tags)
        items = reader.list_items()
        merged = merge_items(items)
        shown = max(1, limit)  # The headline may repeat the first title.
        return Troubles(
            items=[*reader.complete(merged[:shown]), *merged[shown:]],
            unlisted=reader.list_unlisted(items),
        )

    @override
    @read_transaction
    def count_subjects(
        self,
        conn: Connection,
        namespace: str,
        *,
        now: Millis,
        any_tags: tuple[str, ...] | None = None,
    ) -> SubjectCounts:
        jobs = count_by_health(conn, namespace, now=now, any_tags=any_tags)
        monitors = count_monitors(conn, namespace, now, any_tags=any_tags).healths
        return SubjectCounts(
            jobs={health.value: count for health, count in jobs.items()},
            monitors={health.value: monitors.get(health, 0) for health in Health},
        )

    @override
    @read_transaction
    def list_long_pauses(
        self,
        conn: Connection,
        namespace: str,
        *,
        now: Millis,
        any_tags: Sequence[str] | None = None,
        channel: str | None = None,
    ) -> Sequence[Pause]:
        return self._open_reader(conn, namespace, now, any_tags).list_pauses(channel)

    @override
    @write_transaction
    def confirm_pauses(
        self,
        tx: Transaction,
        namespace: str,
        pauses: Sequence[Pause],
        *,
        now: Millis,
        audit: Sequence[AuditEntry] = (),
    ) -> None:
        policy = StoredPolicies(tx.conn, self._cache.policies).get(namespace, AlertPolicy())
        save_intended(tx.conn, namespace, pauses, policy, now)
        write_audit(tx, audit, [namespace])

    def _open_reader(
        self, conn: Connection, namespace: str, now: Millis, any_tags: Sequence[str] | None
    ) -> AttentionReader:
        return AttentionReader(
            conn, self._statements, self._cache, namespace=namespace, now=now, any_tags=any_tags
        )
