"""References to secrets in a target."""

from collections.abc import Iterator
from typing import Protocol

from tocsin.domain.calls.placeholders import SECRET, find_templates
from tocsin.domain.json_text import json_text

SIGNING = ".signing"
"""The reserved secret name of a namespace's signing key."""

SIGNING_PREFIX = "whsec_"
"""The Standard Webhooks prefix of a base64 signing key."""

SIGNING_FIELD = "target.signing.secret"

BODY_FIELDS = frozenset({"target.body", "target.body_text"})
"""The fields in which a secret may appear only if it has ``in_body``."""


class UsesSecrets(Protocol):
    """A target, a credential or the settings of a channel."""

    def secret_refs(self) -> Iterator[tuple[str, str]]:
        """Yield the field and the secret's name for each reference to a secret."""


def find_secret_refs(field: str, value: object) -> list[tuple[str, str]]:
    """Return ``(field, name)`` for each ``{{ secret.NAME }}`` in the strings of a JSON value."""
    if SECRET not in (json_text(value) if isinstance(value, (list, dict)) else str(value)):
        return []
    return [(field, name) for template in find_templates(value) for name in template.secrets]


class SecretUnavailable(Exception):
    """This node could not read an external secret. The call can be retried."""


class SecretNotReadYet(SecretUnavailable):
    """This node is still waiting for the first value of an external secret."""
