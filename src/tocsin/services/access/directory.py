"""The list of everybody who can sign in, with their roles and open sessions."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol, TypeAlias

from msgspec.structs import replace

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.access.holders import Departure
from tocsin.domain.access.keys import KeyStatus, Session
from tocsin.domain.access.people import (
    OWN_ISSUER,
    Link,
    MembershipLink,
    Person,
    may_manage,
    person_id,
)
from tocsin.domain.access.permissions import ALL_NAMESPACES, Grant, Role
from tocsin.domain.access.roles import Roles
from tocsin.domain.access.sso_users import Identity, User
from tocsin.domain.instant import Millis
from tocsin.services.access.left_credentials import NoticeStore
from tocsin.store.port import AccessStore, NodeReader
from tocsin.store.port.people import PeopleStore
from tocsin.store.port.sign_in_attempts import SignInAttemptStore

SsoUserLookup: TypeAlias = Callable[[Identity], User | None]
"""Applies the role rules to a user of single sign-on; ``None`` if they grant no role."""


class DirectoryStore(
    PeopleStore, SignInAttemptStore, AccessStore, NodeReader, NoticeStore, Protocol
):
    """The store methods that sign people in and manage them."""


@dataclass(frozen=True, kw_only=True, slots=True)
class DirectoryEntry:
    """A person, with their current roles and sessions."""

    person: Person
    roles: Roles
    sessions: list[Session] = field(default_factory=list)

    @property
    def identities(self) -> set[Identity]:
        """The person as of the last sign-in, and as of each that is still valid."""
        earlier = (Identity.decode(session.identity or "") for session in self.sessions)
        return {self.person.identity, *earlier}

    def is_known_as(self, ref: str) -> bool:
        """Whether this is the person's id, subject, name or address, verified or not."""
        return ref == self.person.id or any(
            ref == identity.subject
            or ref.casefold() in {identity.name.casefold(), identity.email.casefold()}
            for identity in self.identities
        )


def departure_of(entries: Sequence[DirectoryEntry], remaining: Roles) -> Departure:
    """Describe a removal or a demotion of somebody who has one entry for each way to sign in."""
    past_roles: set[tuple[str, Role]] = set()
    for entry in entries:
        known = entry.person.identity.having_had(entry.roles).past_roles
        past_roles.update({(ALL_NAMESPACES, Role.ADMIN)} if known is None else known)
    return Departure(
        name=entries[0].person.name,
        identities={identity for entry in entries for identity in entry.identities},
        roles=remaining,
        past_roles=past_roles,
    )


@dataclass(frozen=True, slots=True)
class Directory:
    """Reads people, whatever the caller may see."""

    store: DirectoryStore
    sso_user: SsoUserLookup | None = None

    def user_of(self, person: Person) -> User | None:
        """Return a person's current rights, if they have any."""
        if person.is_account:
            return person.user
        return self.sso_user(person.identity) if self.sso_user else None

    def roles_of(self, identity: Identity) -> Roles:
        """Return the roles that an identity from single sign-on gives now."""
        user = self.sso_user(identity) if self.sso_user else None
        return user.roles if user else Roles()

    def without_roles_in(self, identity: Identity, namespaces: Iterable[str]) -> Identity:
        """Return an identity from single sign-on that gives no role in these namespaces."""
        # One condition can give roles in several namespaces, so dropping conditions is not enough.
        rest = replace(identity, removed_from=identity.removed_from.union(namespaces))
        # Those that give nothing else are dropped too, because 0.6.0 ignores `removed_from`.
        useful = frozenset(
            condition
            for condition in rest.conditions
            if self.roles_of(replace(rest, conditions=frozenset({condition})))
        )
        return replace(rest, conditions=useful)

    async def demote_user(
        self,
        person: Person,
        sessions: Sequence[Session],
        restrict: Callable[[Identity], Identity],
        audit: Sequence[AuditEntry],
    ) -> int:
        """Store a user of single sign-on, and restrict their sessions; return how many ended."""
        changed: dict[str, Identity | None] = {}
        for session in sessions:
            identity = restrict(Identity.decode(session.identity or ""))
            changed[session.hash] = identity if self.roles_of(identity) else None
        await self.store.demote_user(person, self.user_of(person), changed, audit=audit)
        return sum(identity is None for identity in changed.values())

    def entry_of(self, person: Person) -> DirectoryEntry:
        """Describe a person, without sessions."""
        user = self.user_of(person)
        return DirectoryEntry(person=person, roles=user.roles if user else Roles())

    async def find_valid_links(self, people: Sequence[Person], now: Millis) -> set[str]:
        """Return the ids of those whose password link works."""
        links = {person.id: (person.link, person.roles) for person in people if person.link}
        return await self.find_valid(links, now)

    async def is_valid(self, link: MembershipLink, now: Millis) -> bool:
        """Whether a membership link works."""
        return bool(await self.find_valid({link.hash: (link, link.roles)}, now))

    async def find_valid(self, links: Mapping[str, tuple[Link, Roles]], now: Millis) -> set[str]:
        """Given links with the roles to which they lead, return the keys of those that work.

        The issuer has seen the link, so it works only while they could issue it again.
        """
        pending = [
            (key, link.issuer_id, roles)
            for key, (link, roles) in links.items()
            if link.expires_at > now
        ]
        rights = await self._load_rights({issuer for _, issuer, _ in pending if issuer}, now)
        return {
            key
            for key, issuer, roles in pending
            if issuer is None or (issuer in rights and may_manage(rights[issuer], roles))
        }

    async def _load_rights(self, ids: set[str], now: Millis) -> dict[str, Grant | User]:
        """Return the rights of those of these keys and people that still have any."""
        rights: dict[str, Grant | User] = {}
        for key_id in ids:
            if (key := await self.store.get_key(key_id)) and key.status(now) is KeyStatus.ACTIVE:
                rights[key_id] = key.grant
        if others := ids - rights.keys():
            for entry in await self.list(now):
                if entry.person.id in others and (user := self.user_of(entry.person)):
                    rights[entry.person.id] = user
        return rights

    async def list(self, now: Millis) -> list[DirectoryEntry]:
        """List everybody by name."""
        entries = {person.id: self.entry_of(person) for person in await self.store.list_people()}
        for session in reversed(await self.store.list_user_sessions(now)):
            identity = Identity.decode(session.identity or "")
            owner = person_id(identity)
            # A sign-in before format 6 has left only a session.
            if owner not in entries and identity.issuer != OWN_ISSUER:
                entries[owner] = self.entry_of(Person.from_sign_in(identity, session.created_at))
            if owner in entries:
                entries[owner].sessions.append(session)
        return sorted(
            entries.values(), key=lambda entry: (entry.person.name.casefold(), entry.person.id)
        )
