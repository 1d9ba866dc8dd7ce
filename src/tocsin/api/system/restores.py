"""Routes for the state of a restored database, and for its release."""

from fastapi import FastAPI, Request, Response

from tocsin.api.auth.authenticator import scoped_to_caller
from tocsin.api.auth.route_requirements import requires, requires_key
from tocsin.api.context import ApiContext
from tocsin.api.http.notes import note_docs, read_note
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.responses import json_response
from tocsin.domain.access.permissions import Action
from tocsin.services.restores.schemas import ReleaseOut, RestoreOut, release_json, restore_json

_PATH = "/api/v1/restore"


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that show and release a restore."""
    scoped = scoped_to_caller(context.services.restores)

    @app.get(
        _PATH,
        summary="Get whether the database is held after a restore",
        responses=response_docs(200, RestoreOut, "The latest restore"),
    )
    @requires_key()
    async def get_restore() -> Response:
        return json_response(restore_json(await context.services.restores.get()))

    @app.get(
        f"{_PATH}/release",
        summary="Preview the release of a restored database",
        responses=response_docs(200, ReleaseOut, "What a release would do now"),
    )
    @requires(Action.ADMIN, all_tags=True, all_namespaces=True)
    async def preview_release(request: Request) -> Response:
        return json_response(release_json(await scoped(request).preview()))

    @app.post(
        f"{_PATH}/release",
        summary="Release a restored database",
        description="Lists the work that needs a check, and then lets all nodes run jobs. "
        "It does nothing unless the database is held, and refuses a drill.",
        responses=response_docs(200, RestoreOut, "The restore", 409, 507),
        openapi_extra=note_docs(),
    )
    @requires(Action.ADMIN, all_tags=True, all_namespaces=True)
    async def release_restore(request: Request) -> Response:
        service = scoped(request).with_note(await read_note(request))
        return json_response(restore_json(await service.release()))
