"""The OpenAPI document, with shared schemas and error responses."""

from collections.abc import Mapping, Sequence
from functools import cache
from typing import Any

import orjson
from fastapi import FastAPI
from fastapi.openapi.utils import get_openapi
from fastapi.routing import APIRoute
from pydantic import TypeAdapter

from tocsin.api.auth.cookies import COOKIE
from tocsin.api.auth.route_requirements import RoutePermission, get_route_permission
from tocsin.api.http.error_responses import MEDIA_TYPE
from tocsin.api.http.schemas import Problem
from tocsin.services.jobs import schemas as job_schemas

NDJSON = "application/x-ndjson"
"""The media type of newline-delimited JSON."""

_REF = "#/components/schemas/{model}"

_request_schemas: dict[str, Any] = {}
_response_schemas: dict[str, Any] = {"Problem": Problem}
"""The schemas that routes use, by name."""

_PROBLEMS = {
    400: "The body is not JSON",
    401: "Missing or invalid key",
    403: "Permission denied",
    404: "Not found",
    409: "Conflict with the current state",
    412: "The If-Match or If-None-Match precondition failed",
    413: "The body is too large",
    415: "Unsupported media type",
    422: "The request is not valid; `errors` names each offending field",
    429: "Too many requests; `Retry-After` says when to try again",
    502: "The OpenID provider is unavailable",
    503: "The database is unavailable; retry",
    507: "A limit is reached, or the disk is full",
}

ETAG: Mapping[str, Any] = {
    "ETag": {"description": "The job's version, quoted", "schema": {"type": "string"}}
}
REPLAYED: Mapping[str, Any] = {
    "Idempotency-Replayed": {
        "description": "`true` if this is a replay of an earlier request with the same "
        "Idempotency-Key",
        "schema": {"type": "string"},
    }
}


def schema_ref(name: str) -> dict[str, str]:
    """Return a reference to a named schema."""
    return {"$ref": _REF.format(model=name)}


def response_docs(
    status: int,
    model: Any,
    description: str,
    *problems: int,
    headers: Mapping[str, Any] | None = None,
    also: Mapping[int, str] | None = None,
    example: Any = None,
    listed: bool = False,
) -> dict[int | str, dict[str, Any]]:
    """Build the OpenAPI ``responses`` object for a route's success and error statuses.

    ``model`` is the type of the success body, if any; ``listed`` makes the body an array. ``also``
    adds statuses with the same body. 422, 429 and 503 are always included.
    """
    found: dict[int | str, dict[str, Any]] = {}
    for code, text in {status: description, **(also or {})}.items():
        found[code] = {"description": text}
        if model is not None:
            _response_schemas[model.__name__] = model
            schema: dict[str, Any] = schema_ref(model.__name__)
            if listed:
                schema = {"type": "array", "items": schema}
            content: dict[str, Any] = {"schema": schema}
            if example is not None:
                content["example"] = example
            found[code]["content"] = {"application/json": content}
        if headers:
            found[code]["headers"] = dict(headers)
    for code in sorted({*problems, 422, 429, 503} - {status}):
        found[code] = _problem_docs(code)
    return found


@cache  # All routes share the result.
def _problem_docs(code: int) -> dict[str, Any]:
    content = {MEDIA_TYPE: {"schema": schema_ref("Problem")}}
    return {"description": _PROBLEMS[code], "content": content}


def request_docs(
    schema: Any = None,
    example: Any = None,
    *,
    required: bool = True,
    media: Sequence[str] = ("application/json",),
    headers: Sequence[Mapping[str, Any]] = (),
) -> dict[str, Any]:
    """Build the OpenAPI description of a route's request body and headers."""
    extra: dict[str, Any] = {}
    if schema is not None:
        _request_schemas[schema.__name__] = schema
        content = {"schema": schema_ref(schema.__name__), "example": example}
        extra["requestBody"] = {
            "required": required,
            "content": dict.fromkeys(media, content),
        }
    if headers:
        extra["parameters"] = [dict(header) for header in headers]
    return extra


def header_docs(name: str, description: str, schema: Mapping[str, Any]) -> dict[str, Any]:
    """Build the OpenAPI description of an optional request header."""
    return {
        "name": name,
        "in": "header",
        "required": False,
        "description": description,
        "schema": dict(schema),
    }


def with_ndjson_body(extra: Mapping[str, Any], example: Any, description: str) -> dict[str, Any]:
    """Add NDJSON as an alternative request body format."""
    lines = "\n".join(orjson.dumps(example).decode() for _ in range(2)) + "\n"
    content = {"schema": {"type": "string", "description": description}, "example": lines}
    body = extra["requestBody"]
    return {
        **extra,
        "requestBody": {**body, "content": {**body["content"], NDJSON: content}},
    }


