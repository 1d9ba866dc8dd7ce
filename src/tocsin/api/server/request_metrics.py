"""Middleware that measures the number and latency of requests per route."""

from collections.abc import Awaitable, Callable
from time import perf_counter

from starlette.types import ASGIApp, Message, Receive, Scope, Send

from tocsin.api.server.ping_fast_path import StaticResponse
from tocsin.api.server.route_labels import PING_ROUTE, RouteLabels, method_label
from tocsin.telemetry.api_metrics import ApiMetrics


class MetricsMiddleware:
    """Middleware that times each request until its response starts, as a stream may never end."""

    def __init__(self, app: ASGIApp, routes: RouteLabels, metrics: ApiMetrics) -> None:
        self._app = app
        self._routes = routes
        self._metrics = metrics

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass a request to the application, and record its status and latency."""
        started = perf_counter()
        method, route = method_label(scope), self._routes.match(scope)

        def send_and_observe(message: Message) -> Awaitable[None]:
            if message["type"] == "http.response.start":
                seconds = perf_counter() - started
                self._metrics.observe_request(method, route, message["status"], seconds)
            return send(message)

        await self._app(scope, receive, send_and_observe)

    async def measure_ping(
        self,
        respond: Callable[[Scope, Receive], Awaitable[StaticResponse]],
        scope: Scope,
        receive: Receive,
    ) -> StaticResponse:
        """Handle and time a monitor ping, which bypasses the ASGI middleware for speed."""
        started = perf_counter()
        response = await respond(scope, receive)
        seconds = perf_counter() - started
        self._metrics.observe_request(method_label(scope), PING_ROUTE, response.status, seconds)
        return response
