"""Routes that pause, resume or delete a list of monitors."""

from collections.abc import Mapping

from fastapi import FastAPI, Request, Response

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.responses import json_response
from tocsin.api.lists.responses import (
    INDEPENDENT,
    PAUSE,
    RESUME,
    Preview,
    list_subjects,
    render_entries,
)
from tocsin.api.lists.schemas import MonitorListIn, MonitorListOut, MonitorListPauseIn
from tocsin.api.monitors.routes import PREFIX, render_monitors
from tocsin.domain.access.permissions import Action
from tocsin.services.common.pauses import read_pause_end
from tocsin.services.common.validation import validate_input
from tocsin.services.lists.monitors import MonitorList
from tocsin.services.lists.outcomes import Outcomes, PauseNote
from tocsin.store.port.monitors import MonitorWithState

_EXAMPLE = {"monitors": ["nightly-backup", "weekly-backup"]}


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes for lists of monitors."""
    responses = response_docs(200, MonitorListOut, "The result for each monitor")

    async def read[T](request: Request, schema: type[T]) -> T:
        return validate_input(schema, await read_json(request, context.body_limits.body))

    def select(
        request: Request, fields: MonitorListIn, *, dry_run: bool, note: str | None = None
    ) -> MonitorList:
        scope = get_caller_scope(request)
        return MonitorList(
            monitors=context.services.monitors.with_scope(scope).with_note(note),
            owners=context.services.owners.with_scope(scope),
            refs=fields["monitors"],
            force=fields.get("force", False),
            dry_run=dry_run,
        )

    async def respond(
        request: Request,
        outcomes: Outcomes[MonitorWithState],
        pauses: Mapping[str, PauseNote] | None = None,
    ) -> Response:
        monitors = await render_monitors(context, request, list_subjects(outcomes))
        items = list(render_entries(outcomes, "monitor", monitors, pauses or {}))
        return json_response({"items": items})

    @app.post(
        f"{PREFIX}:pause",
        summary="Pause many monitors",
        description=PAUSE,
        responses=responses,
        openapi_extra=request_docs(MonitorListPauseIn, {**_EXAMPLE, "until": "2h"}),
    )
    @requires(Action.PAUSE)
    async def pause_monitors(request: Request, *, dry_run: Preview = False) -> Response:
        fields = await read(request, MonitorListPauseIn)
        until = read_pause_end(fields.get("until"), context.now())
        monitors = select(request, fields, dry_run=dry_run, note=fields.get("note"))
        outcomes = await monitors.pause(until=until, is_bulk=fields.get("bulk", True))
        return await respond(request, outcomes)

    @app.post(
        f"{PREFIX}:resume",
        summary="Resume many monitors",
        description=RESUME,
        responses=responses,
        openapi_extra=request_docs(MonitorListIn, _EXAMPLE),
    )
    @requires(Action.RESUME)
    async def resume_monitors(request: Request, *, dry_run: Preview = False) -> Response:
        monitors = select(request, await read(request, MonitorListIn), dry_run=dry_run)
        pauses = await monitors.list_pauses() if dry_run else None
        return await respond(request, await monitors.resume(), pauses)

    @app.post(
        f"{PREFIX}:delete",
        summary="Delete many monitors with their history",
        description=INDEPENDENT,
        responses=responses,
        openapi_extra=request_docs(MonitorListIn, _EXAMPLE),
    )
    @requires(Action.DEFINE)
    async def delete_monitors(request: Request, *, dry_run: Preview = False) -> Response:
        monitors = select(request, await read(request, MonitorListIn), dry_run=dry_run)
        return await respond(request, await monitors.delete())
