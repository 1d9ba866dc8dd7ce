"""Generated names for monitors that programs create."""

import re
from collections.abc import Iterator
from hashlib import blake2b
from unicodedata import combining, normalize

from tocsin.services.common.ids import is_name, parse_id_or_name

_OTHERS = re.compile(r"[^a-z0-9._]+")
MAX_CANDIDATES = 100
"""Names that are tried one after the other."""


def derive_name(text: str, otherwise: str) -> str:
    """Convert text to a valid monitor name."""
    letters = "".join(
        character for character in normalize("NFKD", text) if not combining(character)
    )
    name = _OTHERS.sub("-", letters.lower())[:100].strip("-._")
    return name if is_name(name) else otherwise


def resolve_reported_name(text: str) -> str:
    """Return the id or name of the monitor for a name that a program reports to, valid or not."""
    if found := parse_id_or_name(text.lower()):
        return found
    # Names that differ only in what is dropped must not share a monitor.
    hashed = blake2b(text.encode("utf-8", "replace"), digest_size=4).hexdigest()
    return f"{derive_name(text, 'monitor')[:90]}-{hashed}"


def candidate_names(name: str) -> Iterator[str]:
    """Yield the name, then alternatives: ``backup``, ``backup-2`` and so on."""
    yield name
    for number in range(2, MAX_CANDIDATES):
        yield f"{name[:96]}-{number}"
