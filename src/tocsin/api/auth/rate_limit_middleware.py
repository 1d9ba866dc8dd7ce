"""Rate limiting middleware."""

import hashlib
import re
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from functools import lru_cache, partial
from typing import TypeAlias

from limits import RateLimitItem
from starlette.requests import Request
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from tocsin.api.auth.addresses import client_network
from tocsin.api.auth.authenticator import SAFE_METHODS, read_api_key, read_credential
from tocsin.api.auth.rate_limit_counters import (
    ADDRESS_FACTOR,
    READ_FACTOR,
    RateCounters,
    RateLimitResult,
    parse_rate,
    scale_rate,
)
from tocsin.api.http.error_responses import RequestRejected, problem_response
from tocsin.domain.errors import StoreError
from tocsin.services.access.authentication import SignInService

_READING_POSTS = re.compile(
    r"/api/v1/(plan|schedules:preview|jobs:compare|jobs:rehearse|calendars/[^/]+/rehearse"
    r"|undone/(?:marks|repairs):preview)"
)
_EXEMPT_PATHS = ("/healthz", "/readyz", "/metrics", "/api/v1/demo/", "/api/v1/runner/")
"""Probes, metrics, demo endpoints and the runners' own requests are not rate limited."""
_REPORTS = re.compile(
    r"/api/v1/monitors/[^/]+/reports|(/api/v1)?/schedulers/(register|.+/(status|heartbeat))"
    r"|/api/v1/runs/[^/]+/(heartbeat|output|result)|/hooks/[^/]+"
)
"""Paths on which monitored programs, deferred work and webhooks report; not limited here.

Many programs share a key or address and start at the same time. Monitors and trigger URLs have
their own limits.
"""


@dataclass(frozen=True, kw_only=True, slots=True)
class KeyRateLimit:
    """The id of an API key, and the rate limit configured for that key."""

    id: str
    rate: RateLimitItem | None
    """The key's limit for writes; ``None`` if it is unlimited."""


KeyLimitLookup: TypeAlias = Callable[[Scope], Awaitable[KeyRateLimit | None]]
"""Returns the rate limit of a request's key, if any. Must be cheap: it runs unthrottled."""


def key_limit_lookup(sign_in: SignInService) -> KeyLimitLookup:
    """Return a function that finds the rate limit of a request's key, if that key is cached."""

    async def lookup_limit(scope: Scope) -> KeyRateLimit | None:
        try:
            secret = read_api_key(Request(scope))
        except RequestRejected:
            return None
        # Unknown keys are looked up only after rate limiting.
        if secret is None or not sign_in.is_cached(secret):
            return None
        try:
            key = await sign_in.authenticate_key(secret)
        except StoreError:
            return None  # authentication reports it, after the default limit
        if key is None or key.rate_limit is None:
            return None
        return KeyRateLimit(id=key.id, rate=_parse_rate_cached(key.rate_limit))

    return lookup_limit


_parse_rate_cached = lru_cache(maxsize=1_024)(parse_rate)


class RateLimitMiddleware:
    """Middleware that applies per-key and per-address rate limits.

    A request without a key counts against its address. A request with a key counts against the key,
    and against an address limit ``ADDRESS_FACTOR`` times as high, so that made-up keys cannot evade
    limiting. Reads have a per-process limit ``READ_FACTOR`` times the write limit. If ``writes`` is
    ``None``, only limits set on individual keys apply.
    """

    def __init__(
        self,
        app: ASGIApp,
        *,
        rates: RateCounters,
        writes: RateLimitItem | None,
        identify: KeyLimitLookup | None = None,
    ) -> None:
        self._app = app
        self._identify = identify
        self._rates = rates
        self._writes = writes

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Reject a request with 429 if it exceeds its limit, and add the rate limit headers."""
        if scope["type"] != "http" or scope["path"].startswith(_EXEMPT_PATHS):
            await self._app(scope, receive, send)
            return
        reads = scope["method"] in SAFE_METHODS or bool(_READING_POSTS.fullmatch(scope["path"]))
        is_report = not reads and _REPORTS.fullmatch(scope["path"])
        result = None if is_report else await self._count_request(scope, reads=reads)
        if result is None:
            await self._app(scope, receive, send)
            return
        fields = _rate_limit_headers("reads" if reads else "writes", result)
        if not result.allowed:
            response = problem_response(
                429,
                "rate_limited",
                f"more than {result.limit:,} {'reads' if reads else 'writes'} in "
                f"{result.window} s; try again in {result.reset} s",
                headers={**fields, "Retry-After": str(result.reset)},
            )
            await response(scope, receive, send)
            return

        async def send_with_fields(message: Message) -> None:
            if message["type"] == "http.response.start":
                message["headers"] = [
                    *message.get("headers", ()),
                    *((name.lower().encode(), value.encode()) for name, value in fields.items()),
                ]
            await send(message)

        await self._app(scope, receive, send_with_fields)

    async def _count_request(self, scope: Scope, *, reads: bool) -> RateLimitResult | None:
        """Count a request against its rate limit and return the result; ``None`` if unlimited."""
        kind, hit = "r" if reads else "w", partial(self._rates.hit, shared=not reads)
        own = None if self._identify is None else await self._identify(scope)
        rate = self._writes if own is None else own.rate
        if rate is None:
            return None
        if reads:
            rate = scale_rate(rate, READ_FACTOR)
        if own is not None:
            return await hit(rate, f"{kind}:i:{own.id}")
        key, address = _hash_credential(scope), _get_client_network(scope)
        if key is None:
            return await hit(rate, f"{kind}:a:{address}")
        by_address = await hit(scale_rate(rate, ADDRESS_FACTOR), f"{kind}:c:{address}")
        return await hit(rate, f"{kind}:k:{key}") if by_address.allowed else by_address


def _rate_limit_headers(name: str, result: RateLimitResult) -> Mapping[str, str]:
    """Build the ``RateLimit`` response headers (draft-ietf-httpapi-ratelimit-headers-10)."""
    return {
        "RateLimit-Policy": f'"{name}";q={result.limit};w={result.window}',
        "RateLimit": f'"{name}";r={result.remaining};t={result.reset}',
    }


def _hash_credential(scope: Scope) -> str | None:
    """Return a hash of the request's API key or session token, or ``None`` if it has neither.

    No other header is hashed, because a client could vary it to evade the rate limit.
    """
    try:
        found = read_credential(Request(scope))
    except RequestRejected:
        return None
    if found is None:
        return None
    return hashlib.blake2b(found.encode("utf-8", "surrogatepass"), digest_size=12).hexdigest()


def _get_client_network(scope: Scope) -> str:
    client = scope.get("client")
    try:
        return client_network(client[0] if client else "")
    except ValueError:
        return "unknown"
