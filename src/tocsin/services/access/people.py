"""Inviting, changing and removing people. An admin acts only within their own rights."""

import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

import msgspec

from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.access.keys import ApiKey, KeyStatus, secret_hash
from tocsin.domain.access.people import (
    OWN_ISSUER,
    Link,
    Person,
    administers,
    grant_in,
    keys_made_by,
    may_manage,
    normalize_email,
)
from tocsin.domain.access.permissions import ALL_NAMESPACES, Grant, Role
from tocsin.domain.access.sso_users import Identity, User
from tocsin.domain.errors import CapacityExceeded, Conflict, Forbidden, InvalidInput, NotFound
from tocsin.domain.instant import DAY, Millis
from tocsin.services.access.authentication import SignInService
from tocsin.services.access.directory import Directory, DirectoryEntry, DirectoryStore
from tocsin.services.access.keys import KeyService
from tocsin.services.access.people_schemas import InvitationIn, RoleIn
from tocsin.services.access.random_secrets import new_token
from tocsin.services.common.scope import AuditedService, CallerScope
from tocsin.services.common.upgrade_guard import require_format
from tocsin.services.common.validation import validate_input

MAX_ACCOUNTS = 2_000
"""The list of people is not paginated."""

INVITATION_LIFETIME: Millis = 7 * DAY
RESET_LIFETIME: Millis = DAY

# Only ASCII, because the address names its owner in the audit log, where no other may look alike.
_EMAIL = re.compile(r"[a-z0-9._%+'=&~-]{1,64}@[a-z0-9][a-z0-9.-]{0,252}")


@dataclass(frozen=True, kw_only=True, slots=True)
class PersonView:
    """A person as one admin sees them."""

    person: Person
    """Without a link that no longer works."""
    roles: Mapping[str, Role]
    """Only those in the admin's namespaces."""
    manageable: bool


@dataclass(frozen=True, kw_only=True, slots=True)
class Removal:
    """The result of removing a person."""

    sessions: int
    revoked: Sequence[ApiKey]
    kept: Sequence[ApiKey]


