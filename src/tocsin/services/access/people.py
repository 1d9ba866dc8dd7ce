"""Inviting, changing and removing people. An admin acts only within their own rights."""

import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Literal

from tocsin.domain.access.holders import Departure
from tocsin.domain.access.keys import ApiKey, KeyStatus
from tocsin.domain.access.people import (
    OWN_ISSUER,
    Person,
    administers,
    keys_made_by,
    may_manage,
    normalize_email,
)
from tocsin.domain.access.permissions import ALL_NAMESPACES, Role
from tocsin.domain.access.roles import Roles, is_demotion
from tocsin.domain.access.sso_users import Identity
from tocsin.domain.errors import CapacityExceeded, Conflict, Forbidden, InvalidInput
from tocsin.domain.instant import DAY, Millis
from tocsin.services.access.account_changes import (
    INVITATION_LIFETIME,
    AccountChanges,
    contention_error,
)
from tocsin.services.access.authentication import SignInService
from tocsin.services.access.directory import Directory, DirectoryEntry, departure_of
from tocsin.services.access.keys import KeyService
from tocsin.services.access.left_credentials import find_warned_namespaces
from tocsin.services.access.people_lookup import find_entries, find_other_sign_in, find_person
from tocsin.services.access.people_schemas import InvitationIn, LimitsIn, RoleIn
from tocsin.services.access.role_limits import read_memberships
from tocsin.services.common.validation import validate_input

MAX_ACCOUNTS = 2_000
"""The list of people is not paginated."""

RESET_LIFETIME: Millis = DAY

# Only ASCII, because the address names its owner in the audit log, where no other may look alike.
_EMAIL = re.compile(r"[a-z0-9._%+'=&~-]{1,64}@[a-z0-9][a-z0-9.-]{0,252}")


@dataclass(frozen=True, kw_only=True, slots=True)
class PersonView:
    """A person as one admin sees them."""

    person: Person
    """Without a link that no longer works."""
    roles: Roles
    """Only those in the admin's namespaces."""
    manageable: bool


@dataclass(frozen=True, kw_only=True, slots=True)
class PersonDetails:
    """A person, with the active keys that they made and what their removal would be."""

    view: PersonView
    other: PersonView | None
    """Their other way to sign in: an account or single sign-on with the same address."""
    keys: Sequence[ApiKey]
    departure: Departure


@dataclass(frozen=True, kw_only=True, slots=True)
class Removal:
    """The result of removing a person."""

    departure: Departure
    removed: Sequence[Person]
    is_deleted: bool
    sessions: int
    revoked: Sequence[ApiKey]
    kept: Sequence[ApiKey]


