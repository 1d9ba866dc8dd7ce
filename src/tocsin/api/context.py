"""The API's dependencies, supplied by the node."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, TypeAlias

from fastapi import Request
from limits import RateLimitItem

from tocsin.api.auth.authenticator import Authenticator
from tocsin.api.auth.rate_limit_counters import RateCounters
from tocsin.api.auth.rate_limit_middleware import KeyLimitLookup
from tocsin.api.events.log import EventLog
from tocsin.domain.access.keys import ApiKey
from tocsin.domain.doctor_findings import CheckResult
from tocsin.domain.instant import DAY, Millis
from tocsin.services.container import Services
from tocsin.services.monitors.ping_urls import Ping, PingResult
from tocsin.telemetry.metrics import Metrics

if TYPE_CHECKING:
    from tocsin.services.access.sso import SingleSignOn


@dataclass(frozen=True, kw_only=True, slots=True)
class ReadinessCheck:
    """The result of one readiness check."""

    name: str
    ok: bool
    detail: str = ""
    """The reason for a failure; empty on success."""


Readiness: TypeAlias = Callable[[], Awaitable[Sequence[ReadinessCheck]]]
"""Runs all readiness checks; must not raise."""


@dataclass(frozen=True, kw_only=True, slots=True)
class BodyLimits:
    """Maximum request body sizes in bytes."""

    body: int = 1_048_576
    batch: int = 67_108_864


@dataclass(frozen=True, kw_only=True, slots=True)
class CompatConfig:
    """Configuration of the compatibility APIs."""

    dialects: Sequence[str]
    find: Callable[[str], Awaitable[ApiKey | None]]
    """Looks up an API key by its secret."""
    key: str | None = None
    """The secret used for requests without a key; ``None`` requires a key."""
    every: Millis = DAY
    """How often recurring tasks of ``task-scheduler`` repeat."""
    strict: bool = False
    """Whether to emulate the original schedulers exactly, unlike earlier versions of Tocsin."""
    timezone: str = "UTC"
    """The time zone of ``task-scheduler`` times without an offset."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ApiContext:
    """The dependencies of the API."""

    authenticator: Authenticator
    sso: SingleSignOn | None = None
    services: Services
    namespaces: Callable[[], Awaitable[Sequence[str]]]
    """Returns the names of all non-empty namespaces."""
    events: EventLog
    metrics: Metrics
    readiness: Readiness
    examine: Callable[[bool], Awaitable[Mapping[str, CheckResult]]] | None = None
    """Runs the checks of ``tocsin doctor``; is told whether to send test messages."""
    node_name: str = ""
    now: Callable[[], Millis]
    version: str
    body_limits: BodyLimits = BodyLimits()
    sibling_metrics: Callable[[], Awaitable[Sequence[bytes]]] | None = None
    """Fetches the metrics of the other processes that share this address."""
    cors_origins: tuple[str, ...] = ()
    """Origins allowed to make cross-origin requests, without cookies."""
    public_metrics: bool = False
    """Whether ``/metrics`` needs no key."""
    rates: RateCounters | None = None
    """Request counters; ``None`` disables rate limiting."""
    rate: RateLimitItem | None = None
    """The default rate limit for writes, if any."""
    identify: KeyLimitLookup | None = None
    """Looks up per-key rate limits."""
    ui: Path | None = None
    """The directory of the built web UI, if any."""
    public_status: tuple[str, ...] = ()
    """Namespaces whose status page and badges are public."""
    public_url: str = ""
    """The server's external URL; if empty, it is derived from the request."""
    ingest_ping: Callable[[Ping], Awaitable[PingResult]] | None = None
    """Ingests pings; ``None`` disables the ping endpoint."""
    compat: CompatConfig | None = None
    """The settings of the APIs that emulate other schedulers; ``None`` disables them."""
    replicated: bool = False
    """Whether the store is replicated, so that requests may fail early for lack of a leader."""
    demo: bool = False
    """Whether the demo echo endpoint is enabled."""

    def base_url(self, request: Request) -> str:
        """Return the start of the URLs that a response hands out."""
        return self.public_url or str(request.base_url).rstrip("/")

    async def is_ready(self) -> bool:
        """Return whether all readiness checks pass."""
        return all(check.ok for check in await self.readiness())
