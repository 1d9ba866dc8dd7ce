"""Schema and rendering of the result lines returned for an NDJSON upload of jobs."""

from collections.abc import Mapping
from typing import Annotated

import orjson
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.http.schemas import Instant, Problem
from tocsin.domain.instant import format_optional
from tocsin.store.port import JobView


class JobLineOut(TypedDict, total=False):
    """The result of one line of an NDJSON upload of jobs, or the final summary."""

    line: Annotated[int, Field(description="Line number, from 1; absent in the summary.")]
    status: Annotated[int, Field(description="HTTP status for this job.")]
    id: str
    name: str
    next_fire_at: Instant | None
    replayed: Annotated[
        bool, Field(description="Created by an earlier stream with this Idempotency-Key.")
    ]
    problem: Annotated[
        Problem, Field(description="Why the line was refused, or the stream ended too early.")
    ]
    complete: Annotated[
        bool,
        Field(
            description="In the summary, the last line: whether every line was read and answered. "
            "Without a summary the connection was cut."
        ),
    ]
    created: int
    refused: int


JOB_LINES: tuple[Mapping[str, object], ...] = (
    {
        "line": 1,
        "status": 201,
        "id": "019b5144-0000-7abc-8def-0123456789ab",
        "name": "nightly-report",
        "next_fire_at": "2026-11-28T01:00:00Z",
    },
    {
        "line": 2,
        "status": 409,
        "problem": {
            "type": "urn:tocsin:problem:name_taken",
            "title": "The name is taken",
            "status": 409,
            "detail": "name: the name 'tick' is already used by another job",
            "code": "name_taken",
            "errors": [
                {
                    "field": "name",
                    "message": "the name 'tick' is already used by another job",
                    "code": "name_taken",
                }
            ],
        },
    },
    {"complete": True, "created": 1, "replayed": 0, "refused": 1},
)


def render_created_line(number: int, view: JobView, **extra: bool) -> str:
    """Render the NDJSON result line for a successfully created job."""
    line = {
        "line": number,
        "status": 201,
        "id": view.job.id,
        "name": view.job.name,
        "next_fire_at": format_optional(view.next_fire_at),
        **extra,
    }
    return orjson.dumps(line).decode() + "\n"
