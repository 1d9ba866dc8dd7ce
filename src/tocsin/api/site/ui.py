"""Routes that serve the web UI's built static files.

Its paths are explicit routes, because a catch-all would hide the API's 405 responses.
"""

import mimetypes
from collections.abc import Awaitable, Callable
from functools import lru_cache
from pathlib import Path
from typing import cast

from fastapi import FastAPI
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response

from tocsin.api.http.error_responses import RequestRejected
from tocsin.api.server.base_path import base_path

PAGES = (
    "ns",
    "sign-in",
    "undone",
    "timeline",
    "jobs",
    "executions",
    "monitors",
    "incidents",
    "channels",
    "rules",
    "silences",
    "reliability",
    "digests",
    "cluster",
    "people",
    "keys",
    "secrets",
    "credentials",
    "calendars",
    "pools",
    "runners",
    "limits",
    "audit",
)
"""First path segments of the web UI's routes: ``ns``, and those of links without a namespace."""

NO_PAGES = ("api", "assets", "compat")
"""First path segments that never serve the web UI."""

FEATURES = (
    "session",
    "people",
    "keys",
    "secrets",
    "credentials",
    "runners",
    "calendars",
    "pools",
    "limits",
    "audit",
    "monitors",
    "incidents",
    "channels",
    "rules",
    "silences",
)
"""Resources whose pages are shown only where the API has them."""

POLICY = (
    "default-src 'none'; script-src 'self'; connect-src 'self'; font-src 'self'; "
    # Mantine writes the styles of single elements into <style> tags.
    "img-src 'self' data:; style-src 'self' 'unsafe-inline'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
)
"""The content security policy, which blocks other hosts and all scripts but the UI's own."""

_HEADERS = {
    "Content-Security-Policy": POLICY,
    "Cache-Control": "no-cache",
}
_NOT_BUILT = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Tocsin</title>
<style>
body { font: 16px/1.6 system-ui, sans-serif; max-width: 36rem; margin: 15vh auto; padding: 0 1rem;
       color-scheme: light dark }
code { font: 0.95em ui-monospace, monospace }
</style>
<h1>Tocsin is running</h1>
<p>Its pages were not built in this source tree. Build them, and reload:</p>
<pre><code>make ui</code></pre>
<p>The wheel has them built in. The API is there in any case: see <a href="/api/docs">its
documentation</a>.</p>
"""


def add_routes(app: FastAPI, folder: Path | None) -> None:
    """Add the routes that serve the web UI, or build instructions if the UI is not built.

    They bypass the API's route class, which would reject the UI's query parameters as unknown.
    """

    async def index_page(_: Request) -> Response:
        return Response(index_html() or _NOT_BUILT, 200, _HEADERS, "text/html")

    def index_html() -> str | None:
        index = None if folder is None else folder / "index.html"
        if index is None or not index.is_file():
            return None
        # Embed what the UI needs before its first request.
        base = base_path(app.state.public_url)
        html = index.read_text("utf-8").replace('="./', f'="{base}/')
        values = {"version": app.version, "features": _list_api_features(app), "base": base}
        for name, value in values.items():
            html = html.replace(
                f'name="tocsin-{name}" content=""', f'name="tocsin-{name}" content="{value}"'
            )
        return html

    async def asset(request: Request) -> Response:
        name = request.path_params["name"]
        # Asset names contain a content hash, so they can be cached indefinitely.
        return file_response(request, "assets/" + name, "public, max-age=31536000, immutable")

    async def root_file(request: Request) -> Response:
        return file_response(request, request.url.path[1:], "public, max-age=3600")

    def file_response(request: Request, name: str, caching: str) -> Response:
        found = None if folder is None else _read_static_file(folder, name)
        if found is None:
            raise RequestRejected(404, "not_found", f"there is nothing at {request.url.path[:200]}")
        content, zipped, media = found
        headers = {"Cache-Control": caching, "Vary": "Accept-Encoding"}
        if zipped is not None and "gzip" in request.headers.get("accept-encoding", ""):
            return Response(zipped, 200, headers | {"Content-Encoding": "gzip"}, media)
        return Response(content, 200, headers, media)

    app.add_route("/", index_page, include_in_schema=False)
    for name in PAGES:
        app.add_route(f"/{name}", index_page, include_in_schema=False)
        app.add_route(f"/{name}/{{rest:path}}", index_page, include_in_schema=False)
    app.add_route("/assets/{name}", asset, include_in_schema=False)
    for name in ("favicon.svg", "favicon-bad.svg", "early.js"):
        app.add_route(f"/{name}", root_file, include_in_schema=False)
    _add_not_found_page(app, index_html)


def _add_not_found_page(app: FastAPI, index_html: Callable[[], str | None]) -> None:
    """Serve the web UI's 404 page to browsers; other clients get problem details."""
    otherwise = app.exception_handlers[HTTPException]

    async def not_found(request: Request, error: Exception) -> Response:
        html = None
        if (
            isinstance(error, HTTPException)
            and error.status_code == 404
            and request.method in ("GET", "HEAD")
            and request.url.path.removeprefix("/").partition("/")[0] not in NO_PAGES
            and request.headers.get("accept", "").startswith("text/html")  # As browsers send it.
        ):
            html = index_html()
        if html is None:
            return await cast("Awaitable[Response]", otherwise(request, error))
        return Response(html, 404, _HEADERS | {"Vary": "Accept"}, "text/html")

    app.add_exception_handler(HTTPException, not_found)


def reserved_segments(app: FastAPI) -> set[str]:
    """Return the first path segments of the routes that are not pages of the web UI."""
    return {getattr(route, "path", "/").split("/")[1] for route in app.routes} - {*PAGES}


def _list_api_features(app: FastAPI) -> str:
    """List the optional resources that this API provides, for the web UI."""
    paths = {getattr(route, "path", "") for route in app.routes}
    names = [name for name in FEATURES if f"/api/v1/{name}" in paths]
    switches = {
        "sso": app.state.browser_sso,
        "passwords": app.state.passwords,
        "status": bool(app.state.public_status),
    }
    return " ".join([*names, *(name for name, enabled in switches.items() if enabled)])


@lru_cache(maxsize=256)
def _read_static_file(folder: Path, name: str) -> tuple[bytes, bytes | None, str] | None:
    """Return a file's content, its gzipped version if built, and its media type."""
    path = folder / name
    if "/" in name.removeprefix("assets/") or name.endswith(".gz") or not path.is_file():
        return None
    zipped = path.with_name(path.name + ".gz")
    media = mimetypes.guess_type(name)[0] or "application/octet-stream"
    return path.read_bytes(), zipped.read_bytes() if zipped.is_file() else None, media
