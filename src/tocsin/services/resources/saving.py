"""The changes of an applied file, which the worker has the node make in small parts."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import batched, groupby, takewhile
from typing import Any

import orjson

from tocsin.domain.dependencies.links import list_links
from tocsin.domain.errors import Conflict, TocsinError
from tocsin.domain.jobs.codec import spec_text
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.resources.kinds import JOB
from tocsin.services.common.scope import CallerScope
from tocsin.services.resource_services import ResourceServices
from tocsin.services.resources.handlers import make_handlers
from tocsin.services.resources.job_handler import JobHandler
from tocsin.services.resources.steps import Handler, Resource, Step
from tocsin.services.workers.workspace import Workspace
from tocsin.store.port.write_cost import divide_by_cost

PART_STEPS = 250
PART_BYTES = 131_072
"""With ``PART_STEPS``, keeps a transaction so short that pings and results hardly wait for it."""

PART_PAUSES = 25


async def save_steps(
    workspace: Workspace, handler: Handler[Any], steps: Sequence[Step[Any]]
) -> None:
    """Like ``handler.save``, on the node."""
    for part in _divide(handler.saving_order(steps)):
        saved = await workspace.save(_save_part, workspace.scope, part)
        for step, result in zip(part, saved, strict=True):
            step.after, step.error, step.warning = result.after, result.error, result.warning


def _divide(units: Iterator[Sequence[Step[Any]]]) -> Iterator[list[Step[Any]]]:
    part: list[Step[Any]] = []
    size = 0
    for unit in units:
        part += unit
        size += sum(len(orjson.dumps(step.definition)) for step in unit)
        if len(part) >= PART_STEPS or size >= PART_BYTES:
            yield part
            part, size = [], 0
    if part:
        yield part


async def _save_part(
    services: ResourceServices, scope: CallerScope, steps: list[Step[Any]]
) -> list[Step[Any]]:
    await make_handlers(services, scope)[steps[0].kind].save(steps)
    return steps


async def save_pauses(workspace: Workspace, steps: Sequence[Step[Any]], owner: str | None) -> None:
    """Make the planned pauses and resumptions of some steps, on the node."""
    scope = replace(workspace.scope, note=f"`status` in the file set {owner}")
    planned = (step for step in steps if step.pauses_or_resumes and not step.error)
    for part in batched(planned, PART_PAUSES, strict=False):
        for step, saved in zip(part, await workspace.save(_pause_part, scope, part), strict=True):
            step.after, step.error, step.warning = saved.after, saved.error, saved.warning


async def _pause_part(
    services: ResourceServices, scope: CallerScope, steps: Sequence[Step[Any]]
) -> Sequence[Step[Any]]:
    jobs, monitors = services.jobs.with_scope(scope), services.monitors.with_scope(scope)
    for step in steps:
        after: Resource[Any] | None = step.after
        assert after is not None  # noqa: S101  # it was saved
        is_pause = step.new_status is JobStatus.PAUSED
        with step.catching():
            if step.kind == JOB:
                view = await (jobs.pause if is_pause else jobs.resume)(after.id)
                step.after = replace(after, stored=view.job)
                step.warn(*view.warnings)
            else:
                changed = await (monitors.pause if is_pause else monitors.resume)(after.id)
                step.after = replace(after, stored=changed)
    return steps


def divide_removals(steps: Iterable[Step[Any]]) -> Iterator[Sequence[Step[Any]]]:
    """Yield removals in their order: the deletions of jobs in parts, and the others alone."""

    def measure(step: Step[Job]) -> int:
        size = len(spec_text(step.before.stored.spec)) if step.before else 0
        return max(size, PART_BYTES // PART_STEPS)

    for are_jobs, group in groupby(steps, _deletes_job):
        if are_jobs:
            yield from divide_by_cost(list(group), measure, PART_BYTES)
        else:
            yield from ([step] for step in group)


def _deletes_job(step: Step[Any]) -> bool:
    return step.kind == JOB and step.after is None


async def save_removals(
    workspace: Workspace, part: Sequence[Step[Any]], users: Mapping[str, Collection[str]]
) -> Sequence[Step[Any]]:
    """Like ``remove_steps``, on the node. Return the steps that were not tried after a refusal."""
    own_users = {step.name: users[step.name] for step in part}
    errors = await workspace.save(_remove_part, workspace.scope, part, own_users)
    for step, error in zip(part, errors, strict=False):
        step.error = error
    return part[len(errors) :]


async def _remove_part(
    services: ResourceServices,
    scope: CallerScope,
    steps: Sequence[Step[Any]],
    users: Mapping[str, Collection[str]],
) -> list[TocsinError | None]:
    """Remove resources up to the first job whose work has failed since the plan."""
    jobs = [step.before.stored for step in steps if step.before and _deletes_job(step)]
    undone = await services.jobs.count_undone(jobs)
    removed = list(takewhile(lambda step: step.name not in undone, steps))
    if removed:
        await remove_steps(make_handlers(services, scope)[steps[0].kind], removed, users)
    errors = [step.error for step in removed]
    message = "has undone work since the plan, and still runs; apply again to retire it"
    return [*errors, Conflict(message, code="version_mismatch")] if undone else errors


async def remove_steps(
    handler: Handler[Any], part: Sequence[Step[Any]], users: Mapping[str, Collection[str]]
) -> None:
    """Delete or retire a part from ``divide_removals``, and note the errors and warnings.

    ``users`` are from ``find_removed_users``.
    """
    first = part[0]
    with first.catching():
        if not isinstance(handler, JobHandler):
            first.warn(await handler.delete(first.name) or "")
        elif first.new_status is JobStatus.RETIRED:
            await handler.retire(first.name, users[first.name])
        else:
            await handler.delete_many(part, {key for step in part for key in users[step.name]})


def find_removed_users(steps: Sequence[Step[Any]]) -> defaultdict[str, list[str]]:
    """Return the ids of the jobs that have left the files, by the name of each job that they name.

    A retired job stays, and a handler that also runs after its job is deleted before that.
    """
    found = defaultdict[str, list[str]](list)
    for step in steps:
        if step.kind == JOB and step.definition is None and step.before:
            for link in list_links(step.before.stored.spec):
                found[link.name].append(step.before.id)
    return found
