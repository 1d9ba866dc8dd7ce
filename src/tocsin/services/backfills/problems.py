"""The periodic check that turns failed and stalled backfills into incidents."""

from collections.abc import Sequence
from typing import Protocol

from msgspec.structs import replace

from tocsin.domain.components.backfills import check_backfill, is_watched
from tocsin.domain.components.problem import BACKFILL_FAILING, Problem
from tocsin.domain.instant import Millis
from tocsin.store.port import BackfillStore, JobStore


class _Store(BackfillStore, JobStore, Protocol): ...


async def check_backfills(store: _Store, known: Sequence[Problem], now: Millis) -> list[Problem]:
    """Return the problems of backfills, and dismiss those that have ended without a recovery."""
    backfills = await store.list_open_backfills()
    jobs = await store.get_jobs([backfill.job_id for backfill in backfills]) if backfills else {}
    checked = (
        check_backfill(backfill, jobs[backfill.job_id], now)
        for backfill in backfills
        if backfill.job_id in jobs
    )
    found = [problem for problem in checked if problem is not None]
    current = {problem.id for problem in found}
    for problem in known:
        ended = problem.kind == BACKFILL_FAILING.name and problem.id not in current
        if ended and not await _has_recovered(store, problem):
            found.append(replace(problem, dismissed=True))
    return found


async def _has_recovered(store: _Store, problem: Problem) -> bool:
    job = (await store.find_jobs(problem.namespace or "", [problem.name])).get(problem.name)
    return job is not None and any(
        is_watched(backfill, job) for backfill in await store.list_backfills(job.id, 1)
    )
