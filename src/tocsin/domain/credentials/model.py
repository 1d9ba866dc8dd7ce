"""Named credentials, which authenticate a job's requests to specific hosts."""

from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import Any, Literal, Self, TypeAlias
from urllib.parse import urlsplit

import idna
from msgspec import convert, field
from msgspec.structs import replace

from tocsin.domain.access.permissions import ALL_NAMESPACES, is_namespace
from tocsin.domain.calls.aws import parse_host
from tocsin.domain.calls.placeholders import Template
from tocsin.domain.extras import require_extra
from tocsin.domain.secrets.references import find_secret_refs
from tocsin.domain.value import Value

CredentialType: TypeAlias = Literal[
    "oauth2", "google_id_token", "google_access_token", "aws", "tls"
]

CAPABILITY = "credential"
"""The node capability for credentials, so that older nodes never call the URL without one."""

SECRET_FIELDS = (
    "client_secret",
    "service_account_key",
    "secret_access_key",
    "session_token",
    "client_key",
)
"""The fields that must be a reference to a secret."""

TEMPLATE_FIELDS = (
    *SECRET_FIELDS,
    *("client_id", "access_key_id", "client_certificate", "ca_certificate"),
)
"""The fields that may be a reference to a secret."""

_CLOUD_LIBRARIES = {"aws": "botocore", "google": "google.auth"}


class Credential(Value, frozen=True, kw_only=True):
    """A stored way to authenticate requests; the API schema ``CredentialIn`` lists its fields."""

    type: CredentialType
    origins: tuple[str, ...]
    token_url: str = ""
    client_id: str = ""
    client_secret: str = ""
    client_auth: str = "basic"
    parameters: dict[str, str] = field(default_factory=dict)
    scopes: tuple[str, ...] = ()
    audience: str = ""
    service_account_key: str = ""
    node_identity: bool = False
    access_key_id: str = ""
    secret_access_key: str = ""
    session_token: str = ""
    region: str = ""
    service: str = ""
    role_arn: str = ""
    external_id: str = ""
    sts_url: str = ""
    client_certificate: str = ""
    client_key: str = ""
    ca_certificate: str = ""

    def __repr__(self) -> str:
        return f"Credential({self.type})"  # It may hold the values of secrets.

    @classmethod
    def from_json(cls, data: Mapping[str, Any]) -> Self:
        """Decode a validated credential definition."""
        return convert({name: value for name, value in data.items() if value is not None}, cls)

    @property
    def provider(self) -> str:
        """The provider of the credential: ``oauth2``, ``google``, ``aws`` or ``tls``."""
        return self.type.partition("_")[0]

    def require_library(self) -> None:
        """Raise ``MissingExtra`` if the provider's library is not installed."""
        if module := _CLOUD_LIBRARIES.get(self.provider):
            require_extra(self.provider, module)

    def secret_refs(self) -> Iterator[tuple[str, str]]:
        """Yield the field and the secret's name for each reference to a secret."""
        for name in TEMPLATE_FIELDS:
            yield from find_secret_refs(name, getattr(self, name))

    def with_secrets(self, values: Mapping[str, str]) -> Self:
        """Replace references to secrets; ``values`` maps ``secret.NAME`` to its value."""
        texts = {name: Template.parse(getattr(self, name)) for name, _ in self.secret_refs()}
        return replace(self, **{name: text.render(values) for name, text in texts.items()})

    def allows(self, url: str) -> bool:
        """Whether the credential may be sent to a URL, that is, to one of its ``origins``."""
        return origin_of(url) in map(origin_of, self.origins)

    def audience_for(self, url: str) -> str:
        """Return the audience of the token for a job's URL, which may have placeholders."""
        if self.audience or self.type != "google_id_token":
            return self.audience
        without_query = url.partition("?")[0]
        return origin_of(url) if "{{" in without_query else without_query

    def aws_scope(self, url: str) -> tuple[str, str]:
        """Return the AWS service and region for signing a request to a URL; empty if unknown."""
        scope = parse_host(urlsplit(url).hostname or "")
        if scope is None:
            return self.service, self.region
        service, region = scope
        # Of the hosts without a region, only those of S3 can be outside us-east-1.
        region = region or (service == "s3" and self.region) or "us-east-1"
        return self.service or service, region


class CredentialUse(Value, frozen=True, kw_only=True):
    """A target's reference to a credential."""

    name: str
    url: str
    type: CredentialType | None = None
    """The required credential type; ``tls`` if the request has its own ``Authorization`` header."""

    def find_problem(self, credential: Credential | None) -> tuple[str, str] | None:
        """Return an error message and code if the credential is missing or unusable for the URL."""
        subject = f"the credential {self.name}"
        if credential is None:
            remedy = f"create it with `tocsin credentials set {self.name} FILE`"
            return f"{subject} does not exist; {remedy}", "unknown_credential"
        origin = origin_of(self.url)
        if not credential.allows(origin):
            return f"{subject} is not for {origin}; add that to its origins", "credential_origin"
        if self.type not in {None, credential.type}:
            reason = (
                "has its own Authorization header" if self.type == "tls" else f"needs {self.type}"
            )
            message = f"{subject} has the type {credential.type}, but the target {reason}"
            return message, "credential_type"
        if credential.type == "aws":
            service, region = credential.aws_scope(origin)
            # A target kind that requires the type knows its service.
            if not region or not (service or self.type):
                missing = "service" if region else "region"
                return f"{subject} needs a {missing}: {origin} names none", "credential_scope"
        return None


@lru_cache(maxsize=4_096)
def origin_of(url: str) -> str:
    """Return the scheme, the ASCII host and, unless it is the default, the port of a valid URL."""
    parts = urlsplit(url)
    host = parts.hostname or ""
    if not host.isascii():
        host = idna.encode(host, uts46=True).decode()
    default = parts.port in {None, 443 if parts.scheme == "https" else 80}
    host = f"[{host}]" if ":" in host else host
    return f"{parts.scheme}://{host}{'' if default else f':{parts.port}'}"


class IdentityGrants:
    """Which namespaces may authenticate with the server's own AWS or Google identity."""

    def __init__(self, setting: str = "") -> None:
        """Parse ``CLOUD:NAMESPACE`` pairs such as ``aws:billing``, or raise ``ValueError``."""
        self._grants = {entry.strip() for entry in setting.split(",")} - {""}
        for grant in self._grants:
            cloud, _, name = grant.partition(":")
            if cloud not in _CLOUD_LIBRARIES or not (name == ALL_NAMESPACES or is_namespace(name)):
                raise ValueError(f"{grant!r} is not aws:NAMESPACE or google:NAMESPACE")

    def find_problem(self, namespace: str, credential: Credential) -> str | None:
        """Return an error if a credential uses a node identity that the namespace may not use."""
        grant, wildcard = (
            f"{credential.provider}:{allowed}" for allowed in (namespace, ALL_NAMESPACES)
        )
        if not credential.node_identity or self._grants & {grant, wildcard}:
            return None
        return f"the node's identity is not granted; add {grant} to TOCSIN_NODE_IDENTITY"
