"""The registry of resource kinds, from which plans, export, search, ownership and audit derive."""

from enum import StrEnum
from typing import Final


class DocumentKind(StrEnum):
    """The kinds of named configuration. A kind may refer only to those above it, and to secrets.

    To add one, list it here and give ``Services`` a ``DocumentService`` named after its plural.
    """

    CALENDAR = "calendar"
    CHANNEL = "channel"
    RULE = "rule"
    SILENCE = "silence"
    BOARD = "board"
    DIGEST = "digest"
    OWNER = "owner"
    CREDENTIAL = "credential"
    POOL = "pool"
    ENROLMENT_TOKEN = "enrolment_token"  # noqa: S105  # its name
    LIMIT = "limit"
    SOURCE = "source"


_RECORDS = (
    DocumentKind.OWNER,
    DocumentKind.ENROLMENT_TOKEN,
    DocumentKind.LIMIT,
    DocumentKind.SOURCE,
)
"""The documents that Tocsin keeps for itself, or for the whole installation."""

CONFIGURATION_KINDS: Final = tuple(kind for kind in DocumentKind if kind not in _RECORDS)
"""The documents that users define."""

SECRET: Final = "secret"  # noqa: S105  # a kind
MONITOR: Final = "monitor"
JOB: Final = "job"

KINDS: Final[tuple[str, ...]] = (SECRET, *map(str, CONFIGURATION_KINDS), MONITOR, JOB)
"""All that a file can define, in the order of creation."""


def plural(kind: str) -> str:
    """Return the name of a kind's section in a file, and of its collection in the API."""
    return f"{kind}s"


SECTIONS: Final = tuple(map(plural, KINDS))
