"""The check for jobs that use an older result of a parent than another order would give them."""

from tocsin.domain.dependencies.parent_order import find_better_order
from tocsin.domain.doctor_findings import CheckResult
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.wording.parents import format_order
from tocsin.domain.wording.phrases import count_noun, list_names
from tocsin.pacing import cooperatively
from tocsin.store.port.dependencies import DependencyStore

MAX_JOBS = 1_000
MAX_LISTED = 20


async def check_chains(store: DependencyStore, now: Millis) -> CheckResult:
    """List the jobs that have a better order. That is no finding: an order can be deliberate."""
    children, listed = await store.list_jobs_with_several_parents(MAX_JOBS), []
    async for job, parents in cooperatively(children):
        is_current = job.status in {JobStatus.ACTIVE, JobStatus.PAUSED}
        if is_current and (order := find_better_order(job.spec, parents, now)):
            listed.append(f"{job.name} [{job.namespace}] (after {format_order(order)})")
    counted = f"{count_noun(len(children), 'job')} with several parents"
    is_complete = len(children) < MAX_JOBS
    detail = counted if is_complete else f"only the first {counted}"
    if listed:
        names = list_names(listed[:MAX_LISTED], len(listed[MAX_LISTED:]))
        detail += f"; another order gives fresher results to {names}"
    return CheckResult(detail=detail, skipped=not is_complete)
