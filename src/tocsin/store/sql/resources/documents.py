"""The SQL implementation of ``DocumentStore``."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial

from sqlalchemy import Connection, delete
from typing_extensions import override

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.errors import StoreError
from tocsin.domain.instant import Millis
from tocsin.domain.schedule import schedule_from_json
from tocsin.domain.schedule.open_days import decode_open_days
from tocsin.store.port.documents import (
    Document,
    DocumentKind,
    DocumentStore,
    EncodedJson,
    ResourceUser,
)
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.alerts.incidents import request_review
from tocsin.store.sql.alerts.outbox import delete_channel_state, resend_open_incidents
from tocsin.store.sql.alerts.outbox_rows import retry_failed_messages
from tocsin.store.sql.alerts.policies import load_documents
from tocsin.store.sql.alerts.signals import lock_incidents
from tocsin.store.sql.alerts.tables import incidents
from tocsin.store.sql.calendars import outdated_users
from tocsin.store.sql.calendars.outdated_users import OutdatedUser
from tocsin.store.sql.calendars.stale_copies import (
    load_open_days,
    peek_open_days,
    require_current_calendars,
)
from tocsin.store.sql.calendars.store import require_unused_calendar, update_silences, update_users
from tocsin.store.sql.common import text_parts
from tocsin.store.sql.common.base import read_method, write_transaction
from tocsin.store.sql.common.rows import dump_json, sanitize_text
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import put_if_version
from tocsin.store.sql.jobs.batch_lock import require_no_unfinished_batch
from tocsin.store.sql.large_writes import SqlLargeWrites
from tocsin.store.sql.pools.tables import pool_buckets, pool_states
from tocsin.store.sql.reliability.digests import discard_digest_message
from tocsin.store.sql.resources.large_documents import (
    encode_reference,
    list_text_keys,
    measure_documents,
)
from tocsin.store.sql.resources.tables import documents
from tocsin.store.sql.resources.users import (
    load_users,
)

PARTS_PER_TRANSACTION = 16
"""A longer record of an owner is staged."""


class SqlDocuments(SqlLargeWrites, DocumentStore):
    """The SQL implementation of ``DocumentStore``."""

    list_documents = read_method(load_documents)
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
        async with self._replacing_text(document.kind, document.namespace, document.name):
            record, size = document.data, PARTS_PER_TRANSACTION
            if not (
                isinstance(record, EncodedJson)
                and len(parts := record.parts) > size
                and await self._db.read(text_parts.can_store_parts)
            ):
                return await self._put_row(document, None, if_version, audit)
            key = text_parts.new_text_key(document.namespace)
            sections = (parts[start : start + size] for start in range(0, len(parts), size))
            async with self._staged_text(key, sections, document.updated_at):
                return await self._put_row(document, key, if_version, audit)

    async def _put_calendar(
        self, calendar: Document, if_version: int | None, audit: Sequence[AuditEntry]
    ) -> bool:
        """Store a calendar with the users that are due first, and then update the others."""
        namespace, name = calendar.namespace, calendar.name
        days, now = str(calendar.data["open_days"]), _start_clock(calendar.updated_at)

        def find(conn: Connection) -> list[Sequence[OutdatedUser]]:
            if peek_open_days(conn, namespace, name) in (None, days):
                return []  # It is new, or keeps its days.
            return outdated_users.find_outdated_users(conn, namespace, name, decode_open_days(days))

        parts = await self._db.read(find)
        stored = await self._put_row(
            calendar, None, if_version, audit, users=parts[0] if parts else ()
        )
        if stored:
            with suppress(StoreError):  # It is saved, and `finish_large_writes` continues.
                await self._finish_calendar(namespace, name, now)
        return stored

    async def _finish_calendar(self, namespace: str, name: str, now: Callable[[], Millis]) -> None:
        def find(conn: Connection) -> tuple[str | None, list[Sequence[OutdatedUser]]]:
            mark = outdated_users.load_mark(conn, namespace, name)
            days = mark and peek_open_days(conn, namespace, name)
            if not days:
                return mark, []
            return mark, outdated_users.find_outdated_users(
                conn, namespace, name, decode_open_days(days)
            )

        # No later write can add an outdated user: see `require_current_calendars`.
        mark, parts = await self._db.read(find)
        for part in parts:
            await self._write(
                partial(update_users, namespace=namespace, name=name, users=part, now=now())
            )
        if mark is not None:
            await self._db.write(
                lambda conn: outdated_users.remove_mark(conn, namespace, name, mark)
            )

    @override
    async def finish_large_writes(self, now: Millis) -> None:
        clock = _start_clock(now)
        for namespace, name in await self._db.read(outdated_users.list_marked_calendars):
            await self._finish_calendar(namespace, name, clock)
        await super().finish_large_writes(now)

    @override
    async def delete_document(
        self, kind: DocumentKind, namespace: str, name: str, *, audit: Sequence[AuditEntry] = ()
    ) -> bool:
        async with self._replacing_text(kind, namespace, name):
            return await self._delete_row(kind, namespace, name, audit)

    @asynccontextmanager
    async def _replacing_text(
        self, kind: DocumentKind, namespace: str, name: str
    ) -> AsyncIterator[None]:
        """Delete the parts of a document after a block that has replaced or deleted it."""
        keys = []
        if kind is DocumentKind.OWNER:
            keys = await self._db.read(lambda conn: list_text_keys(conn, namespace, name))
        yield
        for key in keys:
            await self._delete_unused_text(key)

    @write_transaction
    def _put_row(
        self,
        tx: Transaction,
        document: Document,
        text_key: str | None,
        if_version: int | None,
        audit: Sequence[AuditEntry],
        *,
        users: Sequence[OutdatedUser] = (),
    ) -> bool:
        conn = tx.conn
        if document.kind is DocumentKind.CALENDAR:
            require_no_unfinished_batch(tx, document.namespace)
        row = {column.name: getattr(document, column.name) for column in documents.columns}
        data = document.data
        if not isinstance(data, EncodedJson):
            text = dump_json(dict(data))
        elif text_key is None:
            text = data.text
        else:
            text_parts.require_first_section(conn, text_key)
            text = encode_reference(text_key, data)
        row |= {"kind": document.kind.value, "data": text}
        is_channel = document.kind is DocumentKind.CHANNEL
        moved = is_channel and _destination_changed(conn, document)
        changes_days = document.kind is DocumentKind.CALENDAR and _days_changed(conn, document)
        if (
            document.kind is DocumentKind.SILENCE
            and isinstance(recurring := data.get("recurring"), dict)
            and "calendar" in recurring
        ):
            require_current_calendars(conn, [(document.namespace, schedule_from_json(recurring))])
        stored = put_if_version(conn, documents, row, if_version)
        if stored:
            if changes_days:
                outdated_users.mark_edited(
                    conn, document.namespace, document.name, document.version
                )
                update_silences(conn, document)
                update_users(tx, document.namespace, document.name, users, document.updated_at)
            _request_incident_review(tx, document.namespace)
            if document.kind is DocumentKind.DIGEST:
                discard_digest_message(conn, document.namespace, document.name, deleted=False)
            if moved:
                resend_open_incidents(tx, document.namespace, document.name, document.updated_at)
            if is_channel:
                retry_failed_messages(tx, document.namespace, document.name, document.updated_at)
            write_audit(conn, self._statements, audit)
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
        key = {
            "kind": kind.value,
            "namespace": sanitize_text(namespace),
            "name": sanitize_text(name),
        }
        if kind is DocumentKind.CALENDAR:
            # Before the row's lock, for which the commit of a batch may wait.
            require_no_unfinished_batch(tx, key["namespace"])
        found = conn.execute(delete(documents).filter_by(**key)).rowcount == 1
        if found:
            if kind is DocumentKind.CALENDAR:
                require_unused_calendar(conn, namespace, name)
            _request_incident_review(tx, namespace)
            if kind is DocumentKind.CHANNEL:
                delete_channel_state(conn, namespace, name)
            if kind is DocumentKind.POOL:
                for table in (pool_buckets, pool_states):
                    conn.execute(delete(table).filter_by(namespace=namespace, pool=name))
            if kind is DocumentKind.DIGEST:
                discard_digest_message(conn, namespace, name, deleted=True)
            write_audit(conn, self._statements, audit)
        return found


def _days_changed(conn: Connection, calendar: Document) -> bool:
    stored = load_open_days(conn, calendar.namespace, calendar.name, shared=False)
    return stored not in (None, calendar.data["open_days"])


def _destination_changed(conn: Connection, channel: Document) -> bool:
    """Check whether a user is changing the kind, settings or credentials of a channel."""
    for old in load_documents(conn, channel.namespace, DocumentKind.CHANNEL):
        # Re-encrypting the credentials keeps `updated_at`.
        if old.name == channel.name and old.updated_at != channel.updated_at:
            edited = any(old.data.get(key) != channel.data.get(key) for key in ("kind", "settings"))
            return edited or old.sealed != channel.sealed
    return False


def _request_incident_review(tx: Transaction, namespace: str) -> None:
    """Schedule a re-evaluation of a namespace's open incidents after a configuration change."""
    lock_incidents(tx.conn)
    request_review(tx, incidents.c.closed_at.is_(None), incidents.c.namespace == namespace)


def _start_clock(start: Millis) -> Callable[[], Millis]:
    """Return a clock that runs on from an instant. The store has none of its own."""
    monotonic = asyncio.get_running_loop().time
    began = monotonic()
    return lambda: start + int(1_000 * (monotonic() - began))
