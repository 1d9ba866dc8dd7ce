"""The SQL implementation of ``SecretStore``."""

from collections.abc import Sequence
from typing import override

from sqlalchemy import Connection, delete, func, select

from tocsin.domain.access.audit import AuditEntry
from tocsin.store.port import SecretStore, StoredSecret
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.common.base import StoreBase, read_transaction, write_transaction
from tocsin.store.sql.common.rows import sanitize_text
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import put_if_version
from tocsin.store.sql.secrets.tables import secrets

_MARK = select(
    func.count(), func.coalesce(func.sum(secrets.c.version), 0), func.max(secrets.c.updated_at)
).select_from(secrets)
_ALL = select(secrets).order_by(secrets.c.namespace, secrets.c.name)


class SqlSecrets(StoreBase, SecretStore):
    """The SQL implementation of ``SecretStore``."""

    @override
    @read_transaction
    def secrets_fingerprint(self, conn: Connection) -> str:
        return "/".join(map(str, conn.execute(_MARK).one()))

    @override
    @read_transaction
    def list_secrets(self, conn: Connection) -> Sequence[StoredSecret]:
        return [
            StoredSecret(
                **{**row._asdict(), "shown": bool(row.shown), "in_body": bool(row.in_body)}
            )
            for row in conn.execute(_ALL)
        ]

    @override
    @write_transaction
    def put_secret(
        self,
        tx: Transaction,
        secret: StoredSecret,
        *,
        if_version: int | None,
        audit: Sequence[AuditEntry] = (),
    ) -> bool:
        row = {column.name: getattr(secret, column.name) for column in secrets.columns}
        stored = put_if_version(tx.conn, secrets, row, if_version)
        if stored:
            write_audit(tx, audit, [secret.namespace])
        return stored

    @override
    @write_transaction
    def delete_secret(
        self, tx: Transaction, namespace: str, name: str, *, audit: Sequence[AuditEntry] = ()
    ) -> bool:
        key = {"namespace": sanitize_text(namespace), "name": sanitize_text(name)}
        found = tx.conn.execute(delete(secrets).filter_by(**key)).rowcount == 1
        if found:
            write_audit(tx, audit, [namespace])
        return found
