"""The ``url`` target: an HTTP request."""

from collections.abc import Iterator, Mapping
from enum import StrEnum
from functools import lru_cache
from typing import Any, ClassVar, Self, TypeAlias, override
from urllib.parse import urlsplit

from msgspec import convert, json, to_builtins
from msgspec.structs import asdict, replace

from tocsin.domain.calls.aws import equivalent_status
from tocsin.domain.calls.aws_operations import STILL_RUNNING, Operation, find_operation
from tocsin.domain.calls.placeholders import SECRET
from tocsin.domain.credentials.model import CAPABILITY, CredentialUse
from tocsin.domain.deferred.settings import DEFERRED_CAPABILITY, Deferral
from tocsin.domain.duration import format_duration, parse_duration
from tocsin.domain.executions.keywords import Keywords, keywords_from_json, keywords_to_json
from tocsin.domain.executions.model import Attempt, ErrorKind
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.instant import Millis
from tocsin.domain.secrets.redaction import (
    SENSITIVE_URL,
    mask_sensitive,
    masked_url,
    url_for_display,
)
from tocsin.domain.secrets.references import SIGNING_FIELD, find_secret_refs
from tocsin.domain.targets.base import Target
from tocsin.domain.targets.description import AttemptDescription
from tocsin.domain.value import Json, Value


class BodyKind(StrEnum):
    """The format of a target's request body."""

    NONE = "none"
    JSON = "json"
    TEXT = "text"
    BASE64 = "base64"


BODY_FIELDS = {
    BodyKind.JSON: "body",
    BodyKind.TEXT: "body_text",
    BodyKind.BASE64: "body_base64",
}
"""The field of a target that holds each kind of body."""


class EncodedBody(Value, frozen=True, eq=False):
    """A large JSON body as its stored text, which takes as little as a twentieth of the memory."""

    text: str

    def decode(self) -> Json:
        """Return the JSON value."""
        value: Json = json.decode(self.text)
        return value

    @override
    def __eq__(self, other: object) -> bool:
        return other == self.decode()

    __hash__ = None  # type: ignore[assignment]


class BasicAuth(Value, tag="basic", frozen=True, kw_only=True):
    """HTTP Basic credentials (RFC 7617); both fields may contain placeholders."""

    username: str
    password: str


class BearerAuth(Value, tag="bearer", frozen=True, kw_only=True):
    """An HTTP bearer token (RFC 6750), which may contain placeholders."""

    token: str


TargetAuth: TypeAlias = BasicAuth | BearerAuth


