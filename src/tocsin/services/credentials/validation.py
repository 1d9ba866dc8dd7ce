"""Validation of a credential beyond its field types."""

import re
from collections.abc import Iterator, Mapping
from typing import Any
from urllib.parse import urlsplit

from tocsin.domain.calls.placeholders import Template
from tocsin.domain.credentials.model import SECRET_FIELDS, TEMPLATE_FIELDS
from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.services.common.validation import validate_input
from tocsin.services.credentials.schemas import CredentialIn
from tocsin.services.jobs.targets.base import HostCheck
from tocsin.services.jobs.targets.http import url_problems

READ_ONLY = frozenset({"version", "created_at", "updated_at", "expires_at", "error"})
_COMMON = ("type", "origins", "client_certificate", "client_key", "ca_certificate")
_REQUIRED = {
    "oauth2": ("token_url", "client_id", "client_secret"),
    "google_id_token": ("service_account_key",),
    "google_access_token": ("service_account_key",),
    "aws": ("access_key_id", "secret_access_key"),
    "tls": (),
}
"""By type. ``node_identity`` replaces these fields."""
_OPTIONAL = {
    "oauth2": ("client_auth", "scopes", "audience", "parameters"),
    "google_id_token": ("node_identity", "audience"),
    "google_access_token": ("node_identity", "scopes"),
    "aws": (
        *("node_identity", "session_token", "region", "service"),
        *("role_arn", "external_id", "sts_url"),
    ),
    "tls": (),
}
_NEEDS = {
    "client_certificate": "client_key",
    "client_key": "client_certificate",
    "session_token": "access_key_id",
    "external_id": "role_arn",
    "sts_url": "role_arn",
}
_OWN_PARAMETERS = {"grant_type", "client_id", "client_secret", "scope", "audience"}
_ROLE = re.compile(r"arn:aws[a-z-]*:iam::\d{12}:role/\S+")
_PLACEHOLDER = re.compile(r"\{\{[^{}]*\}\}")

_Problems = Iterator[tuple[str, str, str]]
"""Field, message and code."""


def fields_by_type() -> Iterator[tuple[str, tuple[str, ...], tuple[str, ...]]]:
    """Yield each type with its required and its optional fields, without those of all types."""
    for name, required in _REQUIRED.items():
        yield name, required, _OPTIONAL[name]


def read_credential(data: object, check_host: HostCheck | None = None) -> dict[str, Any]:
    """Validate a credential's definition and return its non-empty fields."""
    validated = validate_input(CredentialIn, data, READ_ONLY)
    fields = {name: value for name, value in validated.items() if value and name != "name"}
    found = [*_check_presence(fields), *_check_values(fields), *_check_urls(fields, check_host)]
    if found:
        raise InvalidInput(
            [FieldProblem(field=name, message=message, code=code) for name, message, code in found]
        )
    return fields


def _check_presence(fields: Mapping[str, Any]) -> _Problems:
    kind = fields["type"]
    for name in fields:
        if name not in (*_COMMON, *_REQUIRED[kind], *_OPTIONAL[kind]):
            yield name, f"does not apply to the type {kind}; remove it", "conflict"
        elif name in _NEEDS and _NEEDS[name] not in fields:
            yield _NEEDS[name], f"is required with {name}", "required"
    cloud = "node_identity" in _OPTIONAL[kind]
    keyless = cloud and "node_identity" in fields
    for name in _REQUIRED[kind]:
        if keyless and name in fields:
            yield name, "cannot be combined with node_identity; remove one", "conflict"
        elif not keyless and name not in fields:
            yield name, f"is required{' without node_identity' if cloud else ''}", "required"
    if kind == "tls" and not fields.keys() & {"client_certificate", "ca_certificate"}:
        yield "client_certificate", "is required without ca_certificate", "required"


def _check_values(fields: Mapping[str, Any]) -> _Problems:
    for name, value in fields.items():
        if name in TEMPLATE_FIELDS and _is_reference(value):
            continue
        if name in SECRET_FIELDS or "PRIVATE KEY-----" in str(value):
            remedy = "store it with `tocsin secrets set NAME` and write {{ secret.NAME }}"
            yield name, f"would be readable by every viewer; {remedy}", "plain_secret"
        elif "{{" in str(value):
            allowed = " other than a single {{ secret.NAME }}" if name in TEMPLATE_FIELDS else ""
            yield name, f"cannot have placeholders{allowed}", "placeholder"
    for name in sorted(_OWN_PARAMETERS.intersection(fields.get("parameters", ()))):
        yield f"parameters.{name}", "is set from the credential's fields; remove it", "reserved"
    if "role_arn" in fields and not _ROLE.fullmatch(fields["role_arn"]):
        yield "role_arn", "must be an ARN such as arn:aws:iam::123456789012:role/NAME", "pattern"


def _is_reference(text: str) -> bool:
    try:
        return bool(_PLACEHOLDER.fullmatch(text) and Template.parse(text).secrets)
    except ValueError:
        return False


def _check_urls(fields: Mapping[str, Any], check_host: HostCheck | None) -> _Problems:
    for name in fields.keys() & {"token_url", "sts_url"}:
        for problem in url_problems(fields[name], check_host):
            yield name, problem.message, problem.code
    needs_tls = fields.keys() & {"client_certificate", "ca_certificate"}
    for index, origin in enumerate(fields["origins"]):
        name = f"origins.{index}"
        if url_problems(origin, None) or "?" in origin or urlsplit(origin).path not in {"", "/"}:
            example = "https://api.example.com, without path or wildcard"
            yield name, f"must be an origin such as {example}", "invalid_url"
        elif needs_tls and urlsplit(origin).scheme != "https":
            yield name, "must be https:// in a credential with certificates", "conflict"
