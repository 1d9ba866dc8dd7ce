"""SQL storage for API keys, login sessions and the audit log."""

from collections.abc import Mapping, Sequence
from dataclasses import asdict
from typing import override

from sqlalchemy import (
    ColumnElement,
    Connection,
    bindparam,
    delete,
    func,
    insert,
    or_,
    select,
    text,
    union,
    update,
)
from sqlalchemy.exc import IntegrityError

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.access.keys import ApiKey, KeyOrigin, Session
from tocsin.domain.access.permissions import ALL_NAMESPACES, UNLIMITED
from tocsin.domain.instant import Millis
from tocsin.store.port import AccessStore, KeyCount
from tocsin.store.sql.access.audit import (
    delete_oldest_entries,
    find_actions,
    find_entries,
    find_pause_entries,
    write_audit,
)
from tocsin.store.sql.access.people import end_links_of
from tocsin.store.sql.access.rows import key_from_row, key_row
from tocsin.store.sql.access.tables import ROTATED, api_keys, sessions
from tocsin.store.sql.common.base import StoreBase, read_method, read_transaction, write_transaction
from tocsin.store.sql.common.ids import is_id
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.monitors.tables import monitors
from tocsin.store.sql.resources.tables import documents
from tocsin.store.sql.stats import counters

# A union of two index lookups; OR would scan the whole table.
_BY_HASH = union(
    select(api_keys).where(api_keys.c.hash == bindparam("hashed")),
    select(api_keys).where(text(ROTATED), api_keys.c.old_hash == bindparam("hashed")),
)
_ANY_KEY = select(api_keys.c.id).limit(1)
# Locked, so concurrent revocations cannot each rely on the other key. Ordered to avoid deadlocks.
_LASTING = (
    select(api_keys.c.id)
    .where(
        api_keys.c.role == UNLIMITED.role.value,
        api_keys.c.namespace == UNLIMITED.namespace,
        api_keys.c.tags.is_(None),
        api_keys.c.actions.is_(None),
        api_keys.c.expires_at.is_(None),
        api_keys.c.revoked_at.is_(None),
    )
    .order_by(api_keys.c.id)
    .with_for_update()
)
_NOTE_USE = (
    update(api_keys)
    .where(
        api_keys.c.id == bindparam("key_id"),
        or_(api_keys.c.last_used_at.is_(None), api_keys.c.last_used_at < bindparam("at")),
    )
    .values(last_used_at=bindparam("at"))
)


