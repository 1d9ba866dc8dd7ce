"""The ``function`` target: a Python function or web route in an application that embeds Tocsin."""

from collections.abc import Iterator, Mapping
from typing import Any, ClassVar, Self, override

from msgspec.structs import replace

from tocsin.domain.executions.model import Attempt, ErrorKind
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.secrets.redaction import mask_sensitive
from tocsin.domain.targets.base import Target
from tocsin.domain.targets.description import AttemptDescription, fingerprint
from tocsin.domain.targets.http import HttpTarget
from tocsin.domain.value import Json

ORIGIN = "http://127.0.0.1"
"""The dummy origin of requests to an embedded program's routes. Nothing connects to it."""


def function_capability(function: str) -> str:
    """Return the capability string that nodes advertise if they can run a function."""
    return f"function:{function}"


class FunctionTarget(Target, frozen=True, kw_only=True):
    """A target that calls a Python function in a program that embeds a Tocsin node."""

    kind: ClassVar[str] = "function"
    template_fields: ClassVar[tuple[str, ...]] = ("path", *HttpTarget.template_fields)

    function: str
    """The function's full name, ``PROGRAM/NAME``."""
    request: HttpTarget
    """The request that a route receives. A plain function receives only its body."""
    arguments: Mapping[str, Json] | None = None
    """The keyword arguments of a plain function. They have no placeholders."""

    @property
    def path(self) -> str:
        """The URL path and query if the target is a web route; empty for a plain function."""
        return self.request.url.removeprefix(ORIGIN)

    @override
    def to_json(self) -> dict[str, Any]:
        data = {"function": self.function, "path": self.path, **self.request.to_json()}
        if self.arguments:
            data["arguments"] = self.arguments
        unused = {"url", "redirects", *(() if self.path else ("path", "method", "headers"))}
        return {name: value for name, value in data.items() if name not in unused}

    @classmethod
    @override
    def from_json(cls, data: Mapping[str, Any]) -> Self:
        defaults = HttpTarget(url=ORIGIN + data.get("path", "")).to_json()
        return cls(
            function=data["function"],
            request=HttpTarget.from_json({**defaults, **data}),
            arguments=data.get("arguments"),
        )

    @property
    @override
    def required_capability(self) -> str:
        return function_capability(self.function)

    @property
    @override
    def label(self) -> str:
        route = self.request.label.replace(ORIGIN, "", 1)
        return f"{self.function} ({route})" if self.path else self.function

    @override
    def describe(self, attempt: Attempt, output: str = "") -> AttemptDescription:
        details = attempt.details or {}
        described = super().describe(attempt, str(details.get("traceback") or output))
        if (name := details.get("exception")) is None:
            return described
        key = f"exception {fingerprint(described.cause or '')}"
        return replace(described, result=str(name), grouping_key=key)

    @override
    def secret_refs(self) -> Iterator[tuple[str, str]]:
        for field, name in self.request.secret_refs():
            yield "target.path" if field == "target.url" else field, name

    @classmethod
    @override
    def redact(cls, data: Mapping[str, Any]) -> dict[str, Any]:
        redacted = HttpTarget.redact({**data, "url": ORIGIN + data.get("path", "")})
        path = redacted.pop("url").removeprefix(ORIGIN)
        if "arguments" in data:
            redacted["arguments"] = mask_sensitive(data["arguments"])
        return redacted | ({"path": path} if "path" in data else {})

    @override
    def is_retryable(self, attempt: Attempt, policy: RetryPolicy) -> bool:
        """Whether to retry; an exception raised by the function counts as HTTP status 500."""
        if attempt.error_kind is ErrorKind.EXCEPTION:
            return policy.retries(ErrorKind.HTTP_STATUS, 500)
        return super().is_retryable(attempt, policy)

    @property
    @override
    def time_limit(self) -> int:
        return self.request.timeout
