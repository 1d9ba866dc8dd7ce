"""HTTP responses for jobs."""

import asyncio
from collections.abc import Mapping, Sequence
from itertools import islice

import orjson
from starlette.requests import Request
from starlette.responses import Response

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.context import ApiContext
from tocsin.api.http.conditional_requests import etag
from tocsin.api.http.responses import JSON, replay_headers
from tocsin.api.http.warnings import quote_names, warn
from tocsin.api.jobs.hidden_parents import concealed_response
from tocsin.api.jobs.render import health_json, job_json
from tocsin.api.jobs.schemas import JobOut
from tocsin.domain.access.audit import ANONYMOUS
from tocsin.domain.attention.items import as_named
from tocsin.domain.dependencies.advice import may_need_advice
from tocsin.domain.jobs.health import JobCondition, JobHealth
from tocsin.domain.jobs.model import Job
from tocsin.domain.wording.reasons import explain_job
from tocsin.pacing import cooperatively
from tocsin.services.jobs.creation import SavedBatch
from tocsin.services.jobs.dependencies import warn_of_order
from tocsin.services.jobs.hidden_failures import describe_hidden_failures, has_shell_text
from tocsin.services.jobs.typed_text import SAVED_AS_TEXT, has_text_for_placeholder
from tocsin.store.port import JobView

BATCH_SLICE = 20
"""Jobs serialized at once. So few stay in the CPU's cache."""

MAX_CHECKED_JOBS = 100
"""The jobs of a batch that each warning examines, which costs more than creating them."""

_ENDED = JobCondition(health=JobHealth.ENDED)


async def render_jobs(
    context: ApiContext, request: Request, views: Sequence[JobView], *, with_health: bool
) -> list[JobOut]:
    """Render jobs, and look up their health if it is wanted."""
    scope, services = get_caller_scope(request), context.services
    rendered = [job_json(scope.as_shown(view)) for view in views]
    if with_health:
        conditions = await services.jobs.with_scope(scope).get_conditions(views)
        named = [as_named(view.job) for view in views]
        warnings = await services.attention.with_scope(scope).list_warnings(named)
        for job, view in zip(rendered, views, strict=True):
            # Retention may have removed the job in the meantime.
            condition = conditions.get(job["id"], _ENDED)
            reason = explain_job(condition, job["failures_in_a_row"], warnings.get(job["id"], ()))
            job["health"] = health_json(view, condition, reason)
    return rendered


async def job_response(
    context: ApiContext,
    request: Request,
    view: JobView,
    status: int = 200,
    headers: Mapping[str, str] | None = None,
    *,
    warning: str | None = None,
    with_health: bool = False,
) -> Response:
    """Build a job response with its ETag."""
    (body,) = await render_jobs(context, request, [view], with_health=with_health)
    if warning is not None:
        body["warning"] = warning
    headers = {"ETag": etag(view.job), **(headers or {})}
    return await concealed_response(context, request, body, status, headers)


async def batch_response(
    context: ApiContext, request: Request, saved: SavedBatch, status: int
) -> Response:
    """Build the response for a batch of jobs, yielding to the event loop while serializing."""
    again = saved.replayed
    hidden = context.services.hidden_parents.with_scope(get_caller_scope(request))
    count = len(saved.fresh) if again is None else len(again)
    parts: list[bytes] = [b'{"items":[']
    async for start in cooperatively(range(0, count, BATCH_SLICE)):
        if again is None:
            jobs = [
                job_json(new.view, new.encoded) for new in saved.fresh[start : start + BATCH_SLICE]
            ]
        else:
            views = again[start : start + BATCH_SLICE]  # They may have other parents by now.
            jobs = await hidden.conceal(list(map(job_json, views)))
        if start > 0:
            parts.append(b",")
        parts.append(orjson.dumps(jobs)[1:-1])
    parts.append(b"]}")
    return Response(b"".join(parts), status, replay_headers(again is not None), JSON)


async def list_definition_warnings(
    context: ApiContext, request: Request, data: object, job: Job
) -> list[str]:
    """Return the warnings about a job that was saved from ``data``."""
    jobs = context.services.jobs.with_scope(get_caller_scope(request))
    found = (
        SAVED_AS_TEXT if has_text_for_placeholder([data]) else None,
        describe_hidden_failures(job),
        warn_of_order(data, job),
        await jobs.advise_on_chain(job),
    )
    return list(filter(None, found))


async def list_edit_warnings(
    context: ApiContext, request: Request, data: object, job: Job
) -> list[str]:
    """Like ``list_definition_warnings``, for a job that has existed before."""
    scope, found = get_caller_scope(request), list[str]()
    # A program stores its own jobs with PUT, through an API that needs no key.
    is_own = request.method == "PUT" and scope.actor == ANONYMOUS
    owners = context.services.owners.with_scope(scope)
    if not is_own and (program := await owners.find_program(job)):
        found.append(
            f"the program '{program}' declares this job, and its next start undoes this "
            "edit; change @scheduled in its code"
        )
    return found + await list_definition_warnings(context, request, data, job)


def warn_of_text(request: Request, saved: Sequence[object]) -> None:
    """Warn if the body of one of the ``saved`` definitions had a ``{{`` that became text."""
    if has_text_for_placeholder(saved):
        warn(request, SAVED_AS_TEXT)


async def warn_of_definitions(
    context: ApiContext, request: Request, jobs: Sequence[Job], definitions: Sequence[object]
) -> None:
    """Warn of a batch's jobs whose shell text hides failures, or whose chain needs a look."""
    hiding, advised = {}, {}
    for job in islice(filter(has_shell_text, jobs), MAX_CHECKED_JOBS):
        hiding[job.name] = describe_hidden_failures(job)
        await asyncio.sleep(0)
    service = context.services.jobs.with_scope(get_caller_scope(request))
    chained = list(islice(filter(may_need_advice, jobs), MAX_CHECKED_JOBS))
    items = (item for item in (definitions if chained else ()) if isinstance(item, dict))
    given = {str(item.get("name")): item for item in items}
    for job in chained:
        found = warn_of_order(given.get(job.name), job), await service.advise_on_chain(job)
        advised[job.name] = "; ".join(filter(None, found))
    _warn_of_first(request, hiding, "failures are also hidden in")
    _warn_of_first(request, advised, "there are also warnings about the chains or hosts of")


def _warn_of_first(request: Request, warnings: Mapping[str, str | None], others_text: str) -> None:
    """Give the first job's warning, and name the further jobs that have one."""
    if names := [name for name, warning in warnings.items() if warning]:
        warn(request, f"{names[0]}: {warnings[names[0]]}")
    if names[1:]:
        warn(request, f"{others_text} {quote_names(names[1:])}")