def ndjson_response_docs(
    model: Any, examples: Sequence[Any], description: str
) -> dict[int | str, dict[str, Any]]:
    """Build the OpenAPI description of an NDJSON response.

    The body is typed as a string, because OpenAPI 3.1 has no per-line schemas.
    """
    _response_schemas[model.__name__] = model
    schema = {"type": "string", "description": f"Lines, each a `{model.__name__}`"}
    lines = b"\n".join(map(orjson.dumps, examples)).decode() + "\n"
    return {
        200: {
            "description": description,
            "content": {NDJSON: {"schema": schema, "example": lines}},
        }
    }


IDEMPOTENCY_KEY = header_docs(
    "Idempotency-Key",
    "For 24 hours, a request with the same key and body returns the same result and has no "
    "further effect.",
    {"type": "string", "minLength": 1, "maxLength": 255, "pattern": "^[\\x21-\\x7e]+$"},
)
PREFER = header_docs(
    "Prefer",
    "`return=minimal`: a stream returns only rejected lines and the summary.",
    {"type": "string"},
)
IF_MATCH = header_docs(
    "If-Match",
    'Only if the resource still has this version, as `"3"`; `*`: any.',
    {"type": "string", "maxLength": 1_000},
)
IF_NONE_MATCH = header_docs(
    "If-None-Match", "`*`: only if the job does not exist.", {"type": "string", "const": "*"}
)
LAST_EVENT_ID = header_docs(
    "Last-Event-ID",
    "Resume after this event.",
    {"type": "string", "maxLength": 100},
)


CSRF = header_docs(
    "Tocsin-CSRF",
    "The session's `csrf_token`. Required for every write in a session.",
    {"type": "string"},
)
NAMESPACE = header_docs(
    "Tocsin-Namespace",
    "The namespace of the request (or use the `namespace` parameter). Defaults to the key's "
    "namespace, or to `default` for a key for all namespaces.",
    {"type": "string", "pattern": "^[a-z0-9][a-z0-9._-]{0,62}$"},
)

SECURITY: Mapping[str, Any] = {
    "bearer": {"type": "http", "scheme": "bearer", "description": "`tcs_…`"},
    "api_key": {"type": "apiKey", "in": "header", "name": "X-API-Key"},
    "session": {"type": "apiKey", "in": "cookie", "name": COOKIE},
}


def openapi_document(app: FastAPI) -> dict[str, Any]:
    """Build and cache the OpenAPI document."""
    if app.openapi_schema is None:
        document = get_openapi(
            title=app.title,
            version=app.version,
            openapi_version=app.openapi_version,
            description=app.description,
            routes=app.routes,
            tags=app.openapi_tags,
        )
        components = document.setdefault("components", {})
        components["schemas"] = components.get("schemas", {}) | _component_schemas()
        components["securitySchemes"] = dict(SECURITY)
        for route in app.routes:
            if isinstance(route, APIRoute) and route.include_in_schema:
                described = document["paths"][route.path_format]
                for method in route.methods or ():
                    _complete_operation(
                        described[method.lower()], get_route_permission(route.endpoint)
                    )
        app.openapi_schema = document
    return app.openapi_schema


def _complete_operation(operation: dict[str, Any], permission: RoutePermission) -> None:
    """Add security requirements and the standard error responses to an OpenAPI operation."""
    del operation["tags"][:-1]  # A route's own tag replaces that of its module.
    operation["security"] = [] if permission.public else [{name: []} for name in SECURITY]
    problems = [] if permission.public else [401, 403, 429]
    if permission.namespaced:
        operation.setdefault("parameters", []).append(dict(NAMESPACE))
        problems.append(404)
    if "application/json" in operation.get("requestBody", {}).get("content", ()):
        problems += [400, 413, 415]
    responses = {str(code): _problem_docs(code) for code in problems} | operation["responses"]
    operation["responses"] = dict(sorted(responses.items()))


def _component_schemas() -> dict[str, Any]:
    encoded = _encode_schemas(tuple(_request_schemas.values()), tuple(_response_schemas.values()))
    found: dict[str, Any] = orjson.loads(encoded)
    return found | job_schemas.SCHEDULE_SCHEMAS


@cache
def _encode_schemas(requests: tuple[Any, ...], responses: tuple[Any, ...]) -> bytes:
    """Return the JSON schemas of these types, which all applications of a process share."""
    adapters: list[tuple[str, Any, TypeAdapter[Any]]] = [
        (schema.__name__, mode, TypeAdapter(schema))
        for mode, group in (("validation", requests), ("serialization", responses))
        for schema in group
    ]
    _, definitions = TypeAdapter.json_schemas(adapters, ref_template=_REF)
    return orjson.dumps(_replace_inline_schemas(definitions["$defs"]))


def _replace_inline_schemas(value: Any) -> Any:
    """Replace inlined schedule schemas with references, matched by title."""
    if isinstance(value, list):
        return [_replace_inline_schemas(item) for item in value]
    if not isinstance(value, dict):
        return value
    title = value.get("title")  # or a property of that name
    if isinstance(title, str) and title in job_schemas.SCHEDULE_SCHEMAS:
        return schema_ref(title)
    return {name: _replace_inline_schemas(item) for name, item in value.items()}
