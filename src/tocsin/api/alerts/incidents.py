"""Routes that list and handle incidents, and that report whether alerts can be delivered."""

from typing import Annotated, TypeAlias

from fastapi import FastAPI, Path, Query, Request, Response
from pydantic import BaseModel, Field
from typing_extensions import TypedDict

from tocsin.api.alerts.render import alerting_json, delivery_json, incident_json, timeline_json
from tocsin.api.alerts.schemas import (
    AlertingOut,
    DeliveryPage,
    IncidentOut,
    IncidentPage,
    IncidentTimelineOut,
)
from tocsin.api.auth.authenticator import get_caller, get_caller_scope, scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.executions.routes import retries_response
from tocsin.api.executions.schemas import RetriesOut
from tocsin.api.http.body import read_optional_json
from tocsin.api.http.notes import note_docs, read_note
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.paging import DEFAULT_LIMIT, id_cursor, read_id_cursor
from tocsin.api.http.parameters import CursorText, Limit, RefuseRepeat, Repeat, read_on_repeat
from tocsin.api.http.responses import items_json, json_response
from tocsin.api.http.warnings import quote_names, warn
from tocsin.api.jobs.hidden_parents import concealed_response
from tocsin.domain.access.permissions import Action
from tocsin.domain.alerts.incident import Severity
from tocsin.domain.monitors.proof import Waiver
from tocsin.services.alerts.incident_retries import IncidentRetriesIn
from tocsin.store.port.alerts import IncidentView

PREFIX = "/api/v1/incidents"

IncidentRef: TypeAlias = Annotated[
    str, Path(description="Id or number of an incident.", min_length=1, max_length=100)
]


class IncidentFilter(BaseModel):
    """Query parameters of the incident list."""

    open: Annotated[bool | None, Field(description="Only open, or only closed incidents.")] = None
    severity: Annotated[Severity | None, Field(description="Filter by severity.")] = None
    subject: Annotated[
        str | None,
        Field(
            min_length=1,
            max_length=100,
            pattern="^[A-Za-z0-9._-]+$",
            description="Filter by job or monitor, by id or name.",
        ),
    ] = None
    limit: Limit = DEFAULT_LIMIT
    cursor: CursorText = None


class AcceptanceOut(TypedDict):
    """The outcome of accepting an incident's unproven runs."""

    setting: Annotated[Waiver, Field(description="The setting that the warning offers.")]
    accepted: Annotated[int, Field(description="How many monitors now have it.")]
    more: Annotated[bool, Field(description="Whether some remain; repeat the request.")]


