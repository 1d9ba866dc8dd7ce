"""Deleting many jobs in few transactions.

Each job gets the checks, warnings, version and audit entry of a request of its own, and fails
alone. A job whose write meets a concurrent change is handed to that request, which tries again.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from operator import attrgetter
from typing import NamedTuple

from tocsin.domain.dependencies.links import JobLink, list_links
from tocsin.domain.errors import REFUSALS, TocsinError
from tocsin.domain.jobs import lifecycle
from tocsin.pacing import cooperatively
from tocsin.services.jobs.dependencies import sort_by_links
from tocsin.services.jobs.lookup import job_not_found_error
from tocsin.services.jobs.service import JobService
from tocsin.store.port import JobView
from tocsin.store.port.write_cost import BYTES_PER_READ, JOBS_PER_READ, divide_by_cost


class _Outline(NamedTuple):
    """What decides when a job is deleted. Its definition may be large."""

    id: str
    name: str
    size: int
    links: Sequence[JobLink]


async def delete_jobs(
    jobs: JobService, refs: Sequence[str], *, besides: Collection[str] = (), dry_run: bool = False
) -> dict[str, JobView | TocsinError]:
    """Apply ``JobService.delete`` to each name or id, and return its result or its refusal.

    Jobs are deleted before the parents and handlers that they name, in whatever order they come.
    A ``StoreError`` ends the request, which is safe to repeat. A ``dry_run`` only makes the checks.
    """
    ids: dict[str, str] = {}
    outlines: dict[str, _Outline] = {}
    sizes = await jobs.measure([ref.lower() for ref in refs])
    for part in _divide_by_size(refs, lambda ref: sizes.get(ref.lower(), 0)):
        for ref, job in (await jobs.find_by_refs(part)).items():
            ids[ref] = job.id
            outlines[job.id] = _Outline(
                job.id, job.name, sizes.get(ref.lower(), 0), list_links(job.spec)
            )
    outcomes: dict[str, JobView | TocsinError] = {}
    going, delete_part = set(besides), _check_part if dry_run else _delete_part
    for group in _sort_for_deletion(list(outlines.values())):
        for outlined in _divide_by_size(group, attrgetter("size")):
            deleted = await delete_part(jobs, [outline.id for outline in outlined], going)
            going -= {key for key, outcome in deleted.items() if isinstance(outcome, TocsinError)}
            outcomes |= deleted
    return {ref: outcomes[ids[ref]] if ref in ids else job_not_found_error(ref) for ref in refs}


async def _check_part(
    jobs: JobService, ids: Sequence[str], besides: Collection[str]
) -> dict[str, JobView | TocsinError]:
    preloaded, _, store = jobs.for_batch()
    outcomes: dict[str, JobView | TocsinError] = {key: job_not_found_error(key) for key in ids}
    async for key, state in cooperatively((await store.load_states(ids)).items()):
        try:
            await preloaded.require_removable(state.view.job, children=besides, handled=besides)
            outcomes[key] = state.view
        except REFUSALS as error:
            outcomes[key] = error.without_frames()
    return outcomes


async def _delete_part(
    jobs: JobService, ids: Sequence[str], besides: Collection[str]
) -> dict[str, JobView | TocsinError]:
    preloaded, writer, store = jobs.for_batch()
    outcomes: dict[str, JobView | TocsinError | None] = {}
    changes = []
    async for state in cooperatively((await store.load_states(ids)).values()):
        if preloaded.is_available(state.view.job):
            try:
                await preloaded.require_removable(state.view.job, children=(), handled=besides)
                changes.append((state, lifecycle.plan_delete(state.view, now=store.now())))
            except REFUSALS as error:
                outcomes[state.view.job.id] = error.without_frames()
    outcomes |= await writer.save_many(changes, lambda _: "job.delete")
    return {key: outcomes.get(key) or await _delete_alone(jobs, key, besides) for key in ids}


async def _delete_alone(
    jobs: JobService, job_id: str, besides: Collection[str]
) -> JobView | TocsinError:
    try:
        return await jobs.delete(job_id, besides=besides)
    except REFUSALS as error:
        return error.without_frames()


def _sort_for_deletion(outlines: Sequence[_Outline]) -> Iterator[list[_Outline]]:
    """Yield groups of jobs, each before the jobs that it names."""
    groups, cycles = sort_by_links(
        [job.name for job in outlines], dict(enumerate(job.links for job in outlines))
    )
    for group in ([*cycles], *reversed(groups)):
        yield [outlines[index] for index in group]


def _divide_by_size[T](items: Sequence[T], size: Callable[[T], int]) -> Iterator[Sequence[T]]:
    """Cut jobs into parts that may be in memory at once."""
    least = BYTES_PER_READ // JOBS_PER_READ
    return divide_by_cost(items, lambda item: max(least, size(item)), BYTES_PER_READ)
