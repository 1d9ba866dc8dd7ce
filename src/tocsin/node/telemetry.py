"""Set up a node's API metrics, metrics port and tracing."""

import os
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING

import structlog
from starlette.routing import Route, Router
from starlette.types import ASGIApp

from tocsin.api.context import ApiContext
from tocsin.api.server.route_labels import RouteLabels
from tocsin.api.system.metrics import metrics_endpoint
from tocsin.cluster.bus import Bus, ChangeEvent, ExecutionsChanged, JobsChanged
from tocsin.delivery.traceparent import set_sampler
from tocsin.domain.extras import require_extra
from tocsin.engine.notifier_port import Notifier
from tocsin.node.listening import listen
from tocsin.node.serving import serve_in_background
from tocsin.node.settings import Settings
from tocsin.telemetry.api_metrics import ApiMetrics
from tocsin.telemetry.metrics import Metrics
from tocsin.telemetry.tracing import logs
from tocsin.telemetry.tracing.config import EXPORTER_MODULES, read_config
from tocsin.telemetry.tracing.propagators import missing_propagators

if TYPE_CHECKING:
    from tocsin.telemetry.tracing.provider import Tracing

log = structlog.stdlib.get_logger("tocsin")

MAX_METRICS_CONNECTIONS = 64


class Telemetry:
    """Adds metrics and tracing to a node. OpenTelemetry is imported only if it is configured."""

    def __init__(self, settings: Settings, bus: Bus, metrics: Metrics, *, version: str) -> None:
        self._settings = settings
        self._bus = bus
        self.api_metrics = ApiMetrics()
        metrics.registry.register(self.api_metrics)
        self._tracing = _start_tracing(version, settings.node_name)
        set_sampler(None if self._tracing is None else self._tracing.is_sampled)
        logs.set_enabled(self._tracing is not None)
        bus.listen(self._on_event)

    def trace_requests(self, api: ASGIApp, routes: RouteLabels) -> ASGIApp:
        """Wrap the API so that it records a trace span per request, if tracing is on."""
        if self._tracing is None:
            return api
        from tocsin.api.server.request_tracing import TracingMiddleware

        return TracingMiddleware(api, routes, self._tracing.tracer)

    def trace_notifications(self, notifier: Notifier) -> Notifier:
        """Wrap the notifier so that it records a trace span per notification, if tracing is on."""
        if self._tracing is None:
            return notifier
        from tocsin.telemetry.tracing.notifications import TracedNotifier

        return TracedNotifier(notifier, self._tracing.tracer)

    @asynccontextmanager
    async def export_while_running(
        self, context: ApiContext, api: socket.socket
    ) -> AsyncIterator[None]:
        """Serve the metrics port, if any, and flush spans on exit. Raises ``OSError``."""
        settings = self._settings
        try:
            if settings.metrics_port is None:
                yield
                return
            # Processes that share the API's port share this one too.
            shared = settings.processes > 1 or bool(
                api.getsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT)
            )
            host = settings.metrics_host or settings.host
            listener = listen(host, settings.metrics_port, shared=shared, prefix="--metrics-")
            app = Router([Route("/metrics", metrics_endpoint(context))], redirect_slashes=False)
            async with serve_in_background(app, listener, max_connections=MAX_METRICS_CONNECTIONS):
                yield
        finally:
            if self._tracing is not None:
                await self._tracing.close()

    def _on_event(self, event: ChangeEvent) -> None:
        if self._bus.relaying:
            return  # The node that made the change reports it.
        if isinstance(event, JobsChanged):
            self.api_metrics.count_jobs(event.change, len(event.jobs))
        elif self._tracing is not None and isinstance(event, ExecutionsChanged):
            self._tracing.record_executions(event.executions)


def _start_tracing(version: str, node: str) -> Tracing | None:
    try:
        config = read_config(os.environ)
        if config is None:
            return None
        require_extra("otel", "opentelemetry.sdk")
        require_extra("otel", EXPORTER_MODULES[config.protocol])
        from tocsin.telemetry.tracing.provider import Tracing

        tracing = Tracing(config, version=version, node=node)
    except Exception as error:  # noqa: BLE001
        # Platforms set OTEL_* for every process, so an unusable value must not stop the jobs.
        log.error("tracing.disabled", error=str(error))  # noqa: TRY400
        return None
    if missing := missing_propagators():
        log.warning("tracing.propagators_missing", names=",".join(missing))
    log.info("tracing.enabled", protocol=config.protocol, ratio=config.ratio)
    return tracing
