"""Routes under ``/api/v1/pools`` that manage concurrency and rate limits shared by jobs."""

from collections.abc import Sequence
from typing import Annotated, Any

from fastapi import FastAPI, Query, Request, Response

from tocsin.api.alerts.documents import DocumentRef, add_document_routes
from tocsin.api.alerts.render import document_json
from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.permissions import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.responses import json_response
from tocsin.api.pools.render import pool_entry_json
from tocsin.api.pools.schemas import PoolList, PoolOut, PoolQueueOut
from tocsin.domain.access import Action
from tocsin.domain.instant import format_optional
from tocsin.services.pools.schemas import PoolIn
from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.port.pools import PoolUsage


def _pool_json(document: Document, usage: PoolUsage) -> dict[str, Any]:
    item = document_json(document)
    del item["enabled"]
    return item | {
        "running": usage.running,
        "waiting": usage.waiting,
        "waiting_since": format_optional(usage.waiting_since),
    }


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes for pools."""

    async def render(documents: Sequence[Document]) -> list[dict[str, Any]]:
        usage = await context.services.pools.usage(documents[0].namespace) if documents else {}
        return [_pool_json(one, usage.get(one.name, PoolUsage())) for one in documents]

    add_document_routes(
        app,
        context,
        DocumentKind.POOL,
        lambda services: services.pools,
        schemas=(PoolIn, PoolOut, PoolList),
        example={"concurrency": 2, "rate": "10/second"},
        render=render,
    )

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
        pools = context.services.pools.with_scope(get_caller_scope(request))
        running, waiting = await pools.running_and_waiting(name, limit)
        return json_response(
            {
                "running": [pool_entry_json(one) for one in running],
                "waiting": [pool_entry_json(one) for one in waiting],
            }
        )
