"""The Prometheus endpoint."""

import asyncio

from fastapi import Request, Response

from tocsin.api.auth.route_requirements import public_route, requires
from tocsin.api.context import ApiContext
from tocsin.api.http.routing import Handler
from tocsin.domain.access.permissions import Action
from tocsin.domain.errors import StoreError
from tocsin.telemetry.metrics import CONTENT_TYPE, merge_metrics

METRICS_TIMEOUT = 6.0
"""Seconds that a scrape waits for the store; Prometheus gives up after 10 by default."""


class MetricsText(Response):
    """Metrics in Prometheus' text format."""

    media_type = CONTENT_TYPE


def metrics_endpoint(context: ApiContext) -> Handler:
    """Create the ``/metrics`` handler, which requires an API key except on the metrics port."""
    stats, metrics = context.services.stats, context.metrics

    @(
        public_route()
        if context.public_metrics
        else requires(Action.READ, all_namespaces=True, during_outage=True)
    )
    async def get_metrics(_: Request) -> Response:
        try:
            async with asyncio.timeout(METRICS_TIMEOUT):
                present, usage = await stats.read_for_metrics()
                nodes = await context.services.cluster.count_live_nodes()
                alerts = await context.services.alert_stats.count_for_metrics()
                undone = await context.services.periods.count_for_metrics()
        except StoreError, TimeoutError:
            metrics.set_store_down()
        else:
            metrics.set_store_gauges(present, usage, stats.limits, nodes=nodes)
            metrics.set_undone_gauge(undone)
            metrics.set_alert_gauges(
                {health.value: count for health, count in alerts.monitors.healths.items()},
                open_incidents=alerts.open_incidents,
                undeliverable_incidents=alerts.undeliverable_incidents,
                failing_channels=alerts.failing_channels,
                problems=alerts.problems,
            )
        if context.sibling_metrics is None:
            return MetricsText(metrics.render())
        siblings = await context.sibling_metrics()
        return MetricsText(merge_metrics([metrics.render_for_host(with_store=True), *siblings]))

    return get_metrics
