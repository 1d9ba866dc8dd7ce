"""The part of a draft that holds documents and secrets."""

from collections import defaultdict
from collections.abc import Mapping, Sequence

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.resources.kinds import DocumentKind
from tocsin.services.resources.store import ResourceStore, StoreCall, StoreProxy
from tocsin.store.port import (
    Node,
    StoredSecret,
)
from tocsin.store.port.documents import Document


class DraftConfiguration(StoreProxy):
    """The base of ``DraftStore``, which keeps its written documents and secrets in memory."""

    def __init__(self, store: ResourceStore, namespace: str) -> None:
        self._store = store
        self._namespace = namespace
        self._nodes: Sequence[Node] | None = None
        self._format = 0
        self._documents: dict[DocumentKind, dict[str, Document]] = {}
        """All documents of the kinds that were listed."""
        self._written_documents: dict[DocumentKind, dict[str, Document | None]] = defaultdict(dict)
        self._indexes: dict[object, Mapping[tuple[str, str], str | None]] = {}
        self.secrets: dict[str, StoredSecret | None] = {}
        """The written secrets by name; ``None`` if deleted."""

    async def read[T](self, call: StoreCall[T]) -> T:
        """Return the stored state, without the draft's writes."""
        return await call(self._store)

    async def write[T](self, call: StoreCall[T]) -> T:
        """Reject a write that no plan makes."""
        raise NotImplementedError("a draft does not imitate this write; add it to DraftStore")

    async def add_audit(self, audit: Sequence[AuditEntry]) -> None:
        """Drop audit entries, which a draft does not keep."""

    async def stored_format(self) -> int:
        """Return the stored format, which is read once."""
        self._format = self._format or await self._store.stored_format()
        return self._format

    async def nodes(self) -> Sequence[Node]:
        """List the nodes, which are read once."""
        if self._nodes is None:
            self._nodes = await self._store.nodes()
        return self._nodes

    # --- documents

    async def _documents_of(self, kind: DocumentKind) -> dict[str, Document]:
        if kind not in self._documents:
            stored = await self._store.list_documents(self._namespace, kind)
            self._documents.setdefault(kind, {document.name: document for document in stored})
        found = self._documents[kind] | self._written_documents[kind]
        return {name: document for name, document in found.items() if document}

    async def list_documents(
        self, namespace: str | None, *kinds: DocumentKind
    ) -> Sequence[Document]:
        """List the draft's documents, or the installation's, by kind and name."""
        if namespace != self._namespace:
            return await self._store.list_documents(namespace, *kinds)
        found = [await self._documents_of(kind) for kind in sorted(kinds)]
        return [by_name[name] for by_name in found for name in sorted(by_name)]

    async def get_document(self, namespace: str, kind: DocumentKind, name: str) -> Document | None:
        """Return a document, as the draft has written it."""
        if namespace == self._namespace:
            if name in (written := self._written_documents[kind]):
                return written[name]
            if kind in self._documents:
                return self._documents[kind].get(name)
            stored = self._indexes.get((kind, None))
            if stored is not None and (namespace, name) not in stored:
                return None  # On a busy node, a read for each new document takes most of the time.
        return await self._store.get_document(namespace, kind, name)

    async def index_documents(
        self, namespace: str | None, kind: DocumentKind, field: str | None = None
    ) -> Mapping[tuple[str, str], str | None]:
        """Index the draft's documents, or the installation's."""
        if namespace != self._namespace:
            return await self._store.index_documents(namespace, kind, field)
        if (kind, field) not in self._indexes:
            self._indexes[kind, field] = await self._store.index_documents(namespace, kind, field)
        index = dict(self._indexes[kind, field])
        for name, document in self._written_documents[kind].items():
            if document is None:
                index.pop((namespace, name), None)
            else:
                index[namespace, name] = field and str(document.data[field])
        return dict(sorted(index.items()))

    async def put_document(self, document: Document, **_: object) -> bool:
        """Save a document."""
        self._written_documents[document.kind][document.name] = document
        return True

    async def delete_document(
        self,
        kind: DocumentKind,
        namespace: str,
        name: str,
        **_: object,
    ) -> bool:
        """Delete a document; return whether it existed."""
        existed = await self.get_document(namespace, kind, name) is not None
        self._written_documents[kind][name] = None
        return existed

    async def add_paused_pool(self, pool: Document, **_: object) -> bool:
        """Save a pool."""
        return await self.put_document(pool)

    async def set_pool_paused(self, namespace: str, name: str, **_: object) -> None:
        """Do nothing, because no later step depends on a pool's pause."""

    # --- secrets

    async def list_secrets(self) -> Sequence[StoredSecret]:
        """List the namespace's secrets by name."""
        stored = await self._store.list_secrets()
        found = {
            document.name: document for document in stored if document.namespace == self._namespace
        } | self.secrets
        return [document for name in sorted(found) if (document := found[name])]

    async def put_secret(self, secret: StoredSecret, **_: object) -> bool:
        """Save a secret."""
        self.secrets[secret.name] = secret
        return True

    async def delete_secret(self, namespace: str, name: str, **_: object) -> bool:  # noqa: ARG002
        """Delete a secret."""
        self.secrets[name] = None
        return True
