"""The outgoing HTTP/1.1 client, built on asyncio protocols and httptools.

- Connecting: pool, connect, resolve, guard, tunnel, tls, tls_stream, preconnect
- Requests: client, url, wire, redirect, fast_path
- Responses: connection, response, excerpt, outcome

See docs/internals/design.md for the rationale.
"""

from tocsin.delivery.http.client import HttpClient
from tocsin.delivery.http.dns import Resolver, SystemResolver
from tocsin.delivery.http.egress_guard import AllowAll, EgressGuard, Guard
from tocsin.delivery.http.failure import CallFailed, FailureKind, NotSent
from tocsin.delivery.http.message import HttpOutcome, HttpRequest
from tocsin.delivery.http.tls import ResumingContext, system_context
from tocsin.delivery.http.wire import RESERVED, RequestHead

__all__ = [
    "RESERVED",
    "AllowAll",
    "CallFailed",
    "EgressGuard",
    "FailureKind",
    "Guard",
    "HttpClient",
    "HttpOutcome",
    "HttpRequest",
    "NotSent",
    "RequestHead",
    "Resolver",
    "ResumingContext",
    "SystemResolver",
    "system_context",
]
