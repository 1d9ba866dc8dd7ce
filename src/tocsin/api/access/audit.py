"""The route ``/api/v1/audit``, which lists and exports the audit log."""

import codecs
import csv
import io
from collections.abc import AsyncIterator, Iterable

import orjson
from fastapi import FastAPI, Request, Response
from starlette.responses import StreamingResponse

from tocsin.api.access.schemas import AuditPage, audit_json
from tocsin.api.auth.authenticator import get_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.csv_cells import escape_csv_cell
from tocsin.api.http.openapi import NDJSON, response_docs
from tocsin.api.http.paging import id_cursor, read_id_cursor
from tocsin.api.http.parameters import AuditParameters, read_instant
from tocsin.api.http.responses import items_json, json_response
from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.access.permissions import Action
from tocsin.domain.instant import format_instant
from tocsin.store.port import AuditQuery

CSV = "text/csv"
_CSV_COLUMNS = (
    *("at", "namespace", "actor_type", "actor", "address", "action", "subject_type", "subject"),
    *("subject_id", "before", "after", "id"),
)


def _csv_row(entry: AuditEntry) -> list[str]:
    actor, subject = entry.actor, entry.subject
    changes = (
        "" if value is None else orjson.dumps(value).decode()
        for value in (entry.before, entry.after)
    )
    texts = (
        *(entry.namespace, actor.type, actor.name, entry.address, entry.action),
        *(subject.type, subject.name, subject.id, *changes, entry.id),
    )
    return [format_instant(entry.at), *(escape_csv_cell(text or "") for text in texts)]


def _csv_lines(rows: Iterable[Iterable[str]]) -> bytes:
    text = io.StringIO()
    csv.writer(text).writerows(rows)
    return text.getvalue().encode("utf-8", "replace")


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the route that lists and exports audit log entries."""

    async def ndjson_lines(query: AuditQuery) -> AsyncIterator[bytes]:
        async for page in context.services.audit.iter_pages(query):
            yield b"".join(orjson.dumps(audit_json(entry)) + b"\n" for entry in page)

    async def csv_lines(query: AuditQuery) -> AsyncIterator[bytes]:
        yield codecs.BOM_UTF8 + _csv_lines([_CSV_COLUMNS])  # The mark makes Excel read UTF-8.
        async for page in context.services.audit.iter_pages(query):
            yield _csv_lines(map(_csv_row, page))

    documented = response_docs(200, AuditPage, "A page of entries, newest first")
    for media_type in (NDJSON, CSV):
        documented[200]["content"][media_type] = {"schema": {"type": "string"}}

    @app.get(
        "/api/v1/audit",
        summary="List audit log entries",
        description="The log is append-only. With `Accept: application/x-ndjson` the response has "
        "all matching entries, one per line. With `Accept: text/csv` it has them as CSV, where a "
        "cell that a spreadsheet might not treat as text gets a leading apostrophe. A key for all "
        "namespaces sees every namespace, unless the request names one.",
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
        if CSV in request.headers.get("accept", ""):
            return StreamingResponse(csv_lines(query), media_type=CSV)
        entries, last = await context.services.audit.page(query)
        return json_response(items_json(map(audit_json, entries), id_cursor(last, "audit")))
