"""Stored API keys and sessions, which contain only hashes of their secrets.

A secret has 256 random bits, so SHA-256 is enough and allows an indexed lookup. A slow hash would
only let unauthenticated clients consume CPU.
"""

import hashlib
from dataclasses import dataclass
from enum import StrEnum

from tocsin.domain.access.audit import Actor
from tocsin.domain.access.permissions import UNLIMITED, Grant
from tocsin.domain.instant import Millis


@dataclass(frozen=True, kw_only=True, slots=True)
class Rate:
    """A rate limit: requests per period."""

    amount: int
    seconds: int

    @classmethod
    def parse(cls, text: str) -> Rate | None:
        """Parse a rate limit such as ``100/minute``; return ``None`` for ``off``."""
        if text == "off":
            return None
        amount, _, window = text.partition("/")
        return cls(amount=int(amount), seconds={"second": 1, "minute": 60, "hour": 3_600}[window])

    def covers(self, other: Rate) -> bool:
        """Whether this limit allows at least as much as another, over any period."""
        return (
            other.amount <= self.amount
            and other.amount * self.seconds <= self.amount * other.seconds
        )


class KeyStatus(StrEnum):
    """Whether an API key is active, expired or revoked."""

    ACTIVE = "active"
    EXPIRED = "expired"
    REVOKED = "revoked"


class KeyOrigin(StrEnum):
    """How a key was created."""

    API = "api"
    """The key was created through the API."""
    FIRST = "first"
    """The key was created at the first start; at most one such key exists."""
    RECOVERY = "recovery"
    """The key was created on the command line, with direct access to the database."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ApiKey:
    """A stored API key, which holds only the hash of its secret."""

    id: str
    name: str
    prefix: str
    """A public identifier for display."""
    hash: str
    grant: Grant
    created_at: Millis
    created_by: str
    """The name of the actor that created the key."""
    creator_id: str | None = None
    """That actor's id, unless the key is from before 0.5.0."""
    origin: KeyOrigin = KeyOrigin.API
    rate_limit: str | None = None
    """The rate limit, such as ``100/minute`` or ``off``; ``None`` uses the server's default."""
    expires_at: Millis | None = None
    last_used_at: Millis | None = None
    """When the key was last used, rounded down to about a minute."""
    revoked_at: Millis | None = None
    old_hash: str | None = None
    """The hash before the last rotation."""
    old_until: Millis | None = None
    """When the old secret expires."""

    @property
    def actor(self) -> Actor:
        """The identity under which the audit log records this key's actions."""
        return Actor(type="key", id=self.id, name=self.name)

    def outlives(self, other: ApiKey) -> bool:
        """Whether this key expires later than another."""
        if other.expires_at is None:
            return False
        return self.expires_at is None or self.expires_at > other.expires_at

    def status(self, now: Millis) -> KeyStatus:
        """Return the key's status at an instant."""
        if self.revoked_at is not None:
            return KeyStatus.REVOKED
        if self.expires_at is not None and self.expires_at <= now:
            return KeyStatus.EXPIRED
        return KeyStatus.ACTIVE

    @property
    def is_permanent_admin(self) -> bool:
        """Whether the key has full access, never expires and is not revoked."""
        return self.grant == UNLIMITED and self.expires_at is None and self.revoked_at is None

    def valid_hashes(self, now: Millis) -> tuple[str, ...]:
        """Return the hashes of the secrets that work now."""
        hashes = self.hash, self.old_hash
        return tuple(hashed for hashed in hashes if hashed and self.accepts(hashed, now))

    def accepts(self, hashed: str, now: Millis) -> bool:
        """Whether a secret's hash is valid for this key now."""
        if self.status(now) is not KeyStatus.ACTIVE:
            return False
        if hashed == self.hash:
            return True
        return hashed == self.old_hash and self.old_until is not None and now < self.old_until


@dataclass(frozen=True, kw_only=True, slots=True)
class Session:
    """A browser session, with the permissions of the key or user that signed in."""

    hash: str
    """The hash of the cookie's token."""
    key_id: str
    key_hash: str
    """The hash of the secret used to sign in; the session expires with it."""
    created_at: Millis
    expires_at: Millis
    address: str
    identity: str | None = None
    """The user as JSON, if a person signed in. ``key_id`` is then their account's id, if any."""

    @property
    def audit_id(self) -> str:
        """The session's id in the audit log."""
        return self.hash[:16]


def secret_hash(secret: str) -> str:
    """Return a secret's SHA-256 in hexadecimal."""
    return hashlib.sha256(secret.encode("utf-8", "surrogatepass")).hexdigest()
