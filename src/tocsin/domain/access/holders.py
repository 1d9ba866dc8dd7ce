"""Who may have a copy of a credential, and whether their roles still justify that.

Each new value is recorded with the caller who was shown it. That is a user, or the hash of the key
or enrolment token that made the request, whose holders then hold the new value too. So if somebody
creates a key, and with it a token that enrols a runner, they hold all three. A value without a
record, such as the first key, has an unknown holder, and so has everything that was made with it.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import assert_never

from tocsin.domain.access.credentials import Credential, CredentialKind
from tocsin.domain.access.keys import ApiKey
from tocsin.domain.access.people import administers, person_id
from tocsin.domain.access.permissions import ALL_NAMESPACES, ROLE_ACTIONS, Action, Grant, Role
from tocsin.domain.access.roles import Roles
from tocsin.domain.access.sso_users import Identity, User
from tocsin.domain.instant import format_instant

_USER = "user:"

NOBODY = _USER
"""The holder of a value that was discarded unseen."""

KINDS_TO_CONSIDER = {
    "ping URLs": Action.PING,
    "the signing key": Action.ADMIN,
    "secrets": Action.DEFINE,
    "channels that they added": Action.DEFINE,
    "accounts that they invited": Action.ADMIN,
}
"""What somebody who had an action may also know or control, although nothing records that."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Departure:
    """A removal or a demotion."""

    name: str
    identities: Collection[Identity]
    roles: Roles
    """The roles that remain."""
    past_roles: Collection[tuple[str, Role]]
    """Every role that the person may have had until now, with its namespace."""

    @property
    def holders(self) -> set[str]:
        """How the records name the person."""
        return {
            as_holder(name)
            for identity in self.identities
            for name in (person_id(identity), identity.subject)
        }

    def find_past_actions(self, admin: Grant | User) -> set[Action]:
        """Return what the person was ever allowed to do in the namespaces of an admin."""
        return {
            action
            for namespace, role in self.past_roles
            if namespace == ALL_NAMESPACES or administers(admin, namespace)
            for action in ROLE_ACTIONS[role]
        }


def as_holder(subject: str) -> str:
    """Return how a record names a user."""
    return _USER + subject


def is_known(holder: str) -> bool:
    """Whether a holder is a user, and not the hash of a value without a record."""
    return holder.startswith(_USER)


def trace_holders(hashed: str, shown_to: Mapping[str, Collection[str]]) -> set[str]:
    """Follow the records of a value back to users, and to values that have no record."""
    unvisited, seen = {hashed}, set[str]()
    while unvisited:
        seen.add(holder := unvisited.pop())
        unvisited.update(set(shown_to.get(holder, ())) - seen)
    return {holder for holder in seen if holder not in shown_to}


def find_rights(credential: Credential, key: ApiKey | None) -> Grant:
    """Return the rights without which nobody should hold a credential."""
    if key is not None:
        return key.grant
    action = Action.TRIGGER if credential.kind is CredentialKind.TRIGGER_URL else Action.ADMIN
    return Grant(role=Role.ADMIN, namespace=credential.namespace, actions=frozenset({action}))


def describe_revocation(credential: Credential, key: ApiKey | None) -> str:
    """Say what stops working if a credential is revoked."""
    match credential.kind:
        case CredentialKind.KEY:
            if key is not None and key.hash not in credential.hashes:
                return "only its previous value ends, so programs that lack the new one fail"
            if key is None or key.last_used_at is None:
                return "nothing fails, because no program has used it"
            return (
                f"programs that use it fail; last used on {format_instant(key.last_used_at)[:10]}"
            )
        case CredentialKind.RUNNER:
            return "it runs no command until you rotate its key, and install the new one"
        case CredentialKind.ENROLMENT_TOKEN:
            return "no further host can enrol with it"
        case CredentialKind.TRIGGER_URL:
            return "its senders are refused until you give them a new URL"
        case CredentialKind.LINK | CredentialKind.PERSON | CredentialKind.SESSION:
            return "a link ends with the role or key that made it; send a new one"
        case _:
            assert_never(credential.kind)
