"""The check that a node can start a worker process."""

from contextlib import closing
from importlib import import_module

from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.domain.errors import CapacityExceeded, WorkerFailed
from tocsin.services.common.scope import CallerScope
from tocsin.services.workers.pool import MIB, WorkerLimits, WorkerPool

_REMEDIES = {
    "memory": "give the node more memory (TOCSIN_MEMORY_LIMIT), or fewer processes",
    "time": "raise TOCSIN_HEAVY_REQUEST_TIMEOUT",
}


async def check_worker(limits: WorkerLimits) -> CheckResult:
    """Start a new worker, because one that is running would hide a changed installation."""
    try:
        with closing(WorkerPool(limits)) as workers:
            async with workers.turn(CallerScope()) as turn:
                await turn.call(_load_planner)
                return CheckResult(detail=f"one starts, and takes {turn.process.memory // MIB} MiB")
    except (CapacityExceeded, WorkerFailed) as error:
        cause = str(error).partition("; ")[0].replace("this request", "a worker process")
        remedy = "restart the node if Tocsin or Python was replaced; otherwise see its log"
        if isinstance(error, CapacityExceeded):
            remedy = _REMEDIES[error.limit]
        problem = f"large plans, exports and imports fail, because {cause}"
        return CheckResult(findings=[Finding(code="worker", problem=problem, remedy=remedy)])


def _load_planner() -> None:
    import_module("tocsin.api.resources.plans")
