"""Users of an OpenID provider, and the rules that map their claims to roles."""

import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from tocsin.domain.access import ALL_NAMESPACES, DEFAULT_NAMESPACE, Grant, Role, is_namespace
from tocsin.domain.audit import Actor

_RULE = re.compile(r"(\w+)@([^:]+):([^=\s]+)=(.+)")
_rank = list(Role).index


@dataclass(frozen=True, kw_only=True, slots=True)
class RoleRule:
    """A rule that grants a role in a namespace to users with a given OpenID claim value."""

    role: Role
    namespace: str
    claim: str
    value: str

    @property
    def condition(self) -> str:
        """The rule's condition as the text ``claim=value``, which sessions store."""
        return f"{self.claim}={self.value}"

    def matches(self, claims: Mapping[str, Any]) -> bool:
        """Whether the claim equals the value, or is a list that contains it."""
        # Many providers let users enter any address. Cognito sends the flag as a string.
        if self.claim == "email" and claims.get("email_verified") not in (True, "true"):
            return False
        found: Any = claims
        for name in [self.claim] if self.claim in claims else self.claim.split("."):
            found = found.get(name) if isinstance(found, dict) else None
        if self.claim in {"scope", "scp"} and isinstance(found, str):
            found = found.split()
        return self.value in (found if isinstance(found, list) else [found])


def parse_role_rules(text: str) -> tuple[RoleRule, ...]:
    """Parse rules that are separated by commas or lines; raises ``ValueError``."""
    rules = []
    for rule in filter(None, map(str.strip, re.split(r"(?<!\\),|\n", text))):
        match = _RULE.fullmatch(rule.replace("\\,", ","))
        if match is None:
            raise ValueError(
                f"{rule!r} is not ROLE@NAMESPACE:CLAIM=VALUE, such as editor@shop:groups=shop-team"
            )
        role, namespace, claim, value = match.groups()
        if role not in list(Role):
            raise ValueError(f"the role {role!r} is not one of {', '.join(Role)}")
        if namespace != ALL_NAMESPACES and not is_namespace(namespace):
            raise ValueError(f"{namespace!r} is neither a namespace nor *")
        rules.append(RoleRule(role=Role(role), namespace=namespace, claim=claim, value=value))
    return tuple(rules)


def roles_for(rules: Iterable[RoleRule], conditions: Collection[str]) -> dict[str, Role]:
    """Return a user's highest role per namespace, omitting any that their global role covers."""
    matching = (rule for rule in rules if rule.condition in conditions)
    roles = {rule.namespace: rule.role for rule in sorted(matching, key=lambda r: _rank(r.role))}
    floor = _rank(roles[ALL_NAMESPACES]) if ALL_NAMESPACES in roles else -1
    return {
        namespace: role
        for namespace, role in sorted(roles.items())
        if namespace == ALL_NAMESPACES or _rank(role) > floor
    }


@dataclass(frozen=True, kw_only=True, slots=True)
class User:
    """A person or program that the OpenID provider has authenticated."""

    subject: str
    name: str
    roles: Mapping[str, Role]
    """The user's role in each namespace; never empty."""

    @property
    def actor(self) -> Actor:
        """The identity under which the audit log records this user's actions."""
        return Actor(type="user", id=self.subject, name=self.name)

    def grant_for(self, namespace: str | None) -> Grant:
        """Return the grant that covers a namespace, or else the user's first grant."""
        candidates = (namespace or DEFAULT_NAMESPACE, ALL_NAMESPACES, *self.roles)
        chosen = next(name for name in candidates if name in self.roles)
        return Grant(role=self.roles[chosen], namespace=chosen)
