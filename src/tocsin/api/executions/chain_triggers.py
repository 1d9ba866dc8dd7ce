"""Routes that run a job together with the jobs after it, and tell how far they have come."""

from typing import Annotated
from urllib.parse import urlencode

from fastapi import FastAPI, Query, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_optional_json
from tocsin.api.http.openapi import IDEMPOTENCY_KEY, REPLAYED, request_docs, response_docs
from tocsin.api.http.parameters import JobRef, RefuseRepeat, Repeat, read_on_repeat
from tocsin.api.http.responses import replay_headers
from tocsin.api.http.schemas import Instant, NamesParents
from tocsin.api.http.warnings import warn
from tocsin.api.jobs.hidden_parents import concealed_response
from tocsin.domain.access.permissions import Action
from tocsin.domain.alerts.incident import awaited_json
from tocsin.domain.dependencies.model import as_awaited
from tocsin.domain.instant import format_instant
from tocsin.domain.periods.downstream import Progress, Step, StepResult
from tocsin.domain.periods.state import Status
from tocsin.services.jobs.schemas import TriggerIn

_PATH = "/api/v1/jobs/{ref}/chain"

_PeriodId = Annotated[str, Query(max_length=100, description="As in the trigger's response.")]
_BackfillId = Annotated[
    str | None, Query(max_length=100, description="As in the trigger's response, if it has one.")
]


class ChainStepOut(NamesParents):
    """How far one job of a triggered chain has come."""

    job_id: str
    job_name: str
    status: Annotated[Status, Field(description="All but `in_progress` last until somebody acts.")]
    result: Annotated[StepResult | None, Field(description="That of its run; null in progress.")]
    execution_id: Annotated[str | None, Field(description="Its newest run, once it has one.")]
    cause: Annotated[str | None, Field(description="Why it is not done, once it has ended.")]
    handles: Annotated[str | None, Field(description="For a failure handler, the failed job.")]


class ChainProgressOut(TypedDict):
    """How far a job's period and the work after it have come."""

    period: Annotated[str, Field(description="The id of the first job's period.")]
    backfill: Annotated[str | None, Field(description="The id of the backfill that reruns a date.")]
    fire_time: Instant
    timezone: str
    finished: Annotated[bool, Field(description="Whether nothing can advance any more.")]
    done: Annotated[bool, Field(description="Whether all the work is done.")]
    jobs: Annotated[list[ChainStepOut], Field(description="Parents first.")]
    not_awaited: Annotated[
        list[str],
        Field(description="The later jobs that run at other times, or that other parents start."),
    ]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that trigger a chain and read its progress."""
    scoped = scoped_to_caller(context.services.chain_triggers)

    @app.post(
        f"{_PATH}/trigger",
        status_code=202,
        summary="Run a job and the jobs after it",
        description="A scheduled job runs its latest period, or that of `fire_time`, which also "
        "needs the permission `retry`. For each job, this counts as a trigger for that date. Read "
        "the URL in `Location` until `finished` is true.",
        responses=response_docs(
            202, ChainProgressOut, "The jobs that will run", 404, 409, 507, headers=REPLAYED
        ),
        openapi_extra=request_docs(TriggerIn, {}, required=False, headers=[IDEMPOTENCY_KEY]),
    )
    @requires(Action.TRIGGER)
    async def trigger_chain(
        ref: JobRef, request: Request, repeat: Repeat = False, refuse_repeat: RefuseRepeat = False
    ) -> Response:
        on_repeat = read_on_repeat(repeat=repeat, refuse_repeat=refuse_repeat)
        data = await read_optional_json(request, context.body_limits.body)
        key = request.headers.get("idempotency-key")
        progress, replayed, warnings = await scoped(request).trigger(
            ref, data, key=key, on_repeat=on_repeat
        )
        warn(request, *warnings)
        query = {"period": progress.key.id, "backfill": progress.backfill_id}
        given = urlencode({name: value for name, value in query.items() if value})
        location = f"{_PATH.format(ref=progress.job.id)}/progress?{given}"
        headers = {"Location": location, **replay_headers(replayed)}
        return await concealed_response(context, request, _progress_json(progress), 202, headers)

    @app.get(
        f"{_PATH}/progress",
        summary="Get the progress of a triggered chain",
        responses=response_docs(200, ChainProgressOut, "Each job's status", 404),
    )
    @requires(Action.READ)
    async def get_chain_progress(
        ref: JobRef, request: Request, period: _PeriodId, backfill: _BackfillId = None
    ) -> Response:
        progress = await scoped(request).read_progress(ref, period, backfill)
        return await concealed_response(context, request, _progress_json(progress))


def _progress_json(progress: Progress) -> ChainProgressOut:
    return {
        "period": progress.key.id,
        "backfill": progress.backfill_id,
        "fire_time": format_instant(progress.key.time),
        "timezone": progress.job.spec.schedule.timezone,
        "finished": progress.is_finished,
        "done": progress.is_done,
        "jobs": list(map(_step_json, progress.steps)),
        "not_awaited": [job.name for job in progress.not_awaited],
    }


def _step_json(step: Step) -> ChainStepOut:
    return {
        "job_id": step.job.id,
        "job_name": step.job.name,
        "status": step.status,
        "result": step.result,
        "execution_id": None if step.run is None else step.run.id,
        "cause": step.cause,
        "handles": None if step.handles is None else step.handles.name,
        **awaited_json(as_awaited(step.unmet)),
    }