class PeopleService(AuditedService[DirectoryStore]):
    """Manages people. Those outside the caller's namespaces raise ``NotFound``."""

    def __init__(
        self,
        *,
        directory: Directory,
        sign_in: SignInService,
        keys: KeyService,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
    ) -> None:
        super().__init__(store=directory.store, now=now, new_id=new_id)
        self._directory = directory
        self._sign_in = sign_in
        self._keys = keys

    async def list(self) -> Sequence[PersonView]:
        """List the people in the caller's namespaces, by name."""
        return await self._views(await self._list_visible())

    async def get(self, ref: str) -> tuple[PersonView, Sequence[ApiKey]]:
        """Return a person, and the active keys that they made."""
        entry = _only(await self._find(ref), ref)
        [view] = await self._views([entry])
        return view, await self._list_keys(entry)

    async def invite(self, data: object) -> tuple[PersonView, str]:
        """Create an account without a password; return it and the token of its link."""
        fields = validate_input(InvitationIn, data)
        email = normalize_email(fields["email"])
        if not _EMAIL.fullmatch(email):
            message = "must be an address in ASCII, such as ops@example.com"
            raise InvalidInput.of("email", message, "pattern")
        self._sign_in.require_passwords()
        link, token = self._new_link(INVITATION_LIFETIME)
        account = Person(
            identity=Identity(
                issuer=OWN_ISSUER,
                subject=self._new_id(),
                name=email,
                email=email,
                conditions=frozenset(),
            ),
            role=Role(fields["role"]),
            namespaces=_normalize(fields.get("namespaces", [self._scope.namespace])),
            link=link,
            created_at=self._now(),
            invited_by=self._scope.actor.name,
        )
        self._require_may_grant(account)
        await require_format(self._store, "person", fields)
        await self._require_room_for(email)
        audit = self._audit("person.invite", account, {}, account.user.roles)
        if not await self._store.add_account(account, audit=audit):
            message = f"{email} already has an account; change its role, or reset it for a new link"
            raise Conflict(message, code="person_exists")
        [view] = await self._views([self._directory.entry_of(account)])
        return view, token

    async def set_role(self, ref: str, data: object) -> tuple[PersonView, Sequence[ApiKey]]:
        """Change an account's role or namespaces; return it, and its keys that now exceed it."""
        fields = validate_input(RoleIn, data)
        old = await self._find_account(ref, "their roles follow the rules in TOCSIN_OIDC_ROLES")
        account = replace(
            old,
            role=Role(fields["role"]),
            namespaces=_normalize(fields.get("namespaces", old.namespaces)),
            # An issuer's rights are checked when the link is used. Without one, they cannot be.
            link=old.link if old.link and old.link.issuer_id else None,
        )
        exceeding = [
            key
            for key in await self._list_keys(self._directory.entry_of(account))
            if not account.user.grant_for(key.grant.namespace).covers(key.grant)
        ]
        return await self._replace("person.update", old, account), exceeding

    async def reset(self, ref: str) -> tuple[PersonView, str]:
        """Replace an account's link; return the account and the token."""
        old = await self._find_account(ref, "they get no password")
        self._sign_in.require_passwords()
        link, token = self._new_link(RESET_LIFETIME if old.password_hash else INVITATION_LIFETIME)
        return await self._replace("person.reset", old, replace(old, link=link)), token

    async def remove(self, ref: str, *, revoke_keys: bool) -> Removal:
        """Delete a person and end their sessions. Keys that the caller cannot revoke are kept."""
        entry = _only(await self._find(ref), ref)
        self._require_manageable(entry)
        audit = self._audit("person.remove", entry.person, entry.roles, {})
        hashes = [session.hash for session in entry.sessions]
        if not await self._store.delete_person(entry.person, hashes, audit=audit):
            raise _contention_error(entry.person)
        self._sign_in.clear_cache()
        revoked, kept = [], {key.id: key for key in await self._list_keys(entry)}
        for key in [*kept.values()] if revoke_keys else ():
            keys = self._keys.with_scope(self._scope_in(key.grant.namespace))
            with suppress(Forbidden, Conflict):
                await keys.revoke(key.id)
                revoked.append(await keys.get(kept.pop(key.id).id))
        return Removal(sessions=len(hashes), revoked=revoked, kept=[*kept.values()])

    @property
    def _rights(self) -> Grant | User:
        return self._scope.user or self._scope.grant

    def _scope_in(self, namespace: str) -> CallerScope:
        return msgspec.structs.replace(self._scope, grant=grant_in(self._rights, namespace))

    async def _views(self, entries: Sequence[DirectoryEntry]) -> Sequence[PersonView]:
        people = [entry.person for entry in entries]
        linked = await self._directory.find_valid_links(people, self._now())
        return [
            PersonView(
                person=person if person.id in linked else replace(person, link=None),
                roles={
                    name: role
                    for name, role in entry.roles.items()
                    if administers(self._rights, name)
                },
                manageable=may_manage(self._rights, entry.roles),
            )
            for person, entry in zip(people, entries, strict=True)
        ]

    async def _list_visible(self) -> Sequence[DirectoryEntry]:
        return [
            entry
            for entry in await self._directory.list(self._now())
            if any(administers(self._rights, name) for name in entry.roles or [ALL_NAMESPACES])
        ]

    async def _find(self, ref: str) -> Sequence[DirectoryEntry]:
        visible = await self._list_visible()
        # The id comes first, because people choose their names.
        found = [entry for entry in visible if entry.person.id == ref] or [
            entry for entry in visible if entry.is_known_as(ref)
        ]
        if not found:
            raise NotFound(f"there is no person {ref!r}")
        return found

    async def _find_account(self, ref: str, otherwise: str) -> Person:
        for entry in await self._find(ref):
            if entry.person.is_account:
                self._require_manageable(entry)
                return entry.person
        raise Conflict(f"{ref!r} uses single sign-on, so {otherwise}", code="single_sign_on")

    async def _list_keys(self, entry: DirectoryEntry) -> Sequence[ApiKey]:
        return [
            key
            for key in keys_made_by(entry.identities, await self._store.list_keys())
            if key.status(self._now()) is KeyStatus.ACTIVE
            and administers(self._rights, key.grant.namespace)
        ]

    def _require_manageable(self, entry: DirectoryEntry) -> None:
        if not may_manage(self._rights, entry.roles):
            raise Forbidden(
                f"{entry.person.name} has rights that you lack; ask an admin who has them all"
            )

    def _require_may_grant(self, account: Person) -> None:
        if not may_manage(self._rights, account.user.roles):
            raise Forbidden(
                "you cannot grant more than you have: this needs an admin of each namespace, "
                "with all actions of the role and no limit to tags"
            )
        key = self._scope.key
        if key is not None and (key.expires_at is not None or key.rate_limit not in {None, "off"}):
            raise Forbidden(
                "an account would escape your key's expiry or rate limit; sign in as an admin, or "
                "use a key without either"
            )

    async def _require_room_for(self, email: str) -> None:
        entries = await self._directory.list(self._now())
        for entry in entries:
            identity = entry.person.identity
            if entry.roles and identity.email_verified and normalize_email(identity.email) == email:
                message = f"{email} uses single sign-on, so they get no password"
                raise Conflict(message, code="single_sign_on")
        if sum(entry.person.is_account for entry in entries) >= MAX_ACCOUNTS:
            message = f"there are {MAX_ACCOUNTS:,} accounts, which is the limit; remove some"
            raise CapacityExceeded(message, limit="accounts")

    def _new_link(self, lifetime: Millis) -> tuple[Link, str]:
        token, key, user = new_token(), self._scope.key, self._scope.user
        issuer_id = key.id if key else user.person_id if user else None
        link = Link(hash=secret_hash(token), expires_at=self._now() + lifetime, issuer_id=issuer_id)
        return link, token

    async def _replace(self, action: str, old: Person, account: Person) -> PersonView:
        self._require_may_grant(account)
        audit = self._audit(action, account, old.user.roles, account.user.roles)
        if not await self._store.replace_account(account, audit=audit):
            raise _contention_error(account)
        [view] = await self._views([self._directory.entry_of(account)])
        return view

    def _audit(
        self, action: str, person: Person, before: Mapping[str, Role], after: Mapping[str, Role]
    ) -> Sequence[AuditEntry]:
        """Build an entry for each namespace in which the person had or gets a role."""
        return [
            self._scope_in(name).audit_entry(
                action,
                AuditSubject(type="person", id=person.id, name=person.name),
                at=self._now(),
                entry_id=self._new_id(),
                before={"role": before[name].value} if name in before else None,
                after={"role": after[name].value} if name in after else None,
                namespace=name,
            )
            for name in sorted({*before, *after} or {ALL_NAMESPACES})
        ]


def link_url(base: str, token: str) -> str:
    """Return a link's URL. Browsers do not send the fragment, so no proxy logs the token."""
    return f"{base}/sign-in#link={token}"


def _normalize(namespaces: Sequence[str]) -> tuple[str, ...]:
    return (ALL_NAMESPACES,) if ALL_NAMESPACES in namespaces else tuple(sorted(set(namespaces)))


def _only(found: Sequence[DirectoryEntry], ref: str) -> DirectoryEntry:
    if len(found) > 1:
        choices = ", ".join(
            f"{person.id} ({'account' if person.is_account else person.name})"
            for person in (entry.person for entry in found)
        )
        raise Conflict(
            f"several people are known as {ref!r}; name one by id: {choices}", code="ambiguous"
        )
    return found[0]


def _contention_error(person: Person) -> Conflict:
    return Conflict(f"{person.name} is being edited concurrently; try again", code="contended")
