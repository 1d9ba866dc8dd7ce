"""An in-memory cache of credential definitions."""

import asyncio
from collections.abc import Callable, Mapping
from functools import partial

from tocsin.domain.credentials.model import Credential, CredentialUse, IdentityGrants
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import Millis
from tocsin.store.port import DocumentStore
from tocsin.store.port.documents import DocumentKind
from tocsin.store.port.maintenance import PendingWork


class CredentialCatalog:
    """Loads a namespace's credentials when one of them is first needed."""

    def __init__(
        self,
        store: DocumentStore,
        grants: str = "",
        inputs: Mapping[tuple[str, str], str] | None = None,
    ) -> None:
        self.inputs = dict(inputs or {})
        """The URL of an SQS input that uses a credential, by its namespace and name."""
        self.grants = IdentityGrants(grants)
        self._grants = grants
        self._store = store
        self._namespaces: dict[str, dict[str, Credential]] = {}
        self._lock = asyncio.Lock()
        self._requests = 0
        self._loaded_at: dict[str, int] = {}
        """The value of ``_requests`` when each namespace's last load began."""
        self._polled: int | None = None
        self._refreshed: int | None = None

    def factory(self) -> Callable[[DocumentStore], CredentialCatalog]:
        """Return a picklable function that makes empty catalogs with the same settings."""
        return partial(CredentialCatalog, grants=self._grants, inputs=self.inputs)

    def get(self, namespace: str, name: str) -> Credential | None:
        """Return a credential if it is cached."""
        return self._namespaces.get(namespace, {}).get(name)

    async def require(self, namespace: str, use: CredentialUse) -> Credential:
        """Return the credential that a job's target names; raises ``InvalidInput`` if unusable."""
        if use.find_problem(self.get(namespace, use.name)):
            await self.load(namespace)  # It may have been saved on another node a moment ago.
            if problem := use.find_problem(self.get(namespace, use.name)):
                raise InvalidInput.of("target.credential", *problem)
        return self._namespaces[namespace][use.name]

    async def load(self, namespace: str) -> None:
        """Read a namespace's credentials from the store. Concurrent callers share one query."""
        self._requests += 1
        request = self._requests
        async with self._lock:
            if self._loaded_at.get(namespace, 0) < request:
                began = self._requests
                found = await self._store.list_documents(namespace, DocumentKind.CREDENTIAL)
                self._namespaces[namespace] = {
                    document.name: Credential.from_json(document.data) for document in found
                }
                self._loaded_at[namespace] = began

    def is_stale(self, pending: PendingWork, _now: Millis) -> bool:
        """Whether stored configuration has changed since the credentials were last reloaded."""
        self._polled = pending.documents
        return bool(self._namespaces) and self._polled != self._refreshed

    async def refresh(self) -> None:
        """Reload the credentials of all cached namespaces."""
        polled = self._polled
        for namespace in list(self._namespaces):
            await self.load(namespace)
        self._refreshed = polled
