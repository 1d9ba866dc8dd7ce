"""Rendering of an execution's HTTP request: template placeholders and Tocsin's standard headers."""

import base64
import html
from collections.abc import Callable, Iterable, Mapping
from functools import lru_cache, partial
from urllib.parse import quote

import orjson

from tocsin.delivery.http import RequestHead
from tocsin.delivery.secret_insertion import Credentials
from tocsin.delivery.traceparent import traceparent
from tocsin.domain.calls.placeholder_values import CannotRender, format_fire_time
from tocsin.domain.calls.placeholders import PARAM, SECRET, JsonTemplate, Template
from tocsin.domain.executions.model import Execution, unread_body_size
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Json
from tocsin.domain.jobs.sizes import decoded_size
from tocsin.domain.targets.http import BodyKind, EncodedBody, HttpTarget, TargetAuth

# Enum aliases for speed; see domain/value.py.
_JSON = BodyKind.JSON
_NONE = BodyKind.NONE

_SECRET = SECRET.encode()

_CONTENT_TYPES = {
    BodyKind.JSON: "application/json",
    BodyKind.TEXT: "text/plain; charset=utf-8",
    BodyKind.BASE64: "application/octet-stream",
}


class CompiledTarget:
    """A target with parsed templates, rendered for each attempt.

    Values are percent-encoded in the URL, verbatim in headers, and escaped in JSON strings.
    """

    __slots__ = (
        "_body",
        "_content_type",
        "_headers",
        "_json",
        "_url",
        "credentials",
        "head",
        "target",
        "templated",
    )

    def __init__(self, target: HttpTarget) -> None:
        self.target = target
        self._url = _compile_template(target.url)
        self._headers: list[tuple[str, str | Template]] = []
        self._content_type = False
        self._json: JsonTemplate | None = None
        self._body: bytes | Template = b""
        templated = self._url is not target.url
        secret_headers: tuple[tuple[str, str], ...] = ()
        for name, value in target.headers:
            compiled = _compile_template(value)
            self._headers.append((name, compiled))
            self._content_type = self._content_type or name.lower() == "content-type"
            if compiled is not value:
                templated = True
                if SECRET in value:
                    secret_headers += ((name, value),)
        secret = self._url is not target.url and SECRET in target.url
        kind = target.body_kind
        if kind is _JSON:
            self._body = _encode_json(target.body)
            # A quick check, since most bodies have no placeholders.
            if b"{{" in self._body:
                self._json, templated = JsonTemplate(self._body.decode()), True
                secret = secret or _SECRET in self._body
        elif kind is BodyKind.TEXT:
            text = _compile_template(str(target.body))
            if isinstance(text, str):
                self._body = text.encode()
            else:
                self._body = text
                secret = templated = True
        elif kind is BodyKind.BASE64:
            self._body = base64.b64decode(str(target.body))
        self.templated = templated
        """Whether the target has placeholders."""
        self.credentials = None
        if secret:
            self.credentials = Credentials.from_target(target)
        elif secret_headers or target.auth is not None:
            self.credentials = _cached_credentials(target.auth, secret_headers)
        self.head: RequestHead | None = None
        """The cached request head, if there are no placeholders."""

    @property
    def size(self) -> int:
        """The approximate size in bytes."""
        target = self.target
        body = self._body if isinstance(self._body, bytes) else str(target.body)
        # The target may keep the decoded body too.
        size = decoded_size(body) if target.body_kind is _JSON else len(body)
        return size + len(target.url) + sum(len(name) + len(text) for name, text in target.headers)

    def url(self, values: Mapping[str, str]) -> str:
        """Return the target URL with its placeholders filled in and percent-encoded."""
        if isinstance(self._url, str):
            return self._url
        return self._url.render(values, encode=partial(quote, safe=""))

    def body(self, values: Mapping[str, str]) -> bytes:
        """Return the request body with its placeholders filled in."""
        if self._json is not None:
            return self._json.render(values).encode()
        if isinstance(self._body, bytes):
            return self._body
        # Parameters come from outside, and must not change the structure of the body.
        if escape := _choose_escape(self.target.headers):
            inserted = {name: values[name] for name in self._body.names}
            values = {
                name: escape(value) if name.startswith(PARAM) else value
                for name, value in inserted.items()
            }
        return self._body.render(values).encode()

    def execution_body(
        self, execution: Execution, values: Mapping[str, str]
    ) -> tuple[BodyKind, bytes]:
        """Return an execution's body and its kind. A manual run's input replaces the job's body."""
        if execution.input is None:
            return self.target.body_kind, self.body(values)
        if unread_body_size(execution.input):
            raise CannotRender("the trigger's body is lost or damaged; trigger the job again")
        return _JSON, execution.input.encode()

    def headers(self, values: Mapping[str, str], kind: BodyKind) -> list[tuple[str, str]]:
        """Render the job's headers, adding a default ``Content-Type`` for the body ``kind``."""
        headers = []
        if self._headers:
            headers = [
                (name, value if isinstance(value, str) else value.render(values))
                for name, value in self._headers
            ]
        if kind is not _NONE and not self._content_type:
            headers.append(("Content-Type", _CONTENT_TYPES[kind]))
        return headers


def standard_headers(execution: Execution, number: int, now: Millis) -> str:
    """Return the header lines that Tocsin adds to every outgoing call.

    The id is that of the execution, the same on each attempt, so that a receiver can drop repeats.
    The values need no validation: they are ids, digits, and a name that was checked when the job
    was saved.
    """
    period_key = execution_id = execution.id
    period = fire_time = format_fire_time(execution.logical_time)
    if execution.context is not None:  # Saves three calls for an ordinary run.
        period, period_key = format_fire_time(execution.nominal_time), execution.period_key
    return (
        f"webhook-id: {execution_id}\r\n"
        f"webhook-timestamp: {now // 1_000}\r\n"
        f"Idempotency-Key: {execution_id}\r\n"
        f"Tocsin-Job-Id: {execution.job_id}\r\n"
        f"Tocsin-Job-Name: {execution.job_name}\r\n"
        f"Tocsin-Fire-Time: {fire_time}\r\n"
        f"Tocsin-Period: {period}\r\n"
        f"Tocsin-Period-Key: {period_key}\r\n"
        f"Tocsin-Attempt: {number}\r\n"
        f"traceparent: {traceparent(execution_id, number)}\r\n"
    )


def _choose_escape(headers: Iterable[tuple[str, str]]) -> Callable[[str], str] | None:
    """Return the function that escapes a value for a text body of the declared content type."""
    declared = next(
        (value.lower() for name, value in headers if name.lower() == "content-type"), ""
    )
    if "json" in declared:
        return lambda value: orjson.dumps(value)[1:-1].decode()
    if "x-www-form-urlencoded" in declared:
        return partial(quote, safe="")
    return html.escape if "xml" in declared or "html" in declared else None


def _encode_json(value: Json | EncodedBody) -> bytes:
    if isinstance(value, EncodedBody):
        return value.text.encode()
    # A copy: what orjson returns holds on to a buffer of some KiB, however short it is.
    return bytes(memoryview(orjson.dumps(value)))


def _compile_template(text: str) -> str | Template:
    """Parse a template; return text without placeholders unchanged."""
    if "{{" not in text:
        return text
    return Template.parse(text)


@lru_cache(4_096)
def _cached_credentials(
    auth: TargetAuth | None, headers: tuple[tuple[str, str], ...]
) -> Credentials | None:
    """Return the ``Credentials`` that an auth setting and headers refer to, caching the result."""
    return Credentials.from_target(HttpTarget(url="", auth=auth, headers=headers))
