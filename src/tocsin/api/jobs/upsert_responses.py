"""Responses to bulk job upserts."""

from collections.abc import Sequence
from typing import Annotated

import orjson
from pydantic import Field
from starlette.responses import Response
from typing_extensions import TypedDict

from tocsin.api.http.error_responses import ErrorBudget, error_response
from tocsin.api.http.responses import JSON
from tocsin.api.http.schemas import Problem
from tocsin.domain.errors import TocsinError
from tocsin.pacing import cooperatively
from tocsin.services.jobs.upserts import Outcome, Result, UpsertedJob


class JobPutOut(TypedDict, total=False):
    """The result for one job in a request that creates, replaces or compares many jobs."""

    name: str
    status: Annotated[int, Field(description="HTTP status for this job.")]
    result: Result
    id: str
    version: int
    changes: Annotated[list[str], Field(description="The changed fields.")]
    problem: Annotated[Problem, Field(description="Why the job was refused.")]


class JobPutsOut(TypedDict):
    """The result for each job, in request order."""

    items: list[JobPutOut]


EXAMPLE = {
    "items": [
        {
            "name": "nightly-report",
            "status": 200,
            "result": "updated",
            "id": "019b5144-0000-7abc-8def-0123456789ab",
            "version": 4,
            "changes": ["schedule.cron"],
        }
    ]
}


async def bulk_upsert_response(
    items: Sequence[object], outcomes: Sequence[Outcome], *, stored: bool
) -> Response:
    """Build the response to a bulk create-or-replace request, with a result for each job.

    In a dry run (``stored`` is false), new jobs have no id or version.
    """
    parts: list[bytes] = []
    budget = ErrorBudget()
    async for item, outcome in cooperatively(zip(items, outcomes, strict=True)):
        if isinstance(outcome, UpsertedJob):
            parts.append(orjson.dumps(_render_upsert_result(outcome, stored=stored)))
            continue
        if not isinstance(outcome, TocsinError):
            raise outcome
        response = error_response(budget.shorten(outcome))
        name = item.get("name") if isinstance(item, dict) else None
        start = {"name": name} if isinstance(name, str) else {}
        rendered = orjson.dumps({**start, "status": response.status_code})
        parts.append(b'%b,"problem":%b}' % (rendered[:-1], bytes(response.body)))
    return Response(b"".join((b'{"items":[', b",".join(parts), b"]}")), media_type=JSON)


def _render_upsert_result(put: UpsertedJob, *, stored: bool) -> JobPutOut:
    new = put.result is Result.CREATED
    rendered: JobPutOut = {
        "name": put.job.name,
        "status": 201 if new else 200,
        "result": put.result,
    }
    if stored or not new:
        rendered |= {"id": put.job.id, "version": put.job.version}
    if put.changes:
        rendered["changes"] = list(put.changes)
    return rendered
