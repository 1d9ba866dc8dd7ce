"""Routes under ``/api/v1/reliability`` and ``/api/v1/digests``."""

from collections.abc import Sequence
from functools import partial
from typing import Any

from fastapi import FastAPI, Request, Response

from tocsin.api.alerts import examples
from tocsin.api.auth.authenticator import get_caller, get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.responses import json_response
from tocsin.api.reliability.render import report_csv, report_json
from tocsin.api.reliability.schemas import (
    CsvParameters,
    DigestList,
    DigestOut,
    ReliabilityOut,
    ReportFilter,
    ReportParameters,
)
from tocsin.api.resources.documents import add_document_routes, document_json
from tocsin.domain.access.permissions import Action
from tocsin.domain.errors import Forbidden
from tocsin.domain.instant import format_instant
from tocsin.domain.reliability.digest import Frequency, send_time
from tocsin.domain.reliability.report import GroupBy, ReliabilityReport
from tocsin.pacing import run_aside
from tocsin.services.reliability.digests import DigestIn
from tocsin.store.port.documents import Document, DocumentKind


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes for reliability reports and digests."""

    async def build_report(
        request: Request, parameters: ReportFilter, by: GroupBy | None
    ) -> ReliabilityReport:
        if parameters.all_namespaces and not get_caller(request).sees_all_namespaces:
            raise Forbidden("all_namespaces needs a key for all namespaces; leave it out")
        service = context.services.reliability.with_scope(get_caller_scope(request))
        return await service.build_report(
            service.read_period(parameters.month, parameters.first, parameters.to),
            by=by,
            tags=parameters.tag,
            job=parameters.job,
            monitor=parameters.monitor,
            all_namespaces=parameters.all_namespaces,
        )

    @app.get(
        "/api/v1/reliability",
        summary="Get a reliability summary",
        description="Success rate, on-time rate, uptime and incidents of a month or a range of UTC "
        "days, compared with the period before. Covers only what the key may see.",
        responses=response_docs(200, ReliabilityOut, "The summary", 404),
    )
    @requires(Action.READ)
    async def get_reliability(parameters: ReportParameters, request: Request) -> Response:
        report = await build_report(request, parameters, parameters.by)
        render = partial(report_json, report, parameters.limit)
        return json_response(await run_aside(get_caller_scope(request).namespace, render))

    csv_docs = response_docs(200, None, "One line per row or day, after a header line", 404)
    csv_docs[200]["content"] = {"text/csv": {"schema": {"type": "string"}}}

    @app.get(
        "/api/v1/reliability.csv",
        summary="Export a reliability summary as CSV",
        description="Has all rows. A name that a spreadsheet could take for a formula, number or "
        "date gets a leading apostrophe.",
        response_class=Response,
        responses=csv_docs,
    )
    @requires(Action.READ)
    async def get_reliability_csv(parameters: CsvParameters, request: Request) -> Response:
        report = await build_report(
            request, parameters, parameters.by if isinstance(parameters.by, GroupBy) else None
        )
        name = f"reliability-{report.period}.csv".replace(" ", "-")
        render = partial(report_csv, report, by_day=parameters.by == "day")
        return Response(
            await run_aside(get_caller_scope(request).namespace, render),
            headers={"Content-Disposition": f'attachment; filename="{name}"'},
            media_type="text/csv; charset=utf-8",
        )

    async def render_digests(digests: Sequence[Document]) -> list[dict[str, Any]]:
        items = []
        for digest in digests:
            period = Frequency(str(digest.data["every"])).next_period(context.now())
            next_at = format_instant(send_time(period)) if digest.enabled else None
            error = await context.services.digests.last_error(digest)
            items.append(document_json(digest) | {"next_at": next_at, "error": error})
        return items

    add_document_routes(
        app,
        context,
        DocumentKind.DIGEST,
        schemas=(DigestIn, DigestOut, DigestList),
        example=examples.DIGEST,
        render=render_digests,
    )
