"""Saving jobs singly and in batches."""

from collections.abc import Mapping, Sequence
from typing import Any

from ..definitions import JobArguments, job_of
from ..errors import Invalid, JobsRefused, Refused, TryLater, refusal
from ..models import Job, SavedJobs
from ..warned import warnings_of
from .transport import Transport

BATCH = 500
"""Jobs per request: few enough that a busy server replaces them all within the timeout."""


class JobWriter:
    """Saves the jobs of one call."""

    def __init__(self, transport: Transport, *, refuse_repeat: bool = False) -> None:
        self._transport = transport
        self._query = {"refuse_repeat": refuse_repeat or None}
        self._warnings: list[str] = []

    def save(self, method: str, path: str, fields: JobArguments, name: str | None = None) -> Job:
        """Create, replace or update one job. Only a POST needs the ``name``."""
        body, is_new = job_of(fields), method == "POST"
        try:
            saved = self._transport.call(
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

    def put_many(self, jobs: Mapping[str, JobArguments]) -> SavedJobs:
        """Put all the jobs, and then raise ``JobsRefused`` if the server has refused any."""
        # All are built first, so that a wrong argument raises before any job is saved.
        definitions = [{**job_of(jobs[name]), "name": name} for name in jobs]
        items: list[Mapping[str, Any]] = []
        for start in range(0, len(definitions), BATCH):
            items += self._put_batch(definitions[start : start + BATCH])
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

    def _put_batch(self, jobs: Sequence[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
        """Return each job's result. A batch that is over the server's limits is sent in halves."""
        try:
            response = self._transport.call(
                "PUT", "/jobs:batch", params=self._query, body={"jobs": jobs}
            )
        except Invalid as error:
            if len(jobs) == 1:
                return [{"status": error.status, "problem": error.problem}]
            half = len(jobs) // 2
            return self._put_batch(jobs[:half]) + self._put_batch(jobs[half:])
        self._warnings += warnings_of(response)
        return list(response["items"])