class SqlAccess(StoreBase, AccessStore):
    """The SQL implementation of ``AccessStore``."""

    @override
    @write_transaction
    def add_key(self, tx: Transaction, key: ApiKey, *, audit: Sequence[AuditEntry] = ()) -> bool:
        if not _insert_key(tx.conn, key):
            return False
        write_audit(tx, audit, [key.grant.namespace])
        return True

    @override
    @read_transaction
    def find_key(self, conn: Connection, hashed: str) -> ApiKey | None:
        row = conn.execute(_BY_HASH, {"hashed": hashed}).first()
        return None if row is None else key_from_row(row._asdict())

    @override
    @read_transaction
    def get_key(self, conn: Connection, key_id: str) -> ApiKey | None:
        if not is_id(key_id):
            return None
        row = conn.execute(select(api_keys).where(api_keys.c.id == key_id)).first()
        return None if row is None else key_from_row(row._asdict())

    @override
    @read_transaction
    def list_keys(self, conn: Connection, namespace: str | None = None) -> Sequence[ApiKey]:
        found = select(api_keys).order_by(api_keys.c.created_at, api_keys.c.id)
        if namespace is not None:
            found = found.where(api_keys.c.namespace == namespace)
        return [key_from_row(row._asdict()) for row in conn.execute(found)]

    @override
    @read_transaction
    def count_keys(self, conn: Connection, now: Millis) -> KeyCount:
        ended = conn.scalar(select(func.count()).where(_is_revoked_or_expired(now))) or 0
        every = conn.scalar(select(func.count()).select_from(api_keys)) or 0
        return KeyCount(valid=every - ended, invalid=ended)

    @override
    @write_transaction
    def delete_invalid_keys(self, tx: Transaction, now: Millis, *, keep: int) -> int:
        newest = (
            select(api_keys.c.id)
            .where(_is_revoked_or_expired(now))
            .order_by(api_keys.c.created_at.desc(), api_keys.c.id.desc())
            .limit(keep)
        )
        expired = delete(api_keys).where(_is_revoked_or_expired(now), api_keys.c.id.not_in(newest))
        return tx.conn.execute(expired).rowcount

    @override
    @write_transaction
    def replace_key(
        self,
        tx: Transaction,
        key: ApiKey,
        *,
        if_hash: str,
        if_other_admin: bool = False,
        audit: Sequence[AuditEntry] = (),
    ) -> bool:
        if if_other_admin and not set(tx.conn.scalars(_LASTING)) - {key.id}:
            return False
        row = key_row(key)
        del row["last_used_at"]
        old_hash = tx.conn.scalar(select(api_keys.c.old_hash).filter_by(id=key.id))
        unchanged = update(api_keys).filter_by(id=key.id, hash=if_hash, revoked_at=None)
        if not tx.conn.execute(unchanged.values(row)).rowcount:
            return False
        if (key.hash, key.old_hash) != (if_hash, old_hash):
            end_links_of(tx.conn, key.id)
        write_audit(tx, audit, [key.grant.namespace])
        return True

    @override
    async def record_key_use(self, used: Mapping[str, Millis]) -> None:
        rows = [
            {"key_id": key_id, "at": at} for key_id, at in sorted(used.items()) if is_id(key_id)
        ]
        if rows:
            await self._db.write(lambda conn: conn.execute(_NOTE_USE, rows))

    @override
    @write_transaction
    def add_session(
        self, tx: Transaction, session: Session, *, audit: Sequence[AuditEntry] = ()
    ) -> None:
        tx.conn.execute(delete(sessions).where(sessions.c.expires_at <= session.created_at))
        tx.conn.execute(insert(sessions), asdict(session))
        write_audit(tx, audit, ())

    @override
    @read_transaction
    def find_session(self, conn: Connection, hashed: str) -> Session | None:
        row = conn.execute(select(sessions).where(sessions.c.hash == hashed)).first()
        return None if row is None else Session(**row._asdict())

    @override
    @read_transaction
    def list_user_sessions(self, conn: Connection, now: Millis) -> Sequence[Session]:
        query = select(sessions).where(
            sessions.c.expires_at > now, sessions.c.identity.is_not(None)
        )
        rows = conn.execute(query.order_by(sessions.c.created_at, sessions.c.hash))
        return [Session(**row._asdict()) for row in rows]

    @override
    @write_transaction
    def delete_session(
        self, tx: Transaction, hashed: str, *, audit: Sequence[AuditEntry] = ()
    ) -> bool:
        done = tx.conn.execute(delete(sessions).where(sessions.c.hash == hashed))
        if not done.rowcount:
            return False
        write_audit(tx, audit, ())
        return True

    @override
    @read_transaction
    def namespaces(self, conn: Connection) -> Sequence[str]:
        names = set(counters.count_jobs_by_namespace(conn))
        for table in (api_keys, monitors, documents):
            names.update(conn.scalars(select(table.c.namespace).distinct()))
        return sorted(names - {ALL_NAMESPACES})

    @override
    @write_transaction
    def add_audit(self, tx: Transaction, audit: Sequence[AuditEntry]) -> None:
        write_audit(tx, audit, ())

    list_audit = read_method(find_entries)
    list_actions = read_method(find_actions)
    list_pauses = read_method(find_pause_entries)

    @override
    @write_transaction
    def delete_audit(
        self, tx: Transaction, *, before: Millis, limit: int, entry: AuditEntry
    ) -> int:
        count = delete_oldest_entries(tx.conn, before, limit)
        if count:
            write_audit(tx, [entry.with_count(count)], ())
        return count


def _is_revoked_or_expired(now: Millis) -> ColumnElement[bool]:
    return or_(api_keys.c.revoked_at.is_not(None), api_keys.c.expires_at <= now)


def _insert_key(conn: Connection, key: ApiKey) -> bool:
    if key.origin is KeyOrigin.FIRST and conn.execute(_ANY_KEY).first() is not None:
        return False
    try:
        with conn.begin_nested():
            conn.execute(insert(api_keys), key_row(key))
    except IntegrityError:
        # Another node created the first key concurrently.
        if key.origin is KeyOrigin.FIRST:
            return False
        raise
    return True
