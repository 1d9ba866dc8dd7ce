"""The check for jobs that use an older result of a parent than another order would give them."""

from tocsin.domain.dependencies.parent_order import find_better_order
from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.wording.parents import advise_order, describe_stale_result
from tocsin.domain.wording.phrases import count_noun
from tocsin.pacing import cooperatively
from tocsin.store.port.dependencies import DependencyStore

MAX_JOBS = 1_000


async def check_chains(store: DependencyStore, now: Millis) -> CheckResult:
    """Report each job whose parents are in the wrong order."""
    children, findings = await store.list_jobs_with_several_parents(MAX_JOBS), []
    async for job, parents in cooperatively(children):
        is_current = job.status in {JobStatus.ACTIVE, JobStatus.PAUSED}
        if is_current and (order := find_better_order(job.spec, parents, now)):
            problem = f"the job {job.name} [{job.namespace}]: {describe_stale_result(order)}"
            findings.append(
                Finding(code="parent_order", problem=problem, remedy=advise_order(order))
            )
    counted = f"{count_noun(len(children), 'job')} with several parents"
    is_complete = len(children) < MAX_JOBS
    detail = counted if is_complete else f"only the first {counted}"
    return CheckResult(findings=findings, detail=detail, skipped=not is_complete)