FilterQuery: TypeAlias = Annotated[IncidentFilter, Query()]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that list, acknowledge, retry and close incidents."""
    scoped = scoped_to_caller(context.services.incidents)
    silences = scoped_to_caller(context.services.active_silences)

    async def incident_response(request: Request, incident: IncidentView) -> Response:
        active = await silences(request).list_for_incidents([incident])
        histories = await scoped(request).subject_histories(incident)
        alerts = await scoped(request).explain_alerts(incident)
        now = context.now()
        rendered = incident_json(incident, active[incident.state.id], now, histories, alerts)
        rendered["unfinished_retries"] = await scoped(request).count_unfinished_retries(incident)
        return await concealed_response(context, request, rendered)

    @app.get(
        "/api/v1/alerting",
        summary="Check whether alerts can be delivered, and list the problems of components",
        responses=response_docs(200, AlertingOut, "The delivery status of the namespace"),
    )
    @requires(Action.READ)
    async def get_alerting(request: Request) -> Response:
        status = await scoped(request).alerting_status()
        sees_all = get_caller(request).sees_all_namespaces
        problems = await scoped(request).list_problems(of_installation=sees_all)
        silenced = await silences(request).count()
        return await concealed_response(
            context, request, alerting_json(status, silenced, problems, sees_all=sees_all)
        )

    @app.get(
        PREFIX,
        summary="List incidents",
        responses=response_docs(200, IncidentPage, "Incidents, newest first"),
    )
    @requires(Action.READ)
    async def list_incidents(query: FilterQuery, request: Request) -> Response:
        found = await scoped(request).list(
            open=query.open,
            severity=query.severity,
            subject=None if query.subject is None else query.subject.lower(),
            limit=query.limit,
            before=read_id_cursor(query.cursor, "incidents"),
        )
        page, last = found.items, found.next_id
        active = await silences(request).list_for_incidents(page)
        items = (incident_json(view, active[view.state.id], context.now()) for view in page)
        return await concealed_response(
            context, request, items_json(items, id_cursor(last, "incidents"))
        )

    @app.get(
        f"{PREFIX}/{{ref}}",
        summary="Get an incident",
        responses=response_docs(200, IncidentOut, "The incident", 404),
    )
    @requires(Action.READ)
    async def get_incident(ref: IncidentRef, request: Request) -> Response:
        return await incident_response(request, await scoped(request).get(ref))

    @app.get(
        f"{PREFIX}/{{ref}}/deliveries",
        summary="List an incident's deliveries",
        responses=response_docs(200, DeliveryPage, "The last 100, newest first", 404),
    )
    @requires(Action.READ)
    async def list_incident_deliveries(ref: IncidentRef, request: Request) -> Response:
        found = await scoped(request).deliveries(ref)
        return json_response(items_json(map(delivery_json, found), None))

    @app.get(
        f"{PREFIX}/{{ref}}/timeline",
        summary="Get an incident's timeline",
        description="What happened to it and to its jobs and monitors, who did it, and why. A key "
        "that is limited to tags sees only the events of its own subjects and of the incident.",
        responses=response_docs(200, IncidentTimelineOut, "Events, oldest first", 404),
    )
    @requires(Action.READ)
    async def get_incident_timeline(ref: IncidentRef, request: Request) -> Response:
        timelines = context.services.incident_timeline.with_scope(get_caller_scope(request))
        return json_response(timeline_json(await timelines.get(ref)))

    @app.post(
        f"{PREFIX}/{{ref}}/acknowledge",
        summary="Acknowledge an incident",
        description="Suspends reminders and escalations for 24 hours.",
        responses=response_docs(200, IncidentOut, "The updated incident", 404, 409),
        openapi_extra=note_docs(),
    )
    @requires(Action.ACKNOWLEDGE)
    async def acknowledge_incident(ref: IncidentRef, request: Request) -> Response:
        incidents = scoped(request).with_note(await read_note(request))
        return await incident_response(request, await incidents.acknowledge(ref))

    @app.post(
        f"{PREFIX}/{{ref}}/close",
        summary="Close an incident",
        description="Another failure opens a new incident. A job that a rule has paused stays "
        "paused, and the pause becomes the caller's.",
        responses=response_docs(200, IncidentOut, "The updated incident", 404, 409),
        openapi_extra=note_docs(),
    )
    @requires(Action.ACKNOWLEDGE)
    async def close_incident(ref: IncidentRef, request: Request) -> Response:
        incidents = scoped(request).with_note(await read_note(request))
        return await incident_response(request, await incidents.close(ref))

    @app.post(
        f"{PREFIX}/{{ref}}/accept",
        summary="Accept the unproven runs of an incident's monitors",
        description="Sets `accept_unproven` on up to 10,000 monitors, so that only their starts "
        "are checked. If the warning is about a guarded line's exit status 1, it sets "
        "`accept_status_1` instead. A key that is limited to tags edits only its own monitors.",
        responses=response_docs(200, AcceptanceOut, "The number of monitors, which may be 0", 404),
        openapi_extra=note_docs(),
    )
    @requires(Action.DEFINE)
    async def accept_incident(ref: IncidentRef, request: Request) -> Response:
        unproven = context.services.unproven_monitors.with_scope(get_caller_scope(request))
        result = await unproven.with_note(await read_note(request)).accept(ref)
        if result.still_warning:
            names = quote_names(result.still_warning)
            warn(request, f"the warning stays for {names}, whose runs fail or are missed")
        if result.owned:
            warn(
                request,
                f"the next apply undoes this change, unless you add {result.setting}: true to the "
                f"files that define {quote_names(result.owned)}",
            )
        return json_response(
            {"setting": result.setting, "accepted": result.accepted, "more": result.more}
        )

    @app.post(
        f"{PREFIX}/{{ref}}/retry",
        summary="Retry the executions that failed during an incident",
        description="Schedules at most 1,000 retries, oldest first, one per `interval`. Runs whose "
        "retry has succeeded or is unfinished are excluded, so the request is safe to repeat. It "
        "also works after the incident has closed. The retries are stored at once, so a restart "
        "loses none.",
        responses=response_docs(200, RetriesOut, "Counts of executions", 404, 409, 507),
        openapi_extra=request_docs(IncidentRetriesIn, {"latest_only": True}, required=False),
    )
    @requires(Action.RETRY)
    async def retry_incident(
        ref: IncidentRef,
        request: Request,
        repeat: Repeat = False,
        refuse_repeat: RefuseRepeat = False,
    ) -> Response:
        on_repeat = read_on_repeat(repeat=repeat, refuse_repeat=refuse_repeat)
        data = await read_optional_json(request, context.body_limits.body)
        retries = context.services.incident_retries.with_scope(get_caller_scope(request))
        found = await retries.retry(ref, data, on_repeat=on_repeat)
        return retries_response(request, data, found)
