"""Request signing according to Standard Webhooks (https://www.standardwebhooks.com)."""

import hashlib
from binascii import b2a_base64
from collections.abc import Sequence
from typing import NamedTuple, TypeAlias

from tocsin.domain.instant import Millis
from tocsin.domain.secrets.references import SIGNING, SIGNING_PREFIX
from tocsin.services.secrets.cache import Vault
from tocsin.services.secrets.service import decode_signing_key

HEADER = "webhook-signature"

_NEVER: Millis = 2**63


class Signer:
    """Signs requests with every valid key, so that verification works during key rotation."""

    __slots__ = ("_states", "overlaps")

    def __init__(self, values: Sequence[str]) -> None:
        """Load signing keys in ``whsec_…`` format; raises ``ValueError`` for any other format."""
        self._states = [init_hmac(decode_signing_key(value)) for value in values]
        self.overlaps = len(values) > 1

    def sign(self, execution_id: str, timestamp: int, body: bytes) -> str:
        """Return the ``webhook-signature`` header value; ``timestamp`` is in Unix seconds."""
        content = f"{execution_id}.{timestamp}.".encode() + body
        signatures = ""
        for state in self._states:
            signature = b2a_base64(compute_hmac(state, content), newline=False).decode()
            signatures = f"{signatures} v1,{signature}" if signatures else f"v1,{signature}"
        return signatures


HmacState: TypeAlias = "tuple[hashlib._Hash, hashlib._Hash]"
"""The inner and outer SHA-256 states of an HMAC, after the key has been hashed into them."""

_INNER = bytes(byte ^ 0x36 for byte in range(256))
_OUTER = bytes(byte ^ 0x5C for byte in range(256))


def init_hmac(key: bytes) -> HmacState:
    """Precompute the keyed HMAC-SHA256 state (RFC 2104), halving the work per signature.

    The ``hmac`` module is avoided, because copying its objects costs as much as the hashing.
    """
    block = hashlib.sha256().block_size
    if len(key) > block:
        key = hashlib.sha256(key).digest()
    key = key.ljust(block, b"\0")
    return hashlib.sha256(key.translate(_INNER)), hashlib.sha256(key.translate(_OUTER))


def compute_hmac(state: HmacState, content: bytes) -> bytes:
    """Return the HMAC-SHA256 of ``content``, using the key state from ``init_hmac``."""
    inner, outer = state[0].copy(), state[1].copy()
    inner.update(content)
    outer.update(inner.digest())
    return outer.digest()


class CannotSign(Exception):
    """A job's signing secret is missing or is not a signing key."""


class _CachedSigner(NamedTuple):
    changes: int
    until: Millis
    signer: Signer | None


class SignerCache:
    """A cache of signers by secret, refreshed when a secret changes or its previous key expires."""

    def __init__(self, vault: Vault) -> None:
        self._vault = vault
        self._cache: dict[tuple[str, str | None], _CachedSigner] = {}

    def get(self, namespace: str, name: str | None, now: Millis) -> Signer | None:
        """Return the signer for a named secret, or for the namespace's default signing key.

        Returns ``None`` if the namespace has no default key. Raises ``CannotSign`` if a named
        secret is unusable.
        """
        cached = self._cache.get((namespace, name))
        if cached is None or cached.changes != self._vault.changes or now >= cached.until:
            cached = self._cache[namespace, name] = self._load_signer(namespace, name, now)
        if cached.signer is None and name is not None:
            raise CannotSign(
                f"the secret {name}, which the job's calls are signed with, is missing or is not a "
                "signing key (whsec_…)"
            )
        return cached.signer

    def _load_signer(self, namespace: str, name: str | None, now: Millis) -> _CachedSigner:
        secret = self._vault.get(namespace, SIGNING if name is None else name)
        changes = self._vault.changes
        if secret is None:
            return _CachedSigner(changes, _NEVER, None)
        overlaps = secret.previous is not None and now < secret.previous_until
        values = [secret.value]
        if overlaps and secret.previous is not None and secret.previous.startswith(SIGNING_PREFIX):
            values.append(secret.previous)
        try:
            signer = Signer(values)
        except ValueError:
            return _CachedSigner(changes, _NEVER, None)
        return _CachedSigner(changes, secret.previous_until if overlaps else _NEVER, signer)
