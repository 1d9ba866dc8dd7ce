"""The secrets that a draft sees."""

from collections.abc import Callable, Iterable
from typing import override

from tocsin.domain.instant import Millis
from tocsin.domain.secrets.external_sources import SecretSource
from tocsin.services.resources.draft import DraftStore
from tocsin.services.secrets.cache import DecryptedSecret, Vault
from tocsin.services.secrets.master_key_encryption import Cipher


class DraftVault(Vault):
    """The secrets of a draft.

    Without ``with_values`` it knows only their names and reads no source. Otherwise a viewer could
    learn about a value from the checks that it passes.
    """

    def __init__(
        self,
        vault: Vault,
        draft: DraftStore,
        *,
        cipher: Cipher | None,
        now: Callable[[], Millis],
        with_values: bool,
    ) -> None:
        super().__init__(store=draft, cipher=cipher, now=now)
        self.external = vault.external
        self._vault = vault
        self._written = draft.secrets
        self._with_values = with_values
        self._values: dict[SecretSource, str] = {}

    @override
    def get(self, namespace: str, name: str) -> DecryptedSecret | None:
        if not self._with_values:
            return None
        if name not in self._written:
            return self._vault.get(namespace, name)
        if (secret := self._written[name]) is None:
            return None
        if secret.source is None:
            return None if self._cipher is None else self._decrypt(self._cipher, secret)
        if (value := self._values.get(SecretSource.parse(secret.source))) is None:
            return None
        return DecryptedSecret(name=name, version=0, value=value, previous=None, previous_until=0)

    @override
    def last_value(self, namespace: str, name: str) -> str | None:
        secret = self.get(namespace, name)
        return None if secret is None else secret.value

    @override
    def has(self, namespace: str, name: str) -> bool:
        if name in self._written:
            return self._written[name] is not None
        return self._vault.has(namespace, name)

    @override
    def allows_body(self, namespace: str, name: str) -> bool:
        if name in self._written:
            return (secret := self._written[name]) is not None and secret.in_body
        return self._vault.allows_body(namespace, name)

    @override
    async def check_source(self, namespace: str, source: SecretSource) -> None:
        if self._with_values:
            self._values[source] = await self._vault.read_source(namespace, source)

    @override
    async def ensure_loaded(self, namespace: str, names: Iterable[str]) -> None:
        """Do nothing: ``check_source`` has read what the draft needs."""

    @override
    async def refresh(self) -> None:
        await self._vault.refresh()
