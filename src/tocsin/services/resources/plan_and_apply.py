"""Plans a file by applying it to a draft, and applies it by repeating the plan's changes."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from tocsin.domain.access.permissions import Action
from tocsin.domain.errors import Conflict, Forbidden, InvalidInput, TocsinError
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.resources.kinds import JOB, KINDS, MONITOR, DocumentKind, plural
from tocsin.domain.resources.quoted_numbers import unquote_numbers
from tocsin.services.alerts.channel_selection import PlannedChannels
from tocsin.services.resource_services import ResourceServices
from tocsin.services.resources.broken_references import find_breaking_steps
from tocsin.services.resources.differences import find_differences
from tocsin.services.resources.export import keep_ended_parents
from tocsin.services.resources.file_pauses import plan_pauses, read_status
from tocsin.services.resources.handlers import Handlers, make_handlers
from tocsin.services.resources.import_sources import find_replacing_steps
from tocsin.services.resources.ownership import Ownership
from tocsin.services.resources.renames import (
    MAX_WARNINGS,
    find_doubling_steps,
    find_former_names,
    warn_of_twins,
    warn_of_unnamed_renames,
)
from tocsin.services.resources.retirements import keep_undone_work, plan_retirements
from tocsin.services.resources.saving import (
    divide_removals,
    find_removed_users,
    remove_steps,
    save_pauses,
    save_removals,
    save_steps,
)
from tocsin.services.resources.schemas import ApplyIn
from tocsin.services.resources.steps import Step, StepAction
from tocsin.services.workers.workspace import Workspace

MIN_STEP_MEMORY = 1_000
"""Fewer bytes than any step needs, so that a file which cannot fit is refused before the work."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Plan:
    """What applying a file does."""

    steps: Sequence[Step[Any]]
    obsolete: int
    """How many of the owner's resources are not in the file, and stay without ``prune``."""
    changes_owners: bool
    warnings: Sequence[str]


