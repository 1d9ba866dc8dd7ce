"""Routes under ``/api/v1/monitors`` that manage monitors and receive their reports."""

from collections.abc import Sequence
from typing import Annotated, Any, Literal, TypeAlias

from fastapi import FastAPI, Path, Query, Request, Response
from fastapi.responses import PlainTextResponse
from pydantic import BaseModel, Field

from tocsin.api.alerts.renames import warning_of_rename
from tocsin.api.auth.authenticator import get_caller, get_caller_scope, scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json, read_optional_json
from tocsin.api.http.conditional_requests import parse_if_match
from tocsin.api.http.notes import note_docs, read_note
from tocsin.api.http.openapi import IF_MATCH, request_docs, response_docs
from tocsin.api.http.paging import (
    DEFAULT_LIMIT,
    decode_cursor,
    encode_cursor,
    id_cursor,
    read_id_cursor,
)
from tocsin.api.http.parameters import (
    CursorText,
    Limit,
    MonitorRef,
    PageParameters,
    SearchText,
    Tags,
)
from tocsin.api.http.responses import items_json, json_response
from tocsin.api.http.warnings import ignore_fields, warn
from tocsin.api.monitors.examples import MONITOR, MONITOR_PATCH, PAUSE, REPORT
from tocsin.api.monitors.render import (
    condition_json,
    health_json,
    ignored_fields_json,
    monitor_json,
    redacted_monitor_json,
    report_json,
    transition_json,
)
from tocsin.api.monitors.report_source import identify_sender
from tocsin.api.monitors.schemas import (
    HealthCountOut,
    MonitorOut,
    MonitorPage,
    ReportPage,
    TransitionPage,
)
from tocsin.api.resources.documents import DryRunQuery
from tocsin.domain.access.permissions import Action
from tocsin.domain.attention.items import as_named
from tocsin.domain.monitors.model import Health
from tocsin.services.common.pauses import read_pause_end, warn_of_lost_end
from tocsin.services.common.validation import validate_input
from tocsin.services.monitors.schemas import (
    MonitorIn,
    MonitorPatch,
    PauseIn,
    ReportIn,
)
from tocsin.store.port.monitors import MonitorQuery, MonitorSort, MonitorWithState

PREFIX = "/api/v1/monitors"
_ONE = f"{PREFIX}/{{ref}}"

ReportRef: TypeAlias = Annotated[
    str, Path(description="Id of a report.", min_length=1, max_length=100)
]


class MonitorExtras(BaseModel):
    """Query parameters that add fields to a monitor."""

    include: Annotated[
        Literal["condition"] | None, Field(description="Adds the reason for its health.")
    ] = None


class MonitorFilter(MonitorExtras):
    """Query parameters of the monitor list."""

    health: Annotated[list[Health], Field(max_length=6, description="One of these.")] = []
    tag: Tags = []
    text: SearchText = None
    has_source: Annotated[bool | None, Field(description="Whether a tag is `source:…`.")] = None
    sort: Annotated[Literal["name", "health"], Field(description="`health`: worst first.")] = "name"
    limit: Limit = DEFAULT_LIMIT
    cursor: CursorText = None


RunQuery: TypeAlias = Annotated[str | None, Query(max_length=100, description="Only this run.")]
ExtrasQuery: TypeAlias = Annotated[MonitorExtras, Query()]
FilterQuery: TypeAlias = Annotated[MonitorFilter, Query()]