class HttpTarget(Target, frozen=True, kw_only=True):
    """A target that sends an HTTP request. URL, header values and body may contain placeholders."""

    kind: ClassVar[str] = "url"
    template_fields: ClassVar[tuple[str, ...]] = ("url", "headers", "auth", "body", "body_text")

    url: str
    method: str = "POST"
    headers: tuple[tuple[str, str], ...] = ()
    body_kind: BodyKind = BodyKind.NONE
    body: Json | EncodedBody = None
    """The JSON value, the text, or the base64 text, as ``body_kind`` says."""
    timeout: Millis = 30_000
    """The timeout for one whole attempt."""
    redirects: int = 0
    """The maximum number of redirects to follow."""
    auth: TargetAuth | None = None
    """Credentials for the ``Authorization`` header."""
    signing: str | None = None
    """The secret that calls are signed with; ``None``: the signing key of the namespace."""
    credential: str | None = None
    """The name of the stored credential that authenticates the request."""
    deferred: Deferral | None = None
    """If set, a 202 response means that the work is running, and its result is reported later."""
    keywords: Keywords | None = None

    @override
    def to_json(self) -> dict[str, Any]:
        data: dict[str, Any] = {
            "url": self.url,
            "method": self.method,
            "headers": dict(self.headers),
            "timeout": format_duration(self.timeout),
            "redirects": self.redirects,
        }
        if self.auth is not None:
            data["auth"] = to_builtins(self.auth)
        if self.signing is not None:
            data["signing"] = {"secret": self.signing}
        if self.credential is not None:
            data["credential"] = self.credential
        if self.deferred is not None:
            data["deferred"] = self.deferred.to_json()
        if self.keywords is not None:
            data |= keywords_to_json(self.keywords)
        if field := BODY_FIELDS.get(self.body_kind):
            data[field] = self.decode_body()
        return data

    def decode_body(self) -> Json:
        """Return the body as a JSON value."""
        return self.body.decode() if isinstance(self.body, EncodedBody) else self.body

    @classmethod
    @override
    def from_json(cls, data: Mapping[str, Any]) -> Self:
        kind, body = BodyKind.NONE, None
        for candidate, name in BODY_FIELDS.items():
            if name in data:
                kind, body = candidate, data[name]
        return cls(
            url=data["url"],
            method=data["method"],
            headers=tuple(data["headers"].items()),
            body_kind=kind,
            body=body,
            timeout=_parse_timeout(data["timeout"]),
            redirects=data["redirects"],
            auth=convert(data["auth"], TargetAuth) if data.get("auth") else None,
            signing=data["signing"]["secret"] if data.get("signing") else None,
            credential=data.get("credential"),
            deferred=Deferral.from_json(data["deferred"]) if data.get("deferred") else None,
            keywords=keywords_from_json(data),
        )

    @property
    @override
    def search_text(self) -> str:
        return self.url

    @property
    @override
    def required_capability(self) -> str | None:
        if self.deferred is not None:
            return DEFERRED_CAPABILITY
        return None if self.credential is None else CAPABILITY

    @property
    @override
    def deferral(self) -> Deferral | None:
        return self.deferred

    @property
    @override
    def concurrency_key(self) -> str:
        end = self.url.find("/", 8)  # Without the path, so that the cache is effective.
        origin = _url_origin(self.url if end < 0 else self.url[:end])
        # Calls that wait for a token must not block the other calls to their origin.
        return origin if self.credential is None else f"{origin}#{self.credential}"

    @property
    @override
    def host(self) -> str | None:
        try:
            return urlsplit(self.concurrency_key).hostname
        except ValueError:  # An invalid URL that an older version accepted.
            return None

    @property
    @override
    def label(self) -> str:
        return f"{self.method} {url_for_display(self.url)}"

    @override
    def describe(self, attempt: Attempt, output: str = "") -> AttemptDescription:
        if self.deferred is not None and attempt.http_status in {None, 202}:
            # The response only accepted the work, and says nothing about its result.
            attempt = replace(attempt, http_status=None, response=None)
        elif attempt.response is not None and attempt.response.excerpt:
            output = ""
        return super().describe(attempt, output)

    @override
    def secret_refs(self) -> Iterator[tuple[str, str]]:
        yield from find_secret_refs("target.url", self.url)
        for name, value in self.headers:
            yield from find_secret_refs(f"target.headers.{name}", value)
        may_have_any = not isinstance(self.body, EncodedBody) or SECRET in self.body.text
        if may_have_any and (field := BODY_FIELDS.get(self.body_kind)):
            yield from find_secret_refs(f"target.{field}", self.decode_body())
        if self.auth is not None:
            for name, value in asdict(self.auth).items():
                yield from find_secret_refs(f"target.auth.{name}", value)
        if self.signing is not None:
            yield SIGNING_FIELD, self.signing

    @property
    def aws_operation(self) -> Operation | None:
        """The operation that it calls, if AWS has rules of its own for that."""
        return find_operation(self.url, self.headers, has_credential=self.credential is not None)

    @property
    def reads_whole_response(self) -> bool:
        """Whether the body decides the result, so that an excerpt is not enough."""
        operation = self.aws_operation
        return self.keywords is not None or bool(operation and operation.find_failure)

    def with_default_timeout(self, usual: Millis) -> Self:
        """Return the target with the timeout that it has if its job sets none."""
        limit = (operation := self.aws_operation) and operation.time_limit
        return replace(self, timeout=max(usual, limit or 0))

    @override
    def is_retryable(self, attempt: Attempt, policy: RetryPolicy) -> bool:
        """Whether to retry; a Lambda function's exception, sent as a 200, counts as status 500."""
        if (operation := self.aws_operation) is not None:
            code = (attempt.details or {}).get("error_code")
            # AWS may still be working, so only a job that sets its own `retry.on` calls again.
            if code == STILL_RUNNING and policy.on == RetryPolicy().on:
                return False
            if operation.is_temporary(code) and policy.retries(ErrorKind.HTTP_STATUS, 503):
                return True
            if operation.find_failure and attempt.error_kind is ErrorKind.EXCEPTION:
                return policy.retries(ErrorKind.HTTP_STATUS, equivalent_status(str(code)) or 200)
        if attempt.error_kind is ErrorKind.EXCEPTION and attempt.http_status == 200:
            return policy.retries(ErrorKind.HTTP_STATUS, 500)
        return super().is_retryable(attempt, policy)

    @override
    def credential_use(self) -> CredentialUse | None:
        if self.credential is None:
            return None
        own = self.auth or any(name.lower() == "authorization" for name, _ in self.headers)
        return CredentialUse(name=self.credential, url=self.url, type="tls" if own else None)

    @classmethod
    @override
    def redact(cls, data: Mapping[str, Any]) -> dict[str, Any]:
        redacted = {**data, "url": masked_url(data["url"])}
        for name in data.keys() & {"headers", "body"}:
            redacted[name] = mask_sensitive(data[name])
        for name in ("body_text", "body_base64"):
            if data.get(name):
                redacted[name] = f"({len(data[name]):,} characters)"
        return redacted

    @property
    @override
    def redacts_by_name_only(self) -> bool:
        return SENSITIVE_URL.search(self.url) is None


_parse_timeout = lru_cache(maxsize=1_024)(parse_duration)


@lru_cache(maxsize=8_192)
def _url_origin(url: str) -> str:
    parts = urlsplit(url)
    return f"{parts.scheme}://{parts.netloc}".lower()
