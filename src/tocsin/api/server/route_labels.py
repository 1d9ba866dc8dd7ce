"""Route templates such as ``/jobs/{id}``, which label metrics and spans instead of raw paths."""

import re
from collections.abc import Iterable
from http import HTTPMethod
from typing import Any

from fastapi import FastAPI, routing
from starlette.types import Scope

from tocsin.api.monitors.ping_urls import PREFIX, PREFIXES

PING_ROUTE = PREFIX + "{id}"
"""Check-ins count as pings."""

UNMATCHED = "unmatched"

_METHODS = frozenset(method.value for method in HTTPMethod)


def method_label(scope: Scope) -> str:
    """Return the request method, or ``_OTHER`` if it is not a standard one."""
    method: str = scope["method"]
    return method if method in _METHODS else "_OTHER"


class RouteLabels:
    """Finds a request's route, even if it is rejected or forwarded before it reaches the router."""

    def __init__(self, app: FastAPI) -> None:
        self._routes: dict[str, list[tuple[str, re.Pattern[str], str]]] = {}
        routes: Iterable[Any] = routing.iter_route_contexts(app.routes)
        for route in routes:
            entry = route.path.partition("{")[0], route.path_regex, route.path_format
            for method in route.methods:
                self._routes.setdefault(method, []).append(entry)
        self._routes["HEAD"] = self._routes["GET"]

    def match(self, scope: Scope) -> str:
        """Return the route template, or ``UNMATCHED``."""
        path = scope["path"]
        if path.startswith(PREFIXES):
            return PING_ROUTE
        for prefix, pattern, template in self._routes.get(scope["method"], ()):
            if path.startswith(prefix) and pattern.match(path):
                return template
        return UNMATCHED