class Planner:
    """Plans or applies one file for one caller, in a worker."""

    def __init__(self, workspace: Workspace, request: ApplyIn) -> None:
        """Raise ``InvalidInput`` or ``Forbidden`` for options that cannot be used."""
        self._workspace = workspace
        self._services = workspace.services
        self._scope = scope = workspace.scope
        self._request = request
        self._now = workspace.now()
        self._handlers = make_handlers(self._services, scope)
        self._hidden = self._services.hidden_parents.with_scope(self._scope)
        self._owner = request.get("owner")
        for option in ("prune", "take_over"):
            if request.get(option) and self._owner is None:
                raise InvalidInput.of("owner", f"is required with {option}", "required")
        if self._owner is not None and not scope.sees_all_jobs:
            raise Forbidden("a key that is limited to tags cannot use a file set")

    async def plan(self) -> Plan:
        """Return what ``apply`` would do, and store nothing."""
        return await self._plan(await Ownership.load(self._services, self._scope, self._owner))

    async def apply(self) -> Plan:
        """Make the plan's changes. A step that fails all the same gets an error.

        After a failure, creations and updates continue, but nothing is deleted.
        """
        ownership = await Ownership.load(self._services, self._scope, self._owner)
        plan = await self._plan(ownership)
        await self._save_owners(ownership.claim(plan.steps))
        changes = [step for step in plan.steps if step.is_change]
        for kind, handler in self._handlers.items():
            if any(step.error for step in plan.steps):
                for step in changes:
                    if step.takes_ping_id and step.kind == kind:
                        step.error = _ping_id_error()
            await save_steps(
                self._workspace, handler, [step for step in changes if step.kind == kind]
            )
        await save_pauses(
            self._workspace, [step for step in changes if step.definition], self._owner
        )
        await self._save_removals(plan.steps, [step for step in changes if step.is_removal])
        await self._save_owners(ownership.find_changes(plan.steps))
        return plan

    async def _save_removals(
        self, steps: Sequence[Step[Any]], removals: Sequence[Step[Any]]
    ) -> None:
        # A resource that failed may be the renamed version of one to delete.
        failed, users = any(step.error for step in steps), find_removed_users(steps)
        for part in divide_removals(removals):
            untried: Sequence[Step[Any]] = ()
            if failed:
                untried = part
            elif part[0].pauses_or_resumes:
                await save_pauses(self._workspace, part, self._owner)
            else:
                untried = await save_removals(self._workspace, part, users)
            for step in untried:
                step.fail(_prune_error(step))
            failed = any(step.error for step in part)  # It may refer to later deletions.

    async def _save_owners(self, records: Mapping[str, object]) -> None:
        for name, record in records.items():
            await self._services.owners.with_scope(self._scope).put(name, record)

    async def _plan(self, ownership: Ownership) -> Plan:
        """Draft the steps until none has to be taken back.

        Some refusals are known only after a step was drafted, and later steps may depend on it.
        """
        wanted = await self._read_steps()
        await find_former_names(wanted, self._handlers, ownership)
        await keep_ended_parents(wanted, self._handlers, self._hidden, self._now)
        await ownership.refuse_renamed(self._handlers, wanted)
        obsolete = await ownership.find_obsolete(self._handlers, wanted)
        if self._request.get("prune"):
            await keep_undone_work(obsolete, self._handlers, self._services.jobs)
            wanted, obsolete = [*wanted, *obsolete], []
        writer = self._scope.for_draft()
        monitors = [step.before.stored for step in wanted if step.kind == MONITOR and step.before]
        while True:
            steps = [replace(step) for step in wanted]
            draft = self._workspace.draft(self._scope, monitors)
            drafted = make_handlers(draft, writer)
            for kind, handler in drafted.items():
                await handler.save([step for step in steps if step.kind == kind])
            if _unquote_numbers(steps):
                continue
            refusals = await self._review(steps, ownership, drafted)
            refusals = find_doubling_steps(steps, obsolete) | refusals
            _refuse(steps, wanted, refusals)
            if _needs_new_draft(refusals):
                continue
            deletes = any(step.is_removal for step in steps)
            await _draft_deletions(steps, drafted)
            blocked = _find_blocked_deletions(steps) if deletes else {}
            # Last, so that a step which the plan refused is refused for the same reason.
            refusals = dict(blocked or await self._find_unconfirmed(steps))
            if not refusals:
                break
            _refuse(steps, wanted, refusals)
        records = ownership.find_changes(steps)
        for name, record in records.items():
            await draft.owners.with_scope(writer).put(name, record)
        return Plan(
            steps=steps,
            obsolete=len(obsolete),
            changes_owners=bool(records),
            warnings=await self._find_warnings(steps, draft),
        )

    async def _read_steps(self) -> list[Step[Any]]:
        count = sum(map(len, self._request["resources"].values()))
        self._workspace.require_memory(count * MIN_STEP_MEMORY)
        steps: list[Step[Any]] = []
        for kind in KINDS:
            items = self._request["resources"].get(plural(kind), [])
            names = _read_names(f"resources.{plural(kind)}", items)
            if (handler := self._handlers.get(kind)) is None:
                denied = Forbidden(f"a key that is limited to tags cannot use {plural(kind)}")
                steps += [Step(kind=kind, name=name, definition={}, error=denied) for name in names]
                continue
            stored, read_only = await handler.find(names), handler.read_only
            for name, item in zip(names, items, strict=True):
                fields = {field: value for field, value in item.items() if field not in read_only}
                step = Step(kind=kind, name=name, definition=fields, before=stored.get(name))
                with step.catching():
                    step.paused = read_status(kind, item.get("status"))
                steps.append(step)
        return steps

    async def _review(
        self, steps: Sequence[Step[Any]], ownership: Ownership, drafted: Handlers
    ) -> dict[Step[Any], TocsinError]:
        """Describe the drafted steps, and return those that must be refused after all."""
        take_over, writer = self._request.get("take_over", False), self._scope.for_draft()
        for step in steps:
            await self._describe(step, drafted)
        plan_retirements(steps)
        refusals = await plan_pauses(steps, ownership.list_pauses(), self._services, writer)
        for step in steps:
            if error := ownership.check(step, take_over=take_over):
                refusals[step] = error
        if not take_over:
            refusals = await find_replacing_steps(steps, self._handlers) | refusals
        if not _needs_new_draft(refusals):
            refusals |= await find_breaking_steps(steps, self._handlers, drafted)
        if refusals or any(step.error for step in steps):
            refusals |= {
                step: _ping_id_error() for step in steps if step.takes_ping_id and not step.error
            }
        return refusals

    async def _describe(self, step: Step[Any], drafted: Handlers) -> None:
        if step.error:
            step.action = StepAction.REFUSE
            return
        handler = self._handlers[step.kind]
        if step.after is None:
            step.action = StepAction.DELETE
        elif step.before is None:
            step.action = StepAction.CREATE
        elif step.after.version != step.before.version:
            step.differences = await find_differences(
                handler, step.before.stored, step.after.stored, self._hidden
            )
            # Otherwise a viewer could test guesses of a credential.
            if step.differences or self._scope.grant.allows(Action.DEFINE):
                step.action = StepAction.UPDATE
        # Only the draft has the parents that the same plan creates or moves.
        warnings = step.warning or handler.warning(step), await drafted[step.kind].advice(step)
        step.warning = "; ".join(filter(None, warnings)) or None

    async def _find_unconfirmed(self, steps: Sequence[Step[Any]]) -> dict[Step[Any], Conflict]:
        """Return an error for each change that the plan in ``if_versions`` did not have."""
        versions = self._request.get("if_versions")
        if versions is None:
            return {}
        message = "somebody changed it, or a related resource, after the plan; plan again"
        return {
            step: Conflict(message, code="version_mismatch")
            for step in steps
            if step.is_change
            and versions.get(f"{step.kind}/{step.name}")
            != (step.before.version if step.before else 0)
        }

    async def _find_warnings(
        self, steps: Sequence[Step[Any]], draft: ResourceServices
    ) -> list[str]:
        warnings = warn_of_unnamed_renames(steps)
        warnings += await warn_of_twins(steps, self._services.jobs.with_scope(self._scope))
        if not self._scope.sees_all_jobs:
            return warnings
        calendars = self._services.calendars.with_scope(self._scope)
        for step in steps:
            if step.kind == DocumentKind.CALENDAR and step.before and step.after:
                warnings += await calendars.warn_of_effects(step.before.stored, step.after.stored)
        if saved := {step.name for step in steps if step.kind == DocumentKind.RULE}:
            warnings += await draft.rules.with_scope(self._scope).warn_of_hidden(saved)
        former = {step.renamed_from for step in steps if step.renamed_from}
        naming = await draft.rules.with_scope(self._scope).list_naming(former) if former else ()
        warnings += (
            f"the {found} has a former name, and follows the rename; if a file defines it, change "
            "the name there too"
            for found in naming[:MAX_WARNINGS]
        )
        # Only a change of kind or settings can repair a failing channel.
        repaired = {
            step.name
            for step in steps
            if step.kind == DocumentKind.CHANNEL
            and any(
                difference.field.startswith(("kind", "settings")) for difference in step.differences
            )
        }
        if reason := await draft.channels.with_scope(self._scope).find_delivery_gap(repaired):
            warnings.append(f"after this plan, alerts reach nobody: {reason}")
        if any(step.kind in (DocumentKind.CHANNEL, DocumentKind.RULE) for step in steps):
            channels = draft.channels.with_scope(self._scope)
            unselected = await channels.find_unselected(self._find_planned_channels(steps))
            warnings += (
                f"after this plan, the channel {name} receives no alerts: {reason}"
                for name, reason in unselected.items()
            )
        hidden = (DocumentKind.CHANNEL, DocumentKind.CREDENTIAL)
        if not self._scope.grant.allows(Action.DEFINE) and any(
            step.kind in hidden and step.before for step in steps
        ):
            warnings.append("secret values were not compared, because this key may not read them")
        return warnings

    def _find_planned_channels(self, steps: Sequence[Step[Any]]) -> PlannedChannels:
        planned = {}
        for step in steps:
            if step.kind in (JOB, MONITOR) and step.is_change:
                used = self._handlers[step.kind].references(step.after.stored) if step.after else ()
                names = [found.name for found in used if found.kind == DocumentKind.CHANNEL]
                planned[step.kind, step.name] = names
        return planned


