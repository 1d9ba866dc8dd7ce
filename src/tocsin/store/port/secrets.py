"""The store contract for encrypted secrets."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.instant import Millis

EXTERNAL = "external."
"""The prefix in ``sealed`` of an external secret, followed by its source in plain text."""


@dataclass(frozen=True, kw_only=True, slots=True)
class StoredSecret:
    """An encrypted secret, unique by ``(namespace, name)``."""

    namespace: str
    name: str
    version: int
    """Incremented by each change."""
    created_at: Millis
    updated_at: Millis
    """When its value was last set; re-encryption does not count."""
    shown: bool = False
    """Whether a generated value has been revealed."""
    sealed: str
    previous_sealed: str | None = None
    """The previous encrypted value, while it is still valid."""
    previous_until: Millis | None = None
    """When the previous value expires."""
    in_body: bool = False
    """Whether a job's body may use it."""

    @property
    def source(self) -> str | None:
        """Where an external secret's value is kept, such as in Vault; ``None`` if not external."""
        return self.sealed.removeprefix(EXTERNAL) if self.sealed.startswith(EXTERNAL) else None


class SecretStore(Protocol):
    """Storage for secrets, which the caller encrypts beforehand."""

    async def secrets_fingerprint(self) -> str:
        """Return a cheap fingerprint that changes whenever a secret changes."""

    async def list_secrets(self) -> Sequence[StoredSecret]:
        """List all secrets by namespace and name."""

    async def put_secret(
        self,
        secret: StoredSecret,
        *,
        if_version: int | None,
        audit: Sequence[AuditEntry] = (),
    ) -> bool:
        """Save a secret if the stored version is ``if_version``; return whether it was saved.

        Pass ``None`` to create a secret.
        """

    async def delete_secret(
        self, namespace: str, name: str, *, audit: Sequence[AuditEntry] = ()
    ) -> bool:
        """Delete a secret; return whether it existed."""
