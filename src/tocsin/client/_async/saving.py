"""Saving jobs singly and in batches, with the fields of their presets."""

from collections.abc import Mapping, Sequence
from datetime import timedelta
from itertools import pairwise
from typing import Any

from ..definitions import JobArguments, job_of
from ..errors import Invalid, JobsRefused, Refused, TryLater, refusal
from ..models import Job, SavedJobs, parse_instant
from ..presets import add_preset, get_recurrence
from ..warned import warnings_of
from .transport import AsyncTransport

BATCH = 500
"""Jobs per request: few enough that a busy server replaces them all within the timeout."""


class AsyncJobWriter:
    """Saves the jobs of one call, and asks the server about each of their schedules only once."""

    def __init__(self, transport: AsyncTransport, *, refuse_repeat: bool = False) -> None:
        self._transport = transport
        self._query = {"refuse_repeat": refuse_repeat or None}
        self._gaps: dict[str, int | None] = {}
        self._warnings: list[str] = []

    async def save(
        self, method: str, path: str, fields: JobArguments, name: str | None = None
    ) -> Job:
        """Create, replace or update one job. Only a POST needs the ``name``."""
        needs_stored = method == "PATCH" and fields.get("preset")
        body = await self._define(fields, await self._transport.get(path) if needs_stored else {})
        is_new = method == "POST"
        try:
            saved = await self._transport.call(
                method,
                path,
                params=self._query,
                body={"name": name, **body} if is_new else body,
                once=is_new,
            )
        except TryLater as error:
            if error.code != "rate_limited":
                raise
            detail = f"{error.detail}; jobs.put_many saves {BATCH} jobs with one write"
            raise TryLater(error.status, {**error.problem, "detail": detail}) from None
        return Job.of(saved)

    async def put_many(self, jobs: Mapping[str, JobArguments]) -> SavedJobs:
        """Put all the jobs, and then raise ``JobsRefused`` if the server has refused any."""
        # All are built first, so that a wrong argument raises before any job is saved.
        definitions = [{**await self._define(jobs[name], {}), "name": name} for name in jobs]
        items: list[Mapping[str, Any]] = []
        for start in range(0, len(definitions), BATCH):
            items += await self._put_batch(definitions[start : start + BATCH])
        saved = SavedJobs()
        saved.warnings = tuple(self._warnings)
        refused: dict[str, Refused] = {}
        for name, item in zip(jobs, items, strict=True):
            if "problem" in item:
                refused[name] = refusal(item["status"], item["problem"])
            else:
                saved[name] = item["result"]
        if refused:
            raise JobsRefused(refused, saved)
        return saved

    async def _put_batch(self, jobs: Sequence[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
        """Return each job's result. A batch that is over the server's limits is sent in halves."""
        try:
            response = await self._transport.call(
                "PUT", "/jobs:batch", params=self._query, body={"jobs": jobs}
            )
        except Invalid as error:
            if len(jobs) == 1:
                return [{"status": error.status, "problem": error.problem}]
            half = len(jobs) // 2
            return await self._put_batch(jobs[:half]) + await self._put_batch(jobs[half:])
        self._warnings += warnings_of(response)
        return list(response["items"])

    async def _define(self, fields: JobArguments, stored: Mapping[str, Any]) -> dict[str, Any]:
        definition = job_of(fields)
        if (preset := definition.pop("preset", None)) is None:
            return definition
        recurrence = get_recurrence(definition, stored)
        if (key := repr(recurrence)) not in self._gaps:
            self._gaps[key] = await self._find_gap(recurrence) if recurrence else None
        return add_preset(preset, definition, stored, self._gaps[key])

    async def _find_gap(self, schedule: Mapping[str, Any]) -> int | None:
        """Return the shortest time between the next runs. Only the server can parse a schedule."""
        try:
            preview = await self._transport.call(
                "POST", "/schedules:preview", body={"schedule": schedule, "count": 100}
            )
        except Invalid:  # Saving the job will say what is wrong.
            return None
        times = [parse_instant(item["fire_time"]) for item in preview["items"]]
        gaps = (later - earlier for earlier, later in pairwise(times))
        return min((gap // timedelta(milliseconds=1) for gap in gaps), default=None)
