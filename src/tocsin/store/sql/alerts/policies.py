"""Loading of alert policies from rules, silences and channels."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, TypeVar

import structlog
from sqlalchemy import Connection, select

from tocsin.domain.alerts.board import DailyWindow
from tocsin.domain.alerts.codec import rule_from_json, silence_from_json
from tocsin.domain.alerts.rules_and_silences import (
    AlertPolicy,
    BoardRoute,
    RoutableChannel,
    Silence,
)
from tocsin.domain.schedule.zones import zone_offsets
from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.sql.common.rows import load_json, sanitize_text
from tocsin.store.sql.resources.large_documents import load_record
from tocsin.store.sql.resources.tables import documents

log = structlog.stdlib.get_logger("tocsin.store")

T = TypeVar("T")


def load_policies(conn: Connection) -> dict[str, AlertPolicy]:
    """Build each namespace's alert policy from its stored configuration documents."""
    stored = load_documents(
        conn,
        None,
        DocumentKind.CHANNEL,
        DocumentKind.RULE,
        DocumentKind.SILENCE,
        DocumentKind.BOARD,
    )
    by_kind: dict[tuple[str, DocumentKind], list[Document]] = defaultdict(list)
    for document in stored:
        by_kind[document.namespace, document.kind].append(document)
    found = {}
    for namespace in {document.namespace for document in stored}:
        rules = _parse_enabled_documents(by_kind[namespace, DocumentKind.RULE], rule_from_json)
        found[namespace] = AlertPolicy(
            rules=tuple(sorted(rules, key=lambda rule: (rule.position, rule.name))),
            silences=tuple(
                _parse_enabled_documents(by_kind[namespace, DocumentKind.SILENCE], _parse_silence)
            ),
            boards=tuple(
                _parse_enabled_documents(by_kind[namespace, DocumentKind.BOARD], _parse_board)
            ),
            channels=tuple(
                RoutableChannel(
                    name=one.name, default=bool(one.data.get("default")), enabled=one.enabled
                )
                for one in by_kind[namespace, DocumentKind.CHANNEL]
            ),
        )
    return found


def _parse_enabled_documents(
    stored: Iterable[Document], read: Callable[[str, Mapping[str, Any]], T]
) -> list[T]:
    """Parse enabled documents, skipping bad ones so that they cannot block all alerts."""
    found = []
    for one in stored:
        try:
            if one.enabled:
                found.append(read(one.name, one.data))
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            log.error(  # noqa: TRY400  # it names the document
                "document.unreadable", kind=str(one.kind), name=one.name, error=repr(error)
            )
    return found


def _parse_board(_name: str, data: Mapping[str, Any]) -> BoardRoute:
    window = DailyWindow.parse(data["window"], timezone=data["timezone"], days=data["days"])
    return BoardRoute(channel=data["channel"], tags=tuple(data["tags"]), window=window)


def _parse_silence(name: str, data: Mapping[str, Any]) -> Silence:
    silence = silence_from_json(name, data)
    if silence.recurring is not None:
        zone_offsets(silence.recurring.timezone)  # Raises if the time zone is unknown.
    return silence


def load_documents(
    conn: Connection, namespace: str | None, *kinds: DocumentKind, name: str | None = None
) -> Sequence[Document]:
    """Load documents of the given kinds, ordered by kind, namespace and name."""
    query = select(documents).where(documents.c.kind.in_([kind.value for kind in kinds]))
    if namespace is not None:
        query = query.where(documents.c.namespace == sanitize_text(namespace))
    if name is not None:
        query = query.where(documents.c.name == sanitize_text(name))
    query = query.order_by(documents.c.kind, documents.c.namespace, documents.c.name)
    return [
        Document(
            kind=DocumentKind(row.kind),
            namespace=row.namespace,
            name=row.name,
            version=row.version,
            created_at=row.created_at,
            updated_at=row.updated_at,
            enabled=bool(row.enabled),
            data=load_record(conn, row.data)
            if row.kind == DocumentKind.OWNER
            else load_json(row.data),
            sealed=row.sealed,
        )
        for row in conn.execute(query)
    ]
