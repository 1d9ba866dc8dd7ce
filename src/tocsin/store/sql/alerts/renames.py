"""Rules and silences follow the rename of a job or monitor that they name.

That happens in the rename's transaction, or its open incident would lose its silence meanwhile.
"""

from collections.abc import Sequence
from dataclasses import replace

from msgspec import structs
from sqlalchemy import Connection, select, text

from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.alerts.policy.codec import scope_from_json, scope_to_json
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.policy.selectors import follow_rename
from tocsin.domain.executions.model import execution_id
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.store.port.documents import DocumentKind
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.alerts.policies import StoredPolicies
from tocsin.store.sql.common.rows import dump_json
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.jobs.tables import NOT_DELETED, jobs
from tocsin.store.sql.monitors.tables import monitors
from tocsin.store.sql.resources.lookup import load_documents
from tocsin.store.sql.resources.rows import put_row
from tocsin.store.sql.resources.tables import documents


def rename_in_selectors(
    tx: Transaction, renamed: Job | Monitor, former: str, audit: Sequence[AuditEntry]
) -> None:
    """Put a new name into the rules and silences that have the ``former`` one.

    If another rule is waiting for the new name, no rule follows, because it might hide that one.
    """
    conn, namespace = tx.conn, renamed.namespace
    kind = SubjectKind.JOB if isinstance(renamed, Job) else SubjectKind.MONITOR
    rules = StoredPolicies(conn, tx.cache.policies).get(namespace, AlertPolicy()).rules
    is_prepared = any(
        renamed.name in scope.names
        and former not in scope.names
        and kind in (scope.kinds or [kind])
        for scope in (rule.scope for rule in rules)
    )
    kinds = [DocumentKind.SILENCE] if is_prepared else [DocumentKind.RULE, DocumentKind.SILENCE]
    mentioning = select(documents.c.kind, documents.c.name).where(
        documents.c.namespace == namespace,
        documents.c.kind.in_([own.value for own in kinds]),
        documents.c.data.contains(f'{former}"', autoescape=True),
    )
    rows = conn.execute(mentioning.order_by(documents.c.kind, documents.c.name).with_for_update())
    for document_kind, name in rows.all():
        (document,) = load_documents(conn, namespace, DocumentKind(document_kind), name=name)
        if not isinstance(before := document.data.get("when"), dict):
            continue
        namesakes = _find_namesakes(conn, kind, namespace, (former, renamed.name))
        scope = follow_rename(scope_from_json(before), kind, former, renamed.name, namesakes)
        if (after := scope_to_json(scope)) == before:
            continue
        data = {**document.data, "when": after}
        edited = replace(document, version=document.version + 1, updated_at=renamed.updated_at)
        put_row(conn, edited, dump_json(data), document.version)
        entries = [
            structs.replace(
                cause,
                id=execution_id(cause.id, cause.at, f"{document_kind}/{name}"),
                action=f"{document_kind}.update",
                subject=AuditSubject(type=document_kind, name=name),
                before={"when": before},
                after={"when": after, "via": f"{kind} {renamed.name}"},
                disclosure=None,
            )
            for cause in audit[:1]
        ]
        write_audit(tx, entries, [namespace])


def _find_namesakes(
    conn: Connection, kind: SubjectKind, namespace: str, names: Sequence[str]
) -> set[str]:
    """Return those of a job's names that a monitor has, or the reverse."""
    table = monitors if kind is SubjectKind.JOB else jobs
    query = select(table.c.name).where(table.c.namespace == namespace, table.c.name.in_(names))
    return set(conn.scalars(query.where(text(NOT_DELETED)) if table is jobs else query))
