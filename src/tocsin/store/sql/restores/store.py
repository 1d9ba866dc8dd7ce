"""The SQL implementation of ``RestoreStore``."""

from collections.abc import Sequence
from typing import override

from msgspec.structs import replace
from sqlalchemy import Connection, delete, func, select

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.instant import Millis
from tocsin.domain.restores.model import AffectedJob, Restore, RestoreKind, UpcomingJob
from tocsin.store.port.monitors import LAST_AVAILABLE_AT
from tocsin.store.port.restores import RestoreStore
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.common.base import (
    StoreBase,
    read_method,
    read_transaction,
    write_method,
    write_transaction,
)
from tocsin.store.sql.common.metadata_keys import delete_metadata, get_metadata
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.nodes.formats import raise_format
from tocsin.store.sql.nodes.lost_nodes import list_lost_nodes, update_lost_nodes
from tocsin.store.sql.nodes.tables import nodes
from tocsin.store.sql.restores.affected_jobs import list_affected_jobs, list_upcoming_jobs
from tocsin.store.sql.restores.credentials import end_sessions_and_links, list_credentials
from tocsin.store.sql.restores.record import BACKUP_MARK, load_mark, load_restore, save_restore
from tocsin.store.sql.restores.review import review_next_jobs
from tocsin.store.sql.results.undone_work import renew_warnings


class SqlRestores(StoreBase, RestoreStore):
    """The SQL implementation of ``RestoreStore``."""

    review_restore = write_method(review_next_jobs)
    list_credentials = read_method(list_credentials)

    @override
    @read_transaction
    def get_restore(self, conn: Connection) -> Restore | None:
        return load_restore(conn)

    @override
    @read_transaction
    def has_backup_mark(self, conn: Connection) -> bool:
        return load_mark(conn) is not None

    @override
    @write_transaction
    def begin_restore(
        self, tx: Transaction, kind: RestoreKind, *, now: Millis, audit: Sequence[AuditEntry] = ()
    ) -> None:
        conn = tx.conn
        mark, earlier = load_mark(conn, lock=True), load_restore(conn)
        if mark is None and kind is RestoreKind.BY_HAND:
            return
        backup_at = mark.made_at if mark else _load_last_activity(conn) or now
        if earlier is not None and earlier.is_held:
            backup_at = earlier.backup_at
            kind = earlier.kind if kind is RestoreKind.BY_HAND else kind
        _forget_the_past(conn)
        raise_format(conn, now)
        save_restore(conn, Restore(kind=kind, backup_at=backup_at, restored_at=now))
        write_audit(tx, audit, ())

    @override
    @write_transaction
    def release_restore(
        self, tx: Transaction, *, now: Millis, audit: Sequence[AuditEntry] = ()
    ) -> bool:
        restore = load_restore(tx.conn, lock=True)
        if restore is None or restore.released_at is not None or restore.reviewed is not None:
            return False
        save_restore(tx.conn, replace(restore, released_at=now, reviewed=""))
        renew_warnings(tx.conn, now)
        write_audit(tx, audit, ())
        return True

    @override
    @read_transaction
    def list_affected_jobs(
        self, conn: Connection, restore: Restore, *, after: str, now: Millis
    ) -> tuple[Sequence[AffectedJob], str | None]:
        return list_affected_jobs(conn, self._cache, restore, after, now)

    @override
    @read_transaction
    def list_upcoming_jobs(
        self, conn: Connection, restore: Restore, *, after: str, now: Millis
    ) -> tuple[Sequence[UpcomingJob], str | None]:
        return list_upcoming_jobs(conn, self._cache, restore, after, now)


def _load_last_activity(conn: Connection) -> Millis:
    heartbeat: Millis | None = conn.scalar(select(func.max(nodes.c.heartbeat_at)))
    return max(heartbeat or 0, int(get_metadata(conn, LAST_AVAILABLE_AT) or 0))


def _forget_the_past(conn: Connection) -> None:
    """Delete what was true only of the installation from which the backup was made."""
    conn.execute(delete(nodes))
    update_lost_nodes(conn, list_lost_nodes(conn), kept=())
    delete_metadata(conn, BACKUP_MARK)
    end_sessions_and_links(conn)
