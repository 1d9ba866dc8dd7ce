"""The store contract for small configuration documents.

Each schedule that names a calendar holds a copy of its days, and the store keeps the copies equal:

- ``put_document`` applies ``domain.calendars.edits`` to the calendar's users: in its transaction
  to the 200 or so that are due first, and to the others before it returns.
- ``delete_document`` raises ``Conflict`` for a calendar that has users.
- Saving a job, monitor or silence with an outdated copy raises ``Conflict``.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple, Protocol

import orjson

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Json
from tocsin.domain.resources.kinds import DocumentKind as DocumentKind  # noqa: PLC0414  # re-exported
from tocsin.domain.resources.references import Reference


class EncodedJson(Mapping[str, Json]):
    """An object that is decoded when it is first read, and is stored and pickled as its text.

    An owner's record can have 64 MB, and the node only passes it between the store and a worker.
    """

    def __init__(self, text: str) -> None:
        self.text = text

    @cached_property
    def _value(self) -> dict[str, Json]:
        return dict(orjson.loads(self.text))

    def __getitem__(self, key: str) -> Json:
        """Return a member."""
        return self._value[key]

    def __iter__(self) -> Iterator[str]:
        """Iterate over the keys."""
        return iter(self._value)

    def __len__(self) -> int:
        """Count the members."""
        return len(self._value)

    def __reduce__(self) -> tuple[object, ...]:
        """Pickle only the text."""
        return EncodedJson, (self.text,)


@dataclass(frozen=True, kw_only=True, slots=True)
class Document:
    """A stored configuration document, such as a channel or rule."""

    kind: DocumentKind
    namespace: str
    name: str
    version: int = 1
    created_at: Millis
    updated_at: Millis
    enabled: bool = True
    data: Mapping[str, Json]
    sealed: str | None = None
    """The document's credentials, encrypted."""


class ResourceUser(NamedTuple):
    """A job, monitor or silence, with its reference to a resource."""

    kind: str
    name: str
    reference: Reference

    def __str__(self) -> str:
        """Return the kind and name, as in ``job payroll``."""
        return f"{self.kind} {self.name}"


class DocumentStore(Protocol):
    """Storage for configuration documents."""

    async def list_documents(
        self, namespace: str | None, *kinds: DocumentKind
    ) -> Sequence[Document]:
        """List documents of the given kinds, ordered by kind, namespace and name."""

    async def get_document(self, namespace: str, kind: DocumentKind, name: str) -> Document | None:
        """Return a document, without loading the others of its kind."""

    async def index_documents(
        self, namespace: str | None, kind: DocumentKind, field: str | None = None
    ) -> Mapping[tuple[str, str], str | None]:
        """Return the namespace and name of each document, in order, with the text of one field."""

    async def measure_documents(self, namespace: str | None, *kinds: DocumentKind) -> int:
        """Return roughly the length of the JSON that ``list_documents`` would load."""

    async def put_document(
        self, document: Document, *, if_version: int | None, audit: Sequence[AuditEntry] = ()
    ) -> bool:
        """Save a document if the stored version is ``if_version``; return whether it was saved.

        Pass ``None`` to create a document.
        """

    async def delete_document(
        self,
        kind: DocumentKind,
        namespace: str,
        name: str,
        *,
        audit: Sequence[AuditEntry] = (),
    ) -> bool:
        """Delete a document; return whether it existed."""

    async def find_users(
        self, namespace: str, kind: str, name: str | None = None, *, limit: int | None = None
    ) -> Sequence[ResourceUser]:
        """List the jobs that use a document or secret, then the monitors and silences.

        Each kind is ordered by name. Without ``name``, a user is listed once for each resource of
        that kind. Deleted and unreadable jobs use nothing. For a kind in ``NEEDED_TO_RUN``, a job
        must be active or paused, or have an unfinished run.
        """
