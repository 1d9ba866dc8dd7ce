"""Saving of job definitions to servers that lack the bulk upsert route.

New jobs are created in batches, and existing jobs are replaced one at a time. Only version 0.1.0
servers need this module.
"""

from collections.abc import Callable, Sequence

from tocsin.cli.apply.concurrency import request_thread_pool
from tocsin.cli.apply.dry_run import find_changed_fields
from tocsin.cli.apply.results import ApplyOutcome, ApplyResult, Definition
from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.remote.api import resource_path
from tocsin.cli.remote.client import Client
from tocsin.cli.remote.errors import ApiError

BATCH = 500
"""The maximum number of new jobs created in one request."""

BATCH_THRESHOLD = 10
"""New jobs are created in batches only if there are more than this many."""

LIST_THRESHOLD = 50
"""For a file with this many jobs, the server's jobs are listed instead of fetched one by one."""

MAX_LISTED_PER_JOB = 20
"""Listing is abandoned if the server has this many times more jobs than the file."""


class OldServerApplier:
    """Saves jobs to old servers, creating new jobs in batches and updating the rest singly.

    The progress callback ``advance`` is called after each job.
    """

    def __init__(
        self, client: Client, advance: Callable[[], object], *, dry_run: bool = False
    ) -> None:
        self._client = client
        self._advance = advance
        self._dry_run = dry_run

    def apply(self, jobs: Sequence[Definition]) -> list[ApplyResult]:
        """Apply jobs and return their results in order, continuing after rejections."""
        names = _job_names(jobs)
        with request_thread_pool() as pool:
            existing = self._list_existing_jobs(jobs) if len(jobs) >= LIST_THRESHOLD else None
            if existing is None:
                paths = [resource_path("jobs", name) for name in names]
                existing = dict(zip(names, pool.map(self._client.get_optional, paths), strict=True))
            if self._dry_run:
                return [self._compare_job(job, existing.get(job["name"])) for job in jobs]
            new = [job for job in jobs if existing.get(job["name"]) is None]
            done_new = self._create_in_batches(new) if len(new) > BATCH_THRESHOLD else {}
            rest = [job for job in jobs if job["name"] not in done_new]
            done_rest = pool.map(lambda job: self._put_job(job, existing.get(job["name"])), rest)
            results = done_new | {result.name: result for result in done_rest}
        return [results[name] for name in names]

    def _list_existing_jobs(
        self, jobs: Sequence[Definition]
    ) -> dict[str, Definition | None] | None:
        """Return the existing jobs by name; ``None`` if there are too many to list."""
        names = set(_job_names(jobs))
        found: dict[str, Definition | None] = {}
        limit = MAX_LISTED_PER_JOB * len(jobs)
        seen = 0
        for job in self._client.pages("/jobs", limit=limit, sort="name"):
            seen += 1
            if job["name"] in names:
                found[job["name"]] = job
        return found if seen < limit else None

    def _put_job(self, job: Definition, before: Definition | None) -> ApplyResult:

        name = job["name"]
        try:
            response = self._client.exchange("PUT", resource_path("jobs", name), body=job)
        except ApiError as error:
            return self._advance_progress(ApplyResult.rejected(name, "job", error))
        if response.status_code == 201:
            outcome = ApplyOutcome.CREATED
        elif before is not None and response.json().get("version") == before.get("version"):
            outcome = ApplyOutcome.UNCHANGED
        else:
            outcome = ApplyOutcome.UPDATED
        return self._advance_progress(ApplyResult(name=name, outcome=outcome))

    def _create_in_batches(self, jobs: Sequence[Definition]) -> dict[str, ApplyResult]:
        """Create jobs in batches, retrying a rejected batch without its invalid jobs."""
        done: dict[str, ApplyResult] = {}
        for start in range(0, len(jobs), BATCH):
            batch = list(jobs[start : start + BATCH])
            while batch:
                try:
                    self._client.call("POST", "/jobs:batch", body={"jobs": batch})
                except ApiError as error:
                    item_errors = error.split_by_item("jobs")
                    if not item_errors:
                        # A batch-level error (capacity, size): fall back to single requests.
                        break
                    for index, failure in item_errors.items():
                        name = batch[index]["name"]
                        if not failure.is_name_taken:  # else created concurrently; PUT it later
                            done[name] = self._advance_progress(
                                ApplyResult.rejected(name, "job", failure)
                            )
                    batch = [job for index, job in enumerate(batch) if index not in item_errors]
                else:
                    for name in _job_names(batch):
                        done[name] = self._advance_progress(
                            ApplyResult(name=name, outcome=ApplyOutcome.CREATED)
                        )
                    break
        return done

    def _compare_job(self, job: Definition, before: Definition | None) -> ApplyResult:

        name = job["name"]
        try:
            changes = find_changed_fields(job, before)
        except CommandFailed as failure:
            return self._advance_progress(ApplyResult.rejected(name, "job", failure))
        if before is None:
            return self._advance_progress(ApplyResult(name=name, outcome=ApplyOutcome.CREATED))
        outcome = ApplyOutcome.UPDATED if changes else ApplyOutcome.UNCHANGED
        return self._advance_progress(ApplyResult(name=name, outcome=outcome, changes=changes))

    def _advance_progress(self, result: ApplyResult) -> ApplyResult:
        self._advance()
        return result


def _job_names(jobs: Sequence[Definition]) -> list[str]:
    return [job["name"] for job in jobs]