class PeopleService(AccountChanges):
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
        super().__init__(directory=directory, now=now, new_id=new_id)
        self._sign_in = sign_in
        self._keys = keys

    async def list(self) -> Sequence[PersonView]:
        """List the people in the caller's namespaces, by name."""
        return await self._views(await self._list_visible())

    async def get(self, ref: str) -> PersonDetails:
        """Return a person, and preview their removal."""
        visible = await self._list_visible()
        entries = find_person(visible, ref)
        view, *other = await self._views([entries[0], *find_other_sign_in(visible, entries[0])])
        departure = self._plan_removal(entries)
        return PersonDetails(
            view=view,
            other=other[0] if other else None,
            keys=await self._list_keys(departure),
            departure=departure,
        )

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
                past_roles=frozenset(),
            ),
            roles=self._read_roles(fields),
            link=link,
            created_at=self._now(),
            invited_by=self._scope.actor.name,
        )
        self._require_may_grant(account.roles)
        await self._require_format(account.roles)
        await self._require_room_for(email)
        audit = self._audit("person.invite", account, Roles(), account.roles)
        if not await self._store.add_account(account, audit=audit):
            raise Conflict(
                f"{email} already has an account; add it to your namespace with `tocsin people "
                "add`, or reset it for a new link",
                code="person_exists",
            )
        return await self._view(account), token

    async def set_role(
        self, ref: str, data: object, *, dry_run: bool = False
    ) -> tuple[PersonView, Departure | None]:
        """Change an account's memberships; return it, and the demotion if it loses a right."""
        fields = validate_input(RoleIn, data)
        old = await self._find_account(ref, "their roles follow the rules in TOCSIN_OIDC_ROLES")
        own = self._own(old.roles)
        changes = _read_changes(fields, own)
        self._require_manageable(old, own)
        self._require_may_grant({name: role or Role.VIEWER for name, role in changes.items()})
        given = {name: role for name, role in changes.items() if role}
        limits: dict[str, LimitsIn] = {**dict.fromkeys(given, fields), **fields.get("limits", {})}
        if unknown := sorted(limits.keys() - given.keys()):
            message = "is for a namespace in which this request gives no role; add it to roles"
            raise InvalidInput.of(f"limits.{unknown[0]}", message, "conflict")
        new = read_memberships(given, limits, own)
        await self._require_format(new)
        account = old.with_roles(new, changes)
        if not account.roles:
            raise InvalidInput.of("roles", "would end every membership; remove the person instead")
        # An admin of all the person's teams could also reset the account, and so needs no proof.
        if account.roles.keys() - old.roles.keys() and not may_manage(self._rights, old.roles):
            raise Forbidden(
                f"{old.name} is also in another team, so a further membership needs a link from "
                "`tocsin people add`"
            )
        await self._require_another_admin(old, {old.id: account.roles})
        if not dry_run:
            audit = self._audit("person.update", old, own, self._own(account.roles))
            await self._save(account, audit)
        departure = departure_of([self._directory.entry_of(old)], account.roles)
        return await self._view(account), departure if is_demotion(own, account.roles) else None

    async def reset(self, ref: str) -> tuple[PersonView, str]:
        """Replace an account's link; return the account and the token."""
        old = await self._find_account(ref, "they get no password")
        self._require_manageable(old, old.roles)
        self._sign_in.require_passwords()
        self._require_may_grant(old.roles)
        link, token = self._new_link(RESET_LIFETIME if old.password_hash else INVITATION_LIFETIME)
        account = replace(old, link=link)
        await self._save(account, self._audit("person.reset", old, old.roles, old.roles))
        return await self._view(account), token

    async def reset_second_factor(self, ref: str) -> None:
        """Remove somebody else's second factor, if they have one, which ends their sessions."""
        old = await self._find_account(ref, "their second factor is the provider's")
        self._require_manageable(old, old.roles)
        self._require_may_grant(old.roles)
        if self._scope.user and self._scope.user.person_id == old.id:
            raise Forbidden(
                "changing your own second factor needs your password and a code; without them, "
                "ask another admin or run `tocsin people recover`"
            )
        if old.second_factor is not None:
            audit = self._audit("person.reset_second_factor", old, old.roles, old.roles)
            await self._save(replace(old, second_factor=None), audit)

    async def remove(self, ref: str, *, revoke_keys: bool) -> Removal:
        """End a person's memberships in the caller's namespaces, and delete them if none is left.

        An address names both an account and the same person's single sign-on. Keys that the caller
        cannot revoke are kept.
        """
        entries = find_person(await self._list_visible(), ref)
        remaining = {entry.person.id: self._foreign(entry.roles) for entry in entries}
        for entry in entries:
            self._require_manageable(entry.person, self._own(entry.roles))
            await self._require_another_admin(entry.person, remaining)
        sessions = sum([await self._end_memberships(entry) for entry in entries])
        self._sign_in.clear_cache()
        departure = self._plan_removal(entries)
        revoked, kept = [], {key.id: key for key in await self._list_keys(departure)}
        for key in [*kept.values()] if revoke_keys else ():
            keys = self._keys.with_scope(self._scope_in(key.grant.namespace))
            with suppress(Forbidden, Conflict):
                await keys.revoke(key.id)
                revoked.append(await keys.get(kept.pop(key.id).id))
        return Removal(
            departure=departure,
            removed=[entry.person for entry in entries],
            is_deleted=all(map(self._is_only_ours, entries)),
            sessions=sessions,
            revoked=revoked,
            kept=[*kept.values()],
        )

    def _plan_removal(self, entries: Sequence[DirectoryEntry]) -> Departure:
        remaining = (grant for entry in entries for grant in self._foreign(entry.roles).grants)
        return departure_of(entries, Roles(remaining))

    async def _end_memberships(self, entry: DirectoryEntry) -> int:
        """Remove somebody from the caller's namespaces; return how many sessions ended."""
        person, ended = entry.person, self._own(entry.roles)
        audit = self._audit("person.remove", person, ended, Roles())
        if self._is_only_ours(entry):
            hashes = [session.hash for session in entry.sessions]
            if not await self._store.delete_person(person, hashes, audit=audit):
                raise contention_error(person)
            return len(hashes)
        if person.is_account:
            offered = (name for link in person.membership_links for name in self._own(link.roles))
            if namespaces := {*ended, *offered}:
                await self._save(person.with_roles(Roles(), namespaces), audit)
            return 0

        def restrict(identity: Identity) -> Identity:
            own = self._own(self._directory.roles_of(identity))
            return self._directory.without_roles_in(identity, own)

        rest = replace(person, identity=restrict(person.identity).having_had(ended))
        return await self._directory.demote_user(rest, entry.sessions, restrict, audit)

    async def _views(self, entries: Sequence[DirectoryEntry]) -> Sequence[PersonView]:
        people = [entry.person for entry in entries]
        linked = await self._directory.find_valid_links(people, self._now())
        return [
            PersonView(
                person=person if person.id in linked else replace(person, link=None),
                roles=self._own(entry.roles),
                manageable=may_manage(self._rights, entry.roles),
            )
            for person, entry in zip(people, entries, strict=True)
        ]

    async def _list_visible(self) -> Sequence[DirectoryEntry]:
        """List the caller's members, and those who have left credentials in their namespaces."""
        warned = await find_warned_namespaces(self._store, self._now())
        return [
            entry
            for entry in await self._directory.list(self._now())
            if any(
                administers(self._rights, name)
                for name in (ALL_NAMESPACES, *entry.roles, *warned.get(entry.person.name, ()))
            )
        ]

    async def _find_account(self, ref: str, otherwise: str) -> Person:
        for entry in find_entries(await self._list_visible(), ref):
            if entry.person.is_account:
                return entry.person
        raise Conflict(f"{ref!r} uses single sign-on, so {otherwise}", code="single_sign_on")

    async def _list_keys(self, departure: Departure) -> Sequence[ApiKey]:
        return [
            key
            for key in keys_made_by(departure.identities, await self._store.list_keys())
            if key.status(self._now()) is KeyStatus.ACTIVE
            and administers(self._rights, key.grant.namespace)
        ]

    def _require_manageable(self, person: Person, roles: Roles) -> None:
        if not may_manage(self._rights, roles):
            raise Forbidden(
                f"{person.name} has rights that you lack; ask an admin who has them all"
            )

    async def _require_room_for(self, email: str) -> None:
        entries = await self._directory.list(self._now())
        for entry in entries:
            if entry.roles and not entry.person.is_account and entry.person.trusted_email == email:
                message = f"{email} uses single sign-on, so they get no password"
                raise Conflict(message, code="single_sign_on")
        if sum(entry.person.is_account for entry in entries) >= MAX_ACCOUNTS:
            message = f"there are {MAX_ACCOUNTS:,} accounts, which is the limit; remove some"
            raise CapacityExceeded(message, limit="accounts")

    async def _require_another_admin(self, old: Person, changed: Mapping[str, Roles]) -> None:
        """Keep the last admin of a namespace from giving up their own role.

        ``changed`` has the new roles of everybody whom the request changes, by id.
        """
        if self._scope.user is None or self._scope.user.person_id != old.id:
            return
        now = self._now()
        remaining = [
            changed.get(entry.person.id, entry.roles)
            for entry in await self._directory.list(now)
            if entry.person.status(now) == "active"
        ]
        covered = {
            name for roles in remaining for name, role in roles.items() if role is Role.ADMIN
        }
        for name, role in old.roles.items():
            if role is Role.ADMIN and covered.isdisjoint({name, ALL_NAMESPACES}):
                where = "all namespaces" if name == ALL_NAMESPACES else name
                message = f"you are the last admin of {where}; make somebody else an admin first"
                raise Conflict(message, code="last_admin")

    async def _view(self, account: Person) -> PersonView:
        [view] = await self._views([self._directory.entry_of(account)])
        return view

    def _own(self, roles: Roles) -> Roles:
        """Return the memberships in the caller's namespaces."""
        return roles.only([name for name in roles if administers(self._rights, name)])

    def _foreign(self, roles: Roles) -> Roles:
        """Return the memberships that the caller cannot change."""
        return roles.only([name for name in roles if not administers(self._rights, name)])

    def _is_only_ours(self, entry: DirectoryEntry) -> bool:
        """Whether a removal deletes a person. One without a role may concern any team."""
        return all(administers(self._rights, name) for name in entry.roles or [ALL_NAMESPACES])


def link_url(base: str, token: str, kind: Literal["link", "join"] = "link") -> str:
    """Return a link's URL. Browsers do not send the fragment, so no proxy logs the token."""
    return f"{base}/sign-in#{kind}={token}"


def _read_changes(fields: RoleIn, own: Roles) -> Mapping[str, Role | None]:
    if "roles" in fields:
        if "role" in fields or "namespaces" in fields:
            raise InvalidInput.of("roles", "cannot be combined with role or namespaces", "conflict")
        return {name: Role(role) if role else None for name, role in fields["roles"].items()}
    if "role" not in fields:
        if "namespaces" in fields or not fields:
            message = "is required, unless you give roles or only limits"
            raise InvalidInput.of("role", message, "required")
        # Limits alone change the memberships that have some, or else all.
        limited = [name for name in own if own.find_limited(name)] or own
        wanted = fields["limits"] if fields.keys() == {"limits"} else limited
        return {name: role for name, role in own.items() if name in wanted}
    return dict.fromkeys(own) | dict.fromkeys(fields.get("namespaces", own), Role(fields["role"]))
