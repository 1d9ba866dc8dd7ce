"""The request and result types of a call."""

import ssl
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from msgspec import Struct

from tocsin.delivery.http.failure import FailureKind
from tocsin.delivery.http.url import Url
from tocsin.domain.executions.model import RedirectStep, Timings


@dataclass(kw_only=True, slots=True)
class HttpRequest:
    """An outgoing HTTP request, with its timeout and response limits.

    ``url`` must be an absolute ``http`` or ``https`` URL without credentials (use an
    ``Authorization`` header); non-ASCII characters are encoded. Header values are sent as UTF-8.
    Framing headers (`wire.RESERVED`) are rejected, because the client writes them. ``Host``,
    ``User-Agent``, ``Accept`` and ``Accept-Encoding`` override the client's defaults.
    """

    method: str
    url: str
    headers: Sequence[tuple[str, str]] = ()
    raw_headers: str = ""
    """Trusted raw header lines with line ends; not validated, and kept on redirects."""
    body: bytes = b""
    timeout: float
    """The timeout in seconds for the whole call, from the DNS lookup to the last byte read."""
    redirects: int = 0
    """Maximum redirects to follow; with 0, a 3xx response is the result."""
    max_body: int = 1_048_576
    """The response size above which only the status decides the result.

    Up to `response.DISCARD_FACTOR` times as much more is read and discarded.
    """
    excerpt: int = 4096
    """Bytes of the body that are kept; the rest is read and dropped (``truncated``)."""
    confidential: frozenset[str] = frozenset()
    """Extra headers (lower case) to strip on cross-origin redirects."""
    confidential_body: bool = False
    """Whether the body contains a secret, so that it must not be redirected to another origin."""
    tls_context: ssl.SSLContext | None = None
    """The client certificate and trusted CAs, used only for the origin of ``url``."""
    fresh_connection: bool = False
    """Whether to use a new connection and never resend, as at-most-once delivery requires."""
    may_send: Callable[[], bool] = lambda: True
    """Checked just before each send.

    If false, the call raises `NotSent`; before a resend, it ends with the first failure.
    """


class EncodedRequest(Struct, frozen=True, gc=False):
    """An encoded request and its response limits."""

    url: Url
    head: bytes
    body: bytes
    to_head: bool
    """Whether this is a HEAD request."""
    timeout: float
    """The original timeout in seconds."""
    deadline: float
    """When the call times out, on the event loop's clock."""
    max_body: int
    excerpt: int
    may_send: Callable[[], bool]
    fresh: bool
    """Whether the request needs a new connection and must never be resent."""


class HttpOutcome(Struct, gc=False):
    """The result of an HTTP call.

    ``error_kind`` is ``None`` if the response was read completely or up to ``max_body``, whatever
    its status. ``status`` may accompany an error that occurred after the headers.
    """

    status: int | None
    content_type: str | None
    location: str | None
    retry_after: str | None
    excerpt: str
    """The start of the body, safe to store and print."""
    truncated: bool
    """The body was longer than the excerpt."""
    error_kind: FailureKind | None
    error: str | None
    """The error message. It names host and port, but never a path, query or header value."""
    request_written: bool
    """Whether any of the request was sent, so that the receiver may have acted on it."""
    timings: Timings
    """The duration of each phase of the call, rounded to the microsecond.

    With redirects or a retry on a new connection, ``dns``, ``connect``, ``proxy`` and ``tls`` are
    sums.  Through a proxy ``dns`` and ``connect`` are about the proxy, and ``proxy`` is the wait
    until it has connected to the target.
    ``first_byte`` is the wait from the request's write to the first byte of the last response.
    """
    total_ms: float
    """The total duration."""
    send_delay_ms: int = 0
    """The time until the request was written, such as for connecting; 0 if it never was."""
    aws_error: str | None = None
    """The error that AWS names: why it refused a request, or that a Lambda function failed."""
    steps: tuple[RedirectStep, ...] = ()
    """All requests in order, if a redirect was followed."""
    hint: str | None = None
    """Added to the error message if the status counts as a failure."""
    token_rejected: bool = False
