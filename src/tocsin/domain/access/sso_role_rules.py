"""The rules that map the claims of OpenID tokens to roles."""

import glob
import json
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from string import ascii_lowercase, ascii_uppercase
from typing import Any, TypeAlias

from tocsin.domain.access.permissions import (
    ALL_NAMESPACES,
    Grant,
    Role,
    is_namespace,
)
from tocsin.domain.access.roles import LIMITABLE, Roles

Claims: TypeAlias = Mapping[str, Any]

_RULE = re.compile(r"(\w+)@([^:/]+)(?:/((?:\\:|[^:])+?))?(?<!\\):(.+)")
_CONDITION = re.compile(r"([^=\s]+?)(~?)=(.+)")
_AND = " && "
_SCOPES = ("scope", "scp")
_SINGLE_VALUED = ("iss", "sub", "email")
_GOOGLE = "https://accounts.google.com"
_ASCII_LOWER = str.maketrans(ascii_uppercase, ascii_lowercase)
"""``str.lower`` would also turn the Kelvin sign in somebody else's address into a k."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Condition:
    """A value that a claim must have; in a pattern, ``*`` stands for any text."""

    claim: str
    value: str
    is_pattern: bool

    def __str__(self) -> str:
        return f"{self.claim}{'~=' if self.is_pattern else '='}{self.value}"

    def accepts(self, text: str) -> bool:
        """Whether a value of the claim meets the condition."""
        value = self.value
        if self.claim == "email":
            text, value = text.translate(_ASCII_LOWER), value.translate(_ASCII_LOWER)
        if not self.is_pattern:
            return text == value
        return fnmatchcase(text, "*".join(map(glob.escape, value.split("*"))))

    def matches(self, claims: Claims) -> bool:
        """Whether the claim, or one of its items, meets the condition."""
        if self.claim == "email" and not has_verified_email(claims):
            return False
        return any(map(self.accepts, claim_values(claims, self.claim)))


@dataclass(frozen=True, kw_only=True, slots=True)
class RoleRule:
    """A rule that grants a role in a namespace to users who meet all of its conditions."""

    role: Role
    namespace: str
    conditions: tuple[Condition, ...]
    tag: str | None = None
    """Limits the role to the jobs and monitors that have it."""

    def __str__(self) -> str:
        limit = "" if self.tag is None else "/" + self.tag.replace(":", "\\:")
        return f"{self.role.value}@{self.namespace}{limit}:{self.condition}"

    @property
    def grant(self) -> Grant:
        """What the rule gives."""
        tags = None if self.tag is None else frozenset({self.tag})
        return Grant(role=self.role, namespace=self.namespace, tags=tags)

    @property
    def condition(self) -> str:
        """The conditions as written, which sessions store."""
        return _AND.join(map(str, self.conditions))

    def applies_to(self, issuer: str, *, main: str) -> bool:
        """Whether the rule is for this issuer: the one that it names, or else the main one."""
        named = [condition for condition in self.conditions if condition.claim == "iss"]
        return all(condition.accepts(issuer) for condition in named) if named else issuer == main

    def matches(self, claim_sets: Sequence[Claims]) -> bool:
        """Whether each condition is met by one of a user's sets of claims."""
        return all(any(map(condition.matches, claim_sets)) for condition in self.conditions)


def has_verified_email(claims: Claims) -> bool:
    """Whether the provider vouches for the address, since many let users enter any."""
    # Entra ID has only its optional claim `xms_edov`. It and Cognito may send a string.
    return claims.get("email_verified", claims.get("xms_edov")) in (True, "true", "1")


def claim_values(claims: Claims, path: str) -> list[str]:
    """Return the values of a claim as text. A dot in ``path`` descends, or is part of a name."""
    values = []
    for found in _find_claim(claims, path):
        if path in _SCOPES and isinstance(found, str):
            values += found.split()
            continue
        for item in found if isinstance(found, list) else [found]:
            if isinstance(item, str | int | float):
                values.append(item if isinstance(item, str) else json.dumps(item))
    return values


def _find_claim(claims: Claims, path: str) -> Iterator[object]:
    for name, value in claims.items():
        if name == path:
            yield value
        elif path.startswith(f"{name}.") and isinstance(value, dict):
            yield from _find_claim(value, path[len(name) + 1 :])


def parse_role_rules(text: str) -> tuple[RoleRule, ...]:
    """Parse rules that are separated by commas or lines; raises ``ValueError``."""
    rules = filter(None, map(str.strip, re.split(r"(?<!\\),|\n", text)))
    return tuple(_parse_rule(rule.replace("\\,", ",")) for rule in rules)


def _parse_rule(text: str) -> RoleRule:
    match = _RULE.fullmatch(text)
    parts = [_CONDITION.fullmatch(part.strip()) for part in match[4].split(_AND)] if match else []
    if match is None or None in parts:
        raise ValueError(
            f"{text!r} is not ROLE@NAMESPACE:CLAIM=VALUE, such as editor@shop:groups=shop-team"
        )
    role, namespace, tag = match[1], match[2], match[3] and match[3].replace("\\:", ":")
    if role not in list(Role):
        raise ValueError(f"the role {role!r} is not one of {', '.join(Role)}")
    if namespace != ALL_NAMESPACES and not is_namespace(namespace):
        raise ValueError(f"{namespace!r} is neither a namespace nor *")
    if tag and role not in LIMITABLE:
        raise ValueError(f"{text!r} limits an {role} to a tag; choose viewer or operator")
    conditions = (
        Condition(claim=part[1], value=part[3], is_pattern=bool(part[2])) for part in parts if part
    )
    return RoleRule(role=Role(role), namespace=namespace, conditions=tuple(conditions), tag=tag)


def why_never_matches(rule: RoleRule, issuers: Sequence[str]) -> str | None:
    """Return why no token is expected to match a rule, if so. The main issuer comes first."""
    covered = [issuer for issuer in issuers if rule.applies_to(issuer, main=issuers[0])]
    if not covered:
        return f"its iss is none of the configured issuers: {', '.join(issuers)}"
    for condition in rule.conditions:
        if condition.value[0] in "\"'" and condition.value[0] == condition.value[-1]:
            return f"the quotes in {condition} are compared as well; remove them"
        if "*" in condition.value and not condition.is_pattern:
            return (
                f"= compares * literally; for a pattern write {condition.claim}~={condition.value}"
            )
        if re.search(r"&& ?[^=\s]{1,200}=", condition.value):
            return "&& needs a space on each side"
        if condition.claim in _SCOPES and " " in condition.value:
            return "a scope has no spaces; join several with &&"
        if condition.claim == "groups" and covered == [_GOOGLE]:
            return "Google sends no groups; use hd or email"
        if condition.claim in _SINGLE_VALUED and not condition.is_pattern:
            same = (other for other in rule.conditions if other.claim == condition.claim)
            if not all(other.accepts(condition.value) for other in same):
                return f"a token has only one {condition.claim}; write a rule for each"
    return None


def admits_every_user(rule: RoleRule) -> bool:
    """Whether a rule tests nothing that tells the users of an issuer apart."""
    return all(condition.claim in {"iss", "aud"} for condition in rule.conditions)


def roles_for(rules: Iterable[RoleRule], conditions: Collection[str]) -> Roles:
    """Return the roles of the rules whose conditions a user has met."""
    return Roles(rule.grant for rule in rules if rule.condition in conditions)
