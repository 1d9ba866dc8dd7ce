"""The fields and the validation of ``function`` targets."""

from typing import Annotated, Any

from pydantic import Field

from tocsin.domain.targets.function import ORIGIN, FunctionTarget
from tocsin.services.jobs.targets import http
from tocsin.services.jobs.targets.base import Problems, TargetDefaults, TargetSchema, target_problem
from tocsin.services.jobs.targets.http_schema import MAX_URL, RequestIn, RequestOut

MAX_ARGUMENTS = 16_384

ROUTE_FIELDS = ("method", "headers", "auth", "signing")
"""The fields that a plain function cannot receive."""


class _RequestFields(RequestIn, total=False):
    function: Annotated[
        str | None,
        Field(
            pattern=r"^[a-z0-9][a-z0-9-]{0,62}/[a-z0-9][a-z0-9._-]{0,99}$",
            description="`PROGRAM/NAME` of a function that an embedded node has declared.",
            examples=["shop/clean-up"],
        ),
    ]
    path: Annotated[
        str | None,
        Field(pattern="^/", max_length=MAX_URL, description="With `function`: the route to call."),
    ]
    arguments: Annotated[
        dict[str, Any] | None,
        Field(description="With `function`: its keyword arguments, up to 16 KiB of JSON."),
    ]


class _ResponseFields(RequestOut, total=False):
    function: str
    path: str
    arguments: dict[str, Any]


def _read_target(
    data: _RequestFields, problems: Problems, defaults: TargetDefaults
) -> FunctionTarget:
    path = data.get("path") or ""
    if not path:
        problems += [
            target_problem(name, "needs path: only a route receives it", "conflict")
            for name in ROUTE_FIELDS
            if data.get(name) is not None
        ]
    if arguments := data.get("arguments") or None:
        http.check_json_body(arguments, "target.arguments", problems, MAX_ARGUMENTS)
        if path:
            problems.append(
                target_problem("arguments", "conflicts with path; use body", "conflict")
            )
    # No connection is made, so the egress rules do not apply.
    unrestricted = TargetDefaults(timeout=defaults.timeout)
    request = http.read_request(data, "path", ORIGIN + path, problems, unrestricted)
    return FunctionTarget(function=str(data["function"]), request=request, arguments=arguments)


SCHEMA = TargetSchema(
    kind=FunctionTarget.kind,
    request=_RequestFields,
    response=_ResponseFields,
    read=_read_target,
    exclusive=http.SCHEMA.exclusive,
)
