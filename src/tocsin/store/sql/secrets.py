"""The SQL implementation of ``SecretStore``."""

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress

from sqlalchemy import Connection, delete, func, select, text
from typing_extensions import override

from tocsin.domain.audit import AuditEntry
from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.job import JobStatus
from tocsin.store.port import SecretStore, StoredSecret
from tocsin.store.sql.audit import write_audit
from tocsin.store.sql.base import StoreBase, read_transaction, write_transaction
from tocsin.store.sql.rows import READ_JOB_COLUMNS, job_from_row, sanitize_text
from tocsin.store.sql.tables import (
    NOT_DELETED,
    USES_SECRET,
    USES_SECRET_POSTGRES,
    job_capabilities,
    jobs,
    secrets,
)
from tocsin.store.sql.upsert import put_if_version

_MARK = select(
    func.count(), func.coalesce(func.sum(secrets.c.version), 0), func.max(secrets.c.updated_at)
).select_from(secrets)
_ALL = select(secrets).order_by(secrets.c.namespace, secrets.c.name)
_USING = {
    dialect: select(*(jobs.c[name] for name in READ_JOB_COLUMNS)).where(
        text(condition), text(NOT_DELETED)
    )
    for dialect, condition in (("sqlite", USES_SECRET), ("postgresql", USES_SECRET_POSTGRES))
}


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
            StoredSecret(**{**row._asdict(), "shown": bool(row.shown)})
            for row in conn.execute(_ALL)
        ]

    @override
    @write_transaction
    def put_secret(
        self,
        conn: Connection,
        secret: StoredSecret,
        *,
        if_version: int | None,
        audit: Sequence[AuditEntry] = (),
    ) -> bool:
        row = {column.name: getattr(secret, column.name) for column in secrets.columns}
        stored = put_if_version(conn, secrets, row, if_version)
        if stored:
            write_audit(conn, self._statements, audit)
        return stored

    @override
    @write_transaction
    def delete_secret(
        self, conn: Connection, namespace: str, name: str, *, audit: Sequence[AuditEntry] = ()
    ) -> bool:
        key = {"namespace": sanitize_text(namespace), "name": sanitize_text(name)}
        found = conn.execute(delete(secrets).filter_by(**key)).rowcount == 1
        if found:
            write_audit(conn, self._statements, audit)
        return found

    @override
    @read_transaction
    def jobs_using_credential(
        self, conn: Connection, namespace: str, name: str, *, limit: int
    ) -> list[str]:
        candidates = select(*(jobs.c[column] for column in READ_JOB_COLUMNS)).where(
            jobs.c.id.in_(select(job_capabilities.c.job_id)),
            jobs.c.namespace == sanitize_text(namespace),
            jobs.c.status.in_([JobStatus.ACTIVE.value, JobStatus.PAUSED.value]),
            jobs.c.spec.contains(f'"credential":"{name}"', autoescape=True),
        )
        users: list[str] = []
        with conn.execute(candidates.order_by(jobs.c.name)) as rows:
            for row in rows:
                with suppress(StoreCorrupt):  # The error is reported when the job is read.
                    use = job_from_row(row).spec.target.credential_use()
                    if use is not None and use.name == name:
                        users.append(row.name)
                if len(users) == limit:
                    break
        return users

    @override
    @read_transaction
    def count_secret_uses(self, conn: Connection, namespace: str) -> dict[str, int]:
        uses: Counter[str] = Counter()
        using = _USING[conn.dialect.name].where(jobs.c.namespace == sanitize_text(namespace))
        for row in conn.execute(using):
            try:
                target = job_from_row(row).spec.target
                uses.update({name for _, name in target.secret_refs()})
            except (StoreCorrupt, ValueError):
                continue  # The error is reported when the job is read.
        return dict(uses)
