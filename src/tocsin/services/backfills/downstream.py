"""Finding the periods of a job's descendants that depend on the periods of its backfill."""

from dataclasses import dataclass
from graphlib import TopologicalSorter
from typing import Protocol

from tocsin.domain.backfills.downstream import MAX_DOWNSTREAM, Span, is_within, list_spans
from tocsin.domain.backfills.selection import Selection, list_scheduled_times
from tocsin.domain.errors import Forbidden, InvalidInput
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.services.common.scope import CallerScope
from tocsin.store.port import ChildReader, JobStore


class _Store(ChildReader, JobStore, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class JobPeriods:
    """What the backfill of one job would run."""

    job: Job
    selection: Selection
    parent_ids: tuple[str, ...] = ()
    """The jobs whose backfills it would follow."""


async def select_downstream(
    store: _Store, scope: CallerScope, root: JobPeriods, now: Millis
) -> list[JobPeriods]:
    """Return the descendants that have such periods, parents first.

    A period whose run still waits is included, because that wait may end too soon. Raises
    ``InvalidInput`` for too many jobs or periods, and ``Forbidden`` for a job outside the scope.
    """
    jobs, parents = await _find_descendants(store, scope, root.job)
    spans = {root.job.id: list_spans(root.job.spec.schedule, root.selection.wanted)}
    found = []
    for job_id in TopologicalSorter(parents).static_order():
        followed = {key: spans[key] for key in parents[job_id] if spans.get(key)}
        job = jobs[job_id]
        if not followed or not (times := await _list_times(store, job, [*followed.values()], now)):
            continue
        spans[job_id] = list_spans(job.spec.schedule, times)
        selection = Selection(scheduled=times, wanted=times, unfinished=0)
        found.append(JobPeriods(job=job, selection=selection, parent_ids=tuple(followed)))
    return found


async def _find_descendants(
    store: ChildReader, scope: CallerScope, root: Job
) -> tuple[dict[str, Job], dict[str, list[str]]]:
    """Return a job and its descendants by id, and the parents of each among them."""
    jobs, unvisited = {root.id: root}, [root.id]
    parents: dict[str, list[str]] = {root.id: []}
    while unvisited:
        parent_id = unvisited.pop()
        for child in await store.list_children(parent_id, limit=MAX_DOWNSTREAM + 1):
            if child.status in {JobStatus.CANCELLED, JobStatus.RETIRED}:
                continue
            if not scope.can_see(child):
                raise Forbidden("a downstream job has none of the tags that this key is limited to")
            if child.id not in jobs:
                jobs[child.id] = child
                unvisited.append(child.id)
            parents.setdefault(child.id, []).append(parent_id)
        if len(jobs) > MAX_DOWNSTREAM + 1:
            message = f"takes at most {MAX_DOWNSTREAM} jobs; backfill them in parts"
            raise InvalidInput.of("downstream", message, "too_large")
    return jobs, parents


async def _list_times(
    store: JobStore, job: Job, spans: list[list[Span]], now: Millis
) -> list[Millis]:
    """List a job's past scheduled times within the spans of any parent."""
    view, schedule = await store.get_job(job.namespace, job.id, now=now), job.spec.schedule
    since = min(own[0][0] for own in spans)
    until = min(now + 1, max(own[-1][1] for own in spans), (view and view.next_fire_at) or now + 1)
    if since >= until or not schedule.count(since, until):
        return []
    try:
        times = list_scheduled_times(schedule, since, until - 1)
    except InvalidInput as error:
        message = f"for job {job.name!r}, {error.problems[0].message}"
        raise InvalidInput.of("downstream", message, "too_large") from None
    return [one for one in times if any(is_within(own, one) for own in spans)]
