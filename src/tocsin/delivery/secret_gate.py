"""Holds back due runs while this node reads their external secrets for the first time."""

from collections.abc import Awaitable
from contextlib import suppress

from tocsin.domain.credentials.model import CredentialUse
from tocsin.domain.errors import InvalidInput, StoreError
from tocsin.services.credentials.cache import CredentialCatalog
from tocsin.services.secrets.external import ExternalSecrets, SecretKey
from tocsin.store.port import Claim


class SecretGate:
    """Finds the external secrets of a job and of its credential, and has them read first."""

    def __init__(self, external: ExternalSecrets, catalog: CredentialCatalog) -> None:
        self._external = external
        self._catalog = catalog

    def wait_for(self, claim: Claim) -> Awaitable[None] | None:
        """Return what to await before a claim's call; ``None`` if it can start now."""
        if not self._external.secrets:
            return None
        use = claim.job.spec.target.credential_use()
        unknown = use is not None and self._catalog.get(claim.job.namespace, use.name) is None
        if unknown or self._external.is_loading(self._secret_keys(claim, use)):
            return self._load(claim, use)
        return None

    async def _load(self, claim: Claim, use: CredentialUse | None) -> None:
        if use is not None:
            with suppress(InvalidInput, StoreError):  # The attempt reports it.
                await self._catalog.require(claim.job.namespace, use)
        await self._external.wait_while_loading(self._secret_keys(claim, use))

    def _secret_keys(self, claim: Claim, use: CredentialUse | None) -> list[SecretKey]:
        namespace = claim.job.namespace
        refs = list(claim.job.spec.target.secret_refs())
        if use is not None and (credential := self._catalog.get(namespace, use.name)):
            refs += credential.secret_refs()
        return [(namespace, name) for _, name in refs]
