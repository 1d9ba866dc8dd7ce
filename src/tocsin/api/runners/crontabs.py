"""The route that converts a crontab for ``tocsin runner adopt``. It stores and logs none of it."""

from dataclasses import asdict
from functools import partial
from typing import Annotated, Any

from fastapi import FastAPI, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.auth.route_requirements import public_route
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.responses import json_response
from tocsin.api.runners.protocol import MAX_BODY, PREFIX, authenticate_runner
from tocsin.domain.errors import Forbidden, InvalidInput
from tocsin.domain.instant import Millis
from tocsin.services.common.scope import CallerScope
from tocsin.services.common.validation import validate_input

_Variables = Annotated[dict[str, str], Field(max_length=200)]


class _CrontabIn(TypedDict):
    text: str
    user: str
    """Empty for a system crontab."""
    timezone: str
    cronie: bool
    pam: str
    environment: _Variables
    expired_users: list[str]
    variables: _Variables
    notify_output: Annotated[list[str], Field(max_length=20)]
    taken: list[str]
    """The names that the host's other commands have."""


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the route."""

    @app.post(f"{PREFIX}/crontab", include_in_schema=False)
    @public_route()
    async def convert_crontab(request: Request) -> Response:
        runner = await authenticate_runner(context, request)
        if not runner.allow_schedules:
            raise Forbidden(f"this needs: tocsin runners allow-schedules {runner.name}")
        body = validate_input(_CrontabIn, await read_json(request, MAX_BODY))
        scope = CallerScope(namespace=runner.namespace)
        convert = partial(_convert, body, runner.name, context.now())
        lines = await context.services.workers.offload(scope, convert)
        return json_response({"lines": lines}, headers={"Cache-Control": "no-store"})


def _convert(body: _CrontabIn, runner: str, now: Millis) -> list[dict[str, Any]]:
    # Most nodes never need the importers.
    from tocsin.importers.commands.adoption import convert_crontab
    from tocsin.importers.commands.runner_file import CommandTable
    from tocsin.importers.errors import InvalidFile
    from tocsin.importers.options import ImportOptions
    from tocsin.standalone.adopt.cron_session import CronSession

    options = ImportOptions(
        now=now,
        zone=body["timezone"],
        variables=body["variables"],
        notify_output=tuple(body["notify_output"]),
        hostname=runner,
        pam=body["pam"],
        user=body["user"],
        cron_session=CronSession(body["environment"], set(body["expired_users"])),
        existing_commands=dict.fromkeys(body["taken"], CommandTable(settings={})),
    )
    try:
        return list(map(asdict, convert_crontab(body["text"], options, cronie=body["cronie"])))
    except InvalidFile as error:
        raise InvalidInput.of("text", str(error)) from None
