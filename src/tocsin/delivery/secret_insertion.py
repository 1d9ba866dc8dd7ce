"""Inserting secrets into requests."""

import base64
from collections.abc import Iterable, Mapping, Sequence
from typing import assert_never

from msgspec.structs import astuple

from tocsin.domain.calls.placeholder_values import CannotRender, require_inserted_size
from tocsin.domain.calls.placeholders import SECRET, Template
from tocsin.domain.secrets.references import SIGNING_FIELD
from tocsin.domain.secrets.value_masking import Mask
from tocsin.domain.targets.http import BasicAuth, BearerAuth, HttpTarget, TargetAuth
from tocsin.services.secrets.cache import Vault

_HEADER = "target.headers."
_BODY = "target.body"


class MissingSecret(CannotRender):
    """A secret that a call uses does not exist, or cannot be decrypted."""


def resolve_secret_values(vault: Vault, namespace: str, names: Iterable[str]) -> dict[str, str]:
    """Map secret placeholders to values; raises ``CannotRender`` if they cannot be used."""
    found = {}
    for name in names:
        secret = vault.get(namespace, name)
        if secret is None:
            raise MissingSecret(
                f"the secret {name} does not exist, or cannot be decrypted; "
                f"set it with `tocsin secrets set {name}`"
            )
        found[SECRET + name] = secret.value
    require_inserted_size(sum(map(len, found.values())))
    return found


class Credentials:
    """The secrets and authentication that a target uses."""

    def __init__(self, target: HttpTarget) -> None:
        uses = [(field, name) for field, name in target.secret_refs() if field != SIGNING_FIELD]
        self.names = tuple(dict.fromkeys(name for _, name in uses))
        self._auth = target.auth
        self.constant = target.auth is None or all(
            Template.parse(text).uses_only_secrets for text in astuple(target.auth)
        )
        """Whether ``authorization`` is the same for all executions."""
        self.headers = frozenset(
            field.removeprefix(_HEADER).lower() for field, _ in uses if field.startswith(_HEADER)
        )
        """The lower-case names of the headers that contain a secret."""
        self.in_body = any(field.startswith(_BODY) for field, _ in uses)

    @classmethod
    def from_target(cls, target: HttpTarget) -> Credentials | None:
        """Return a target's credentials, or ``None`` if it has none."""
        credentials = cls(target)
        return credentials if credentials.names or credentials._auth is not None else None

    def authorization(self, values: Mapping[str, str]) -> Sequence[tuple[str, str]]:
        """Return the ``Authorization`` header, if any."""
        if self._auth is None:
            return []
        return [("Authorization", _render_authorization_header(self._auth, values))]

    def mask(self, values: Mapping[str, str], headers: Iterable[tuple[str, str]]) -> Mask:
        """Return a ``Mask`` that redacts a call's secret values and authorization tokens."""
        names = {
            value: name.removeprefix(SECRET)
            for name, value in values.items()
            if name.startswith(SECRET)
        }
        return Mask((*names, *(value.partition(" ")[2] for _, value in headers)), names)


def _render_authorization_header(auth: TargetAuth, values: Mapping[str, str]) -> str:
    match auth:
        case BasicAuth():
            name = Template.parse(auth.username).render(values)
            password = Template.parse(auth.password).render(values)
            return "Basic " + base64.b64encode(f"{name}:{password}".encode()).decode()
        case BearerAuth():
            return "Bearer " + Template.parse(auth.token).render(values)
    assert_never(auth)
