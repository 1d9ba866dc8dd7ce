"""The base service for named configuration: channels, rules, pools, credentials and the like."""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Annotated, Any, Final, Protocol

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.errors import CapacityExceeded, Conflict, InvalidInput, NotFound
from tocsin.domain.jobs.model import Json
from tocsin.domain.resources.references import Reference
from tocsin.domain.secrets.redaction import mask_sensitive
from tocsin.services.common.creation import UNPLANNED, Creation
from tocsin.services.common.if_match import MAX_ATTEMPTS, VersionCondition, require_version
from tocsin.services.common.scope import AuditedService
from tocsin.services.common.upgrade_guard import require_format
from tocsin.services.common.validation import require_name, require_object
from tocsin.services.jobs.schemas import NAME_PATTERN
from tocsin.store.port import AuditStore, DocumentStore, NodeReader
from tocsin.store.port.documents import Document, DocumentKind

MAX_DOCUMENTS = 1_000
"""Maximum number of documents per kind and namespace."""

READ_ONLY: Final = frozenset(
    {
        "name", "version", "created_at", "updated_at", "error", "last_delivery", "active", "until",
        "next_at", "quick",
    }
)  # fmt: skip


class NameField(TypedDict, total=False):
    """The name of a channel, rule, silence or board."""

    name: Annotated[
        str | None,
        Field(
            pattern=NAME_PATTERN,
            description="Required with POST. With PUT it must match the name in the path.",
        ),
    ]


@dataclass(frozen=True, kw_only=True, slots=True)
class DocumentContent:
    """The validated content of a configuration document, such as a rule or channel."""

    data: Mapping[str, Json]
    enabled: bool = True
    sealed: str | None = None


class ConfigurationStore(AuditStore, DocumentStore, NodeReader, Protocol):
    """What every ``DocumentService`` needs from the store."""


