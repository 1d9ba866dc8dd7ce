"""Per-monitor Prometheus metrics."""

import asyncio
from collections.abc import Iterable, Sequence

from fastapi import FastAPI, Request, Response
from prometheus_client.core import GaugeMetricFamily, Metric

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.domain.access.permissions import Action
from tocsin.domain.monitors.model import Health
from tocsin.store.port.monitors import MonitorQuery, MonitorSort, MonitorWithState
from tocsin.telemetry.metrics import render_families

MAX_MONITORS = 10_000
"""Maximum monitors exported, worst health first."""


class MetricsText(Response):
    """Metrics in Prometheus' text format."""

    media_type = "text/plain; version=0.0.4; charset=utf-8"


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the route that exports per-monitor Prometheus metrics."""

    @app.get(
        "/api/v1/monitors:metrics",
        summary="Get monitor metrics in Prometheus format",
        response_class=MetricsText,
        responses=response_docs(200, None, "Up to 10,000 monitors, worst health first"),
    )
    @requires(Action.READ)
    async def get_monitor_metrics(request: Request) -> Response:
        monitors = context.services.monitors.with_scope(get_caller_scope(request))
        query = MonitorQuery(sort=MonitorSort.HEALTH, limit=MAX_MONITORS, now=context.now())
        page = await monitors.page(query)
        now = context.now()
        return MetricsText(
            await asyncio.to_thread(lambda: render_families(monitor_gauges(page.items, now)))
        )


def monitor_gauges(monitors: Iterable[MonitorWithState], now: int) -> Sequence[Metric]:
    """Return the health and last run of each monitor as metric families."""
    up = GaugeMetricFamily(
        "tocsin_monitor_up",
        "0 if the monitor is down, and 1 otherwise",
        labels=["monitor", "health"],
    )
    duration = GaugeMetricFamily(
        "tocsin_monitor_duration_seconds", "Duration of the last run", labels=["monitor"]
    )
    success = GaugeMetricFamily(
        "tocsin_monitor_success_timestamp_seconds",
        "Unix time of the last success",
        labels=["monitor"],
    )
    for monitor in monitors:
        name, state = monitor.monitor.name, monitor.state
        health = state.health_at(now)
        up.add_metric([name, health.value], health is not Health.DOWN)
        if state.duration is not None:
            duration.add_metric([name], state.duration / 1_000)
        if state.succeeded_at is not None:
            success.add_metric([name], state.succeeded_at / 1_000)
    return up, duration, success
