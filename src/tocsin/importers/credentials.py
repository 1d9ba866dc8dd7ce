"""Credential definitions for imported jobs that authenticate, for example to AWS or Google.

The other scheduler does not export keys, so each key becomes a reference to a secret.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from tocsin.domain.credentials.model import origin_of
from tocsin.domain.errors import InvalidInput
from tocsin.importers.errors import Untranslatable
from tocsin.importers.names import SecretNameAllocator, append_hash, make_name
from tocsin.importers.options import ImportOptions
from tocsin.importers.references import TEMPLATE_SYNTAX, format_placeholders, require_resolved
from tocsin.importers.stable_names import NameRequest, assign_names, make_key, strip_hash
from tocsin.services.credentials.validation import read_credential

_SECRET = re.compile(r"\{\{ *secret\.([\w-]+) *\}\}")
_IDENTIFYING_FIELDS = ("type", "origins", "audience", "scopes", "token_url", "client_id")


@dataclass(frozen=True, kw_only=True, slots=True)
class RequiredCredential:
    """Describes the credential that an imported job needs to authenticate as it did before."""

    name_hint: str
    account: str
    """The account to authenticate as. Credentials for the same account share their secrets."""
    fields: Mapping[str, Any]
    secret_fields: tuple[str, ...]


@dataclass(frozen=True, kw_only=True, slots=True)
class _Credential:
    plain_name: str
    account: str
    fields: Mapping[str, Any]
    secrets: Mapping[str, str]
    """The name of the secret for each secret field."""
    targets: list[dict[str, Any]] = field(default_factory=list)


class CredentialSet:
    """Collects the credentials that imported jobs need, merging identical ones."""

    def __init__(self, options: ImportOptions, secrets: SecretNameAllocator) -> None:
        self._options = options
        self._secrets = secrets
        self._credentials: dict[str, _Credential] = {}
        self.entries: list[tuple[dict[str, Any], list[str]]] = []
        """Each named credential's definition, with the comments to print above it."""

    def add(self, required: RequiredCredential, url: str, target: dict[str, Any]) -> None:
        """Add the credential for calls to ``url``; ``assign_names`` writes it into ``target``.

        Raises ``Untranslatable`` if the credential is invalid.
        """
        fields = {name: value for name, value in required.fields.items() if value}
        for name, value in fields.items():
            require_literal_text(str(value), name)
        fields["origins"] = [origin_of(url)]
        secrets = {
            name: self._secrets.allocate(f"{required.name_hint}-{name}", (required.account, name))
            for name in required.secret_fields
        }
        key = make_key(fields, secrets)
        if key not in self._credentials:
            try:
                read_credential(fields | _format_references(secrets))
            except InvalidInput as error:
                raise Untranslatable(f"its credential is not valid: {error}") from None
            self._credentials[key] = _Credential(
                plain_name=make_name(self._options.prefix, format_placeholders(required.name_hint)),
                account=format_placeholders(required.account),
                fields=fields,
                secrets=secrets,
            )
        self._credentials[key].targets.append(target)

    def assign_names(self) -> None:
        """Name the credentials by the rule for jobs, once all are collected."""
        existing = {
            credential["name"]: credential
            for credential in self._options.existing.get("credentials", ())
        }
        named = dict(zip(self._choose_names(existing), self._credentials.values(), strict=True))
        renamed = self._rename_secrets(named, existing)
        for name, credential in named.items():
            secrets = {
                key: renamed.get(secret, secret) for key, secret in credential.secrets.items()
            }
            comments = [f"for {credential.account}"]
            comments += (
                f"- store the {key} before applying: tocsin secrets set {secret}"
                for key, secret in secrets.items()
            )
            definition = {"name": name, **credential.fields, **_format_references(secrets)}
            self.entries.append((definition, comments))
            for target in credential.targets:
                target["credential"] = name

    def _choose_names(self, existing: Mapping[str, Mapping[str, Any]]) -> list[str]:
        options = self._options
        foreign = {
            str(job["target"].get("credential"))
            for job in options.existing.get("jobs", ())
            if options.is_foreign(job) and isinstance(job.get("target"), dict)
        }
        requests = []
        for credential in self._credentials.values():
            source = options.source if credential.plain_name in foreign else ""
            exact = make_key(credential.fields, credential.account, source)
            requests.append(
                NameRequest(
                    credential.plain_name, [exact, _key(credential.plain_name, credential.fields)]
                )
            )
        keys = {
            # Earlier versions numbered the credentials that shared a name.
            name: [
                _key(plain, credential) for plain in (strip_hash(name), re.sub(r"-\d+$", "", name))
            ]
            for name, credential in existing.items()
        }
        return assign_names(requests, keys | dict.fromkeys(foreign, ()))

    def _rename_secrets(
        self, named: Mapping[str, _Credential], existing: Mapping[str, Mapping[str, Any]]
    ) -> dict[str, str]:
        """Keep the secrets of recognized credentials, and avoid those of all others."""
        renamed = {
            secret: append_hash(secret, self._options.source)
            for secret in _SECRET.findall(str(existing))
        }
        for name, credential in named.items():
            for key, secret in credential.secrets.items():
                if kept := _SECRET.fullmatch(str(existing.get(name, {}).get(key))):
                    renamed[secret] = kept[1]
        return renamed


def _key(plain_name: str, fields: Mapping[str, Any]) -> str:
    return make_key(plain_name, [fields.get(name) or None for name in _IDENTIFYING_FIELDS])


def _format_references(secrets: Mapping[str, str]) -> dict[str, str]:
    return {name: f"{{{{ secret.{secret} }}}}" for name, secret in secrets.items()}


def require_literal_text(text: str, field: str) -> None:
    """Raise ``Untranslatable`` if a text contains an unresolved variable or template syntax."""
    require_resolved(text, field)
    if found := TEMPLATE_SYNTAX.search(text):
        raise Untranslatable(f"{field} would contain {found[0]} as literal text")
