"""Operations on secrets and signing keys. Secret values are write-only."""

import base64
import binascii
import os
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, MutableSequence, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.access.permissions import namespace_suffix
from tocsin.domain.calls.placeholders import is_secret_name
from tocsin.domain.credentials.model import Credential
from tocsin.domain.errors import CapacityExceeded, Conflict, InvalidInput, NotFound
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.resources.kinds import SECRET
from tocsin.domain.secrets.external_sources import SecretSource
from tocsin.domain.secrets.references import SIGNING, SIGNING_PREFIX, SecretUnavailable
from tocsin.services.alerts.channel_secrets import ChannelSecrets
from tocsin.services.alerts.channels import decrypted_settings
from tocsin.services.common.durations import require_duration
from tocsin.services.common.if_match import MAX_ATTEMPTS, VersionCondition, require_version
from tocsin.services.common.scope import AuditedService
from tocsin.services.common.upgrade_guard import require_format
from tocsin.services.common.validation import validate_input
from tocsin.services.secrets.cache import Vault, encryption_context
from tocsin.services.secrets.external_readers import SourceError, SourceOutage
from tocsin.services.secrets.master_key_encryption import Cipher
from tocsin.services.secrets.schemas import (
    MAX_VALUE,
    RotationIn,
    SecretIn,
)
from tocsin.store.port import (
    AuditStore,
    DocumentStore,
    NodeReader,
    SecretStore,
    StoredSecret,
)
from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.port.secrets import EXTERNAL

MAX_SECRETS = 1_000
"""Secrets of a namespace, at most."""

MAX_OVERLAP: Millis = 30 * DAY
DEFAULT_OVERLAP: Millis = DAY

SIGNING_BYTES = 32


