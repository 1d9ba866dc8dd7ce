"""Routes that mark periods as done or skipped."""

from typing import Annotated

from fastapi import FastAPI, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.parameters import JobRef, MonitorRef
from tocsin.api.http.warnings import warn
from tocsin.api.jobs.hidden_parents import concealed_response
from tocsin.api.periods.schemas import JobPeriodOut, PeriodOfJobOut, entry_json, period_json
from tocsin.domain.access.permissions import Action
from tocsin.domain.jobs.model import Job
from tocsin.services.periods.marks import MarkIn
from tocsin.store.port.monitors import MonitorWithState

_JOB = "/api/v1/jobs/{ref}/marks"
_MONITOR = "/api/v1/monitors/{ref}/marks"
_EXAMPLE = {"status": "done", "periods": ["next"], "note": "Paid early, by hand"}
_DESCRIPTION = (
    "Records that periods were done elsewhere, or are not wanted, and ends their waiting runs. "
    "`done` counts as a success for children. It is refused during a call."
)


class MarkResultOut(TypedDict):
    """The periods of a mark, and its effect on other jobs."""

    periods: list[JobPeriodOut]
    timezone: str
    starts: Annotated[list[str], Field(description="The jobs that may start if they are done.")]
    dependents: Annotated[
        list[PeriodOfJobOut],
        Field(description="The periods of descendants that need them, as they were before."),
    ]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that mark periods of a job or monitor, and preview that."""
    marks = scoped_to_caller(context.services.marks)
    jobs = scoped_to_caller(context.services.executions)
    monitors = scoped_to_caller(context.services.monitors)
    body = request_docs(MarkIn, _EXAMPLE)
    marked = response_docs(200, MarkResultOut, "The marked periods", 404, 409, 507)
    previewed = response_docs(200, MarkResultOut, "The periods as they are", 404, 409)

    async def respond(
        request: Request, target: Job | MonitorWithState, *, preview: bool
    ) -> Response:
        data = await read_json(request, context.body_limits.body)
        view = await marks(request).mark(target, data, preview=preview)
        warn(request, *view.warnings)
        schedule = view.subject.spec.schedule
        result: MarkResultOut = {
            "timezone": schedule.timezone if schedule else "UTC",
            "periods": [period_json(view.subject, period) for period in view.periods],
            "starts": list(view.starts),
            "dependents": list(map(entry_json, view.dependents)),
        }
        return await concealed_response(context, request, result)

    @app.post(
        _JOB,
        summary="Mark a job's periods as done or skipped",
        description=_DESCRIPTION,
        responses=marked,
        openapi_extra=body,
    )
    @requires(Action.TRIGGER, also=Action.RETRY)
    async def mark_job_periods(ref: JobRef, request: Request) -> Response:
        return await respond(request, (await jobs(request).get_job(ref)).job, preview=False)

    @app.post(
        f"{_JOB}:preview",
        summary="Show the effect of marking a job's periods",
        responses=previewed,
        openapi_extra=body,
    )
    @requires(Action.READ)
    async def preview_job_mark(ref: JobRef, request: Request) -> Response:
        return await respond(request, (await jobs(request).get_job(ref)).job, preview=True)

    @app.post(
        _MONITOR,
        summary="Mark a monitor's periods as done or skipped",
        description=_DESCRIPTION,
        responses=marked,
        openapi_extra=body,
    )
    @requires(Action.TRIGGER, also=Action.RETRY)
    async def mark_monitor_periods(ref: MonitorRef, request: Request) -> Response:
        return await respond(request, await monitors(request).get(ref), preview=False)

    @app.post(
        f"{_MONITOR}:preview",
        summary="Show the effect of marking a monitor's periods",
        responses=previewed,
        openapi_extra=body,
    )
    @requires(Action.READ)
    async def preview_monitor_mark(ref: MonitorRef, request: Request) -> Response:
        return await respond(request, await monitors(request).get(ref), preview=True)
