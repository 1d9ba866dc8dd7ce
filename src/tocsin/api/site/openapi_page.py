"""Routes for the OpenAPI document and Swagger UI, served from bundled files without a CDN."""

import asyncio
from functools import cache
from typing import Any

from fastapi import FastAPI, Response
from swagger_ui_bundle import swagger_ui_path

from tocsin.api.auth.route_requirements import public_route
from tocsin.api.http.error_responses import RequestRejected
from tocsin.api.http.openapi import openapi_document
from tocsin.api.http.responses import json_response
from tocsin.api.server.base_path import base_path

DOCUMENT = "/api/openapi.json"
PAGE = "/api/docs"

_ASSETS = {
    "swagger-ui.css": "text/css; charset=utf-8",
    "swagger-ui-bundle.js": "text/javascript; charset=utf-8",
    "favicon-32x32.png": "image/png",
}
_HTML = """<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Tocsin API</title>
<link rel="icon" type="image/png" href="docs/favicon-32x32.png">
<link rel="stylesheet" href="docs/swagger-ui.css">
</head>
<body>
<div id="swagger-ui"></div>
<script src="docs/swagger-ui-bundle.js"></script>
<script src="docs/start.js"></script>
</body>
</html>
"""
# validatorUrl: null keeps Swagger UI from asking validator.swagger.io for a badge.
_SCRIPT = """SwaggerUIBundle({
  url: "docs/openapi.json",
  dom_id: "#swagger-ui",
  deepLinking: true,
  validatorUrl: null,
  displayRequestDuration: true,
  presets: [SwaggerUIBundle.presets.apis],
});
"""


def add_routes(app: FastAPI) -> None:
    """Add the routes that serve the OpenAPI document and Swagger UI."""
    building = asyncio.Lock()

    async def load_document() -> dict[str, Any]:
        if app.openapi_schema is not None:
            return app.openapi_schema
        async with building:  # The first request takes most of a second.
            return await asyncio.to_thread(openapi_document, app)

    @app.get(DOCUMENT, include_in_schema=False)
    @public_route()
    async def openapi() -> Response:
        return json_response(await load_document())

    @app.get(PAGE, include_in_schema=False)
    @public_route()
    async def page() -> Response:
        return Response(_HTML, media_type="text/html")

    @app.get(f"{PAGE}/{{name}}", include_in_schema=False)
    @public_route()
    async def asset(name: str) -> Response:
        if name == "start.js":
            return Response(_SCRIPT, media_type="text/javascript")
        if name == "openapi.json":
            # The bundled Swagger UI 4 renders these schemas correctly, but rejects a document
            # labelled OpenAPI 3.1.
            rendered = await load_document() | {"openapi": "3.0.3"}
            if base := base_path(app.state.public_url):
                rendered["servers"] = [{"url": base}]
            return json_response(rendered)
        if name not in _ASSETS:
            raise RequestRejected(404, "not_found", f"there is nothing at {PAGE}/{name[:100]}")
        return Response(
            _read_asset(name), 200, {"Cache-Control": "public, max-age=86400"}, _ASSETS[name]
        )


@cache
def _read_asset(name: str) -> bytes:
    content: bytes = (swagger_ui_path / name).read_bytes()
    return content
