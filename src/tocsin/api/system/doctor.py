"""The route behind ``tocsin doctor``."""

import time
from typing import Annotated, Literal

from fastapi import FastAPI, Request, Response
from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_optional_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.responses import json_response
from tocsin.api.http.schemas import Instant
from tocsin.domain.access.permissions import Action
from tocsin.domain.instant import SECOND, format_instant
from tocsin.services.common.validation import STRICT, validate_input


@with_config(STRICT)
class DoctorIn(TypedDict, total=False):
    """Options of the checks."""

    send_test: Annotated[
        bool, Field(description="Send a test message to every enabled channel of all namespaces.")
    ]


class DoctorFindingOut(TypedDict):
    """Something that needs attention."""

    code: str
    problem: str
    remedy: str


class DoctorCheckOut(TypedDict):
    """The outcome of one check."""

    name: str
    status: Literal["ok", "attention", "skipped"]
    detail: Annotated[str, Field(description="What was examined, or why it was skipped.")]
    findings: list[DoctorFindingOut]


class DoctorOut(TypedDict):
    """The outcome of all checks."""

    ok: Annotated[bool, Field(description="Whether no check has a finding.")]
    node: Annotated[str, Field(description="The node that ran the checks.")]
    time: Annotated[Instant, Field(description="The clock of its machine when they ended.")]
    checks: list[DoctorCheckOut]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the route that checks the node's surroundings."""

    @app.post(
        "/api/v1/doctor",
        summary="Check the database, machine, channels and integrations",
        description="Changes nothing, and takes up to 25 s.",
        responses=response_docs(200, DoctorOut, "The findings, each with its remedy"),
        openapi_extra=request_docs(DoctorIn, {"send_test": False}, required=False),
    )
    @requires(Action.ADMIN, all_namespaces=True)
    async def run_doctor(request: Request) -> Response:
        fields = validate_input(
            DoctorIn, await read_optional_json(request, context.body_limits.body)
        )
        send_test = fields.get("send_test", False)
        results = {} if context.examine is None else await context.examine(send_test)
        return json_response(
            {
                "ok": not any(result.findings for result in results.values()),
                "node": context.node_name,
                "time": format_instant(int(time.time() * SECOND)),
                "checks": [result.to_json(name) for name, result in results.items()],
            }
        )