class DocumentService[StoreT: ConfigurationStore = ConfigurationStore](AuditedService[StoreT], ABC):
    """Base service that lists, saves and deletes one kind of configuration, such as rules."""

    kind: DocumentKind
    response_fields: frozenset[str] = READ_ONLY - {"name"}
    """The fields that only responses have."""

    @abstractmethod
    async def validate(self, name: str, data: object, before: Document | None) -> DocumentContent:
        """Convert a request body to document content; raises ``InvalidInput`` if it is invalid."""

    async def list(self) -> Sequence[Document]:
        """List the namespace's documents, ordered by name."""
        return await self._store.list_documents(self._scope.namespace, self.kind)

    async def stored_size(self) -> int:
        """Return roughly the bytes that ``list`` would load."""
        return await self._store.measure_documents(self._scope.namespace, self.kind)

    async def find(self, name: str) -> Document | None:
        """Return a configuration document by name, if there is one."""
        return await self._store.get_document(self._scope.namespace, self.kind, name)

    async def get(self, name: str) -> Document:
        """Return a configuration document by name; raises ``NotFound`` if there is none."""
        if (document := await self.find(name)) is None:
            raise NotFound(f"there is no {self.kind} {name[:100]!r}")
        return document

    async def create(self, data: object) -> Document:
        """Create a configuration document under the ``name`` in ``data``.

        Raises ``InvalidInput`` for invalid data or a taken name, and ``CapacityExceeded`` at the
        document limit.
        """
        data = require_object(data)
        name = data.get("name")
        if name is None:
            raise InvalidInput.of("name", "is required", "required")
        if not isinstance(name, str):
            raise InvalidInput.of("name", "must be a string", "type")
        document, _ = await self.put(name, data, only_new=True)
        return document

    async def put(
        self,
        name: str,
        data: object,
        *,
        only_new: bool = False,
        match: VersionCondition | None = None,
        creation: Creation = UNPLANNED,
    ) -> tuple[Document, bool]:
        """Create or replace a configuration document; return it and whether it is new.

        Raises ``InvalidInput`` for invalid data, ``Conflict`` if ``match`` fails, and
        ``CapacityExceeded`` at the document limit.
        """
        require_name(name, "name")
        if isinstance(data, dict) and data.get("name") not in (None, name):
            message = f"differs from the name in the path; send {name!r} or leave it out"
            raise InvalidInput.of("name", message, "conflict")
        for _ in range(MAX_ATTEMPTS):
            before = await self.find(name)
            require_version(match, name, None if before is None else before.version)
            if before is not None and only_new:
                message = f"a {self.kind} named {name!r} already exists; choose another name"
                raise InvalidInput.of("name", message, "name_taken")
            if before is None and await self._count() >= MAX_DOCUMENTS:
                raise CapacityExceeded(
                    f"the limit of {MAX_DOCUMENTS:,} is reached; delete some", limit=f"{self.kind}s"
                )
            content = await self.validate(name, data, before)
            now = self._now()
            previous = None if before is None else before.data
            await require_format(self._store, self.kind, content.data, previous)
            after = Document(
                kind=self.kind,
                namespace=self._scope.namespace,
                name=name,
                version=1 if before is None else before.version + 1,
                created_at=before.created_at if before else creation.time or now,
                updated_at=now,
                enabled=content.enabled,
                data=content.data,
                sealed=content.sealed,
            )
            same = before is not None and after == replace(
                before, version=after.version, updated_at=now
            )
            if same and before is not None:
                if self.kind is DocumentKind.CHANNEL:
                    # Storing a channel retries its failed notifications. The cause may have been
                    # fixed elsewhere, for example by inviting the Slack app.
                    await self._store.put_document(before, if_version=before.version)
                await self._after_save()
                return before, False
            action = "create" if before is None else "update"
            indirect = () if before is None else await self._review_users(before, after)
            audit = [await self._audit_entry(action, before, after), *indirect]
            if before is None:
                stored = await self._add(after, audit, paused=creation.paused)
            else:
                stored = await self._store.put_document(
                    after, if_version=before.version, audit=audit
                )
            if stored:
                await self._after_save()
                return after, before is None
        raise Conflict(f"{name!r} is being edited concurrently; try again")

    async def _add(self, new: Document, audit: Sequence[AuditEntry], *, paused: bool) -> bool:  # noqa: ARG002
        """Store a document unless its name is taken. Only a pool can be paused."""
        return await self._store.put_document(new, if_version=None, audit=audit)

    async def _count(self) -> int:
        return len(await self._store.index_documents(self._scope.namespace, self.kind))

    async def _review_users(self, before: Document, after: Document) -> Sequence[AuditEntry]:  # noqa: ARG002
        """Check what an update changes in other resources, and return their audit entries."""
        return []

    async def _after_save(self) -> None:
        """Do nothing by default. Subclasses override this to act after each save request."""

    async def delete(self, name: str) -> None:
        """Delete a configuration document by name; raises ``NotFound`` if there is none."""
        before = await self.get(name)
        audit = [await self._audit_entry("delete", before, None)]
        found = await self._store.delete_document(self.kind, before.namespace, name, audit=audit)
        if not found:
            raise NotFound(f"there is no {self.kind} {name[:100]!r}")

    async def _list_some_users(self, name: str) -> str:
        """Name a few of a document's users; the text is empty if there are none."""
        users = await self._store.find_users(self._scope.namespace, self.kind, name, limit=5)
        return ", ".join(user.name for user in users)

    def definition(self, document: Document) -> dict[str, Any]:
        """Return a document as a file defines it, without what the caller may not read."""
        return {"enabled": document.enabled, **document.data}

    def compared_fields(self, document: Document) -> dict[str, Any]:
        """Return the fields in which a plan looks for differences. They are never shown."""
        return self.definition(document)

    def audit_fields(self, document: Document) -> dict[str, Any]:
        """Return the fields that the audit log and plans show, with credentials masked."""
        return {name: mask_sensitive(value) for name, value in self.definition(document).items()}

    def references(self, document: Document) -> Iterable[Reference]:  # noqa: ARG002
        """Yield the resources that a document needs."""
        return ()

    def find_warnings(self, before: Document | None, after: Document) -> Sequence[str]:  # noqa: ARG002
        """Return what is probably a mistake in a valid change, in text that a header can hold."""
        return ()

    async def warn_of_effects(self, before: Document | None, after: Document) -> Sequence[str]:  # noqa: ARG002
        """Return how a valid change harms other resources, such as the jobs that use a document."""
        return ()

    def may_break_users(self, before: Document, after: Document) -> bool:  # noqa: ARG002
        """Whether an update can break the resources that refer to a document."""
        return False

    async def _audit_entry(
        self, action: str, before: Document | None, after: Document | None
    ) -> AuditEntry:
        document = after or before
        assert document is not None  # noqa: S101  # there is at least one side
        old, new = (self.audit_fields(side) if side else None for side in (before, after))
        subject = AuditSubject(type=str(self.kind), name=document.name)
        return self._new_audit_entry(f"{self.kind}.{action}", subject, old, new)
