"""The routes that list the numbers of a job or monitor."""

from typing import Annotated

from fastapi import FastAPI, Query, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.parameters import JobRef, MonitorRef
from tocsin.api.http.responses import json_response
from tocsin.domain.access.permissions import Action
from tocsin.domain.instant import format_instant
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.numbers.history import POINTS_KEPT, PointStatus
from tocsin.domain.numbers.wording import format_number, format_range
from tocsin.services.numbers.service import NumberView

_Suggest = Annotated[bool, Query(description="Also search the last output for numbers.")]


class NumberPointOut(TypedDict):
    """The value of a number in one run."""

    at: str
    value: Annotated[float | None, Field(description="null: it was missing or ambiguous.")]
    status: PointStatus
    low: Annotated[float | None, Field(description="The normal range for this run, if known.")]
    high: float | None


class NumberOut(TypedDict):
    """A number that `expect` or `usual` names. `duration` is in seconds."""

    name: str
    summary: Annotated[str, Field(examples=["20, usually 11 to 12 million"])]
    minimum: Annotated[float | None, Field(description="The bounds from `expect`.")]
    maximum: float | None
    learning: Annotated[bool, Field(description="Whether `usual` has too few values to warn.")]
    warning: str | None
    points: Annotated[
        list[NumberPointOut], Field(description=f"The last {POINTS_KEPT} runs, oldest first.")
    ]


class NumbersOut(TypedDict):
    """The numbers of a job or monitor."""

    items: list[NumberOut]
    suggestions: Annotated[
        dict[str, float], Field(description="With `suggest`: the numbers in the last output.")
    ]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that list the numbers of a job or monitor."""
    jobs = scoped_to_caller(context.services.jobs)
    monitors = scoped_to_caller(context.services.monitors)
    responses = response_docs(200, NumbersOut, "The numbers and their latest values", 404)

    async def respond(subject: Job | Monitor, *, suggest: bool) -> Response:
        numbers = context.services.numbers
        body: NumbersOut = {
            "items": list(map(_number_json, await numbers.list_numbers(subject))),
            "suggestions": dict(await numbers.suggest_numbers(subject)) if suggest else {},
        }
        return json_response(body)

    @app.get("/api/v1/jobs/{ref}/numbers", summary="List a job's numbers", responses=responses)
    @requires(Action.READ)
    async def get_job_numbers(ref: JobRef, request: Request, suggest: _Suggest = False) -> Response:
        view = await jobs(request).get(ref)
        return await respond(view.job, suggest=suggest)

    @app.get(
        "/api/v1/monitors/{ref}/numbers", summary="List a monitor's numbers", responses=responses
    )
    @requires(Action.READ)
    async def get_monitor_numbers(
        ref: MonitorRef, request: Request, suggest: _Suggest = False
    ) -> Response:
        found = await monitors(request).get(ref)
        return await respond(found.monitor, suggest=suggest)


def _number_json(view: NumberView) -> NumberOut:
    return {
        "name": view.name,
        "summary": _summarize(view),
        "minimum": max((bound.limit for bound in view.bounds if bound.is_minimum), default=None),
        "maximum": min(
            (bound.limit for bound in view.bounds if not bound.is_minimum), default=None
        ),
        "learning": view.is_usual and view.normal is None,
        "warning": view.series.warning if view.is_usual else None,
        "points": [
            {
                "at": format_instant(point.at),
                "value": point.value,
                "status": point.status,
                "low": point.low,
                "high": point.high,
            }
            for point in view.series.points
        ],
    }


def _summarize(view: NumberView) -> str:
    """Describe the last value, and the range with which it was compared."""
    if not view.series.points:
        return "no value yet"
    name, last = view.name, view.series.points[-1]
    value = "missing or ambiguous" if last.value is None else format_number(name, last.value)
    if view.normal is None:
        return f"{value}, still learning what is usual" if view.is_usual else value
    low, high = view.normal if last.low is None or last.high is None else (last.low, last.high)
    return f"{value}, usually {format_range(name, low, high)}"
