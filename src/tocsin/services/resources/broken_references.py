"""Finds the resources that a deletion or an update would break."""

from collections import defaultdict
from collections.abc import AsyncIterator, Sequence
from typing import Any

from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.services.resources.handlers import Handlers
from tocsin.services.resources.steps import Handler, Resource, Step, StepAction

MAX_NAMED = 5
"""An error names at most this many resources."""


async def find_breaking_steps(
    steps: Sequence[Step[Any]], stored: Handlers, drafted: Handlers
) -> dict[Step[Any], Conflict]:
    """Return an error for each step after which a resource that works now would not work.

    ``drafted`` are the handlers of the draft in which the steps were saved.
    """
    risky = {(step.kind, step.name): step for step in steps if _is_risky(step, stored)}
    kinds = {kind for kind, _ in risky}
    users: dict[Step[Any], list[str]] = defaultdict(list)
    for kind, handler in stored.items():
        if kinds.isdisjoint(handler.refers_to):
            continue
        async for resource in _remaining(handler, steps):
            for reference in handler.references(resource.stored):
                if (step := risky.get((reference.kind, reference.name))) is None:
                    continue
                user = f"{kind} {resource.name} ({reference.field})"
                if step.after is None:
                    users[step].append(user)
                    continue
                problem = stored[step.kind].find_conflict(step.after.stored, reference)
                if problem := problem or await _find_new_problem(handler, drafted[kind], resource):
                    users[step].append(user if users[step] else f"{user}: {problem}")
    return {step: _error(step, names) for step, names in users.items()}


async def list_broken_users(
    handlers: Handlers, kind: str, name: str, *, deleted: bool
) -> str | None:
    """Name the resources that cannot use one which was just changed or deleted."""
    users = [
        f"{handler.kind} {resource.name} ({reference.field})"
        for handler in handlers.values()
        if kind in handler.refers_to
        async for resource in handler.all()
        for reference in handler.references(resource.stored)
        if (reference.kind, reference.name) == (kind, name)
        and (deleted or await _find_problem(handler, resource))
    ]
    return _list_some(users) or None


def _is_risky(step: Step[Any], handlers: Handlers) -> bool:
    if step.action is StepAction.UPDATE and step.before and step.after:
        return handlers[step.kind].may_break_users(step.before.stored, step.after.stored)
    return step.action is StepAction.DELETE


async def _remaining(
    handler: Handler[Any], steps: Sequence[Step[Any]]
) -> AsyncIterator[Resource[Any]]:
    """Yield the resources of a kind as they are after the steps."""
    own = [step for step in steps if step.kind == handler.kind]
    replaced = {step.before.name for step in own if step.before and step.is_change}
    async for resource in handler.all():
        if resource.name not in replaced:
            yield resource
    for step in own:
        if step.is_change and step.after:
            yield step.after


async def _find_new_problem(
    stored: Handler[Any], drafted: Handler[Any], resource: Resource[Any]
) -> str | None:
    problem = await _find_problem(drafted, resource)
    return problem if problem and not await _find_problem(stored, resource) else None


async def _find_problem(handler: Handler[Any], resource: Resource[Any]) -> str | None:
    try:
        await handler.check_references(resource.stored)
    except InvalidInput as error:
        return error.problems[0].message
    return None


def _error(step: Step[Any], users: Sequence[str]) -> Conflict:
    if step.definition is None:
        return Conflict(
            f"cannot be deleted: used by {_list_some(users)}; "
            f"remove the reference, or keep the {step.kind} in the file",
            code="in_use",
        )
    others = f". It would also break {_list_some(users[1:])}" if users[1:] else ""
    return Conflict(
        f"this change would break {users[0]}{others}. "
        f"Change both in one file, or give this {step.kind} another name",
        code="in_use",
    )


def _list_some(users: Sequence[str]) -> str:
    more = f" and {len(users) - MAX_NAMED:,} more" if len(users) > MAX_NAMED else ""
    return ", ".join(users[:MAX_NAMED]) + more