def _read_names(path: str, items: Sequence[Mapping[str, Any]]) -> list[str]:
    names: dict[str, None] = {}
    for index, item in enumerate(items):
        name, field = item.get("name"), f"{path}.{index}.name"
        if not isinstance(name, str) or not name:
            raise InvalidInput.of(
                field, "must be a string that identifies the resource", "required"
            )
        if name in names:
            raise InvalidInput.of(field, f"{name[:100]!r} is given twice", "duplicate")
        names[name] = None
    return list(names)


def _refuse(
    steps: Sequence[Step[Any]],
    originals: Sequence[Step[Any]],
    refusals: Mapping[Step[Any], TocsinError],
) -> None:
    """Record the refusals in this draft's steps, and in the originals for the next draft."""
    for step, original in zip(steps, originals, strict=True):
        if step in refusals:
            step.error = original.error = refusals[step]


async def _draft_deletions(steps: Sequence[Step[Any]], drafted: Handlers) -> None:
    """Make the deletions in the draft, and mark every step with an error as refused."""
    users = find_removed_users(steps)
    removals = (s for s in steps if s.is_removal and not (s.error or s.pauses_or_resumes))
    for part in divide_removals(removals):
        await remove_steps(drafted[part[0].kind], part, users)
    for step in (step for step in steps if step.error):
        step.action, step.differences, step.warning = StepAction.REFUSE, (), None


def _find_blocked_deletions(steps: Sequence[Step[Any]]) -> Mapping[Step[Any], TocsinError]:
    """Return an error for every deletion, if a step is refused. Updates may have relied on them."""
    if not any(step.error for step in steps):
        return {}
    return {
        step: step.error or _prune_error(step)
        for step in steps
        if step.definition is None and step.action is not StepAction.KEEP
    }


def _needs_new_draft(refused: Iterable[Step[Any]]) -> bool:
    return any(step.definition and step.is_change for step in refused)


def _unquote_numbers(steps: Sequence[Step[Any]]) -> bool:
    """Convert the numbers in quotes for which steps were refused; return whether there were any."""
    changed = [
        unquote_numbers(step.definition, step.error.problems)
        for step in steps
        if step.definition and isinstance(step.error, InvalidInput)
    ]
    return any(changed)


def _prune_error(step: Step[Any]) -> InvalidInput:
    is_running = step.kind == JOB and step.before and step.before.stored.status is JobStatus.ACTIVE
    result = ", so the job still runs" if is_running else ""
    return InvalidInput.of("prune", f"nothing is deleted while a step is refused{result}")


def _ping_id_error() -> InvalidInput:
    message = "belongs to another monitor, which keeps it while a step is refused"
    return InvalidInput.of("ping_id", message, "name_taken")
