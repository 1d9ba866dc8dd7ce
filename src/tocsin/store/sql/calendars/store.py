"""Editing and deleting calendars."""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial

from sqlalchemy import Connection

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.errors import StoreError
from tocsin.domain.instant import Millis
from tocsin.domain.schedule.open_days import decode_open_days
from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.port.operations import Operation, OperationKind
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.alerts.incidents import request_incident_review
from tocsin.store.sql.calendars import outdated_users
from tocsin.store.sql.calendars.outdated_users import OutdatedUser, find_outdated_users
from tocsin.store.sql.calendars.stale_copies import (
    load_open_days,
    peek_open_days,
)
from tocsin.store.sql.changes.calendar_users import (
    require_unused_calendar,
    update_silences,
    update_users,
)
from tocsin.store.sql.changes.large_writes import SqlLargeWrites
from tocsin.store.sql.common.rows import dump_json
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.jobs.batch_lock import require_no_unfinished_batch
from tocsin.store.sql.operations.rows import (
    find_operation,
    finish_operation,
)
from tocsin.store.sql.resources.rows import delete_row, put_row


class SqlCalendarEdits(SqlLargeWrites):
    """Searches a calendar's users in read transactions, and updates a few in each write."""

    _outdated_users: dict[str, list[Sequence[OutdatedUser]]]
    """By subject, what is left of the last search. Only a search without results ends an edit."""

    async def _put_calendar(
        self, calendar: Document, if_version: int | None, audit: Sequence[AuditEntry]
    ) -> bool:
        """Store a calendar with the users that are due first, and then update the others."""
        namespace, name = calendar.namespace, calendar.name
        days, now = str(calendar.data["open_days"]), _start_clock(calendar.updated_at)

        def find(conn: Connection) -> list[Sequence[OutdatedUser]]:
            if peek_open_days(conn, namespace, name) in (None, days):
                return []  # It is new, or keeps its days.
            return find_outdated_users(conn, namespace, name, decode_open_days(days))

        def save(tx: Transaction) -> bool:
            conn = tx.conn
            require_no_unfinished_batch(tx, namespace)
            before = load_open_days(conn, namespace, name, shared=False)
            if not put_row(conn, calendar, dump_json(dict(calendar.data)), if_version):
                return False
            if before not in (None, days):
                outdated_users.begin_edit(conn, calendar)
                update_silences(conn, calendar)
                update_users(tx, namespace, name, first, calendar.updated_at)
            request_incident_review(tx, namespace)
            write_audit(tx, audit, [namespace])
            return True

        first, *rest = await self._db.read(find) or [()]
        if stored := await self._write(save):
            self._outdated_users[subject := f"{namespace}/{name}"] = rest
            with suppress(StoreError):  # It is saved, and the engine continues.
                while await self._continue_calendar_edit(subject, now()):
                    pass
        return stored

    async def _continue_calendar_edit(self, subject: str, now: Millis) -> bool:
        """Update some users, or search for more; return whether any may be left."""
        namespace, name = subject.split("/", 1)

        def find(conn: Connection) -> tuple[Operation | None, list[Sequence[OutdatedUser]]]:
            edit = find_operation(conn, OperationKind.CALENDAR_EDIT, subject)
            if edit is None or (days := peek_open_days(conn, namespace, name)) is None:
                return edit, []
            return edit, find_outdated_users(conn, namespace, name, decode_open_days(days))

        if parts := self._outdated_users.get(subject):
            users = parts.pop(0)
            await self._write(lambda tx: update_users(tx, namespace, name, users, now), "bulk")
            return True
        # No later write can add an outdated user: see `require_current_calendars`.
        edit, parts = await self._db.read(find)
        if parts:
            self._outdated_users[subject] = parts
            return True
        self._outdated_users.pop(subject, None)
        if edit is not None:
            await self._db.write(partial(finish_operation, operation=edit))
        return False

    async def _delete_calendar(
        self, namespace: str, name: str, audit: Sequence[AuditEntry]
    ) -> bool:
        def delete(tx: Transaction) -> bool:
            # Before the calendar's lock, for which the commit of a batch may wait.
            require_no_unfinished_batch(tx, namespace)
            if not delete_row(tx.conn, DocumentKind.CALENDAR, namespace, name):
                return False
            require_unused_calendar(tx.conn, namespace, name)
            request_incident_review(tx, namespace)
            write_audit(tx, audit, [namespace])
            return True

        # Decoding thousands of users would hold up other writes.
        await self._db.read(lambda conn: require_unused_calendar(conn, namespace, name))
        return await self._write(delete)


def _start_clock(start: Millis) -> Callable[[], Millis]:
    """Return a clock that runs on from an instant. The store has none of its own."""
    monotonic = asyncio.get_running_loop().time
    began = monotonic()
    return lambda: start + int(1_000 * (monotonic() - began))
