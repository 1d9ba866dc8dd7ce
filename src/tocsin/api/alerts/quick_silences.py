"""Routes that silence an incident, a job or a monitor, and that find active silences."""

from collections.abc import Awaitable, Callable, Sequence
from typing import Annotated, TypeAlias

from fastapi import FastAPI, Path, Query, Request, Response
from pydantic import BaseModel, Field

from tocsin.api.alerts.render import active_silence_json, silence_json
from tocsin.api.alerts.schemas import ActiveSilenceList, SilenceList, SilenceOut
from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.responses import items_json, json_response
from tocsin.api.resources.documents import DocumentRef
from tocsin.domain.access.permissions import Action
from tocsin.domain.alerts.subjects import as_subject
from tocsin.services.alerts.quick_silences import QuickSilenceIn
from tocsin.services.common.ids import looks_like_uuid
from tocsin.services.common.scope import CallerScope
from tocsin.store.port.documents import Document

Ref: TypeAlias = Annotated[
    str, Path(description="Id, name or number.", min_length=1, max_length=100)
]
Ids: TypeAlias = list[Annotated[str, Field(max_length=36)]]
StartSilences: TypeAlias = Callable[[CallerScope, str, object], Awaitable[Sequence[Document]]]


class SubjectIds(BaseModel):
    """Query parameters that name the jobs and monitors whose active silences are listed."""

    job: Annotated[Ids, Field(max_length=100, description="Ids of jobs.")] = []
    monitor: Annotated[Ids, Field(max_length=100, description="Ids of monitors.")] = []


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that silence one incident, job or monitor, and that list active silences."""
    services = context.services

    async def silence_incident(scope: CallerScope, ref: str, data: object) -> Sequence[Document]:
        incidents = services.incidents.with_scope(scope)
        state, subjects = await incidents.get_with_all_subjects(ref)
        down = [subject for subject in subjects if state.open and subject.is_down]
        silences = services.quick_silences.with_scope(scope)
        created = await silences.start(f"incident-{state.number}", down, data)
        await incidents.record_silence(state)
        return created

    async def silence_job(scope: CallerScope, ref: str, data: object) -> Sequence[Document]:
        job = (await services.jobs.with_scope(scope).get(ref)).job
        silences = services.quick_silences.with_scope(scope)
        return await silences.start(job.name, [as_subject(job)], data)

    async def silence_monitor(scope: CallerScope, ref: str, data: object) -> Sequence[Document]:
        monitor = (await services.monitors.with_scope(scope).get(ref)).monitor
        silences = services.quick_silences.with_scope(scope)
        return await silences.start(monitor.name, [as_subject(monitor)], data)

    def add_silence_route(kind: str, summary: str, start: StartSilences) -> None:
        @app.post(
            f"/api/v1/{kind}s/{{ref}}/silence",
            status_code=201,
            summary=summary,
            description="Creates a quick silence; one for every 100 jobs or monitors.",
            operation_id=f"silence{kind.capitalize()}",
            responses=response_docs(201, SilenceList, "The new silences", 404, 409, 507),
            openapi_extra=request_docs(QuickSilenceIn, {"duration": "1h"}),
        )
        @requires(Action.ACKNOWLEDGE)
        async def silence(ref: Ref, request: Request) -> Response:
            data = await read_json(request, context.body_limits.body)
            created = await start(get_caller_scope(request), ref, data)
            items = (silence_json(silence, context.now()) for silence in created)
            return json_response(items_json(items, None), 201)

    add_silence_route("incident", "Silence what is down in an incident", silence_incident)
    add_silence_route("job", "Silence a job", silence_job)
    add_silence_route("monitor", "Silence a monitor", silence_monitor)

    @app.post(
        "/api/v1/silences/{name}/end",
        summary="End a quick silence now",
        responses=response_docs(200, SilenceOut, "The ended silence", 404, 409, 507),
    )
    @requires(Action.ACKNOWLEDGE)
    async def end_silence(name: DocumentRef, request: Request) -> Response:
        ended = await services.quick_silences.with_scope(get_caller_scope(request)).end(name)
        return json_response(silence_json(ended, context.now()))

    @app.get(
        "/api/v1/silences:active",
        summary="List the active silences of jobs and monitors",
        responses=response_docs(200, ActiveSilenceList, "Silences, the longest first"),
    )
    @requires(Action.READ)
    async def list_active_silences(
        query: Annotated[SubjectIds, Query()], request: Request
    ) -> Response:
        jobs, monitors = (
            [text.lower() for text in ids if looks_like_uuid(text)]
            for ids in (query.job, query.monitor)
        )
        service = services.active_silences.with_scope(get_caller_scope(request))
        found = await service.list_for_subjects(jobs, monitors)
        return json_response(items_json(map(active_silence_json, found), None))
