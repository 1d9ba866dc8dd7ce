"""The SQL implementation of ``RunnerStore``."""

from collections.abc import Collection, Mapping, Sequence
from typing import Any, override

from msgspec import to_builtins
from msgspec.structs import replace
from sqlalchemy import ColumnElement, Connection, bindparam, delete, func, select, update

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.errors import Conflict
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.lifecycle import JobChange
from tocsin.domain.runners.instances import admit_instance
from tocsin.domain.runners.model import OFFLINE_AFTER, Runner, RunnerHost
from tocsin.store.port.runners import RunnerStore
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.changes.jobs import NO_STORAGE_LIMITS, change_job
from tocsin.store.sql.common.base import StoreBase, read_transaction, write_transaction
from tocsin.store.sql.common.rows import dump_json, sanitize_text
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import insert_if_new
from tocsin.store.sql.runners.rows import load_runners, runners_from_rows
from tocsin.store.sql.runners.tables import runners


class SqlRunners(StoreBase, RunnerStore):
    """The SQL implementation of ``RunnerStore``."""

    @override
    @read_transaction
    def list_runners(
        self, conn: Connection, namespace: str | None, *, name: str | None = None
    ) -> Sequence[Runner]:
        query = select(runners).order_by(runners.c.name)
        if namespace is not None:
            query = query.where(runners.c.namespace == namespace)
        if name is not None:
            query = query.where(runners.c.name == sanitize_text(name))
        return runners_from_rows(conn, conn.execute(query))

    @override
    @read_transaction
    def count_runners(self, conn: Connection, namespace: str) -> int:
        return conn.scalar(select(func.count()).where(runners.c.namespace == namespace)) or 0

    @override
    @read_transaction
    def find_runners(self, conn: Connection, key_hashes: Collection[str]) -> Mapping[str, Runner]:
        return load_runners(conn, key_hashes)

    @override
    @write_transaction
    def add_runner(
        self, tx: Transaction, runner: Runner, *, audit: Sequence[AuditEntry] = ()
    ) -> bool:
        added = _insert_runner(tx.conn, runner)
        if added:
            write_audit(tx, audit, [runner.namespace])
        return added

    @override
    @write_transaction
    def ensure_runner(
        self,
        tx: Transaction,
        *,
        namespace: str,
        name: str,
        labels: Sequence[str],
        key_hash: str,
        now: Millis,
    ) -> None:
        runner = Runner(
            namespace=namespace, name=name, labels=tuple(labels), key_hash=key_hash, created_at=now
        )
        if not _insert_runner(tx.conn, runner):
            tx.conn.execute(
                update(runners).where(_has_name(namespace, name)).values(key_hash=key_hash)
            )

    @override
    @write_transaction
    def change_runner(
        self,
        tx: Transaction,
        namespace: str,
        name: str,
        *,
        labels: Sequence[str] | None = None,
        allow_schedules: bool | None = None,
        key_hash: str | None = None,
        if_revision: int | None = None,
        audit: Sequence[AuditEntry] = (),
    ) -> Runner | None:
        change = update(runners).where(_has_name(namespace, name))
        change = change.values(key_hash=key_hash or runners.c.key_hash)
        if labels is not None:
            change = change.values(labels=dump_json(list(labels)), revision=runners.c.revision + 1)
        if allow_schedules is not None:
            change = change.values(allow_schedules=allow_schedules)
        if if_revision is not None:
            change = change.where(runners.c.revision == if_revision)
        row = tx.conn.execute(change.returning(runners)).first()
        if row is None:
            return None
        write_audit(tx, audit, [namespace])
        return runners_from_rows(tx.conn, [row])[0]

    @override
    @write_transaction
    def set_runner_drained(
        self,
        tx: Transaction,
        namespace: str,
        name: str,
        at: Millis | None,
        *,
        audit: Sequence[AuditEntry] = (),
    ) -> Runner | None:
        change = update(runners).where(_has_name(namespace, name)).values(drained_at=at)
        row = tx.conn.execute(change.returning(runners)).first()
        if row is None:
            return None
        write_audit(tx, audit, [namespace])
        return runners_from_rows(tx.conn, [row])[0]

    @override
    @write_transaction
    def delete_runner(
        self,
        tx: Transaction,
        namespace: str,
        name: str,
        *,
        deletions: Sequence[JobChange] = (),
        audit: Sequence[AuditEntry] = (),
    ) -> Mapping[str, Sequence[Execution]]:
        found = tx.conn.execute(delete(runners).where(_has_name(namespace, name))).rowcount == 1
        ended = {}
        for change in sorted(deletions, key=lambda change: change.job.id):
            job = change.job
            executions = change_job(
                tx,
                job,
                if_version=job.version - 1,
                timer=None,
                limits=NO_STORAGE_LIMITS,
                cancel_waiting=change.cancel_waiting,
                closing=change.closing,
                now=job.updated_at,
            )
            if executions is None:
                raise Conflict(f"job {job.name!r} has just changed; try again", code="contended")
            ended[job.id] = executions
        if found or ended:
            write_audit(tx, audit, [namespace, *(change.job.namespace for change in deletions)])
        return ended

    @override
    @write_transaction
    def admit_runner(
        self, tx: Transaction, key_hash: str, host: RunnerHost, now: Millis
    ) -> Runner | None:
        runner = load_runners(tx.conn, [key_hash], lock=True).get(key_hash)
        if runner is None:
            return None
        runner = replace(runner, instances=admit_instance(runner, host, now))
        if runner.instances.holder == host.instance:
            runner = replace(runner, host=host, last_seen_at=now)
        row = _runner_row(runner)
        values = {name: row[name] for name in ("instances", "host", "last_seen_at")}
        tx.conn.execute(update(runners).where(runners.c.key_hash == key_hash).values(values))
        return runner

    @override
    @write_transaction
    def mark_runner_seen(
        self, tx: Transaction, key_hash: str, now: Millis, *, host: RunnerHost
    ) -> None:
        change = update(runners).where(runners.c.key_hash == key_hash)
        tx.conn.execute(change.values(last_seen_at=now, host=dump_json(to_builtins(host))))

    @override
    @write_transaction
    def record_polls(self, tx: Transaction, polled_at: Mapping[str, Millis], now: Millis) -> None:
        # Another node may have stored a later poll meanwhile. A clock may have been set back.
        is_later = runners.c.last_seen_at.between(bindparam("at"), now + OFFLINE_AFTER)
        change = update(runners).where(runners.c.key_hash == bindparam("key"), ~is_later)
        polls = [{"key": key, "at": at} for key, at in sorted(polled_at.items())]
        tx.conn.execute(change.values(last_seen_at=bindparam("at")), polls)


def _insert_runner(conn: Connection, runner: Runner) -> bool:
    return insert_if_new(conn, runners, _runner_row(runner))


def _runner_row(runner: Runner) -> dict[str, Any]:
    row: dict[str, Any] = to_builtins(runner)
    del row["label_taken"]
    return row | {name: dump_json(row[name]) for name in ("labels", "host", "instances")}


def _has_name(namespace: str, name: str) -> ColumnElement[bool]:
    return (runners.c.namespace == namespace) & (runners.c.name == sanitize_text(name))
