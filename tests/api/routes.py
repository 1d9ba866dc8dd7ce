"""Every route of the API, with the permission that it requires."""

import re
from collections.abc import Iterator

from fastapi import FastAPI
from fastapi.routing import APIRoute

from tests.api.harness import make_api
from tests.support.store.stores import InMemory
from tocsin.api.auth.route_requirements import RoutePermission, get_route_permission
from tocsin.api.context import CompatConfig
from tocsin.domain.compat import NAMES

BEHIND = ("/api", "/metrics", "/healthz", "/readyz")


async def _find_no_key(_: str) -> None:
    return None


COMPAT = CompatConfig(dialects=NAMES, find=_find_no_key)
"""All dialects, for requests that bring their own key."""


def routes(compat: CompatConfig | None = None) -> Iterator[tuple[str, str, RoutePermission]]:
    api = make_api(InMemory(), demo=True, compat=compat)
    app: FastAPI = api.client._transport.app  # type: ignore[attr-defined]
    for route in app.routes:
        if isinstance(route, APIRoute):
            for method in sorted(route.methods):
                yield method, route.path, get_route_permission(route.endpoint)
        elif included := getattr(route, "original_router", None):
            for inner in included.routes:
                path = route.include_context.prefix + inner.path  # type: ignore[attr-defined]
                for method in sorted(inner.methods):
                    yield method, path, get_route_permission(inner.endpoint)
        else:
            # Files of pages, which are the same for everybody, and not behind the gate.
            path = getattr(route, "path", "")
            assert not path.startswith(BEHIND), f"{path} is not behind the gate"
            assert getattr(route, "methods", None) in ({"GET"}, {"GET", "HEAD"}), path


ROUTES = sorted(routes(), key=lambda one: one[:2])
GUARDED = [one for one in ROUTES if not one[2].public]


def fill_path(path: str, value: str) -> str:
    """Give every parameter of a route's path a value."""
    return re.sub(r"\{\w+(:path)?\}", value, path.replace("{version:healthchecks_only}", "3"))
