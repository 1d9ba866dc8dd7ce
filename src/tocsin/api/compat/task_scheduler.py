"""Emulation of the ``task-scheduler`` API, whose tasks write a reminder to the log."""

from collections.abc import Mapping
from datetime import UTC, datetime, time, timedelta
from typing import Any

from fastapi import APIRouter, Request, Response

from tocsin.api.auth.route_requirements import requires
from tocsin.api.compat.error_format import simple_error_body
from tocsin.api.compat.jobs import DialectJobs, unescape_literal
from tocsin.api.compat.request_fields import RequestFields
from tocsin.api.context import ApiContext
from tocsin.api.http.responses import json_response
from tocsin.domain.access.permissions import Action
from tocsin.domain.calls.placeholders import escape_placeholders
from tocsin.domain.duration import format_duration
from tocsin.domain.executions.model import State
from tocsin.domain.instant import SECOND, Millis, format_instant, parse_instant
from tocsin.domain.jobs.model import Job, Json
from tocsin.domain.schedule.zones import active_rules
from tocsin.domain.targets.log import LogTarget

NAME = "task-scheduler"
PREFIXES = ("",)
error_body = simple_error_body

_FIELD_NAMES = {
    "schedule": "time",
    "schedule.at": "time",
    "schedule.anchor": "time",
    "schedule.every": "every",
    "target": "description",
    "target.log": "description",
}
_MAX_LOG_LINES = 1_000
"""Number of recent log lines returned."""
_OLD_TEXTS = 10
_MAX_OLD_TEXT_LENGTH = 250
"""Limits on the count and length of previous descriptions stored in metadata."""


def add_routes(router: APIRouter, context: ApiContext) -> None:
    """Add the task and log routes."""
    assert context.compat is not None  # noqa: S101  # or there were no dialects
    limits, default_every = context.body_limits, format_duration(context.compat.every)
    zone = context.compat.timezone

    def scoped(request: Request) -> DialectJobs:
        return DialectJobs(context, request, NAME, _FIELD_NAMES)

    @router.post("/tasks")
    @requires(Action.DEFINE)
    async def create_task(request: Request, every: str | None = None) -> Response:
        body = await RequestFields.from_request(request, limits.body)
        body.require("description", "time")
        text, at, recurring = _parse_task(body, context.now(), zone)
        definition = {
            "schedule": _build_schedule(at or 0, (every or default_every) if recurring else None),
            "target": {"log": escape_placeholders(text)},
            "metadata": {"time": body["time"]},
        }
        return json_response(
            task_json((await scoped(request).create(definition, title=text)).job, zone)
        )

    @router.get("/tasks")
    @requires(Action.READ)
    async def list_tasks(request: Request) -> Response:
        return json_response(
            await scoped(request).render_all(lambda view: task_json(view.job, zone))
        )

    @router.put("/tasks/{task_id}")
    @requires(Action.DEFINE)
    async def update_task(task_id: str, request: Request, every: str | None = None) -> Response:
        body = await RequestFields.from_request(request, limits.body)
        text, at, recurring = _parse_task(body, context.now(), zone)

        def edit(definition: dict[str, Any], job: Job) -> None:
            old = get_task_description(job)
            if text is not None and text != old:
                definition["target"] = {"log": escape_placeholders(text)}
                definition["metadata"]["was"] = _trim_descriptions(
                    {**_previous_descriptions(job), job.version: old}
                )
            if at is None and recurring is None and every is None:
                return
            before, interval = _get_start_and_interval(job)
            repeats = interval is not None if recurring is None else recurring
            definition["schedule"] = _build_schedule(
                before if at is None else at,
                (every or interval or default_every) if repeats else None,
            )
            if at is not None:
                definition["metadata"]["time"] = body["time"]

        return json_response(task_json((await scoped(request).update(task_id, edit)).job, zone))

    @router.delete("/tasks/{task_id}")
    @requires(Action.DEFINE)
    async def delete_task(task_id: str, request: Request) -> Response:
        await scoped(request).delete(task_id)
        return Response(status_code=204)

    @router.get("/tasks/logs")
    @requires(Action.READ)
    async def get_log(request: Request) -> Response:
        jobs = scoped(request)
        ran = await jobs.executions(_MAX_LOG_LINES, states=(State.SUCCEEDED,))
        by_id = await jobs.service.find_by_ids(list({execution.job_id for execution in ran}))
        return json_response(
            [
                f"{format_instant(execution.fire_time)} "
                f"{get_task_description(by_id[execution.job_id], execution.job_version)}"
                for execution in reversed(ran)
                if execution.job_id in by_id
            ]
        )


