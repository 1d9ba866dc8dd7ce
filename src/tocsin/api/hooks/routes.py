"""Routes that manage a job's trigger URL, and the URL itself."""

from typing import Annotated, Final, Literal, NotRequired

import structlog
from fastapi import FastAPI, Path, Request, Response
from limits import RateLimitItemPerMinute
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import get_client_address, scoped_to_caller
from tocsin.api.auth.rate_limit_counters import RateCounters
from tocsin.api.auth.route_requirements import public_route, requires
from tocsin.api.context import ApiContext
from tocsin.api.hooks.bodies import BodyReceiver
from tocsin.api.http.error_responses import RequestRejected
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.parameters import JobRef
from tocsin.api.http.responses import json_response
from tocsin.api.http.routing import Route
from tocsin.api.http.schemas import Instant
from tocsin.domain.access.permissions import Action
from tocsin.domain.errors import InvalidInput, QueueFull, RateLimitExceeded, StoreUnavailable
from tocsin.domain.executions.model import Reason
from tocsin.domain.hooks.model import HOOK_PATH
from tocsin.domain.hooks.refusals import RefusalReason
from tocsin.domain.instant import SECOND, format_instant
from tocsin.services.hooks.deliveries import DeliveryReader
from tocsin.services.hooks.service import Receipt, sender_scope

log = structlog.stdlib.get_logger("tocsin.api")

RATE: Final = RateLimitItemPerMinute(6_000)
"""The limit of each trigger URL."""

_PATH = "/api/v1/jobs/{ref}/hook"

Token = Annotated[str, Path(description="The end of the job's trigger URL.")]


class HookOut(TypedDict):
    """A job's trigger URL."""

    created_at: Annotated[Instant | None, Field(description="null: the job has none.")]
    url: NotRequired[Annotated[str, Field(description="Shown only once, when it is created.")]]


class HookCallOut(TypedDict):
    """What a request to a trigger URL did."""

    result: Annotated[
        Literal["accepted", "skipped", "duplicate", "ignored"],
        Field(
            description="`skipped`: the job is paused or retired, or busy with `overlap: skip`. "
            "`ignored`: the `ping` event with which GitHub checks a webhook."
        ),
    ]
    execution_id: str | None
    reason: Annotated[
        Reason | None, Field(description="Why the execution was skipped or cancelled, if it was.")
    ]


_IGNORED: HookCallOut = {"result": "ignored", "execution_id": None, "reason": None}


class _HookRoute(Route):
    """Accepts any query parameter, since the job declares which of them count."""

    lenient = True


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes of trigger URLs."""
    hooks = context.services.hooks
    scoped = scoped_to_caller(hooks)
    rates = context.rates or RateCounters()
    bodies = BodyReceiver(context.body_limits.body, context.services.workers.offload_urgent)

    @app.get(
        _PATH,
        summary="Find out whether a job has a trigger URL",
        responses=response_docs(200, HookOut, "When it was created", 404),
    )
    @requires(Action.READ)
    async def get_hook(ref: JobRef, request: Request) -> Response:
        hook = await scoped(request).get(ref)
        return json_response({"created_at": hook and format_instant(hook.created_at)})

    @app.post(
        _PATH,
        status_code=201,
        summary="Create or replace a job's trigger URL",
        description="An earlier URL stops working at once. The key must also allow `trigger`.",
        responses=response_docs(201, HookOut, "The new URL", 404, 507),
    )
    @requires(Action.DEFINE)
    async def create_hook(ref: JobRef, request: Request) -> Response:
        hook, token = await scoped(request).create(ref)
        base = context.base_url(request)
        url = f"{base}{HOOK_PATH}{token}"
        return json_response({"created_at": format_instant(hook.created_at), "url": url}, 201)

    @app.delete(
        _PATH,
        status_code=204,
        summary="Revoke a job's trigger URL",
        responses=response_docs(204, None, "The job has no trigger URL now", 404),
    )
    @requires(Action.DEFINE)
    async def delete_hook(ref: JobRef, request: Request) -> Response:
        await scoped(request).delete(ref)
        return Response(status_code=204)

    @public_route()
    async def call_hook(token: Token, request: Request) -> Response:
        arrived_at = context.now()
        job = await hooks.find_job(token)
        was_delayed = context.now() - arrived_at >= SECOND
        try:
            limit = await rates.hit(RATE, f"h:{job.id}")
            if not limit.allowed:
                detail = f"more than {limit.limit:,} requests a minute"
                raise RateLimitExceeded(detail, wait=limit.reset)
            reader = DeliveryReader(request.headers, request.query_params, job.spec.params)
            scope = sender_scope(job, get_client_address(request))
            delivery = await bodies.receive(request, reader, scope)
            if reader.is_greeting:
                return json_response(_IGNORED, 202)
            receipt = await hooks.deliver(job, delivery, scope)
        except (InvalidInput, RateLimitExceeded, RequestRejected) as error:
            if was_delayed and _classify(error) is RefusalReason.SLOW:
                raise StoreUnavailable("the sender gave up waiting for the store") from error
            # Few people read the delivery log of the sending service.
            log.warning("hook.refused", job=job.name, namespace=job.namespace, error=str(error))
            await hooks.report_refusal(job, _classify(error), str(error))
            raise
        return json_response(_render(receipt), 202)

    app.router.add_api_route(
        f"{HOOK_PATH}{{token}}",
        call_hook,
        methods=["POST"],
        route_class_override=_HookRoute,
        status_code=202,
        summary="Run a job from another service's webhook",
        description="Declared parameters are read from the query, or else from the JSON or form "
        "body. Everything else is ignored. A repeated delivery creates no second run.",
        responses=response_docs(202, HookCallOut, "What became of it", 404, 409, 413, 429, 507),
    )


def _classify(error: InvalidInput | RateLimitExceeded | RequestRejected) -> RefusalReason:
    if isinstance(error, RateLimitExceeded):
        return RefusalReason.QUEUE_FULL if isinstance(error, QueueFull) else RefusalReason.RATE
    if isinstance(error, InvalidInput):
        return RefusalReason.INVALID
    return RefusalReason.SLOW if error.code == "too_slow" else RefusalReason.SIZE


def _render(receipt: Receipt) -> HookCallOut:
    run = receipt.execution
    ended = run if run is not None and not run.live else None
    return {
        "result": "duplicate" if receipt.repeated else "skipped" if ended else "accepted",
        "execution_id": receipt.execution_id,
        "reason": None if ended is None else ended.reason,
    }
