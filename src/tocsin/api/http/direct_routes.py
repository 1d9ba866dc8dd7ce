"""Dispatch that bypasses FastAPI's router for handlers with a fixed path and no parameters.

Path matching and dependency resolution often take longer than the handler itself. Authorization and
error responses are the same as through the router.
"""

from collections.abc import Callable

from fastapi import FastAPI
from starlette.requests import Request
from starlette.types import ASGIApp, Receive, Scope, Send

from tocsin.api.http import error_responses
from tocsin.api.http.routing import Route

Routes = dict[tuple[str, str], Route]
"""Routes by method and path."""


class DirectRouteMiddleware:
    """Middleware that bypasses the router for fixed paths."""

    def __init__(self, app: ASGIApp, *, routes: Callable[[], Routes]) -> None:
        self._app = app
        self._routes = routes()

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Call the handler for the request's exact path, or else pass the request to the router."""
        route = None
        if scope["type"] == "http":
            route = self._routes.get((scope["method"], scope["path"]))
        if route is None:
            await self._app(scope, receive, send)
            return
        request = Request(scope, receive, send)
        try:
            response = await route.handler(request)
        except Exception as error:  # noqa: BLE001  # raised again if it has no handler
            response = await error_responses.handle_exception(request, error)
        await response(scope, receive, send)


def direct_routes(app: FastAPI) -> Routes:
    """Return the routes that can bypass the router."""
    return {
        (method, route.path): route
        for route in app.routes
        if isinstance(route, Route) and route.plain and "{" not in route.path
        for method in route.methods or ()
    }
