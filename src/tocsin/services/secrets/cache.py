"""An in-memory cache of the decrypted secrets of all namespaces."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass

import structlog

from tocsin.domain.errors import FieldProblem, InvalidInput, StoreError
from tocsin.domain.instant import Millis
from tocsin.domain.secrets.external_sources import SecretSource, SourceRule
from tocsin.domain.secrets.references import BODY_FIELDS, SIGNING_FIELD, SIGNING_PREFIX, UsesSecrets
from tocsin.services.common.validation import add_problem
from tocsin.services.secrets.external import ExternalSecret, ExternalSecrets, SecretKey
from tocsin.services.secrets.master_key_encryption import Cipher, DecryptionError
from tocsin.store.port import SecretStore, StoredSecret
from tocsin.store.port.maintenance import PendingWork

log = structlog.stdlib.get_logger("tocsin.secrets")


@dataclass(frozen=True, kw_only=True, slots=True, repr=False)
class DecryptedSecret:
    """A decrypted secret, hidden from ``repr``."""

    name: str
    version: int
    value: str
    previous: str | None
    """The previous value, during the overlap."""
    previous_until: Millis


@dataclass(frozen=True, kw_only=True, slots=True, repr=False)
class VaultContent:
    """The secrets of one namespace, for a worker."""

    decrypted: dict[SecretKey, DecryptedSecret]
    undecryptable: frozenset[SecretKey]
    external: dict[SecretKey, ExternalSecret]
    rules: Sequence[SourceRule]
    in_body: frozenset[SecretKey]
    changes: int


def encryption_context(namespace: str, name: str) -> str:
    """Return the associated data that binds a secret's ciphertext to its namespace and name."""
    return f"{namespace}\0{name}"


