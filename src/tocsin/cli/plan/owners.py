"""Tracking of which owner (a named set of files for ``tocsin apply``) manages each resource."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace

from tocsin.cli.apply.results import ApplyOutcome, ApplyResult
from tocsin.cli.common.failure import ExitCode
from tocsin.cli.plan.current import CurrentState
from tocsin.cli.plan.desired import KINDS, DesiredState
from tocsin.cli.plan.steps import Difference, PlanAction, PlanStep
from tocsin.cli.remote.api import resource_path

ResourceKey = tuple[str, str, str | None]
"""The kind, name and id of a resource."""


class Ownership:
    """The records of which owner (named set of applied files) manages each resource.

    Earlier versions let two owners record the same resource. Neither may then change or prune it
    until one owner drops the resource or uses ``--take-over``.
    """

    def __init__(self, current: CurrentState, owner: str | None) -> None:
        self._current = current
        self._owner = owner
        self._own: set[ResourceKey] = set()
        self._others: dict[ResourceKey, list[str]] = defaultdict(list)
        if owner is None and not current.can_list("owners"):
            return
        for name, record in current.resources("owners").items():
            for key in _iter_owned_keys(record["owns"]):
                if name == owner:
                    self._own.add(key)
                else:
                    self._others[key].append(name)

    def other_owners(self, key: ResourceKey) -> Sequence[str]:
        """Return a resource's owners, excluding the owner whose files are being applied."""
        return self._others.get(key, ())

    def plan_deletions(self, desired: DesiredState) -> list[PlanStep]:
        """Return steps that delete the resources which are no longer in the owner's files.

        A resource is deleted before those it refers to. Resources that were recreated manually or
        have another owner are not deleted.
        """
        steps: list[PlanStep] = []
        exclusive = sorted(self._own - self._others.keys())
        for kind in reversed(KINDS):
            names = desired.names(kind)
            ids = {name: id_ for of, name, id_ in exclusive if of == kind and name not in names}
            if not ids:
                continue  # An older server may not have this kind.
            steps += [
                PlanStep(kind=kind, name=name, action=PlanAction.DELETE, id=id_)
                for name, id_ in self._current.ids_by_name(kind, ids).items()
                if ids[name] == id_
            ]
        return steps

    def check_step(self, step: PlanStep, *, take_over: bool) -> PlanStep:
        """Reject a step that changes another owner's resource, unless ``--take-over`` is given."""
        others = " and ".join(self.other_owners(_resource_key(step)))
        if not others or step.action is PlanAction.REFUSE:
            return step
        if self._owner is None:
            # Files without an owner claim nothing: this is a manual edit.
            warning = f"belongs to the owner {others}, whose next apply undoes this change"
            return step if step.action is PlanAction.KEEP else replace(step, warning=warning)
        if take_over:
            change = Difference(field="(owner)", before=others, after=self._owner)
            return replace(step, action=PlanAction.UPDATE, differences=(change, *step.differences))
        if step.action is PlanAction.KEEP and _resource_key(step) in self._own:
            return replace(step, warning=f"also belongs to the owner {others}; see --take-over")
        return step.rejected(
            f"belongs to the owner {others}; rename yours, or use --take-over", ExitCode.CONFLICT
        )

    def check_renames(self, kind: str, steps: Sequence[PlanStep]) -> list[PlanStep]:
        """Reject steps that would duplicate a job or monitor because someone has renamed it."""
        created = {step.name for step in steps if step.action is PlanAction.CREATE}
        defined = {step.id for step in steps} | {id_ for _, _, id_ in self._others}
        old_names = {
            id_: name
            for of, name, id_ in self._own
            if of == kind and name in created and id_ and id_ not in defined
        }
        renamed = {
            old_names[id_]: new for id_, new in self._current.names_by_id(kind, old_names).items()
        }
        return [
            step.rejected(
                f"was renamed to {renamed[step.name]} on the server, and would exist twice; "
                "use that name in the file, or rename it back",
                ExitCode.CONFLICT,
            )
            if step.name in renamed
            else step
            for step in steps
        ]

    def save(self, steps: Sequence[PlanStep], results: Sequence[ApplyResult]) -> None:
        """Update the server's ownership records to match the results of the applied plan."""
        if self._owner is None:
            return
        by_name = {(result.kind, result.name): result for result in results}
        released = self._others.keys() - set(map(_resource_key, steps))
        ids = {(kind, name): id_ for kind, name, id_ in self._own - released}
        taken: dict[str, set[ResourceKey]] = defaultdict(set)
        for step in steps:
            result = by_name.get((step.singular_kind, step.name))
            if result is None:
                ids[step.kind, step.name] = step.id
            elif result.outcome is ApplyOutcome.DELETED:
                del ids[step.kind, step.name]
            elif result.outcome is not ApplyOutcome.FAILED:
                ids[step.kind, step.name] = result.id or step.id
                for other in self.other_owners(_resource_key(step)):
                    taken[other].add(_resource_key(step))
        own = {(kind, name, id_) for (kind, name), id_ in ids.items()}
        if own != self._own:
            self._save_owner_record(self._owner, own)
        for other, keys in taken.items():
            record = self._current.client.get(resource_path("owners", other))
            self._save_owner_record(other, set(_iter_owned_keys(record["owns"])) - keys)

    def _save_owner_record(self, owner: str, keys: set[ResourceKey]) -> None:
        owns: dict[str, dict[str, str]] = defaultdict(dict)
        for kind, name, id_ in sorted(keys):
            if id_ is not None:
                owns[kind][name] = id_
        self._current.client.call("PUT", resource_path("owners", owner), body={"owns": owns})


def _resource_key(step: PlanStep) -> ResourceKey:
    return step.kind, step.name, step.id


def _iter_owned_keys(owns: dict[str, dict[str, str]]) -> Iterator[ResourceKey]:
    return ((kind, name, id_) for kind, ids in owns.items() for name, id_ in ids.items())
