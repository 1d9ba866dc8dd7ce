"""OpenTelemetry spans for API requests. This module needs the ``otel`` extra."""

from collections.abc import Awaitable

from opentelemetry.context import Context
from opentelemetry.propagate import extract
from opentelemetry.trace import SpanKind, StatusCode, Tracer
from starlette.datastructures import Headers
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from tocsin.api.server.route_labels import PING_ROUTE, RouteLabels, method_label
from tocsin.telemetry.tracing.logs import bind_trace_id

_UNTRACED = frozenset({"/healthz", "/readyz", "/metrics", PING_ROUTE})


class TracingMiddleware:
    """Records a server span per request, continuing the caller's trace."""

    def __init__(self, app: ASGIApp, routes: RouteLabels, tracer: Tracer) -> None:
        self._app = app
        self._routes = routes
        self._tracer = tracer

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass a request to the application inside a tracing span."""
        method, route = method_label(scope), self._routes.match(scope)
        if route in _UNTRACED:
            await self._app(scope, receive, send)
            return
        with self._tracer.start_as_current_span(
            f"{method} {route}",
            context=extract(Headers(scope=scope), Context()),
            kind=SpanKind.SERVER,
            attributes={
                "http.request.method": method,
                "http.route": route,
                "url.scheme": scope["scheme"],
            },
            # Both would export the exception's message.
            record_exception=False,
            set_status_on_exception=False,
        ) as span:

            def send_and_observe(message: Message) -> Awaitable[None]:
                if message["type"] == "http.response.start":
                    span.set_attribute("http.response.status_code", message["status"])
                    if message["status"] >= 500:
                        span.set_status(StatusCode.ERROR)
                return send(message)

            unbind = bind_trace_id(span.get_span_context().trace_id)
            try:
                await self._app(scope, receive, send_and_observe)
            except Exception:
                span.set_status(StatusCode.ERROR)
                raise
            finally:
                unbind()
