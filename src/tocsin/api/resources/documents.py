"""The create, read, update and delete routes shared by channels, rules and similar resources."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Annotated, Any, TypeAlias

from fastapi import FastAPI, Path, Query, Request, Response
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import RoutePermission, requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.conditional_requests import parse_if_match
from tocsin.api.http.openapi import IF_MATCH, request_docs, response_docs
from tocsin.api.http.responses import items_json, json_response
from tocsin.api.http.schemas import Instant
from tocsin.api.http.warnings import warn
from tocsin.domain.access.permissions import Action
from tocsin.domain.instant import format_instant
from tocsin.domain.resources.kinds import plural
from tocsin.services.common.documents import DocumentService
from tocsin.services.resources.broken_references import list_broken_users
from tocsin.services.resources.handlers import make_handlers
from tocsin.store.port.documents import Document, DocumentKind

DocumentRef: TypeAlias = Annotated[
    str, Path(description="Name of the resource.", min_length=1, max_length=100)
]
DryRunQuery: TypeAlias = Annotated[
    bool,
    Query(
        description="Validate and return the result without saving. A resource that would change "
        "has its next version."
    ),
]

_EDITOR = requires(Action.DEFINE, all_tags=True)

Divert: TypeAlias = Callable[[Request, str | None, bool], Awaitable[Response | None]]
"""Is given the request, the name in its path, and whether it is a dry run."""

Render: TypeAlias = Callable[[Sequence[Document]], Awaitable[list[dict[str, Any]]]]


class DocumentOut(TypedDict):
    """Common fields of rules, silences, channels and boards."""

    name: str
    enabled: bool
    version: int
    created_at: Instant
    updated_at: Instant


def document_json(document: Document) -> dict[str, Any]:
    """Render a stored resource, such as a rule, as JSON with its name, version and timestamps."""
    return {
        "name": document.name,
        "enabled": document.enabled,
        **document.data,
        "version": document.version,
        "created_at": format_instant(document.created_at),
        "updated_at": format_instant(document.updated_at),
    }


async def _render_fields(documents: Sequence[Document]) -> list[dict[str, Any]]:
    return [document_json(document) for document in documents]


async def _send_warnings(
    request: Request, service: DocumentService, before: Document | None, after: Document
) -> None:
    harms = await service.warn_of_effects(before, after)
    for warning in (*service.find_warnings(before, after), *harms):
        warn(request, warning)


def add_document_routes(
    app: FastAPI,
    context: ApiContext,
    kind: DocumentKind,
    *,
    schemas: tuple[Any, Any, Any],
    example: Mapping[str, Any],
    render: Render = _render_fields,
    redact: Callable[[dict[str, Any]], dict[str, Any]] | None = None,
    write_permission: RoutePermission = _EDITOR,
    divert: Divert | None = None,
    delete: Callable[..., Awaitable[Response]] | None = None,
) -> None:
    """Add the routes that list, get, create, replace and delete one kind of named resource.

    ``schemas`` holds the schemas of the request body, of one resource and of the list. ``redact``
    hides a resource's sensitive fields from callers who may not edit it. ``divert`` may respond to
    a request instead. ``delete`` is an endpoint that replaces the plain deletion.
    """
    # An owner lists thousands of names.
    is_owner = kind is DocumentKind.OWNER
    limit = context.body_limits.batch if is_owner else context.body_limits.body
    body, single, many = schemas
    prefix = f"/api/v1/{plural(kind)}"
    title = kind.capitalize()

    def scoped(request: Request, *, dry_run: bool = False) -> DocumentService:
        scope = get_caller_scope(request)
        services = context.services.draft(scope) if dry_run else context.services
        service: DocumentService = getattr(services, plural(kind))
        return service.with_scope(scope)

    async def warn_of_broken_users(request: Request, name: str) -> None:
        # Not a refusal: clients change a resource first, and then those that use it.
        handlers = make_handlers(context.services, get_caller_scope(request))
        if users := await list_broken_users(handlers, kind, name, deleted=False):
            warn(request, f"this breaks {users}")  # Stored names are safe in a header.

    async def render_redacted(
        request: Request, documents: Sequence[Document]
    ) -> list[dict[str, Any]]:
        items = await render(documents)
        if redact is None or get_caller_scope(request).grant.allows(Action.DEFINE):
            return items
        return [redact(item) for item in items]

    @app.get(
        prefix,
        summary=f"List {kind}s",
        operation_id=f"list{title}s",
        responses=response_docs(200, many, "All, by name"),
    )
    @requires(Action.READ, all_tags=True)
    async def list_documents(request: Request) -> Response:
        if divert and (response := await divert(request, None, False)):
            return response
        items = await render_redacted(request, await scoped(request).list())
        return json_response(items_json(items, None))

    @app.get(
        f"{prefix}/{{name}}",
        summary=f"Get a {kind}",
        operation_id=f"get{title}",
        responses=response_docs(200, single, f"The {kind}", 404),
    )
    @requires(Action.READ, all_tags=True)
    async def get_document(name: DocumentRef, request: Request) -> Response:
        if divert and (response := await divert(request, name, False)):
            return response
        (item,) = await render_redacted(request, [await scoped(request).get(name)])
        return json_response(item)

    @app.put(
        f"{prefix}/{{name}}",
        summary=f"Create or replace a {kind}",
        operation_id=f"put{title}",
        responses=response_docs(
            200, single, f"The updated {kind}", 409, 412, 507, also={201: f"The new {kind}"}
        ),
        openapi_extra=request_docs(body, example, headers=[IF_MATCH]),
    )
    @write_permission
    async def put_document(
        name: DocumentRef, request: Request, *, dry_run: DryRunQuery = False
    ) -> Response:
        if divert and (response := await divert(request, name, dry_run)):
            return response
        data = await read_json(request, limit)
        service = scoped(request, dry_run=dry_run)
        before = await service.find(name)
        found, new = await service.put(name, data, match=parse_if_match(request))
        if not dry_run and before and before != found and service.may_break_users(before, found):
            await warn_of_broken_users(request, name)
        await _send_warnings(request, service, before, found)
        (item,) = await render([found])
        return json_response(item, 201 if new else 200)

    async def delete_document(name: DocumentRef, request: Request) -> Response:
        if divert and (response := await divert(request, name, False)):
            return response
        await scoped(request).delete(name)
        return Response(status_code=204)

    app.delete(
        f"{prefix}/{{name}}",
        status_code=204,
        summary=f"Delete a {kind}",
        operation_id=f"delete{title}",
        responses=response_docs(204, None, "Deleted", 404, 409),
    )(write_permission(delete or delete_document))

    if is_owner:  # Only `tocsin apply` writes it.
        return

    @app.post(
        prefix,
        status_code=201,
        summary=f"Create a {kind}",
        operation_id=f"create{title}",
        responses=response_docs(201, single, f"The new {kind}", 409, 507),
        openapi_extra=request_docs(body, {"name": "ops", **example}),
    )
    @write_permission
    async def create_document(request: Request, *, dry_run: DryRunQuery = False) -> Response:
        service = scoped(request, dry_run=dry_run)
        document = await service.create(await read_json(request, limit))
        await _send_warnings(request, service, None, document)
        (item,) = await render([document])
        return json_response(item, 201, {"Location": f"{prefix}/{document.name}"})
