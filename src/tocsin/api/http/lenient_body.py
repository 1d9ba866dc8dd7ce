"""Bodies of routes that accept any body, as released clients expect of them.

A field that the route does not apply is refused if it would limit the action, because the route
would otherwise do more than was asked. Any other field only causes a warning.
"""

import asyncio
import re
from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Any

from starlette.requests import ClientDisconnect, Request

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.http.body import is_body_read, mark_body_read, parse_json
from tocsin.api.http.error_responses import RequestRejected
from tocsin.api.http.warnings import ignore_fields, warn
from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.services.common.validation import MAX_PROBLEMS, validate_input

MAX_BODY = 65_536
UNREAD_BODY_TIMEOUT = 1.0
"""Seconds that a finished response waits for a body that its route does not take."""

_LIMITS = {
    "dry_run dry preview simulate validate_only check_only": (
        "this route has no dry run; leave it out to act, or try out retries with "
        "POST /api/v1/executions:retry and definitions with POST /api/v1/plan"
    ),
    "run runs run_id run_ids execution executions execution_id execution_ids ids": (
        "this route cannot select runs; leave it out to act without that limit, or name one run, "
        "as in POST /api/v1/executions/ID/cancel"
    ),
    "job jobs job_id job_ids job_name monitor monitors monitor_id tag tags": (
        "this route cannot select jobs or monitors; leave it out to act without that limit, or "
        "name one in the path, as in POST /api/v1/jobs/JOB/stop"
    ),
    "fire_time fire_at period periods date": (
        "this route cannot select a scheduled time; leave it out to act without that limit, or "
        "mark a period as skipped with POST /api/v1/jobs/JOB/marks"
    ),
    "since from to before older_than limit": (
        "this route cannot select a range; leave it out to act without that limit"
    ),
    "until paused_until resume_at at for duration days hours minutes seconds ttl expires_in": (
        'only the pause of a job or monitor can end by itself, with "until": "2h" in a JSON body; '
        "otherwise leave it out, and resume or undo the action yourself"
    ),
    "keep_schedule": "this route cannot keep it; end only the runs with POST /api/v1/jobs/JOB/stop",
    "if_version": (
        "this route reads no version from the body; leave it out, or send the header If-Match "
        "where the route declares it"
    ),
}
"""The names of fields that limit an action, each with the reason and remedy for its refusal."""

_PARAMETERS = "tocsin.query_parameters"
_LOOSE_FIELD = re.compile(r"""(?:^|[{,&])\s*+["']?([\w-]++)["']?\s*+[:=]\s*+["']?([\w-]*)""")
"""A name and the beginning of its value in a form, or in JSON that a shell or a typo has broken."""


def declare_query_parameters(request: Request, names: Collection[str]) -> None:
    """Record the query parameters of the request's route, which its body must not contain."""
    request.scope[_PARAMETERS] = names


async def read_lenient[T](request: Request, schema: type[T]) -> T:
    """Return the fields of the body that are valid in ``schema``, and refuse or warn of the others.

    The schema must have only optional fields. The content type is not checked.
    """
    valid = {}
    for name, value in (await read_declared(request, schema.__annotations__)).items():
        try:
            validate_input(schema, {name: value})
        except InvalidInput as error:
            warn(request, f"{name} {error.problems[0].message}")
            ignore_fields(request, [name])
        else:
            valid[name] = value
    return validate_input(schema, valid)


async def read_declared(request: Request, declared: Collection[str] = ()) -> dict[str, Any]:
    """Return the ``declared`` fields of the body, and refuse or warn of the others."""
    fields, unreadable = await _read_object(request)
    loose = _LOOSE_FIELD.findall(unreadable)
    refuse_limits(request, {name: text for name, text in loose if text not in {"false", "null"}})
    refuse_limits(request, fields, declared)
    ignore_fields(request, (name for name in fields if name not in declared))
    return {name: value for name, value in fields.items() if name in declared}


def refuse_limits(request: Request, body: object, declared: Collection[str] = ()) -> None:
    """Raise ``InvalidInput`` if a field of the body that is not ``declared`` limits the action."""
    refusals = _REFUSALS | {
        _normalize(name): f"this route reads it from the query; add ?{name}=VALUE to the URL"
        for name in request.scope[_PARAMETERS]
    }
    problems = [
        FieldProblem(field=name[:100], message=f"is refused: {refusal}", code="unknown_field")
        for name, value in (body.items() if isinstance(body, Mapping) else ())
        if name not in declared
        and (refusal := refusals.get(_normalize(name)))
        and not _is_redundant(request, name, value)
    ]
    if problems:
        raise InvalidInput(problems[:MAX_PROBLEMS])


def _normalize(name: str) -> str:
    """Return what ``dry_run``, ``dry-run`` and ``dryRun`` have in common."""
    return name.lower().replace("_", "").replace("-", "")


_REFUSALS = {_normalize(name): why for names, why in _LIMITS.items() for name in names.split()}


def _is_redundant(request: Request, name: str, value: object) -> bool:
    """Return whether a field is switched off, or says only what the URL says already."""
    if value is None or value is False or ("dry" in name.lower() and value in (0, "0", "false")):
        return True
    text = "true" if value is True else str(value)
    if text == request.query_params.get(name):
        return True
    if name == "namespace":
        return text == get_caller_scope(request).namespace
    # Some clients send the whole job or monitor back. Its fields then describe the present state.
    path, ref = request.scope["path"], request.path_params.get("ref")
    if name == "tags":
        return f"/jobs/{ref}" in path or f"/monitors/{ref}" in path
    if name == "paused_until":
        return not path.endswith("/pause")
    kind = name.partition("_")[0].replace("run", "execution")
    return text == ref and f"/{kind}s/{ref}" in path


async def warn_of_unread_body(request: Request) -> None:
    """Warn if the request has a body that its route did not read."""
    if is_body_read(request):
        return
    headers = request.headers
    if headers.get("content-length", "0") == "0" and "transfer-encoding" not in headers:
        return
    try:
        async with asyncio.timeout(UNREAD_BODY_TIMEOUT):
            fields, _ = await _read_object(request)
    except TimeoutError, ClientDisconnect:
        warn(request, "the body was ignored")
    else:
        ignore_fields(request, fields)


async def _read_object(request: Request) -> tuple[dict[str, Any], str]:
    """Return the body's fields that are not null, or else its text if it is not a JSON object."""
    mark_body_read(request)
    raw = bytearray()
    async for chunk in request.stream():
        raw += chunk
        if len(raw) > MAX_BODY:  # Its beginning may still show a limit, such as a long list of ids.
            break
    data: object = False
    if len(raw) <= MAX_BODY:
        with suppress(InvalidInput, RequestRejected):
            data = parse_json(bytes(raw)) if raw.strip() else None
    if isinstance(data, dict):
        return {name: value for name, value in data.items() if value is not None}, ""
    if data is not None:
        warn(request, f"the body was ignored: it is not a JSON object of up to {MAX_BODY:,} bytes")
    return {}, raw[:MAX_BODY].decode(errors="replace")
