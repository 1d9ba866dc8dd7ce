"""The problem of a job that is no longer declared, which may have been an accident."""

from msgspec.structs import replace

from tocsin.domain.alerts.subjects import own_timezone
from tocsin.domain.components.problem import JOB_RETIRED, Problem
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.runners.warnings import describe_removal
from tocsin.domain.sentences import capitalize

REPORTED_FOR: Millis = DAY
"""After this long, a retirement is taken to be intended."""


def check_retirement(job: Job, now: Millis) -> Problem | None:
    """Return the problem of a job that was retired recently, and would otherwise still run."""
    since, schedule = job.spec.retired_at or 0, job.spec.schedule
    if job.status is not JobStatus.RETIRED or now - since >= REPORTED_FOR:
        return None
    has_ended = not schedule.is_on_demand and schedule.next_after(since) is None
    if has_ended or (job.is_paused and job.paused_until is None):
        return None
    problem = JOB_RETIRED.problem(
        job.name,
        namespace=job.namespace,
        since=since,
        cause=f"{capitalize(describe_removal(job))}, so it does not run, nor does any job that "
        "waits for it",
        remedy="If that is a mistake, put it back, and the job continues. Otherwise close "
        f"this incident, or run `tocsin jobs delete {job.name}`.",
    )
    return replace(problem, tags=job.spec.tags, timezone=own_timezone(job.spec.schedule))
