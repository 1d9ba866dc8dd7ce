"""The kinds of credential that give access to Tocsin, and what a restore does with each.

A test compares the kinds with the hashes that the database stores, so none can be left out.
"""

from enum import StrEnum
from typing import NamedTuple


class CredentialKind(StrEnum):
    """A kind of stored credential. A restore brings back those that were removed since."""

    PERSON = "person"
    KEY = "key"
    RUNNER = "runner"
    ENROLMENT_TOKEN = "enrolment_token"  # noqa: S105  # its name
    TRIGGER_URL = "trigger_url"
    SESSION = "session"
    LINK = "link"
    """An invitation, or a link that resets a password or starts a membership."""


ENDED_BY_RESTORE = frozenset({CredentialKind.SESSION, CredentialKind.LINK})
"""All other kinds stay valid, and are listed for review."""


class Credential(NamedTuple):
    """A valid credential, without its secret."""

    kind: CredentialKind
    namespace: str
    """Where it applies. A person can have several, separated by commas."""
    name: str
    id: str
    """What its service knows it by."""
    hashes: tuple[str, ...]
    """Those of its values that work. A key has two during a rotation's overlap."""
