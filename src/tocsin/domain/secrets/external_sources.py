"""Locations of external secrets, and the rules for which of them a namespace may read."""

import re
from collections.abc import Iterable
from dataclasses import dataclass

from tocsin.domain.access.permissions import ALL_NAMESPACES, is_namespace

_LOCATION = re.compile(r"file:/.+|vault:[^#%?\\]+")
_SOURCE = re.compile(r"file:(?P<file>.+)|vault:(?=[^#]+?/data/[^#])(?P<vault>[^#]+)#(?P<field>.+)")


@dataclass(frozen=True, kw_only=True, slots=True)
class SecretSource:
    """A file, or a field of a Vault KV v2 secret."""

    kind: str
    path: str
    field: str = ""

    @classmethod
    def parse(cls, text: str) -> SecretSource:
        """Parse a secret's location. The ``ValueError`` omits the text, which may be a secret."""
        match, kind = _SOURCE.fullmatch(text), text.partition(":")[0]
        if not (match and text.isprintable() and _is_valid_secret_path(f"{kind}:{match[kind]}")):
            raise ValueError(
                "must be vault:MOUNT/data/PATH#FIELD or file:/PATH, without . or .. segments"
            )
        return cls(kind=kind, path=match[kind], field=match["field"] or "")

    def __str__(self) -> str:
        return f"{self.kind}:{self.path}" + (self.field and f"#{self.field}")


@dataclass(frozen=True, kw_only=True, slots=True)
class SourceRule:
    """Allows a namespace to read a path and everything below it."""

    namespace: str
    kind: str
    path: str


def parse_source_rules(text: str) -> tuple[SourceRule, ...]:
    """Parse rules that are separated by commas or lines; raises ``ValueError``."""
    rules = []
    for rule in filter(None, map(str.strip, re.split(r"[,\n]", text))):
        namespace, _, location = rule.removesuffix("/*").removesuffix("/").partition("=")
        valid = namespace == ALL_NAMESPACES or is_namespace(namespace)
        if not valid or not _is_valid_secret_path(location) or "*" in location:
            raise ValueError(
                f"{rule!r} is not a rule such as shop=vault:secret/data/shop or "
                "*=file:/run/secrets/{namespace}"
            )
        kind, _, path = location.partition(":")
        rules.append(SourceRule(namespace=namespace, kind=kind, path=path))
    return tuple(rules)


def allowed_paths(rules: Iterable[SourceRule], namespace: str, kind: str) -> list[str]:
    """Return the file or Vault paths from which a namespace may read secrets."""
    return [
        rule.path.replace("{namespace}", namespace)
        for rule in rules
        if rule.kind == kind and rule.namespace in {namespace, ALL_NAMESPACES}
    ]


def is_under_roots(path: str, roots: Iterable[str]) -> bool:
    """Whether a path is one of the roots or lies below one."""
    return any(f"{path}/".startswith(f"{root}/") for root in roots)


def _is_valid_secret_path(text: str) -> bool:
    segments = re.sub(r"^(file:/|vault:)", "", text).split("/")
    return bool(_LOCATION.fullmatch(text)) and {"", ".", ".."}.isdisjoint(map(str.strip, segments))
