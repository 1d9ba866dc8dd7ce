"""``renamed_from``, with which a file renames a job or monitor and keeps its history."""

from collections.abc import Sequence
from typing import Any

from tocsin.domain.errors import InvalidInput
from tocsin.domain.resources.kinds import JOB, MONITOR
from tocsin.services.resources.handlers import Handlers
from tocsin.services.resources.steps import Step, StepAction, to_save

FIELD = "renamed_from"
MAX_WARNINGS = 10


async def find_former_names(steps: Sequence[Step[Any]], handlers: Handlers) -> None:
    """Give each step that renames a resource its ``before``. Afterwards, the field is ignored."""
    for kind in (JOB, MONITOR):
        own = [step for step in steps if step.kind == kind]
        used, renaming = {step.name for step in own}, []
        for step, definition in to_save(own):
            former = definition.pop(FIELD, None)
            if not isinstance(former, str | None):
                step.fail(InvalidInput.of(FIELD, "must be the former name, as a string", "type"))
            elif former and step.before is None:
                renaming.append((step, former))
        stored = await handlers[kind].find([name for _, name in renaming]) if renaming else {}
        for step, former in renaming:
            if (before := stored.get(former)) is None:
                continue
            if before.name in used:
                message = f"another entry also uses the {kind} {before.name}; remove one of the two"
                step.fail(InvalidInput.of(FIELD, message, "duplicate"))
            else:
                step.before, step.renamed_from = before, before.name
                used.add(before.name)


def warn_of_unnamed_renames(steps: Sequence[Step[Any]]) -> list[str]:
    """Warn where a plan deletes a job, and creates another with the same target."""
    jobs = [step for step in steps if step.kind == JOB]
    deleted = {
        hash(repr(step.before.stored.spec.target)): step.name
        for step in jobs
        if step.action is StepAction.DELETE and step.before
    }
    return [
        f"{step.name} starts without the history and the undone work of {former}; "
        f"to rename that job, add `{FIELD}: {former}`"
        for step in jobs
        if deleted
        and step.action is StepAction.CREATE
        and step.after
        and (former := deleted.pop(hash(repr(step.after.stored.spec.target)), None))
    ][:MAX_WARNINGS]
