"""The periodic check that turns lasting misfires into incidents."""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Protocol

from msgspec.structs import replace

from tocsin.domain.access.permissions import DEFAULT_NAMESPACE
from tocsin.domain.components.misfires import (
    LOOK_BACK,
    Drop,
    dropped_runs_problem,
    find_current_drops,
    is_lasting,
    starts_late,
)
from tocsin.domain.components.problem import (
    NODE_SATURATED,
    RUNS_DROPPED,
    Problem,
    group_by_namespace,
)
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.store.port import (
    ComponentStore,
    ExecutionQuery,
    ExecutionStore,
    JobStore,
    MonitorStore,
    NodeReader,
)

IDLE_INTERVAL: Millis = MINUTE
"""The time between two searches while no job has a warning."""

MAX_WARNED = 500
"""The most jobs of one namespace that have a warning, since each round reads their misfires."""


RECENT_RUNS = 10
"""How many of a job's runs are searched for one that has started late."""


class _Store(ComponentStore, ExecutionStore, JobStore, MonitorStore, NodeReader, Protocol): ...


class MisfireCheck:
    """Reports jobs that keep losing runs, unless an outage or another alert explains it."""

    def __init__(self, store: _Store) -> None:
        self._store = store
        self._idle_at: Millis = 0
        self._saturated_at: dict[str, Millis] = {}
        """When each namespace last had an alert about a saturated node."""

    async def __call__(self, known: Sequence[Problem], now: Millis) -> list[Problem]:
        """Return the problems, and dismiss those of jobs that were paused or deleted."""
        for problem in known:
            if problem.kind == NODE_SATURATED.name:
                self._saturated_at[problem.namespace or DEFAULT_NAMESPACE] = now
        reported = group_by_namespace(known, RUNS_DROPPED)
        if not reported and 0 <= now - self._idle_at < IDLE_INTERVAL:
            return []
        warned, found = await self._load_warned_jobs(reported)
        outages = await self._store.outages(now - LOOK_BACK)
        up_since = max((outage.end for outage in outages if outage.exceeds_threshold()), default=0)
        drops = await self._store.list_drops(warned, since=now - LOOK_BACK, now=now)
        lasting = {}
        for job_id, own in drops.items():
            current = find_current_drops(own, now)
            if job_id in warned and await self._select_unwanted(warned[job_id][0], current):
                job, since = warned[job_id]
                found.append(dropped_runs_problem(job, since))
            elif is_lasting(current := [drop for drop in current if drop.fire_time > up_since]):
                lasting[job_id] = current
        counts = Counter({namespace: len(problems) for namespace, problems in reported.items()})
        if lasting:
            for job in (await self._store.get_jobs(list(lasting))).values():
                explained = self._saturated_at.get(job.namespace, 0)
                current = [drop for drop in lasting[job.id] if drop.fire_time > explained]
                if not _is_running(job) or counts[job.namespace] >= MAX_WARNED:
                    continue
                if is_lasting(current := await self._select_unwanted(job, current)):
                    counts[job.namespace] += 1
                    found.append(dropped_runs_problem(job, current[0].fire_time))
        if not found:
            self._idle_at = now
        return found

    async def _select_unwanted(self, job: Job, drops: list[Drop]) -> list[Drop]:
        """Leave out the skips that a job has asked for, or that a slow poll can do without."""
        misfires = [drop for drop in drops if not drop.is_overlap]
        if misfires == drops or not job.spec.leaves_open("overlap"):
            return misfires
        if not job.spec.is_poll:  # No later run does the work of a skipped one.
            return drops
        query = ExecutionQuery(namespace=job.namespace, job_id=job.id, limit=RECENT_RUNS)
        return drops if starts_late((await self._store.list_executions(query)).items) else misfires

    async def _load_warned_jobs(
        self, reported: Mapping[str, Sequence[Problem]]
    ) -> tuple[dict[str, tuple[Job, Millis]], list[Problem]]:
        """Return the running jobs by id, each with its problem's start, and dismiss the others."""
        warned, dismissed = {}, []
        for namespace, problems in reported.items():
            jobs = await self._store.find_jobs(namespace, [problem.name for problem in problems])
            for problem in problems:
                if (job := jobs.get(problem.name)) is not None and _is_running(job):
                    warned[job.id] = job, problem.since or 0
                else:
                    dismissed.append(replace(problem, dismissed=True))
        return warned, dismissed


def _is_running(job: Job) -> bool:
    return job.status is JobStatus.ACTIVE and not job.is_paused