async def render_monitors(
    context: ApiContext, request: Request, records: Sequence[MonitorWithState]
) -> list[dict[str, Any]]:
    """Render monitors as the caller may see them; only who may ping one sees its secret URL."""
    now, base, grant = (
        context.now(),
        context.base_url(request),
        get_caller(request).grant_for(Action.PING),
    )
    hidden = context.services.hidden_parents.with_scope(get_caller_scope(request))
    rendered = []
    for record in records:
        may_ping = grant.allows(Action.PING) and grant.allows_tags(record.monitor.spec.tags)
        rendered.append(monitor_json(record, now, ping_base=base if may_ping else None))
    return list(await hidden.conceal_monitors(rendered))


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the monitor and report routes."""
    limits = context.body_limits
    scoped = scoped_to_caller(context.services.monitors)

    async def monitor_response(
        record: MonitorWithState, request: Request, status: int = 200
    ) -> Response:
        headers = {"Location": f"{PREFIX}/{record.monitor.id}"} if status == 201 else None
        (rendered,) = await render_monitors(context, request, [record])
        return json_response(rendered, status, headers)

    async def saved_response(
        record: MonitorWithState, request: Request, status: int = 200
    ) -> Response:
        if warning := await scoped(request).find_warning(record.monitor):
            warn(request, warning)
        return await monitor_response(record, request, status)

    async def render_all(
        records: Sequence[MonitorWithState], extras: MonitorExtras, request: Request
    ) -> list[dict[str, Any]]:
        now, rendered = context.now(), await render_monitors(context, request, records)
        if extras.include:
            attention = context.services.attention.with_scope(get_caller_scope(request))
            named = [as_named(record.monitor) for record in records]
            warnings = await attention.list_warnings(named)
            for item, record in zip(rendered, records, strict=True):
                item["condition"] = condition_json(record, warnings.get(item["id"], ()), now)
        return rendered

    @app.post(
        PREFIX,
        status_code=201,
        summary="Create a monitor",
        responses=response_docs(201, MonitorOut, "The new monitor", 409, 507),
        openapi_extra=request_docs(MonitorIn, MONITOR),
    )
    @requires(Action.DEFINE)
    async def create_monitor(request: Request) -> Response:
        data = await read_json(request, limits.body)
        return await saved_response(await scoped(request).create(data), request, 201)

    @app.get(
        PREFIX,
        summary="List monitors",
        responses=response_docs(200, MonitorPage, "A page of monitors"),
    )
    @requires(Action.READ)
    async def list_monitors(parameters: FilterQuery, request: Request) -> Response:
        sort = MonitorSort(parameters.sort)
        now, order = context.now(), f"monitors-{sort}"
        page = await scoped(request).page(
            MonitorQuery(
                healths=tuple(parameters.health),
                tags=tuple(parameters.tag),
                text=parameters.text,
                has_source=parameters.has_source,
                sort=sort,
                limit=parameters.limit,
                cursor=decode_cursor(parameters.cursor, order),
                now=now,
            )
        )
        rendered = await render_all(page.items, parameters, request)
        return json_response(items_json(rendered, encode_cursor(page.next, order)))

    @app.get(
        f"{PREFIX}:count",
        summary="Count monitors by health",
        responses=response_docs(200, HealthCountOut, "Counts for the namespace"),
    )
    @requires(Action.READ, all_tags=True)
    async def count_monitors(request: Request) -> Response:
        return json_response(health_json(await scoped(request).count()))

    @app.get(
        _ONE,
        summary="Get a monitor",
        responses=response_docs(200, MonitorOut, "The monitor", 404),
    )
    @requires(Action.READ)
    async def get_monitor(ref: MonitorRef, extras: ExtrasQuery, request: Request) -> Response:
        (rendered,) = await render_all([await scoped(request).get(ref)], extras, request)
        return json_response(rendered)

    @app.put(
        _ONE,
        summary="Create or replace a monitor",
        responses=response_docs(
            200,
            MonitorOut,
            "The updated monitor",
            404,
            409,
            412,
            507,
            also={201: "The new monitor"},
        ),
        openapi_extra=request_docs(MonitorIn, MONITOR, headers=[IF_MATCH]),
    )
    @requires(Action.DEFINE)
    async def put_monitor(
        ref: MonitorRef, request: Request, *, dry_run: DryRunQuery = False
    ) -> Response:
        data = await read_json(request, limits.body)
        scope = get_caller(request).scope
        services = context.services.draft(scope) if dry_run else context.services
        saved = await services.monitors.with_scope(scope).put(
            ref, data, match=parse_if_match(request)
        )
        return await saved_response(saved.view, request, 201 if saved.created else 200)

    @app.patch(
        _ONE,
        summary="Update a monitor",
        description="A JSON merge patch (RFC 7396); schedule and lists are replaced as a whole.",
        responses=response_docs(200, MonitorOut, "The updated monitor", 404, 409, 412),
        openapi_extra=request_docs(
            MonitorPatch,
            MONITOR_PATCH,
            media=("application/merge-patch+json", "application/json"),
            headers=[IF_MATCH],
        ),
    )
    @requires(Action.DEFINE)
    async def patch_monitor(ref: MonitorRef, request: Request) -> Response:
        data = await read_json(request, limits.body)
        async with warning_of_rename(context, request, data):
            saved = await scoped(request).patch(ref, data, match=parse_if_match(request))
        return await saved_response(saved, request)

    @app.delete(
        _ONE,
        status_code=204,
        summary="Delete a monitor with its history",
        responses=response_docs(204, None, "The monitor is deleted", 404),
    )
    @requires(Action.DEFINE)
    async def delete_monitor(ref: MonitorRef, request: Request) -> Response:
        await scoped(request).delete(ref)
        return Response(status_code=204)

    @app.post(
        f"{_ONE}/pause",
        summary="Pause a monitor",
        responses=response_docs(200, MonitorOut, "The updated monitor", 404),
        openapi_extra=request_docs(PauseIn, PAUSE, required=False),
    )
    @requires(Action.PAUSE)
    async def pause_monitor(ref: MonitorRef, request: Request) -> Response:
        data = await read_optional_json(request, limits.body)
        fields = validate_input(PauseIn, data)
        until = read_pause_end(fields.get("until"), context.now())
        before = (await scoped(request).get(ref)).state
        paused = await scoped(request).with_note(fields.get("note")).pause(ref, until=until)
        if before.health is Health.PAUSED:
            warn(request, *warn_of_lost_end(paused.monitor.name, before.wait_until, until))
        return await monitor_response(paused, request)

    @app.post(
        f"{_ONE}/resume",
        summary="Resume a monitor",
        responses=response_docs(200, MonitorOut, "The updated monitor", 404),
    )
    @requires(Action.RESUME)
    async def resume_monitor(ref: MonitorRef, request: Request) -> Response:
        return await monitor_response(await scoped(request).resume(ref), request)

    @app.post(
        f"{_ONE}/cancel",
        summary="Stop waiting for the live runs of a monitor",
        description="They raise no alarm any more. The program is not stopped; the health stays. "
        "Later reports with the ids of these runs are ignored.",
        responses=response_docs(200, MonitorOut, "The monitor as it is now", 404, 409),
        openapi_extra=note_docs(),
    )
    @requires(Action.CANCEL)
    async def cancel_monitor_runs(
        ref: MonitorRef, request: Request, run: RunQuery = None
    ) -> Response:
        monitors = scoped(request).with_note(await read_note(request))
        return await monitor_response(await monitors.cancel(ref, run=run), request)

    @app.post(
        f"{_ONE}/reports",
        status_code=202,
        summary="Send a report",
        description="Optional headers: `Tocsin-Host` names the machine in alerts. `Tocsin-Sent-At` "
        "is the time of the request (RFC 3339) by the same clock as `at`.",
        responses=response_docs(202, MonitorOut, "The updated monitor", 404, 409, 507),
        openapi_extra=request_docs(ReportIn, REPORT),
    )
    @requires(Action.PING)
    async def report_to_monitor(ref: MonitorRef, request: Request) -> Response:
        data = await read_json(request, limits.body)
        reports = context.services.reports.with_scope(get_caller_scope(request))
        recorded = await reports.record_report(ref, data, sender=identify_sender(request))
        record, ignored = recorded.record, recorded.ignored_fields
        if get_caller(request).grant.allows(Action.READ):
            (rendered,) = await render_monitors(context, request, [record])
        else:
            rendered = redacted_monitor_json(record, context.now())
        if recorded.warning:
            rendered["warning"] = recorded.warning
            warn(
                request,
                "the definition or name is not valid, or output is missing: see `warning`",
            )
        ignore_fields(request, ignored)
        return json_response(rendered | ignored_fields_json(ignored), 202)

    @app.get(
        f"{_ONE}/reports",
        summary="List a monitor's reports",
        responses=response_docs(200, ReportPage, "Reports, newest first", 404),
    )
    @requires(Action.READ)
    async def list_reports(
        ref: MonitorRef, parameters: PageParameters, request: Request
    ) -> Response:
        before = read_id_cursor(parameters.cursor, "reports")
        _, found = await scoped(request).reports(ref, limit=parameters.limit + 1, before=before)
        page = found[: parameters.limit]
        next_cursor = page[-1].id if len(found) > len(page) else None
        return json_response(items_json(map(report_json, page), id_cursor(next_cursor, "reports")))

    @app.get(
        f"{_ONE}/reports/{{report}}/body",
        summary="Get a report's raw body",
        response_class=PlainTextResponse,
        responses=response_docs(200, None, "Up to 120 kB of any type", 404),
    )
    @requires(Action.READ)
    async def get_report_body(ref: MonitorRef, report: ReportRef, request: Request) -> Response:
        body = await scoped(request).get_report_body(ref, report)
        # Browsers must never render this untrusted content.
        headers = {"Content-Disposition": "attachment", "X-Content-Type-Options": "nosniff"}
        return PlainTextResponse(body, headers=headers)

    @app.get(
        f"{_ONE}/transitions",
        summary="List a monitor's health changes",
        responses=response_docs(200, TransitionPage, "Changes, newest first", 404),
    )
    @requires(Action.READ)
    async def list_transitions(
        ref: MonitorRef, parameters: PageParameters, request: Request
    ) -> Response:
        before = read_id_cursor(parameters.cursor, "transitions")
        found = await scoped(request).transitions(ref, limit=parameters.limit + 1, before=before)
        page = found[: parameters.limit]
        next_cursor = page[-1][0] if len(found) > len(page) else None
        rendered = (transition_json(monitor, change) for monitor, change in page)
        return json_response(items_json(rendered, id_cursor(next_cursor, "transitions")))
