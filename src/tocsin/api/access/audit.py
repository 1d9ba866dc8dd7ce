"""The route ``/api/v1/audit``, which lists and exports the audit log."""

from collections.abc import AsyncIterator

import orjson
from fastapi import FastAPI, Request, Response
from starlette.responses import StreamingResponse

from tocsin.api.access.schemas import AuditPage, audit_json
from tocsin.api.auth.authenticator import get_caller
from tocsin.api.auth.permissions import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import NDJSON, response_docs
from tocsin.api.http.paging import id_cursor, read_id_cursor
from tocsin.api.http.parameters import AuditParameters, read_instant
from tocsin.api.http.responses import items_json, json_response
from tocsin.domain.access import Action
from tocsin.store.port import AuditQuery


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the route that lists and exports audit log entries."""

    async def ndjson_lines(query: AuditQuery) -> AsyncIterator[bytes]:
        async for page in context.services.audit.iter_pages(query):
            yield b"".join(orjson.dumps(audit_json(entry)) + b"\n" for entry in page)

    documented = response_docs(200, AuditPage, "A page of entries, newest first")
    documented[200]["content"][NDJSON] = {"schema": {"type": "string"}}

    @app.get(
        "/api/v1/audit",
        summary="List audit log entries",
        description="The log is append-only. With `Accept: application/x-ndjson` the response has "
        "all matching entries, one per line. A key for all namespaces sees every namespace, "
        "unless the request names one.",
        responses=documented,
    )
    @requires(Action.ADMIN, all_tags=True)
    async def list_audit(parameters: AuditParameters, request: Request) -> Response:
        caller = get_caller(request)
        every = caller.grant.all_namespaces and not caller.named_namespace
        query = AuditQuery(
            namespace=None if every else caller.scope.namespace,
            actor=parameters.actor,
            action=parameters.action,
            subject=parameters.subject,
            since=read_instant(parameters.since, "since"),
            until=read_instant(parameters.until, "until"),
            limit=parameters.limit,
            before=read_id_cursor(parameters.cursor, "audit"),
        )
        if NDJSON in request.headers.get("accept", ""):
            return StreamingResponse(ndjson_lines(query), media_type=NDJSON)
        entries, last = await context.services.audit.page(query)
        return json_response(items_json(map(audit_json, entries), id_cursor(last, "audit")))
