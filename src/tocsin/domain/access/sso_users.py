"""Users: the callers that an OpenID provider or a password has authenticated."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Self

import msgspec

from tocsin.domain.access.audit import Actor
from tocsin.domain.access.permissions import DEFAULT_NAMESPACE, Action, Grant, Role
from tocsin.domain.access.roles import Roles


class Identity(msgspec.Struct, frozen=True, kw_only=True):
    """A user as a session stores them: without roles, which are recomputed on each request."""

    issuer: str
    subject: str
    name: str
    conditions: frozenset[str]
    """The conditions of the role rules that the user met when signing in."""
    email: str = ""
    """Lets an admin find the user. It grants nothing, and may belong to somebody else."""
    email_verified: bool = False
    removed_from: frozenset[str] = frozenset()
    """The namespaces from which an admin has removed the user since this sign-in."""
    past_roles: frozenset[tuple[str, Role]] | None = None
    """The roles that the person has had, with their namespaces. They grant nothing.

    ``None`` means unknown, because a version before 0.7.0 has written the person.
    """

    def having_had(self, roles: Mapping[str, Role]) -> Self:
        """Return the identity with further past roles."""
        if self.past_roles is None:
            return self
        return msgspec.structs.replace(self, past_roles=self.past_roles.union(roles.items()))

    def encode(self) -> str:
        """Return the stored form."""
        return msgspec.json.encode(self).decode()

    @classmethod
    def decode(cls, text: str) -> Self:
        """Read the stored form."""
        return msgspec.json.decode(text, type=cls)


@dataclass(frozen=True, kw_only=True, slots=True)
class User:
    """A person or program that has authenticated without an API key."""

    subject: str
    name: str
    roles: Roles
    """Never empty."""
    person_id: str | None = None
    """``None`` for the sender of a JWT."""
    must_enrol: bool = False
    """Whether the account can do nothing until it has a second factor."""

    @property
    def is_account(self) -> bool:
        """Whether the user signed in with a password."""
        return self.subject == self.person_id

    @property
    def actor(self) -> Actor:
        """The identity under which the audit log records this user's actions."""
        return Actor(type="user", id=self.subject, name=self.name)

    def grant_for(self, namespace: str | None, action: Action = Action.READ) -> Grant:
        """Return the grant for an action in a namespace, or else in the user's first one."""
        return self.roles.grant_for(namespace or DEFAULT_NAMESPACE, action)