class Vault:
    """Caches the decrypted secrets of all namespaces.

    Without a master key (``cipher``), only external secrets are available.
    """

    def __init__(
        self,
        *,
        store: SecretStore,
        cipher: Cipher | None,
        now: Callable[[], Millis],
        external: ExternalSecrets | None = None,
    ) -> None:
        self.external = external or ExternalSecrets()
        self.external.changed.add(self._mark_changed)
        self._store = store
        self._cipher = cipher
        self._now = now
        self._fingerprint: str | None = None
        self._seen: int | None = None
        self._decrypted: dict[tuple[str, str], DecryptedSecret] = {}
        self.undecryptable: frozenset[tuple[str, str]] = frozenset()
        self._in_body: frozenset[SecretKey] = frozenset()
        self._failed = False
        self.changes = 0
        """Incremented on each reload, to invalidate derived caches."""

    @property
    def has_master_key(self) -> bool:
        """Whether there is a master key."""
        return self._cipher is not None

    def get(self, namespace: str, name: str) -> DecryptedSecret | None:
        """Return a secret; ``None`` if it is missing, cannot be decrypted or is not loaded."""
        external = self.external.secrets.get((namespace, name))
        if external is None or external.value is None:
            return self._decrypted.get((namespace, name))
        return DecryptedSecret(
            name=name, version=0, value=external.value, previous=None, previous_until=0
        )

    def names(self) -> list[tuple[str, str]]:
        """Return the namespace and name of every secret."""
        return [*self._decrypted, *self.undecryptable, *self.external.secrets]

    def last_value(self, namespace: str, name: str) -> str | None:
        """Return a secret's value, however long its source has been unavailable."""
        if (external := self.external.secrets.get((namespace, name))) is not None:
            return external.last_value
        decrypted = self._decrypted.get((namespace, name))
        return None if decrypted is None else decrypted.value

    def has(self, namespace: str, name: str) -> bool:
        """Whether a secret exists, even if it cannot be decrypted or read."""
        key = (namespace, name)
        return key in self._decrypted or key in self.undecryptable or key in self.external.secrets

    def allows_body(self, namespace: str, name: str) -> bool:
        """Whether a job's body may use a secret."""
        return (namespace, name) in self._in_body

    async def check_source(self, namespace: str, source: SecretSource) -> None:
        """Raise ``SourceError`` unless the namespace can read a secret from a source."""
        await self.read_source(namespace, source)

    async def read_source(self, namespace: str, source: SecretSource) -> str:
        """Return the value at a source; raises ``SourceError``."""
        return await self.external.read(namespace, source)

    def content(self, namespace: str) -> VaultContent:
        """Return what is cached of a namespace's secrets."""
        return VaultContent(
            decrypted={key: value for key, value in self._decrypted.items() if key[0] == namespace},
            undecryptable=frozenset(key for key in self.undecryptable if key[0] == namespace),
            external={
                key: value for key, value in self.external.secrets.items() if key[0] == namespace
            },
            rules=self.external.rules,
            in_body=frozenset(key for key in self._in_body if key[0] == namespace),
            changes=self.changes,
        )

    async def ensure_loaded(self, namespace: str, names: Iterable[str]) -> None:
        """Raise ``SecretUnavailable`` if one of the named secrets is external and has no value."""
        await self.external.ensure_loaded((namespace, name) for name in names)

    def unexpired_values(self, namespace: str, name: str) -> tuple[str, ...]:
        """Return a secret's value, plus the previous value if still valid after a rotation."""
        decrypted = self.get(namespace, name)
        if decrypted is None:
            return ()
        if decrypted.previous is not None and self._now() < decrypted.previous_until:
            return (decrypted.value, decrypted.previous)
        return (decrypted.value,)

    async def require_secrets(self, namespace: str, target: UsesSecrets) -> None:
        """Raise ``InvalidInput`` if a target, credential or channel uses an unknown secret.

        A body may hold a customer's text, so it can use only the secrets that allow that.
        """
        uses = list(target.secret_refs())
        if not uses:
            return
        if not all(
            (self.allows_body if field in BODY_FIELDS else self.has)(namespace, name)
            for field, name in uses
        ):
            await self.refresh()  # It may have been set on another node a moment ago.
        problems: list[FieldProblem] = []
        for field, name in uses:
            if not self.has(namespace, name):
                message, code = self._unknown_secret_message(name), "unknown_secret"
            elif field in BODY_FIELDS and not self.allows_body(namespace, name):
                message = (
                    f"uses the secret {name}, which is not allowed in a body; allow that with "
                    f"`tocsin secrets set {name} --in-body`, or send it in a header"
                )
                code = "secret_in_body"
            elif field == SIGNING_FIELD and not self._can_sign(namespace, name):
                message = f"is {name}, whose value is not a signing key (whsec_…)"
                code = "not_a_signing_key"
            else:
                continue
            add_problem(problems, field, message, code)
        if problems:
            raise InvalidInput(problems)

    def _unknown_secret_message(self, name: str) -> str:
        if self.has_master_key or self.external.rules:
            return (
                f"uses the secret {name}, which does not exist; "
                f"create it with `tocsin secrets set {name}`"
            )
        return (
            f"uses the secret {name}, but this server has no master key (TOCSIN_SECRET_KEY), and "
            "so no secrets"
        )

    def _can_sign(self, namespace: str, name: str) -> bool:
        decrypted = self.get(namespace, name)
        return decrypted is None or decrypted.value.startswith(SIGNING_PREFIX)

    async def refresh(self) -> None:
        """Reload the secrets if they changed; raises ``StoreError`` if the store fails."""
        if self._cipher is None and not self.external.rules:
            return
        mark = await self._store.secrets_fingerprint()
        if mark == self._fingerprint:
            return
        decrypted: dict[tuple[str, str], DecryptedSecret] = {}
        unreadable = set()
        sources = {}
        secrets = await self._store.list_secrets()
        for stored in secrets:
            key = (stored.namespace, stored.name)
            if stored.source is not None:
                with suppress(ValueError):  # A kind of source from a newer version.
                    sources[key] = SecretSource.parse(stored.source)
                continue
            if self._cipher is None:
                continue
            try:
                decrypted[key] = self._decrypt(self._cipher, stored)
            except DecryptionError as error:
                unreadable.add(key)
                if key not in self.undecryptable:
                    log.error(  # noqa: TRY400  # a traceback would not help
                        "secret.unreadable",
                        namespace=stored.namespace,
                        name=stored.name,
                        error=str(error),
                        remedy="give the key that it was encrypted with in TOCSIN_SECRET_KEY, too",
                    )
        self._decrypted, self.undecryptable = decrypted, frozenset(unreadable)
        self._in_body = frozenset(
            (secret.namespace, secret.name) for secret in secrets if secret.in_body
        )
        self.external.track(sources)
        self._fingerprint = mark
        self._mark_changed()

    def _mark_changed(self) -> None:
        self.changes += 1

    async def keep_refreshed(
        self, until: Callable[[Callable[[PendingWork, Millis], bool]], Awaitable[None]]
    ) -> None:
        """Reload the secrets whenever they change, retrying after store errors.

        ``until`` blocks until the predicate passed to it is true.
        """
        await asyncio.gather(self._refresh_on_change(until), self.external.renew_credentials())

    async def _refresh_on_change(
        self, until: Callable[[Callable[[PendingWork, Millis], bool]], Awaitable[None]]
    ) -> None:
        while True:
            try:
                await self.refresh()
            except StoreError as error:
                if not self._failed:
                    log.warning("secrets.not_read", error=str(error))
                self._failed = True
            else:
                self._failed = False
            await until(self._needs_refresh)

    def _needs_refresh(self, pending_work: PendingWork, _now: Millis) -> bool:
        seen, self._seen = self._seen, pending_work.secrets
        return self._failed or seen != pending_work.secrets

    @staticmethod
    def _decrypt(cipher: Cipher, stored: StoredSecret) -> DecryptedSecret:
        name = encryption_context(stored.namespace, stored.name)
        previous: str | None = None
        if stored.previous_sealed is not None:
            with suppress(DecryptionError):  # It ends soon; the present value counts.
                previous = cipher.decrypt(stored.previous_sealed, name)
        return DecryptedSecret(
            name=stored.name,
            version=stored.version,
            value=cipher.decrypt(stored.sealed, name),
            previous=previous,
            previous_until=stored.previous_until or 0,
        )