def task_json(job: Job, zone: str) -> dict[str, Json]:
    """Render a job as a task object of the ``task-scheduler`` API."""
    at, interval = _get_start_and_interval(job)
    original = job.spec.metadata.get("time")
    # The schedule may have been changed by others since.
    same = isinstance(original, str) and read_time(original, zone, after=at - 1) == at
    return {
        "id": job.id,
        "description": get_task_description(job),
        "time": original if same else format_instant(at),
        "recurring": interval is not None,
    }


def get_task_description(job: Job, version: int | None = None) -> str:
    """Return a task's current description, or the one that it had at the given job version."""
    if version is not None:
        for last, text in sorted(_previous_descriptions(job).items()):
            if version <= last:
                return text
    target = job.spec.target
    return str(unescape_literal(target.text)) if isinstance(target, LogTarget) else job.name


def read_time(text: str, zone: str, *, after: Millis) -> Millis | None:
    """Parse an ISO 8601 time, in ``zone`` if it has no offset; ``None`` if it is invalid.

    A time without a date, such as ``09:00``, means its first occurrence later than ``after``.
    """
    try:
        return _to_epoch_millis(datetime.fromisoformat(text), zone)
    except ValueError:
        pass
    try:
        clock = time.fromisoformat(text)
        today = datetime.combine(datetime.fromtimestamp(after / SECOND, UTC), clock)
        # The local date may differ from that in UTC.
        candidates = (_to_epoch_millis(today + timedelta(days), zone) for days in range(-1, 3))
        return next(at for at in candidates if at > after)
    except ValueError, OverflowError:
        return None


def _to_epoch_millis(moment: datetime, zone: str) -> Millis:
    """Convert a datetime to Unix milliseconds, assuming ``zone`` if it has no time zone.

    Raises ``ValueError`` if the time is out of range.
    """
    aware = moment.replace(tzinfo=moment.tzinfo or active_rules().load_zone(zone))
    return parse_instant(aware.isoformat(timespec="milliseconds"))


def _parse_task(
    body: RequestFields, now: Millis, zone: str
) -> tuple[Any, Millis | None, bool | None]:
    text, original = body.text("description"), body.text("time")
    recurring = body.boolean("recurring")
    at = None if original is None else read_time(original, zone, after=now)
    if original is not None and at is None:
        body.add_error("time", "is not an ISO 8601 time such as 2026-12-24T18:00:00Z, or 18:00")
    body.raise_if_invalid()
    return text, at, recurring


def _build_schedule(at: Millis, every: str | None) -> dict[str, Json]:
    if every is None:
        return {"at": format_instant(at)}
    return {"every": every, "anchor": format_instant(at)}


def _get_start_and_interval(job: Job) -> tuple[Millis, str | None]:
    """Return a task's first run time and its repeat interval, which is ``None`` if it runs once."""
    schedule = job.spec.schedule
    if schedule.at is not None:
        return schedule.at, None
    if schedule.interval is not None:
        return schedule.anchor, format_duration(schedule.interval)
    return schedule.next_after(job.updated_at) or job.updated_at, "1d"


def _previous_descriptions(job: Job) -> dict[int, str]:
    """Return a task's earlier descriptions, each keyed by the last job version that used it."""
    was = job.spec.metadata.get("was")
    if not isinstance(was, dict):
        return {}
    return {int(last): str(text) for last, text in was.items() if last.isdecimal()}


def _trim_descriptions(earlier: Mapping[int, str]) -> dict[str, str]:
    """Shorten a task's earlier descriptions and drop the oldest, to fit in the job's metadata."""
    return {
        str(last): earlier[last][:_MAX_OLD_TEXT_LENGTH] for last in sorted(earlier)[-_OLD_TEXTS:]
    }
