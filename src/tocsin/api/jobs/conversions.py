"""The route that converts a curl command to the fields of a job. It stores and logs none of it."""

from typing import Annotated, Any

from fastapi import FastAPI, Request, Response
from pydantic import ConfigDict, Field, with_config
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.responses import json_response
from tocsin.domain.access.permissions import Action
from tocsin.domain.errors import InvalidInput
from tocsin.services.common.validation import validate_input

MAX_COMMAND_LENGTH = 100_000
_EXAMPLE = {"command": "curl -X POST https://example.com/hook -d a=1"}


@with_config(ConfigDict(extra="forbid", strict=True))
class CurlIn(TypedDict):
    """A curl command, as it is typed in a shell."""

    command: Annotated[str, Field(max_length=MAX_COMMAND_LENGTH)]


class RequiredSecretOut(TypedDict):
    """A secret that a converted target refers to."""

    name: str
    content: Annotated[str, Field(description="What to store in it.")]


class CurlOut(TypedDict):
    """The fields of a job that makes a command's request. They are validated when it is saved."""

    target: dict[str, Any]
    retry: Annotated[dict[str, Any] | None, Field(description="Null without `--retry`.")]
    success: list[str] | None
    secrets: list[RequiredSecretOut]
    notes: Annotated[list[str], Field(description="What to check before saving.")]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the route."""

    @app.post(
        "/api/v1/jobs:convert",
        summary="Convert a curl command to the fields of a job",
        description="Reads it as `tocsin import` does, and calls nothing. A password, and a "
        "variable that holds a credential, become references to secrets.",
        responses=response_docs(200, CurlOut, "The fields", 507),
        openapi_extra=request_docs(CurlIn, _EXAMPLE),
    )
    @requires(Action.DEFINE)
    async def convert_curl(request: Request) -> Response:
        body = validate_input(CurlIn, await read_json(request, context.body_limits.body))
        converted = await context.services.workers.run(
            get_caller_scope(request),
            lambda turn: turn.call(_convert, body["command"]),
            len(body["command"]),
        )
        return json_response(converted, headers={"Cache-Control": "no-store"})


def _convert(command: str) -> CurlOut:
    # Most nodes never need the importers.
    from tocsin.importers.errors import Untranslatable
    from tocsin.importers.formats.curl import convert_curl
    from tocsin.importers.references import format_placeholders

    try:
        converted = convert_curl(command)
    except Untranslatable as error:
        reason = format_placeholders(str(error))
        raise InvalidInput.of("command", f"cannot be converted, because {reason}") from None
    except RecursionError:
        raise InvalidInput.of("command", "is nested too deeply") from None
    return {
        "target": dict(converted.target),
        "retry": None if converted.retry is None else dict(converted.retry),
        "success": None if converted.success is None else list(converted.success),
        "secrets": [{"name": name, "content": text} for name, text in converted.secrets.items()],
        "notes": list(converted.notes),
    }
