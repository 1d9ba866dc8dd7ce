"""The SQL implementation of ``DocumentStore``."""

from collections.abc import Sequence
from typing import override

from sqlalchemy import Connection, delete

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.alerts.summaries.daily_summary import SETTING, gets_daily_summary
from tocsin.domain.schedule import schedule_from_json
from tocsin.store.port.documents import (
    Document,
    DocumentKind,
    DocumentStore,
    ResourceUser,
)
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.alerts.incidents import request_incident_review
from tocsin.store.sql.alerts.outbox import delete_channel_state, resend_open_incidents
from tocsin.store.sql.alerts.outbox_rows import retry_failed_messages
from tocsin.store.sql.alerts.scheduled_messages import (
    discard_daily_summaries,
    discard_scheduled_message,
)
from tocsin.store.sql.calendars.stale_copies import (
    require_current_calendars,
)
from tocsin.store.sql.calendars.store import SqlCalendarEdits
from tocsin.store.sql.common.base import read_method, write_transaction
from tocsin.store.sql.common.rows import dump_json
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.pools.tables import pool_buckets, pool_states
from tocsin.store.sql.resources.lookup import get_document, index_documents, load_documents
from tocsin.store.sql.resources.owner_records import delete_record, measure_documents, put_owner
from tocsin.store.sql.resources.rows import delete_row, put_row
from tocsin.store.sql.resources.users import (
    load_users,
)


class SqlDocuments(SqlCalendarEdits, DocumentStore):
    """The SQL implementation of ``DocumentStore``."""

    list_documents = read_method(load_documents)
    get_document = read_method(get_document)
    index_documents = read_method(index_documents)
    measure_documents = read_method(measure_documents)

    @override
    async def find_users(
        self, namespace: str, kind: str, name: str | None = None, *, limit: int | None = None
    ) -> Sequence[ResourceUser]:
        await self.finish_batch(namespace)
        return await self._db.read(
            lambda conn: load_users(conn, namespace, kind, name, limit=limit)
        )

    @override
    async def put_document(
        self, document: Document, *, if_version: int | None, audit: Sequence[AuditEntry] = ()
    ) -> bool:
        if document.kind is DocumentKind.CALENDAR:
            return await self._put_calendar(document, if_version, audit)
        return await self._put_row(document, if_version, audit)

    @override
    async def delete_document(
        self, kind: DocumentKind, namespace: str, name: str, *, audit: Sequence[AuditEntry] = ()
    ) -> bool:
        if kind is DocumentKind.CALENDAR:
            return await self._delete_calendar(namespace, name, audit)
        return await self._delete_row(kind, namespace, name, audit)

    @write_transaction
    def _put_row(
        self,
        tx: Transaction,
        document: Document,
        if_version: int | None,
        audit: Sequence[AuditEntry],
    ) -> bool:
        conn = tx.conn
        data = document.data
        is_channel = document.kind is DocumentKind.CHANNEL
        moved = is_channel and _destination_changed(conn, document)
        if (
            document.kind is DocumentKind.SILENCE
            and isinstance(recurring := data.get("recurring"), dict)
            and "calendar" in recurring
        ):
            require_current_calendars(conn, [(document.namespace, schedule_from_json(recurring))])
        if document.kind is DocumentKind.OWNER:
            stored = put_owner(conn, document, if_version)
        else:
            stored = put_row(conn, document, dump_json(dict(data)), if_version)
        if stored:
            request_incident_review(tx, document.namespace)
            if document.kind is DocumentKind.DIGEST:
                discard_scheduled_message(conn, document.namespace, document.name, deleted=False)
            if is_channel and not (document.enabled and gets_daily_summary(document.data)):
                discard_daily_summaries(conn, document.namespace, document.name, deleted=False)
            if moved:
                resend_open_incidents(tx, document.namespace, document.name, document.updated_at)
            if is_channel:
                retry_failed_messages(tx, document.namespace, document.name, document.updated_at)
            write_audit(tx, audit, [document.namespace])
        return stored

    @write_transaction
    def _delete_row(
        self,
        tx: Transaction,
        kind: DocumentKind,
        namespace: str,
        name: str,
        audit: Sequence[AuditEntry],
    ) -> bool:
        conn = tx.conn
        found = delete_row(conn, kind, namespace, name)
        if found:
            request_incident_review(tx, namespace)
            if kind is DocumentKind.CHANNEL:
                delete_channel_state(conn, namespace, name)
                discard_daily_summaries(conn, namespace, name, deleted=True)
            if kind is DocumentKind.OWNER:
                delete_record(conn, namespace, name)
            if kind is DocumentKind.POOL:
                for table in (pool_buckets, pool_states):
                    conn.execute(delete(table).filter_by(namespace=namespace, pool=name))
            if kind is DocumentKind.DIGEST:
                discard_scheduled_message(conn, namespace, name, deleted=True)
            write_audit(tx, audit, [namespace])
        return found


def _destination_changed(conn: Connection, channel: Document) -> bool:
    """Check whether a user is changing the kind, settings or credentials of a channel."""
    for old in load_documents(conn, channel.namespace, DocumentKind.CHANNEL):
        # Re-encrypting the credentials keeps `updated_at`.
        if old.name == channel.name and old.updated_at != channel.updated_at:
            return _get_destination(old) != _get_destination(channel)
    return False


def _get_destination(channel: Document) -> tuple[object, ...]:
    """Return what decides where a channel's alerts go, which the daily summary does not."""
    settings = channel.data.get("settings")
    if isinstance(settings, dict):
        settings = {name: value for name, value in settings.items() if name != SETTING}
    return channel.data.get("kind"), settings, channel.sealed