class _Store(AuditStore, DocumentStore, NodeReader, SecretStore, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class SecretView:
    """A secret's metadata, without its value."""

    name: str
    version: int
    created_at: Millis
    updated_at: Millis
    previous_until: Millis | None
    """When the previous value stops signing, if it still signs."""
    used_by: int
    """How many jobs use it."""
    documents: Sequence[Document]
    """The credentials and channels that use it."""
    source: str | None
    in_body: bool
    error: str | None
    """Why this node's last read of the source failed."""


@dataclass(frozen=True, kw_only=True, slots=True)
class SigningView:
    """The metadata of a namespace's signing key."""

    version: int
    created_at: Millis
    updated_at: Millis
    previous_until: Millis | None
    shown: bool
    """Whether its value was shown, which happens once."""


class SecretService(AuditedService[_Store]):
    """Sets, lists and deletes secrets, and the signing keys of namespaces."""

    def __init__(
        self,
        *,
        store: _Store,
        vault: Vault,
        cipher: Cipher | None,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._vault = vault
        self._cipher = cipher

    async def list(self, namespace: str) -> Sequence[SecretView]:
        """List the metadata of a namespace's secrets, ordered by name."""
        uses, documents = await self._count_uses(namespace), await self._list_documents(namespace)
        return [
            self._build_view(stored, uses[stored.name], documents[stored.name])
            for stored in await self._store.list_secrets()
            if stored.namespace == namespace and stored.name != SIGNING
        ]

    async def set(
        self,
        namespace: str,
        name: str,
        data: object,
        *,
        match: VersionCondition | None = None,
        created_at: Millis | None = None,
    ) -> tuple[SecretView, bool]:
        """Create or replace a secret (``SecretIn``); return its metadata and whether it is new.

        A replaced signing key stays in use for the ``overlap`` period. Raises ``InvalidInput`` for
        invalid data, ``Conflict`` without a master key or if ``match`` fails, and
        ``CapacityExceeded`` at the limit.
        """
        _check_name(name)
        fields = validate_input(SecretIn, data)
        await require_format(self._store, "secret", fields)
        overlap = _read_overlap(fields.get("overlap"), 0)
        sealed, in_body = None, fields.get("in_body")
        if "source" in fields:
            if "value" in fields or "overlap" in fields:
                raise InvalidInput.of(
                    "source", "cannot be combined with value or overlap", "conflict"
                )
            sealed = EXTERNAL + await self._check_source(namespace, fields["source"])
        elif "value" in fields:
            sealed = self._encrypt(namespace, name, _check_value(fields["value"]))

        async def change(stored: StoredSecret | None) -> StoredSecret:
            require_version(match, name, None if stored is None else stored.version)
            is_allowed = bool(stored and stored.in_body) if in_body is None else in_body
            if stored and (stored.sealed == sealed or (sealed is None and in_body is not None)):
                if is_allowed == stored.in_body:
                    return stored
                return replace(stored, version=stored.version + 1, in_body=is_allowed)
            if sealed is None:
                raise InvalidInput.of("value", "is required, unless there is a source", "required")
            if stored is None:
                await self._require_capacity(namespace)
            secret = self._next_version(namespace, name, sealed, before=stored, overlap=overlap)
            secret = replace(secret, in_body=is_allowed)
            return replace(secret, created_at=created_at) if created_at and not stored else secret

        before, after = await self._change_with_retry(namespace, name, change, "secret.set")
        with suppress(SecretUnavailable):  # The view reports it.
            await self._vault.ensure_loaded(namespace, [name])
        uses, documents = await self._count_uses(namespace), await self._list_documents(namespace)
        return self._build_view(after, uses[name], documents[name]), before is None

    async def _check_source(self, namespace: str, text: str) -> str:
        try:
            with suppress(SourceOutage):  # An outage must not block a deployment.
                await self._vault.check_source(namespace, SecretSource.parse(text))
        except ValueError as error:
            raise InvalidInput.of("source", str(error)) from None
        except SourceError as error:
            raise InvalidInput.of("source", f"cannot be read: {error}", "unreadable") from None
        return text

    async def delete(self, namespace: str, name: str, *, force: bool = False) -> None:
        """Delete a secret; raises ``NotFound`` if it does not exist.

        Raises ``Conflict`` (``secret_in_use``) if a job, credential or channel uses the secret.
        With ``force`` it is deleted anyway, and those will fail.
        """
        if not is_secret_name(name) or await self._find(namespace, name) is None:
            raise _secret_not_found(name)
        if not force:
            uses = (await self._count_uses(namespace)).get(name, 0)
            if uses:
                jobs = "1 job uses" if uses == 1 else f"{uses:,} jobs use"
                raise Conflict(
                    f"{jobs} the secret {name}; change them first, or delete it with force=true",
                    code="secret_in_use",
                )
            for user in (await self._list_documents(namespace))[name]:
                raise Conflict(
                    f"the {user.kind} {user.name} uses the secret {name}; change it first, or "
                    "delete the secret with force=true",
                    code="secret_in_use",
                )
        audit = [self._audit_entry("secret.delete", namespace, name)]
        if not await self._store.delete_secret(namespace, name, audit=audit):
            raise _secret_not_found(name)
        await self._vault.refresh()

    async def _count_uses(self, namespace: str) -> Counter[str]:
        users = await self._store.find_users(namespace, SECRET)
        return Counter(user.reference.name for user in users)

    async def _list_documents(self, namespace: str) -> defaultdict[str, MutableSequence[Document]]:
        """Return the credentials and channels that use each secret, by its name."""
        found: defaultdict[str, MutableSequence[Document]] = defaultdict(list)
        for credential in await self._store.list_documents(namespace, DocumentKind.CREDENTIAL):
            for name in {name for _, name in Credential.from_json(credential.data).secret_refs()}:
                found[name].append(credential)
        for channel in await self._store.list_documents(namespace, DocumentKind.CHANNEL):
            for name in ChannelSecrets(decrypted_settings(channel, self._cipher)).names:
                found[name].append(channel)
        return found

    async def reencrypt_all(self, done: int = 0, unreadable: Sequence[str] = ()) -> int:
        """Re-encrypt secrets with the current master key, and return how many changed.

        ``done`` and ``unreadable`` are the result for the channels, which this one includes. Raises
        ``Conflict`` if there is no master key or, at the end, if anything was unreadable.
        """
        cipher = self._require_cipher()
        await self._vault.refresh()
        lost = [*unreadable]
        for stored in await self._store.list_secrets():
            if stored.source is not None:
                continue
            if cipher.is_current(stored.sealed) and (
                stored.previous_sealed is None or cipher.is_current(stored.previous_sealed)
            ):
                continue
            decrypted = self._vault.get(stored.namespace, stored.name)
            if decrypted is None or decrypted.version != stored.version:
                what = "signing key" if stored.name == SIGNING else f"secret {stored.name}"
                lost.append(f"the {what}{namespace_suffix(stored.namespace)}")
                continue
            name = encryption_context(stored.namespace, stored.name)
            again = replace(
                stored,
                version=stored.version + 1,
                sealed=cipher.encrypt(decrypted.value, name),
                previous_sealed=None
                if decrypted.previous is None
                else cipher.encrypt(decrypted.previous, name),
            )
            # Whoever changed it meanwhile has encrypted it with the new key.
            audit = [self._audit_entry("secret.rekey", stored.namespace, stored.name)]
            if await self._store.put_secret(again, if_version=stored.version, audit=audit):
                done += 1
        await self._vault.refresh()
        if lost:
            raise Conflict(
                f"{done} were re-encrypted, but {', '.join(lost[:10])} cannot be decrypted with "
                "the configured keys; add the key that they were encrypted with, or set them again",
                code="secret_unreadable",
            )
        return done

    # --- signing keys

    async def ensure_signing_key(self, namespace: str) -> None:
        """Create a namespace's missing signing key, if there is a master key."""
        await self._vault.refresh()
        if self._cipher is None or self._vault.has(namespace, SIGNING):
            return
        sealed = self._encrypt(namespace, SIGNING, new_signing_key())
        secret = self._next_version(namespace, SIGNING, sealed)
        await self._store.put_secret(secret, if_version=None)
        await self._vault.refresh()

    async def get_signing_key(self, namespace: str) -> SigningView:
        """Return the signing key's metadata, creating the key if needed."""
        return _signing_view(await self._load_signing_key(namespace), self._now())

    async def reveal_signing_key(self, namespace: str) -> tuple[SigningView, str]:
        """Reveal the signing key once; afterwards raises ``Conflict`` (``already_shown``)."""
        self._require_cipher()
        for _ in range(MAX_ATTEMPTS):
            stored = await self._load_signing_key(namespace)
            if stored.shown:
                raise Conflict(
                    "the signing key was already revealed; rotate it to get a new value",
                    code="already_shown",
                )
            decrypted = self._vault.get(namespace, SIGNING)
            shown = replace(stored, shown=True, version=stored.version + 1)
            if decrypted is None:
                raise _unreadable_error()
            audit = [self._audit_entry("signing.reveal", namespace, SIGNING)]
            if decrypted.version == stored.version and await self._store.put_secret(
                shown, if_version=stored.version, audit=audit
            ):
                await self._vault.refresh()
                return _signing_view(shown, self._now()), decrypted.value
            await self._vault.refresh()
        raise _contention_error(SIGNING)

    async def rotate_signing_key(self, namespace: str, data: object) -> tuple[SigningView, str]:
        """Replace the signing key. Calls are signed with both keys for the ``overlap`` period."""
        fields = validate_input(RotationIn, data)
        overlap = _read_overlap(fields.get("overlap"), DEFAULT_OVERLAP)
        value = new_signing_key()
        sealed = self._encrypt(namespace, SIGNING, value)

        async def change(stored: StoredSecret | None) -> StoredSecret:
            secret = self._next_version(namespace, SIGNING, sealed, before=stored, overlap=overlap)
            return replace(secret, shown=True)

        _, after = await self._change_with_retry(namespace, SIGNING, change, "signing.rotate")
        return _signing_view(after, self._now()), value

    async def _load_signing_key(self, namespace: str) -> StoredSecret:
        self._require_cipher()
        await self.ensure_signing_key(namespace)
        found = await self._find(namespace, SIGNING)
        if found is None:
            raise _contention_error(SIGNING)
        return found

    # --- helpers

    async def _change_with_retry(
        self,
        namespace: str,
        name: str,
        change: Callable[[StoredSecret | None], Awaitable[StoredSecret]],
        action: str,
    ) -> tuple[StoredSecret | None, StoredSecret]:
        for _ in range(MAX_ATTEMPTS):
            before = await self._find(namespace, name)
            after = await change(before)
            if after is before or await self._store.put_secret(
                after,
                if_version=None if before is None else before.version,
                audit=[self._audit_entry(action, namespace, name, after)],
            ):
                await self._vault.refresh()
                return before, after
        raise _contention_error(name)

    def _audit_entry(
        self, action: str, namespace: str, name: str, secret: StoredSecret | None = None
    ) -> AuditEntry:
        fields = {"source": secret.source, "in_body": secret.in_body} if secret else {}
        shown = "" if name == SIGNING else name
        return self._new_audit_entry(
            action,
            AuditSubject(type=action.partition(".")[0], name=shown),
            after={field: value for field, value in fields.items() if value} or None,
            namespace=namespace,
        )

    def _encrypt(self, namespace: str, name: str, value: str) -> str:
        return self._require_cipher().encrypt(value, encryption_context(namespace, name))

    def _next_version(
        self,
        namespace: str,
        name: str,
        sealed: str,
        *,
        before: StoredSecret | None = None,
        overlap: Millis = 0,
    ) -> StoredSecret:
        now = self._now()
        keeps = before is not None and before.source is None and overlap > 0
        return StoredSecret(
            namespace=namespace,
            name=name,
            version=1 if before is None else before.version + 1,
            created_at=now if before is None else before.created_at,
            updated_at=now,
            sealed=sealed,
            previous_sealed=before.sealed if keeps and before is not None else None,
            previous_until=now + overlap if keeps else None,
        )

    async def _find(self, namespace: str, name: str) -> StoredSecret | None:
        for stored in await self._store.list_secrets():
            if (stored.namespace, stored.name) == (namespace, name):
                return stored
        return None

    async def _require_capacity(self, namespace: str) -> None:
        count = sum(secret.namespace == namespace for secret in await self._store.list_secrets())
        if count > MAX_SECRETS:
            raise CapacityExceeded(
                f"the namespace holds {MAX_SECRETS:,} secrets, which is the limit; delete one",
                limit="secrets",
            )

    def _require_cipher(self) -> Cipher:
        if self._cipher is None:
            raise Conflict(
                "this server has no master key, so it cannot store secrets; set TOCSIN_SECRET_KEY "
                "or TOCSIN_SECRET_KEY_FILE on every node",
                code="no_master_key",
            )
        return self._cipher

    def _build_view(
        self, stored: StoredSecret, used_by: int, documents: Sequence[Document]
    ) -> SecretView:
        external = self._vault.external.secrets.get((stored.namespace, stored.name))
        return SecretView(
            name=stored.name,
            version=stored.version,
            created_at=stored.created_at,
            updated_at=stored.updated_at,
            previous_until=_previous_value_expiry(stored, self._now()),
            used_by=used_by,
            documents=documents,
            source=stored.source,
            in_body=stored.in_body,
            error=None if external is None else external.error,
        )


def new_signing_key() -> str:
    """Generate a random signing key in the Standard Webhooks format."""
    return SIGNING_PREFIX + base64.b64encode(os.urandom(SIGNING_BYTES)).decode()


def decode_signing_key(value: str) -> bytes:
    """Decode a ``whsec_`` signing key; if invalid, raise a ``ValueError`` that omits the key."""
    try:
        if not value.startswith(SIGNING_PREFIX):
            raise ValueError
        key = base64.b64decode(value.removeprefix(SIGNING_PREFIX), validate=True)
    except ValueError, binascii.Error:
        key = b""
    if not 16 <= len(key) <= 256:
        raise ValueError("must be a signing key: whsec_ and 16 to 256 bytes in base64")
    return key


def _signing_view(stored: StoredSecret, now: Millis) -> SigningView:
    return SigningView(
        version=stored.version,
        created_at=stored.created_at,
        updated_at=stored.updated_at,
        previous_until=_previous_value_expiry(stored, now),
        shown=stored.shown,
    )


def _previous_value_expiry(stored: StoredSecret, now: Millis) -> Millis | None:
    until = stored.previous_until
    return until if until is not None and until > now else None


def _check_name(name: str) -> None:
    if not is_secret_name(name):
        raise InvalidInput.of(
            "name", "must be a letter followed by up to 99 letters, digits, _ or -", "pattern"
        )


def _check_value(value: str) -> str:
    try:
        size = len(value.encode())
    except UnicodeEncodeError:
        raise InvalidInput.of("value", "contains an unpaired surrogate", "invalid") from None
    if size > MAX_VALUE:
        raise InvalidInput.of("value", f"must be at most {MAX_VALUE:,} bytes", "too_long")
    if value.startswith(SIGNING_PREFIX):
        try:
            decode_signing_key(value)
        except ValueError as error:
            raise InvalidInput.of("value", str(error), "invalid") from None
    return value


def _read_overlap(value: object, default: Millis) -> Millis:
    return default if value is None else require_duration(value, "overlap", 0, MAX_OVERLAP)


def _secret_not_found(name: str) -> NotFound:
    return NotFound(f"there is no secret {name[:100]!r}")


def _unreadable_error() -> Conflict:
    return Conflict(
        "it cannot be decrypted with the configured master keys; add the key that it was "
        "encrypted with to TOCSIN_SECRET_KEY",
        code="secret_unreadable",
    )


def _contention_error(name: str) -> Conflict:
    return Conflict(f"the secret {name} is being edited concurrently; try again", code="contended")
