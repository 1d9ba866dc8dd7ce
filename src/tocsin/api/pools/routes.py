"""Routes under ``/api/v1/pools`` that manage concurrency and rate limits shared by jobs."""

from collections.abc import Sequence
from typing import Annotated, Any

from fastapi import FastAPI, Query, Request, Response

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.notes import note_docs, read_note
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.responses import json_response
from tocsin.api.pools.render import pool_entry_json
from tocsin.api.pools.schemas import PoolList, PoolOut, PoolPurgeOut, PoolQueueOut
from tocsin.api.resources.documents import DocumentRef, add_document_routes, document_json
from tocsin.domain.access.permissions import Action
from tocsin.domain.instant import format_optional
from tocsin.services.pools.schemas import PoolIn
from tocsin.services.pools.service import PoolService, state_json
from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.port.pools import PoolUsage


def _pool_json(document: Document, usage: PoolUsage) -> dict[str, Any]:
    item = document_json(document)
    del item["enabled"]
    return item | {
        "expire_after": item.get("expire_after"),
        **state_json(usage),
        "running": usage.running,
        "waiting": usage.waiting,
        "waiting_since": format_optional(usage.waiting_since),
    }


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes for pools."""

    def scoped(request: Request) -> PoolService:
        return context.services.pools.with_scope(get_caller_scope(request))

    async def render(documents: Sequence[Document]) -> list[dict[str, Any]]:
        usage = await context.services.pools.usage(documents[0].namespace) if documents else {}
        return [
            _pool_json(document, usage.get(document.name, PoolUsage())) for document in documents
        ]

    add_document_routes(
        app,
        context,
        DocumentKind.POOL,
        schemas=(PoolIn, PoolOut, PoolList),
        example={"concurrency": 2, "rate": "10/second"},
        render=render,
    )

    @app.post(
        "/api/v1/pools/{name}/pause",
        summary="Pause a pool",
        responses=response_docs(200, PoolOut, "The pool", 404, 422),
        openapi_extra=note_docs(),
    )
    @requires(Action.PAUSE, all_tags=True)
    async def pause_pool(name: DocumentRef, request: Request) -> Response:
        """No attempt starts until the pool is resumed. Running attempts continue."""
        pools = scoped(request).with_note(await read_note(request))
        (item,) = await render([await pools.pause(name)])
        return json_response(item)

    @app.post(
        "/api/v1/pools/{name}/resume",
        summary="Resume a pool",
        responses=response_docs(200, PoolOut, "The pool", 404),
    )
    @requires(Action.RESUME, all_tags=True)
    async def resume_pool(name: DocumentRef, request: Request) -> Response:
        """Ends a pause, and a hold by `Retry-After`. A `concurrency` of 0 still applies."""
        (item,) = await render([await scoped(request).resume(name)])
        return json_response(item)

    @app.post(
        "/api/v1/pools/{name}/purge",
        summary="Cancel the executions that wait for a pool",
        responses=response_docs(200, PoolPurgeOut, "How many were cancelled", 404, 422),
        openapi_extra=note_docs(),
    )
    @requires(Action.CANCEL, all_tags=True)
    async def purge_pool(name: DocumentRef, request: Request) -> Response:
        """They end as `cancelled` with the reason `purged`. Running attempts continue."""
        pools = scoped(request).with_note(await read_note(request))
        return json_response({"purged": await pools.purge(name)})

    @app.get(
        "/api/v1/pools/{name}/queue",
        summary="List the running and waiting executions of a pool",
        responses=response_docs(200, PoolQueueOut, "The executions, in order", 404),
    )
    @requires(Action.READ, all_tags=True)
    async def get_pool_queue(
        name: DocumentRef,
        request: Request,
        limit: Annotated[int, Query(ge=1, le=1_000, description="Of each list.")] = 50,
    ) -> Response:
        running, waiting = await scoped(request).running_and_waiting(name, limit)
        return json_response(
            {
                "running": [pool_entry_json(entry) for entry in running],
                "waiting": [pool_entry_json(entry) for entry in waiting],
            }
        )
