"""People: accounts with a password, and those who have signed in through single sign-on.

The two kinds never share roles or sessions, even if their addresses are equal.
"""

import uuid
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Literal, Self

from tocsin.domain.access.keys import ApiKey, secret_hash
from tocsin.domain.access.permissions import Action, Grant, Role
from tocsin.domain.access.roles import Roles
from tocsin.domain.access.second_factor import SecondFactor
from tocsin.domain.access.sso_users import Identity, User
from tocsin.domain.instant import Millis

OWN_ISSUER = ""
"""The issuer in the identity of an account, whose subject is the person's id."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Link:
    """A link to an account, which works once."""

    hash: str
    expires_at: Millis
    issuer_id: str | None
    """The key or person whose rights it rests on; ``None`` for the command line or a JWT."""


@dataclass(frozen=True, kw_only=True, slots=True)
class MembershipLink(Link):
    """An offer of roles, which only the account's owner can accept, while signed in.

    Addresses are not verified, so an admin cannot know who owns an account of another team. The
    link proves that it is the person to whom they sent it.
    """

    roles: Roles


@dataclass(frozen=True, kw_only=True, slots=True)
class Person:
    """Somebody who can sign in. Only an account has roles, a password or links."""

    identity: Identity
    created_at: Millis
    invited_by: str | None = None
    signed_in_at: Millis | None = None
    roles: Roles = field(default_factory=Roles)
    """The memberships: the role in each namespace."""
    password_hash: str | None = field(default=None, repr=False)
    link: Link | None = None
    """An invitation or a reset: whoever has its token can set the password."""
    membership_links: tuple[MembershipLink, ...] = ()
    second_factor: SecondFactor | None = None
    version: int = 1

    @classmethod
    def from_sign_in(cls, identity: Identity, at: Millis) -> Self:
        """Describe somebody of whom only a sign-in is known."""
        return cls(identity=identity, created_at=at, signed_in_at=at)

    @property
    def id(self) -> str:
        """The person's id, which does not depend on a name or an address."""
        return person_id(self.identity)

    @property
    def name(self) -> str:
        """An account's address, or the name from the provider."""
        return self.identity.name

    @property
    def trusted_email(self) -> str | None:
        """An account's address, or one that the provider has verified."""
        email = self.identity.email
        # In lower case, the Kelvin sign in somebody else's address would become a k.
        is_trusted = self.is_account or (self.identity.email_verified and email.isascii())
        return normalize_email(email) if is_trusted else None

    @property
    def is_account(self) -> bool:
        """Whether the person signs in with a password."""
        return self.identity.issuer == OWN_ISSUER

    @property
    def user(self) -> User:
        """The caller of an account's requests."""
        return User(subject=self.id, name=self.name, roles=self.roles, person_id=self.id)

    @property
    def session_stamp(self) -> str:
        """What an account's sessions store, so that they end with its password or second factor."""
        factor_id = self.second_factor.id if self.second_factor else ""
        return secret_hash((self.password_hash or "") + factor_id)

    @property
    def has_mixed_roles(self) -> bool:
        """Whether the roles differ between namespaces."""
        return len(set(self.roles.values())) > 1

    def without_offers_in(self, namespaces: Collection[str]) -> Self:
        """Return the account without the membership links for any of these namespaces."""
        kept = (link for link in self.membership_links if link.roles.keys().isdisjoint(namespaces))
        return replace(self, membership_links=tuple(kept))

    def with_roles(self, new: Roles, ended: Collection[str] = ()) -> Self:
        """Return the account with new or changed memberships, and without those in ``ended``."""
        return replace(
            # An earlier offer must not undo a removal or a demotion.
            self.without_offers_in({*new, *ended}),
            identity=self.identity.having_had(self.roles),
            roles=self.roles.changed(ended, new),
            # An issuer's rights are checked when the link is used. Without one, they cannot be.
            link=self.link if self.link and self.link.issuer_id else None,
        )

    def status(self, now: Millis) -> Literal["active", "invited", "expired"]:
        """Return whether the person can sign in, or else the state of their invitation."""
        if not self.is_account or self.password_hash is not None:
            return "active"
        return "invited" if self.link and self.link.expires_at > now else "expired"


def person_id(identity: Identity) -> str:
    """Return the id of the person who has an identity."""
    if identity.issuer == OWN_ISSUER:
        return identity.subject
    return str(uuid.uuid5(uuid.NAMESPACE_URL, f"{identity.issuer}#{identity.subject}"))


def normalize_email(text: str) -> str:
    """Return an address as accounts store it. Phones add capitals and spaces."""
    return text.strip().lower()


def grant_in(rights: Grant | User, namespace: str) -> Grant:
    """Return the grant that decides what a key or user may do in a namespace."""
    return rights.grant_for(namespace) if isinstance(rights, User) else rights


def administers(rights: Grant | User, namespace: str) -> bool:
    """Whether a key or user is an admin of a namespace."""
    grant = grant_in(rights, namespace)
    return grant.allows(Action.ADMIN) and grant.allows_namespace(namespace)


def may_manage(rights: Grant | User, roles: Mapping[str, Role]) -> bool:
    """Whether a key or user is an admin whose rights include all these roles."""
    return all(
        administers(rights, namespace)
        and grant_in(rights, namespace).covers(Grant(role=role, namespace=namespace))
        for namespace, role in roles.items()
    )


def keys_made_by(identities: Iterable[Identity], keys: Sequence[ApiKey]) -> list[ApiKey]:
    """Return the keys that somebody created, and those created with these keys in turn."""
    creators, names = set(), set()
    for identity in identities:
        creators.add(identity.subject)
        if identity.issuer != OWN_ISSUER:
            names.add(identity.name.casefold())
    by_creator: dict[str | None, list[ApiKey]] = {}
    for key in keys:
        by_creator.setdefault(key.creator_id, []).append(key)
    # Keys from before 0.5.0 have only the creator's name.
    made = [key for key in by_creator.get(None, ()) if key.created_by.casefold() in names]
    creators.update(key.id for key in made)
    while creators:
        further = by_creator.pop(creators.pop(), [])
        made += further
        creators.update(key.id for key in further)
    return sorted(made, key=lambda key: (key.created_at, key.id))
