"""Documents in a table."""

from collections import defaultdict
from collections.abc import Sequence

from sqlalchemy import Connection, delete, select, text, update
from sqlalchemy.dialects import postgresql, sqlite
from typing_extensions import override

from tocsin.domain.alerts.policy import Policy
from tocsin.domain.alerts.proceed import reachable, rules_changed
from tocsin.domain.audit import AuditEntry
from tocsin.store.port.documents import Document, DocumentKind, DocumentStore
from tocsin.store.sql.audit import note
from tocsin.store.sql.cases import store_cases
from tocsin.store.sql.facts import hold_fact
from tocsin.store.sql.notices import store_tells
from tocsin.store.sql.part import Part, reading, writing
from tocsin.store.sql.policies import documents_of, policies_of
from tocsin.store.sql.rows import dump_json, storable
from tocsin.store.sql.signals import LAST_INCIDENT
from tocsin.store.sql.watch_rows import CASE, SUBJECT
from tocsin.store.sql.watch_tables import (
    EXPECTED,
    OPEN,
    STILL_DOWN,
    documents,
    incident_subjects,
    incidents,
)

# Both dialects know the clause, but SQLAlchemy has it on each one's own insert only.
_ADD = {
    "sqlite": sqlite.insert(documents).on_conflict_do_nothing().returning(documents.c.name),
    "postgresql": postgresql.insert(documents).on_conflict_do_nothing().returning(documents.c.name),
}


class SqlDocuments(Part, DocumentStore):
    """Documents in a table."""

    @override
    @reading
    def list_documents(
        self, conn: Connection, namespace: str | None, *kinds: DocumentKind
    ) -> Sequence[Document]:
        return documents_of(conn, namespace, *kinds)

    @override
    @writing
    def put_document(
        self,
        conn: Connection,
        document: Document,
        *,
        if_version: int | None,
        audit: Sequence[AuditEntry] = (),
    ) -> bool:
        row = {
            "kind": document.kind.value,
            "namespace": document.namespace,
            "name": document.name,
            "version": document.version,
            "created_at": document.created_at,
            "updated_at": document.updated_at,
            "enabled": document.enabled,
            "data": dump_json(dict(document.data)),
            "sealed": document.sealed,
        }
        before = _rules_before(conn, document.kind, document.namespace)
        if if_version is None:
            stored = conn.execute(_ADD[conn.dialect.name], row).first() is not None
        else:
            same = (
                documents.c.kind == document.kind.value,
                documents.c.namespace == document.namespace,
                documents.c.name == document.name,
                documents.c.version == if_version,
            )
            stored = conn.execute(update(documents).where(*same).values(row)).rowcount == 1
        if stored:
            _rules_changed(conn, document.namespace, before)
            _silences_changed(conn, document.kind, document.namespace)
            if document.kind is DocumentKind.CHANNEL and document.enabled:
                _channel_changed(conn, document)
            note(conn, self._statements, audit)
        return stored

    @override
    @writing
    def delete_document(
        self,
        conn: Connection,
        kind: DocumentKind,
        namespace: str,
        name: str,
        *,
        audit: Sequence[AuditEntry] = (),
    ) -> bool:
        same = (
            documents.c.kind == kind.value,
            documents.c.namespace == storable(namespace),
            documents.c.name == storable(name),
        )
        before = _rules_before(conn, kind, namespace)
        found = conn.execute(delete(documents).where(*same)).rowcount == 1
        if found:
            _rules_changed(conn, namespace, before)
            _silences_changed(conn, kind, namespace)
            note(conn, self._statements, audit)
        return found


def _rules_before(conn: Connection, kind: DocumentKind, namespace: str) -> Policy | None:
    """The policy that a change of a rule begins from; ``None`` for other documents."""
    if kind is not DocumentKind.RULE:
        return None
    hold_fact(conn, LAST_INCIDENT, "0")
    return policies_of(conn).get(namespace, Policy())


def _rules_changed(conn: Connection, namespace: str, before: Policy | None) -> None:
    """Let open incidents remind and escalate as the rules say now."""
    if before is None:
        return
    after = policies_of(conn).get(namespace, Policy())
    lasting = (text(OPEN), incidents.c.namespace == namespace)
    subjects = select(incidents.c.id, incident_subjects.c.data).where(
        *lasting, text(STILL_DOWN), incident_subjects.c.incident_id == incidents.c.id
    )
    down = defaultdict(list)
    for row in conn.execute(subjects):
        down[row.id].append(row.data)
    changed = [
        new
        for case in CASE.read_all(conn.scalars(select(incidents.c.data).where(*lasting)))
        if (new := rules_changed(case, SUBJECT.read_all(down[case.id]), before, after)) != case
    ]
    store_cases(conn, changed)


def _silences_changed(conn: Connection, kind: DocumentKind, namespace: str) -> None:
    """Have incidents looked at again: perhaps nothing holds their messages back any more."""
    if kind is DocumentKind.SILENCE:
        hold_fact(conn, LAST_INCIDENT, "0")
        waiting = (text(EXPECTED), incidents.c.namespace == storable(namespace))
        conn.execute(update(incidents).where(*waiting).values(look_at=0))


def _channel_changed(conn: Connection, channel: Document) -> None:
    """Tell a channel the open incidents for which it was given up: it may be mended."""
    hold_fact(conn, LAST_INCIDENT, "0")
    lasting = select(incidents.c.data).where(text(OPEN), incidents.c.namespace == channel.namespace)
    for case in CASE.read_all(conn.scalars(lasting)):
        progress = reachable(case, channel.name)
        if progress.tells:
            store_cases(conn, [progress.case])
            store_tells(conn, progress.tells, channel.updated_at)
