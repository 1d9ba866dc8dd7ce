"""Options for a node's components, derived from its settings."""

import sys
from functools import lru_cache
from typing import Any
from urllib.parse import urlsplit

import msgspec

from tocsin.delivery.http import EgressGuard, HttpClient
from tocsin.domain.calls.egress import EgressRules
from tocsin.domain.calls.proxy import ProxyRules
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.jobs.defaults import TIMEOUT
from tocsin.domain.jobs.model import Misfire, MisfirePolicy
from tocsin.domain.restart_advice import SCRIPT_ADVICE
from tocsin.engine.options import EngineOptions
from tocsin.node.listening import advertised_url, link_base
from tocsin.node.memory import memory_limit
from tocsin.node.open_files import files_for_calls
from tocsin.node.settings import Settings
from tocsin.services.jobs.definitions import JobDefaults
from tocsin.services.workers.pool import WorkerLimits


def egress_rules(settings: Settings, url: str, *, own: bool) -> EgressRules:
    """Build the rules for which hosts jobs may call; ``own`` also allows this node's URL."""
    return EgressRules.parse(
        allow=settings.egress_allow,
        deny=settings.egress_deny,
        ports=settings.egress_ports,
        own=urlsplit(url).netloc if own else "",
    )


def _advise_on_scripts(settings: Settings) -> str:
    return SCRIPT_ADVICE if sys.platform == "linux" and not settings.runs_scripts else ""


class _CachedHostCheck:
    """Returns why jobs may not call a host. Unlike a cached method, it can be sent to a worker."""

    def __init__(self, egress: EgressRules) -> None:
        self._egress = egress
        self._check = lru_cache(maxsize=4_096)(egress.why_host_forbidden)

    def __call__(self, *address: Any) -> str | None:
        return self._check(*address)

    def __reduce__(self) -> tuple[object, ...]:
        return _CachedHostCheck, (self._egress,)


def worker_limits(settings: Settings) -> WorkerLimits:
    """Build the budget of heavy work. The processes of a node share its memory equally."""
    memory = settings.memory_limit or memory_limit()
    return WorkerLimits(memory=memory // settings.processes, timeout=settings.heavy_request_timeout)


def job_defaults(settings: Settings, egress: EgressRules) -> JobDefaults:
    """Build the defaults for job definitions."""
    retry = {
        name: value
        for name, value in {
            "max_attempts": settings.default_max_attempts,
            "initial": settings.default_retry_initial,
            "factor": settings.default_retry_factor,
            "max": settings.default_retry_max,
            "jitter": settings.default_retry_jitter,
        }.items()
        if value is not None
    }
    configured = [f"retry.{name}" for name in retry]
    if settings.default_timeout is not None:
        configured.append(TIMEOUT)
    return JobDefaults(
        check_host=_CachedHostCheck(egress),
        script_advice=_advise_on_scripts(settings),
        require_extras=True,
        min_interval=settings.min_interval,
        timeout=settings.default_timeout or JobDefaults().timeout,
        retry=msgspec.convert(retry, RetryPolicy),
        configured=frozenset(configured),
        misfire=Misfire(policy=MisfirePolicy(settings.default_misfire)),
    )


def http_client(settings: Settings, egress: EgressRules, version: str) -> HttpClient:
    """Build the outgoing HTTP client."""
    return HttpClient(
        guard=EgressGuard(egress),
        connect_timeout=settings.connect_timeout / 1_000,
        idle_timeout=settings.idle_connection / 1_000,
        max_connections_per_origin=settings.max_in_flight_per_lane,
        max_idle=settings.max_in_flight,
        max_open=files_for_calls(),
        user_agent=f"tocsin/{version}",
        proxies=ProxyRules.parse(settings.proxy, settings.no_proxy),
    )


def engine_options(settings: Settings, url: str, version: str) -> EngineOptions:
    """Build the engine's limits and intervals."""
    return EngineOptions(
        node_name=settings.node_name,
        address=advertised_url(settings, url),
        version=version,
        horizon=settings.claim_horizon,
        connect_ahead=settings.connect_ahead,
        poll=settings.poll_interval,
        max_claimed=settings.max_held,
        max_in_flight=settings.max_in_flight,
        max_per_lane=settings.max_in_flight_per_lane,
        max_per_job=settings.max_in_flight_per_job,
        lease_ttl=settings.lease_ttl,
        heartbeat_interval=settings.heartbeat_interval,
        adopt_interval=settings.adopt_interval,
        shutdown_grace=settings.shutdown_grace,
        retention=settings.retention,
        success_retention=settings.success_retention,
        audit_retention=settings.audit_retention,
        monitor_retention=settings.monitor_retention,
        has_runner=settings.has_runner,
        script_advice=_advise_on_scripts(settings),
        public_url=link_base(settings, url),
        timezone=settings.alert_timezone,
        retention_interval=settings.retention_interval,
    )
