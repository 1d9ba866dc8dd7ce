"""Responses that can name a job's parents."""

from collections.abc import Mapping

from starlette.requests import Request
from starlette.responses import Response

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.context import ApiContext
from tocsin.api.http.responses import json_response


async def concealed_response(
    context: ApiContext,
    request: Request,
    value: object,
    status: int = 200,
    headers: Mapping[str, str] | None = None,
) -> Response:
    """Build a JSON response without the names of parents that the caller cannot see."""
    hidden = context.services.hidden_parents.with_scope(get_caller_scope(request))
    return json_response(await hidden.conceal(value), status, headers)
