"""Routes for health, readiness, metrics and statistics."""

import asyncio

from fastapi import FastAPI, Request, Response

from tocsin.api.auth.authenticator import get_caller, get_caller_scope
from tocsin.api.auth.route_requirements import public_route, requires
from tocsin.api.context import ApiContext, ReadinessCheck
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.parameters import StatsParameters, read_step, read_window
from tocsin.api.http.responses import json_response
from tocsin.api.system.metrics import MetricsText, metrics_endpoint
from tocsin.api.system.render import stats_json
from tocsin.api.system.schemas import HealthOut, ReadyOut, StatsOut
from tocsin.domain.access.permissions import Action
from tocsin.domain.duration import format_duration
from tocsin.domain.errors import StoreError
from tocsin.services.stats.service import HEALTH_WINDOW

_KEY_HEADERS = frozenset({"authorization", "x-api-key"})
_UNVERIFIED = "the node cannot use its database, or verify this key; its log has the error"


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the health, metrics and statistics routes."""
    stats = context.services.stats

    @app.get(
        "/healthz",
        summary="Check health: degraded if too many recent calls failed",
        responses=response_docs(200, HealthOut, "Alive; see `status`"),
    )
    @public_route()
    async def get_health(request: Request) -> Response:
        # Failure counts require access to all namespaces.
        caller = await context.authenticator.try_authenticate(request)
        show_counts = caller is not None and caller.sees_all_namespaces
        rendered: HealthOut = {
            "status": "ok",
            "version": context.version,
            "window": format_duration(HEALTH_WINDOW),
            "succeeded": None,
            "failed": None,
            "failed_ratio": None,
            "threshold": stats.degraded_ratio,
            "reason": None,
        }
        try:
            health = await stats.health()
        except StoreError as error:
            rendered["status"] = "degraded"
            rendered["reason"] = f"the store does not respond ({error.code})"
            return json_response(rendered)
        if health.degraded:
            rendered["status"] = "degraded"
        if not show_counts:
            return json_response(rendered)
        rendered["succeeded"], rendered["failed"] = health.succeeded, health.failed
        rendered["failed_ratio"] = None if health.ratio is None else round(health.ratio, 6)
        if health.degraded:
            rendered["reason"] = (
                f"{health.failed} of {health.failed + health.succeeded} executions failed "
                f"within the last {rendered['window']}"
            )
        return json_response(rendered)

    @app.get(
        "/readyz",
        summary="Check readiness: whether this node runs jobs",
        responses={
            **response_docs(200, ReadyOut, "Ready", also={503: "Not ready; see `checks`"}),
            503: response_docs(503, ReadyOut, "Not ready; see `checks`")[503],
        },
    )
    @public_route()
    async def get_readiness(request: Request) -> Response:
        # Run concurrently: both may have to wait for the store.
        checks, caller = await asyncio.gather(
            context.readiness(), context.authenticator.try_authenticate(request)
        )
        is_unverified = caller is None and not _KEY_HEADERS.isdisjoint(request.headers)

        def show_detail(check: ReadinessCheck) -> str:
            # Database errors can reveal its address.
            if caller is not None and caller.sees_all_namespaces:
                return check.detail
            return _UNVERIFIED if is_unverified and check.name == "store" and not check.ok else ""

        rendered: ReadyOut = {
            "ready": all(check.ok for check in checks),
            "checks": [
                {"name": check.name, "ok": check.ok, "detail": show_detail(check)}
                for check in checks
            ],
        }
        return json_response(rendered, 200 if rendered["ready"] else 503)

    app.get(
        "/metrics",
        summary="Get metrics in Prometheus format",
        response_class=MetricsText,
        responses=response_docs(200, None, "Counters, histograms and gauges"),
    )(metrics_endpoint(context))

    @app.get(
        "/api/v1/stats",
        summary="Get a namespace's statistics across all nodes",
        responses=response_docs(200, StatsOut, "Counts, rates, start delay and next runs"),
    )
    @requires(Action.READ, all_tags=True)
    async def get_stats(parameters: StatsParameters, request: Request) -> Response:
        window, step = read_window(parameters.window), read_step(parameters.step)
        scope = get_caller_scope(request)
        overview = await stats.with_scope(scope).overview(window)
        usage = await stats.usage() if get_caller(request).sees_all_namespaces else None
        return json_response(stats_json(overview, usage, stats.limits, window, step))
