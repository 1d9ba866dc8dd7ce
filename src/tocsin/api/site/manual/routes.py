"""The route that serves the manual's pages, pictures and search data."""

import gzip
import json
import mimetypes
from functools import cache
from pathlib import Path

import orjson
from fastapi import FastAPI
from starlette.requests import Request
from starlette.responses import Response

from tocsin.api.http.error_responses import RequestRejected
from tocsin.api.site.manual.layout import render_page
from tocsin.api.site.manual.pages import INDEX, manual_files, search_sections

PREFIX = "/manual"

_STYLES = Path(__file__).with_name("manual.css")
_SCRIPT_SOURCE = "src/manual/main.ts"


def add_routes(app: FastAPI, ui: Path | None) -> None:
    """Add the public route. Search is built with the web UI, whose folder is ``ui``."""

    def manual_file(request: Request) -> Response:
        name = request.path_params["name"] or INDEX
        if name == _STYLES.name:
            return Response(_STYLES.read_bytes(), media_type="text/css")
        if name == "search.json":
            return _search_response(request)
        if name not in manual_files():
            raise RequestRejected(404, "not_found", f"the manual has no page {name[:100]!r}")
        if name.endswith(".md"):
            return Response(render_page(name, _find_script(ui)), media_type="text/html")
        media = mimetypes.guess_type(name)[0] if name.endswith((".png", ".svg")) else "text/plain"
        return Response(manual_files()[name].read_bytes(), media_type=media)

    app.add_route(f"{PREFIX}/{{name:path}}", manual_file, include_in_schema=False)


def _find_script(ui: Path | None) -> str | None:
    """Return the path of the manual's script below the server's root, if the web UI is built."""
    if ui is None or not (manifest := ui / "manifest.json").is_file():
        return None
    entry = json.loads(manifest.read_bytes()).get(_SCRIPT_SOURCE)
    return None if entry is None else str(entry["file"])


def _search_response(request: Request) -> Response:
    content, headers = _compressed_sections(), {"Vary": "Accept-Encoding"}
    if "gzip" in request.headers.get("accept-encoding", ""):
        return Response(content, 200, headers | {"Content-Encoding": "gzip"}, "application/json")
    return Response(gzip.decompress(content), 200, headers, "application/json")


@cache
def _compressed_sections() -> bytes:
    return gzip.compress(orjson.dumps(list(search_sections())))
