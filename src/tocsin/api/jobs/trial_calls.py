"""Routes that send test calls and show an execution's request."""

from fastapi import FastAPI, Request, Response

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.parameters import ExecutionRef
from tocsin.api.http.responses import json_response
from tocsin.api.jobs.examples import JOB
from tocsin.api.jobs.trial_schemas import SentOut, TrialOut, sent_request_json, trial_json
from tocsin.domain.access.permissions import Action
from tocsin.services.jobs.schemas import JobIn


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that send a test call and show the request that an execution sent."""
    trials, jobs = context.services.trials, context.services.jobs

    @app.post(
        "/api/v1/jobs:try",
        summary="Send a test call",
        description="Validates the definition and makes one real call, with the usual headers. "
        "The call takes at most 30 s, whatever the target's timeout. It is audited, but not "
        "stored, retried or counted. It ignores overlap and pools, and has no report URL.",
        responses=response_docs(200, TrialOut, "The call, whether it succeeded or not", 409, 507),
        openapi_extra=request_docs(JobIn, JOB),
    )
    @requires(Action.DEFINE)
    async def try_job(request: Request) -> Response:
        data = await read_json(request, context.body_limits.body)
        return json_response(
            trial_json(await trials.with_scope(get_caller_scope(request)).call_once(data))
        )

    @app.get(
        "/api/v1/executions/{ref}/request",
        tags=["executions"],
        summary="Get the request of an execution's last attempt, secrets masked",
        description="From the job's present definition; `current` says whether that is the one "
        "the execution was planned with.",
        responses=response_docs(200, SentOut, "The request", 404),
    )
    @requires(Action.READ)
    async def get_execution_request(ref: ExecutionRef, request: Request) -> Response:
        scope = get_caller_scope(request)
        execution = scope.mask_run(await context.services.executions.with_scope(scope).get(ref))
        view = await jobs.with_scope(scope).get(execution.job_id)
        return json_response(
            sent_request_json(await trials.reconstruct_request(view.job, execution))
        )
