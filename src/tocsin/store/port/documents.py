"""Documents: settings that are few, small, and read as a whole."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Protocol

from tocsin.domain.audit import AuditEntry
from tocsin.domain.instant import Millis
from tocsin.domain.job import Json


class DocumentKind(StrEnum):
    """The kinds of documents."""

    CHANNEL = "channel"
    RULE = "rule"
    SILENCE = "silence"
    BOARD = "board"
    OWNER = "owner"


@dataclass(frozen=True, kw_only=True, slots=True)
class Document:
    """A document as it is stored."""

    kind: DocumentKind
    namespace: str
    name: str
    version: int = 1
    created_at: Millis
    updated_at: Millis
    enabled: bool = True
    data: Mapping[str, Json]
    sealed: str | None = None
    """Its credentials, encrypted."""


class DocumentStore(Protocol):
    """Documents."""

    async def list_documents(
        self, namespace: str | None, *kinds: DocumentKind
    ) -> Sequence[Document]:
        """Documents of the given kinds, ordered by kind, namespace and name."""

    async def put_document(
        self, document: Document, *, if_version: int | None, audit: Sequence[AuditEntry] = ()
    ) -> bool:
        """Store a document, on condition that it has this version (``None``: there is none).

        Whether it was stored.
        """

    async def delete_document(
        self,
        kind: DocumentKind,
        namespace: str,
        name: str,
        *,
        audit: Sequence[AuditEntry] = (),
    ) -> bool:
        """Delete a document; whether there was one."""
