"""API key management. Callers cannot manage a key that has more permissions than they do."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.access.keys import ApiKey, KeyOrigin, KeyStatus, Rate, secret_hash
from tocsin.domain.access.permissions import (
    ALL_NAMESPACES,
    DEFAULT_NAMESPACE,
    UNLIMITED,
    Action,
    Grant,
    Role,
)
from tocsin.domain.errors import (
    CapacityExceeded,
    Conflict,
    FieldProblem,
    Forbidden,
    InvalidInput,
    NotFound,
    StoreError,
)
from tocsin.domain.instant import DAY, Millis, format_optional
from tocsin.domain.jobs.model import Json
from tocsin.services.access.key_schemas import RotateIn
from tocsin.services.access.key_validation import build_key, check_name
from tocsin.services.access.random_secrets import new_key_secret
from tocsin.services.common.durations import require_duration
from tocsin.services.common.ids import looks_like_uuid
from tocsin.services.common.scope import AuditedService
from tocsin.services.common.upgrade_guard import require_format
from tocsin.services.common.validation import require_object, validate_input
from tocsin.store.port import AccessStore, NodeReader

MAX_KEYS = 10_000
"""Maximum active keys in all namespaces; the list is not paginated."""

MAX_ENDED = 10_000
"""Maximum expired or revoked keys; the oldest are deleted."""

DEFAULT_OVERLAP: Millis = DAY
MAX_OVERLAP: Millis = 90 * DAY

TEMPORARY_LIFETIME: Millis = DAY
"""How long the temporary secret of the first admin key works."""

FIRST_NAME = "first-admin"
WATCHER_NAME = "watcher"

TRIES = 5
"""Maximum attempts during concurrent edits."""


class _Store(AccessStore, NodeReader, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class KeyWithSecret:
    """A key with its secret, which is shown only once."""

    key: ApiKey
    secret: str


class KeyService(AuditedService[_Store]):
    """Creates, finds, rotates and revokes API keys.

    The ``forget`` callback clears this node's key cache after a change. ``rate`` is the rate limit
    of keys that have none of their own.
    """

    def __init__(
        self,
        *,
        store: _Store,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        forget: Callable[[], None] = lambda: None,
        rate: Rate | None = None,
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._forget = forget
        self._rate = rate

    async def create(self, data: object) -> KeyWithSecret:
        """Create an API key from a request.

        Raises ``InvalidInput`` for invalid data, ``Forbidden`` if the key would exceed the caller's
        permissions, and ``CapacityExceeded`` at the key limit.
        """
        now = self._now()
        key, secret = build_key(
            data,
            now,
            new_id=self._new_id,
            namespace=self._scope.namespace,
            creator=self._scope.actor,
        )
        if not self._scope.grant.covers(key.grant):
            raise Forbidden("a key cannot grant more than it has: role, namespace, tags or actions")
        key = self._inherit_limits(key)
        self._require_within_caller_limits(key, "the new key")
        await require_format(self._store, "key", require_object(data))
        count = await self._store.count_keys(now)
        if count.valid >= MAX_KEYS:
            raise CapacityExceeded(
                f"there are {MAX_KEYS:,} active keys, which is the limit; revoke some",
                limit="keys",
            )
        if count.invalid > MAX_ENDED:
            await self._store.delete_invalid_keys(now, keep=MAX_ENDED)
        entry = self._scope.disclosing(key.hash, self._audit_entry("key.create", key))
        await self._store.add_key(key, audit=[entry])
        return KeyWithSecret(key=key, secret=secret)

    async def list(self) -> Sequence[ApiKey]:
        """List the keys in the caller's namespaces, by creation time."""
        grant = self._scope.grant
        return await self._store.list_keys(None if grant.all_namespaces else grant.namespace)

    async def get(self, ref: str) -> ApiKey:
        """Return an API key by id; raises ``NotFound`` if it is unknown or in another namespace."""
        key = await self._store.get_key(ref.lower()) if looks_like_uuid(ref) else None
        if key is None or not self._scope.grant.allows_namespace(key.grant.namespace):
            raise NotFound(f"there is no key {ref[:100]!r}")
        return key

    async def rotate(self, ref: str, data: object) -> KeyWithSecret:
        """Replace an API key's secret; the old secret stays valid for the ``overlap`` period.

        Raises ``NotFound`` for an unknown key, ``Forbidden`` for a key more privileged than the
        caller, ``InvalidInput`` for a bad overlap, and ``Conflict`` for an expired or revoked key.
        """
        requested = validate_input(RotateIn, data).get("overlap")
        overlap = DEFAULT_OVERLAP
        if requested is not None:
            overlap = require_duration(requested, "overlap", 0, MAX_OVERLAP)
        for _ in range(TRIES):
            old, now = await self._get_manageable_key(ref), self._now()
            # Rotation reveals the secret to the caller.
            self._require_within_caller_limits(old, f"the key {old.name!r}")
            if old.status(now) is not KeyStatus.ACTIVE:
                raise Conflict(
                    f"the key {old.name!r} is {old.status(now).value}; create a new one",
                    code="wrong_status",
                )
            secret, prefix = new_key_secret()
            key = replace(
                old,
                prefix=prefix,
                hash=secret_hash(secret),
                old_hash=old.hash if overlap else None,
                old_until=now + overlap if overlap else None,
            )
            entry = self._scope.disclosing(key.hash, self._audit_entry("key.rotate", key, old))
            if await self._store.replace_key(key, if_hash=old.hash, audit=[entry]):
                self._forget()
                return KeyWithSecret(key=key, secret=secret)
        raise _contention_error(ref)

    async def revoke(self, ref: str) -> None:
        """Revoke an API key; idempotent.

        Raises ``NotFound`` for an unknown key, ``Forbidden`` for a key more privileged than the
        caller, and ``Conflict`` (``last_admin``) for the last admin key.
        """
        for _ in range(TRIES):
            old, now = await self._get_manageable_key(ref), self._now()
            if old.revoked_at is not None:
                return
            needed = old.grant == UNLIMITED and old.status(now) is KeyStatus.ACTIVE
            if needed:
                await self._require_another_admin(old)
            key = replace(old, revoked_at=now, old_hash=None, old_until=None)
            entry = self._audit_entry("key.revoke", key, before=old)
            # Check again in the store: two admins may be revoking each other.
            if await self._store.replace_key(
                key, if_hash=old.hash, if_other_admin=needed, audit=[entry]
            ):
                self._forget()
                return
        raise _contention_error(ref)

    async def end_secrets(self, ref: str, hashes: Collection[str]) -> None:
        """Revoke a key, or only end its overlap if its current secret has none of these hashes."""
        old = await self._get_manageable_key(ref)
        if old.hash in hashes:
            await self.revoke(ref)
            return
        key = replace(old, old_hash=None, old_until=None)
        entry = self._audit_entry("key.update", key, before=old)
        # If it has been rotated or revoked meanwhile, the old secret has ended too.
        await self._store.replace_key(key, if_hash=old.hash, audit=[entry])
        self._forget()

    async def create_first_admin(
        self, configured: str | None, *, temporary_secret: str | None = None
    ) -> KeyWithSecret | None:
        """Create the first admin key, with the ``configured`` secret or a random one.

        A ``temporary_secret`` works too, for ``TEMPORARY_LIFETIME``, like the old secret after a
        rotation. A separate key that expires would not do: it could create no account, and the
        keys that it creates would expire with it.

        Returns ``None`` if the database has ever had a key.
        """
        now = self._now()
        if configured is None:
            secret, prefix = new_key_secret()
        else:
            # Never reveal any part of a user-chosen secret.
            secret, prefix = configured, secret_hash(configured)[:8]
        key = self._build_admin_key(FIRST_NAME, KeyOrigin.FIRST, secret, prefix, now)
        if temporary_secret is not None:
            key = replace(
                key, old_hash=secret_hash(temporary_secret), old_until=now + TEMPORARY_LIFETIME
            )
        entry = self._audit_entry("key.create", key)
        created = await self._store.add_key(key, audit=[entry])
        return KeyWithSecret(key=key, secret=secret) if created else None

    async def ensure_watcher_key(self, secret: str) -> None:
        """Create a key that can only report, unless one has this secret, even a revoked one."""
        hashed, now = secret_hash(secret), self._now()
        # In a database without keys, it would keep the first admin key from being created.
        if await self._store.find_key(hashed) or not (await self._store.count_keys(now)).valid:
            return
        key = replace(
            self._build_admin_key(WATCHER_NAME, KeyOrigin.API, secret, hashed[:8], now),
            grant=Grant(
                role=Role.OPERATOR, namespace=DEFAULT_NAMESPACE, actions=frozenset({Action.PING})
            ),
        )
        try:
            await self._store.add_key(key, audit=[self._audit_entry("key.create", key)])
        except StoreError:
            if await self._store.find_key(hashed) is None:  # Otherwise another node was faster.
                raise

    async def create_recovery_key(self, name: str) -> KeyWithSecret:
        """Create an admin key for an operator who has database access but no working key."""
        problems: list[FieldProblem] = []
        check_name(name, problems)
        if problems:
            raise InvalidInput(problems)
        now = self._now()
        secret, prefix = new_key_secret()
        key = self._build_admin_key(name, KeyOrigin.RECOVERY, secret, prefix, now)
        await self._store.add_key(key, audit=[self._audit_entry("key.recover", key)])
        return KeyWithSecret(key=key, secret=secret)

    async def _get_manageable_key(self, ref: str) -> ApiKey:
        key = await self.get(ref)
        if not self._scope.grant.covers(key.grant):
            raise Forbidden(
                f"the key {key.name!r} has more permissions than your key, so you cannot change it"
            )
        return key

    def _inherit_limits(self, key: ApiKey) -> ApiKey:
        """Give a new key its creator's expiry and rate limit, unless the request sets them."""
        creator = self._scope.key
        if creator is None:
            return key
        return replace(
            key,
            expires_at=creator.expires_at if key.expires_at is None else key.expires_at,
            rate_limit=creator.rate_limit if key.rate_limit is None else key.rate_limit,
        )

    def _require_within_caller_limits(self, key: ApiKey, what: str) -> None:
        """Raise ``Forbidden`` if a key expires later or has a higher rate than the caller's."""
        own = self._scope.key
        if own is not None and own.id == key.id:
            return
        if own is not None and key.outlives(own):
            raise Forbidden(
                f"{what} would be valid for longer than your key, which expires at "
                f"{format_optional(own.expires_at)}"
            )
        # A full admin without its own rate limit may grant any rate.
        if self._scope.grant == UNLIMITED and (own is None or own.rate_limit is None):
            return
        limit, requested = self._effective_rate_limit(own), self._effective_rate_limit(key)
        if limit is not None and (requested is None or not limit.covers(requested)):
            raise Forbidden(
                f"{what} would have a higher rate limit than your key, which allows "
                f"{limit.amount:,} writes in {limit.seconds:,} s"
            )

    def _effective_rate_limit(self, key: ApiKey | None) -> Rate | None:
        return self._rate if key is None or key.rate_limit is None else Rate.parse(key.rate_limit)

    async def _require_another_admin(self, but: ApiKey) -> None:
        for key in await self._store.list_keys(ALL_NAMESPACES):
            if key.is_permanent_admin and key.id != but.id:
                return
        raise Conflict(
            "this is the last admin key for all namespaces; create another one first",
            code="last_admin",
        )

    def _build_admin_key(
        self, name: str, origin: KeyOrigin, secret: str, prefix: str, now: Millis
    ) -> ApiKey:
        return ApiKey(
            id=self._new_id(),
            name=name,
            prefix=prefix,
            hash=secret_hash(secret),
            grant=UNLIMITED,
            created_at=now,
            created_by=self._scope.actor.name,
            origin=origin,
        )

    def _audit_entry(self, action: str, key: ApiKey, before: ApiKey | None = None) -> AuditEntry:
        subject, now = AuditSubject(type="key", id=key.id, name=key.name), self._now()
        old = None if before is None else _audit_fields(before, now)
        return self._new_audit_entry(
            action, subject, old, _audit_fields(key, now), namespace=key.grant.namespace
        )


def _audit_fields(key: ApiKey, now: Millis) -> dict[str, Json]:
    grant = key.grant
    return {
        "prefix": key.prefix,
        "role": grant.role.value,
        "namespace": grant.namespace,
        "tags": None if grant.tags is None else [*sorted(grant.tags)],
        "actions": None if grant.actions is None else [*sorted(grant.actions)],
        "rate_limit": key.rate_limit,
        "status": key.status(now).value,
        "expires_at": format_optional(key.expires_at),
        "old_secret_until": format_optional(key.old_until),
    }


def _contention_error(ref: str) -> Conflict:
    return Conflict(
        f"the key {ref[:100]!r} is being edited concurrently; try again", code="contended"
    )
