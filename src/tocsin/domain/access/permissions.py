"""Authorization: roles, actions, and the grant that a key carries.

``Grant.covers`` compares two grants, so that no key can grant more than it has.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum

ALL_NAMESPACES = "*"
"""The wildcard namespace of a grant; not a valid namespace name."""

DEFAULT_NAMESPACE = "default"

_NAMESPACE = re.compile(r"[a-z0-9][a-z0-9._-]{0,62}", re.ASCII)


class Role(StrEnum):
    """Roles in ascending order; each includes the permissions of the previous one."""

    VIEWER = "viewer"
    OPERATOR = "operator"
    EDITOR = "editor"
    ADMIN = "admin"


class Action(StrEnum):
    """A permission that a route requires and that a key can be limited to."""

    READ = "read"
    TRIGGER = "trigger"
    PAUSE = "pause"
    RESUME = "resume"
    RETRY = "retry"
    CANCEL = "cancel"
    PING = "ping"
    ACKNOWLEDGE = "acknowledge"
    DEFINE = "define"
    COMMAND = "command"
    ADMIN = "admin"


_VIEWER = frozenset({Action.READ})
_OPERATOR = _VIEWER | {
    Action.TRIGGER,
    Action.PAUSE,
    Action.RESUME,
    Action.RETRY,
    Action.CANCEL,
    Action.PING,
    Action.ACKNOWLEDGE,
}
_EDITOR = _OPERATOR | {Action.DEFINE}
_OLD_ADMIN = _EDITOR | {Action.ADMIN}

ROLE_ACTIONS: dict[Role, frozenset[Action]] = {
    Role.VIEWER: _VIEWER,
    Role.OPERATOR: _OPERATOR,
    Role.EDITOR: _EDITOR,
    Role.ADMIN: _OLD_ADMIN | {Action.COMMAND},
}
"""The actions of each role."""

GRANTABLE_ACTIONS = ROLE_ACTIONS | {Role.EDITOR: _EDITOR | {Action.COMMAND}}
"""The actions that a key of each role can list. An editor has ``command`` only if it is listed."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Grant:
    """The permissions, namespace and tags of a key, or of one of a person's roles."""

    role: Role
    namespace: str = DEFAULT_NAMESPACE
    """A namespace name, or ``ALL_NAMESPACES``."""
    tags: frozenset[str] | None = None
    """Limits access to jobs with one of these tags; ``None`` allows the whole namespace."""
    actions: frozenset[Action] | None = None
    """A subset of ``GRANTABLE_ACTIONS``; ``None`` means the role's actions."""

    @property
    def allowed_actions(self) -> frozenset[Action]:
        """The permitted actions: the explicit ``actions`` list if set, otherwise the role's."""
        # An admin key that lists all actions of version 0.1.0 was meant to have no limit.
        if self.actions is None or (self.role is Role.ADMIN and self.actions >= _OLD_ADMIN):
            return ROLE_ACTIONS[self.role]
        return GRANTABLE_ACTIONS[self.role] & self.actions

    @property
    def all_namespaces(self) -> bool:
        """Whether the grant covers all namespaces."""
        return self.namespace == ALL_NAMESPACES

    @property
    def is_limited(self) -> bool:
        """Whether the grant names tags or actions."""
        return self.tags is not None or self.actions is not None

    def allows(self, action: Action) -> bool:
        """Whether the action is permitted."""
        return action in self.allowed_actions

    def allows_namespace(self, namespace: str) -> bool:
        """Whether the grant covers a namespace."""
        return self.namespace in {ALL_NAMESPACES, namespace}

    def allows_tags(self, tags: Iterable[str]) -> bool:
        """Whether the grant gives access to a job or monitor with these tags."""
        return self.tags is None or not self.tags.isdisjoint(tags)

    def covers(self, other: Grant) -> bool:
        """Whether this grant includes all permissions of another."""
        return (
            other.allowed_actions <= self.allowed_actions
            and self.allows_namespace(other.namespace)
            and (self.tags is None or (other.tags is not None and other.tags <= self.tags))
        )


UNLIMITED = Grant(role=Role.ADMIN, namespace=ALL_NAMESPACES)
"""Full access, which the first API key has, as does every request if authentication is off."""


def rank(role: Role) -> int:
    """Return a number by which roles sort, the lowest first."""
    return list(Role).index(role)


def is_namespace(text: str) -> bool:
    """Whether a string is a valid namespace name."""
    return _NAMESPACE.fullmatch(text) is not None


def namespace_suffix(namespace: str | None) -> str:
    """Return what follows a name in a text about all namespaces, such as `` [shop]``."""
    return "" if namespace in {None, DEFAULT_NAMESPACE} else f" [{namespace}]"
