"""Simulation of job changes over the next year."""

from collections.abc import Awaitable, Callable, Sequence
from typing import Annotated, Any, Final, Required, TypeAlias

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.dependencies.graph import parent_job_names
from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.instant import DAY, MAX_INSTANT, Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.rehearsal import BURST_THRESHOLD, ProposedChange, Rehearsal, rehearse
from tocsin.domain.rehearsal.local_time import years_after
from tocsin.services.common.instants import read_instant
from tocsin.services.common.schemas import OptionalInstant
from tocsin.services.common.validation import MAX_PROBLEMS, STRICT, require_object, validate_input
from tocsin.services.jobs.schemas import JobIn
from tocsin.services.jobs.service import JobService
from tocsin.services.jobs.upserts import JobUpserter, UpsertedJob
from tocsin.store.port import ScheduledJobList

FindScheduled: TypeAlias = Callable[[str | None], Awaitable[ScheduledJobList]]
"""Returns the caller's jobs, or those that contain a text."""

MAX_JOBS: Final = 1_000
MAX_PERIOD: Millis = 366 * DAY

MAX_HOSTS = 10
"""Maximum hosts whose other jobs count towards bursts."""

MAX_TIMED_JOBS = 50
"""Maximum jobs whose last duration is read."""


@with_config(STRICT)
class _RehearsalOptions(TypedDict, total=False):
    since: Annotated[OptionalInstant, Field(description="By default now.")]
    until: Annotated[
        OptionalInstant, Field(description="Up to 366 days later; by default a year later.")
    ]
    crowd: Annotated[
        int | None,
        Field(ge=1, description="List this many calls to one host in a minute; by default 100."),
    ]


class RehearsalIn(_RehearsalOptions, total=False):
    """Named job definitions, and the period to simulate."""

    jobs: Required[Annotated[list[JobIn], Field(min_length=1, max_length=MAX_JOBS)]]


@with_config(STRICT)
class _RehearsalRequest(_RehearsalOptions, total=False):
    jobs: Any  # Validated like a batch.


class RehearsalService:
    """Simulates job changes. That can take seconds of CPU, so it is work for a worker."""

    def __init__(self, now: Callable[[], Millis]) -> None:
        self._now = now

    async def rehearse(
        self, data: object, *, jobs: JobService, find_scheduled: FindScheduled
    ) -> Rehearsal:
        """Simulate how saving jobs would change their fire times; ``jobs`` must be a draft.

        Raises ``InvalidInput`` for an invalid request, or the error that saving a job would raise.
        """
        data = require_object(data)
        since, until, crowd = self._parse_options(data)
        items = jobs.read_batch_items({"jobs": data.get("jobs")})
        if len(items) > MAX_JOBS:
            raise InvalidInput.of(
                "jobs", f"has {len(items):,} entries; {MAX_JOBS:,} can be rehearsed", "too_long"
            )
        changes = await _build_proposed_changes(jobs, items)
        took = await _last_durations(jobs, changes)
        others = await _add_parents(
            await _jobs_on_same_hosts(changes, find_scheduled), changes, jobs
        )
        crowd = crowd or BURST_THRESHOLD
        return rehearse(changes, others, since, until, crowd=crowd, took=took, now=self._now())

    async def rehearse_current(self, find_scheduled: FindScheduled) -> tuple[Rehearsal, int]:
        """Simulate a year of the existing jobs; also return how many jobs were left out."""
        scheduled, since = await find_scheduled(None), self._now()
        same = [
            ProposedChange(before=job, after=job) for job, at in scheduled.jobs if at is not None
        ]
        found = rehearse(same, (), since, years_after(since, 1))
        return found, scheduled.total - len(same) if len(same) == len(scheduled.jobs) else 0

    def _parse_options(self, data: dict[str, Any]) -> tuple[Millis, Millis, int | None]:
        request = validate_input(_RehearsalRequest, data)
        problems: list[FieldProblem] = []
        since: Millis | None = self._now()
        if (text := request.get("since")) is not None:
            since = read_instant(text, "since", problems)
        until = None if since is None else years_after(since, 1)
        if (text := request.get("until")) is not None:
            until = read_instant(text, "until", problems)
        if problems or since is None or until is None:
            raise InvalidInput(problems)
        if not since < until <= min(since + MAX_PERIOD, MAX_INSTANT - MAX_PERIOD):
            raise InvalidInput.of(
                "until", "must be after `since`, by at most 366 days", "out_of_range"
            )
        return since, until, request.get("crowd")


async def _build_proposed_changes(
    jobs: JobService, items: Sequence[object]
) -> Sequence[ProposedChange]:
    names = [item["name"] for item in items if isinstance(item, dict) and "name" in item]
    existing = await jobs.find_by_refs([name for name in names if isinstance(name, str)])
    outcomes = await JobUpserter(jobs).put(items, conditions=False)
    problems: list[FieldProblem] = []
    for index, outcome in enumerate(outcomes):
        if isinstance(outcome, InvalidInput):
            problems += outcome.with_prefix(f"jobs.{index}").problems
        elif isinstance(outcome, Exception):
            raise outcome
    if problems:
        raise InvalidInput(problems[:MAX_PROBLEMS])
    return [
        ProposedChange(before=existing.get(str(name)), after=outcome.job)
        for name, outcome in zip(names, outcomes, strict=True)
        if isinstance(outcome, UpsertedJob)
    ]


async def _last_durations(jobs: JobService, changes: Sequence[ProposedChange]) -> dict[str, Millis]:
    """Return the duration of each changed job's last execution, keyed by the job's new name."""
    found = {}
    for change in changes[:MAX_TIMED_JOBS]:
        if change.before is not None and change.after is not None:
            last = (await jobs.get(change.before.id)).last_execution
            if last is not None and last.attempts:
                found[change.after.name] = round(last.duration_ms or 0)
    return found


async def _add_parents(
    others: Sequence[Job], changes: Sequence[ProposedChange], jobs: JobService
) -> Sequence[Job]:
    """Add the unchanged parents of the changed jobs to ``others``."""
    proposed = [change.after for change in changes if change.after is not None]
    names = {name for job in proposed for name in parent_job_names(job.spec)}
    names -= {job.name for job in (*proposed, *others)}
    return [*others, *(await jobs.find_by_refs(sorted(names))).values()]


async def _jobs_on_same_hosts(
    changes: Sequence[ProposedChange], find_scheduled: FindScheduled
) -> Sequence[Job]:
    """Return the other active jobs that call the same hosts as the changed jobs."""
    ids = {job.id for change in changes for job in (change.before, change.after) if job is not None}
    hosts = {change.after.spec.target.host for change in changes if change.after is not None} - {
        None
    }
    found: dict[str, Job] = {}
    for host in sorted(map(str, hosts))[:MAX_HOSTS]:
        scheduled = await find_scheduled(host)
        found |= {job.id: job for job, _ in scheduled.jobs if job.status is JobStatus.ACTIVE}
    return [job for job_id, job in found.items() if job_id not in ids]
