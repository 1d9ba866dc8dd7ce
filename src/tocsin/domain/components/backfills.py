"""The problem of a backfill that has failed runs or makes no progress."""

from msgspec.structs import replace

from tocsin.domain.alerts.subjects import own_timezone
from tocsin.domain.backfills.model import Backfill
from tocsin.domain.backfills.pacing import is_paused_by_job
from tocsin.domain.components.problem import BACKFILL_FAILING, Problem
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.schedule.zones import describe_time, format_local_time


def is_watched(backfill: Backfill, job: Job) -> bool:
    """Whether a backfill's problems count. A pause holds its runs, but hides no failure."""
    given_up = backfill.dismissed or job.status in {JobStatus.DELETED, JobStatus.CANCELLED}
    has_failed = bool(backfill.failures or backfill.failed)
    return not given_up and (has_failed or not is_paused_by_job(backfill, job))


def check_backfill(backfill: Backfill, job: Job, now: Millis) -> Problem | None:
    """Return what is wrong with a backfill. Failures and a stall are one problem."""
    causes, name = [], f"The {backfill.noun}"
    is_restored = backfill.running and backfill.restored
    is_stalled = backfill.running and now > backfill.progress_at + backfill.patience
    if is_restored:
        causes.append(f"{name} waits for a person, because Tocsin was restored from a backup")
    elif is_stalled:
        causes.append(f"{name} is stalled, waiting for {_describe_wait(backfill)}")
    if failures := [failure for failure in backfill.failures if not failure.reported]:
        if not backfill.running and backfill.remaining:
            causes.append(f"{name} has stopped after too many failures")
        first = failures[0]
        period = describe_time(first.fire_time, backfill.timezone)
        causes.append(f"The run for {period} failed: {first.error}")
    if not causes or not is_watched(backfill, job):
        return None
    if is_restored:
        remedy = (
            "Its remaining periods may have run after the backup. Check that, and then run "
            f"`tocsin jobs backfill {job.name}` with --resume or --cancel, or use the job's page."
        )
    else:
        rest = ", and another backfill runs the rest" if backfill.remaining else ""
        since = format_local_time(backfill.first, backfill.timezone).partition("T")[0]
        remedy = (
            "The job's page shows its progress, and lets you give it up. Once it has ended, "
            f"its Repair button or `tocsin jobs repair {job.name} --from {since}` repeats what "
            f"failed{rest}."
        )
    problem = BACKFILL_FAILING.problem(
        job.name, namespace=job.namespace, cause=". ".join(causes), remedy=remedy
    )
    awaited = failures[0].awaited if failures else ()
    return replace(
        problem, awaited=awaited, tags=job.spec.tags, timezone=own_timezone(job.spec.schedule)
    )


def _describe_wait(backfill: Backfill) -> str:
    if backfill.execution_id is not None:
        return f"run {backfill.execution_id} to end"
    return "a node" if backfill.waiting_for is None else backfill.waiting_for.description
