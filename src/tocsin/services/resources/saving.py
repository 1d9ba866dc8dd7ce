"""The changes of an applied file, which the worker has the node make in small parts."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from typing import Any

import orjson

from tocsin.domain.resources.kinds import JOB
from tocsin.services.common.scope import CallerScope
from tocsin.services.resource_services import ResourceServices
from tocsin.services.resources.handlers import make_handlers
from tocsin.services.resources.job_and_monitor_handlers import JobHandler
from tocsin.services.resources.steps import Handler, Step, StepAction
from tocsin.services.workers.workspace import Workspace

PART_STEPS = 250
PART_BYTES = 131_072
"""With ``PART_STEPS``, keeps a transaction so short that pings and results hardly wait for it."""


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


async def delete_resource(
    services: ResourceServices, scope: CallerScope, kind: str, name: str, handled: Collection[str]
) -> None:
    """Like ``delete_step``, on the node."""
    await delete_step(make_handlers(services, scope)[kind], name, handled)


async def delete_step(handler: Handler[Any], name: str, handled: Collection[str]) -> str | None:
    """Delete a resource of any kind. ``handled`` is its entry of ``find_handled_deletions``."""
    if isinstance(handler, JobHandler):
        return await handler.delete(name, handled)
    return await handler.delete(name)


def find_handled_deletions(steps: Sequence[Step[Any]]) -> defaultdict[str, list[str]]:
    """Return the ids of the jobs to delete, by the name of their failure handler.

    A handler that also runs after such a job is deleted before it.
    """
    found = defaultdict[str, list[str]](list)
    for step in steps:
        if step.kind == JOB and step.action is StepAction.DELETE and step.before:
            found[step.before.stored.spec.on_failure].append(step.before.stored.id)
    return found
