"""Which owner, that is, which named set of files, defines each resource."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Self, TypeAlias, cast

from tocsin.domain.errors import Conflict
from tocsin.domain.resources.kinds import plural
from tocsin.services.common.scope import CallerScope
from tocsin.services.resource_services import ResourceServices
from tocsin.services.resources.handlers import Handlers
from tocsin.services.resources.steps import Difference, Resource, Step, StepAction

ResourceKey: TypeAlias = tuple[str, str, str]
"""The section, name and id of a resource."""


class Ownership:
    """The records of all owners, seen by the one whose files are applied, if they have one.

    Version 0.1 let two owners record the same resource. Neither may then change or prune it until
    one of them drops it or takes it over.
    """

    def __init__(self, records: Mapping[str, set[ResourceKey]], owner: str | None) -> None:
        self._records = records
        self._owner = owner
        self._own = records.get(owner or "", set())
        self._others: dict[ResourceKey, list[str]] = defaultdict(list)
        for name, keys in records.items():
            for key in keys if name != owner else ():
                self._others[key].append(name)

    @classmethod
    async def load(cls, services: ResourceServices, scope: CallerScope, owner: str | None) -> Self:
        """Read the records. A key that is limited to tags sees none."""
        records: dict[str, set[ResourceKey]] = {}
        for one in await services.owners.with_scope(scope).list() if scope.sees_all_jobs else ():
            owns = cast("dict[str, dict[str, str]]", one.data["owns"])
            records[one.name] = {(of, *pair) for of, ids in owns.items() for pair in ids.items()}
        return cls(records, owner)

    def other_owners(self, kind: str, name: str, resource: Resource[Any] | None) -> Sequence[str]:
        """Return a resource's owners, except the one whose files are applied."""
        return self._others.get((plural(kind), name, resource.id), ()) if resource else ()

    async def find_obsolete(
        self, handlers: Handlers, steps: Sequence[Step[Any]]
    ) -> list[Step[Any]]:
        """Return steps that delete what has left the owner's files, referrers first.

        A resource that was recreated by hand, or has another owner too, is not among them.
        """
        defined = {(plural(step.kind), step.name) for step in steps}
        removed = sorted(k for k in self._own if k[:2] not in defined and k not in self._others)
        obsolete: list[Step[Any]] = []
        for kind, handler in reversed(list(handlers.items())):
            ids = {name: id_ for of, name, id_ in removed if of == plural(kind)}
            found = await handler.find(ids)
            pruned = [
                found[name]
                for name, id_ in ids.items()
                if name in found and found[name].id == id_ and handler.can_prune(found[name].stored)
            ]
            obsolete += [
                Step(kind=kind, name=one.name, definition=None, before=one)
                for one in handler.deletion_order(pruned)
            ]
        return obsolete

    async def refuse_renamed(self, handlers: Handlers, steps: Sequence[Step[Any]]) -> None:
        """Refuse each step that would duplicate a resource because somebody has renamed it."""
        defined = {step.before.id for step in steps if step.before}
        defined |= {id_ for _, _, id_ in self._others}
        for kind, handler in handlers.items():
            section = plural(kind)
            new = {step.name: step for step in steps if step.kind == kind and not step.before}
            missing = {
                id_: new[name]
                for of, name, id_ in self._own
                if of == section and name in new and id_ not in defined
            }
            for id_, name in (await handler.find_renamed(missing)).items():
                missing[id_].error = Conflict(
                    f"was renamed to {name} on the server, and would exist twice; "
                    "use that name in the file, or rename it back",
                    code="renamed",
                )

    def check(self, step: Step[Any], *, take_over: bool) -> Conflict | None:
        """Return the error for a step on another owner's resource, or note what it means."""
        others = " and ".join(self.other_owners(step.kind, step.name, step.before))
        if not others or step.error or step.before is None:
            return None
        if self._owner is None:  # Files without an owner claim nothing: this is a manual edit.
            if step.is_change:
                step.warning = (
                    f"belongs to the file set {others}, whose next apply undoes this change"
                )
        elif take_over:
            change = Difference(field="(owner)", before=others, after=self._owner)
            step.action, step.differences = StepAction.UPDATE, (change, *step.differences)
        elif not step.is_change and _key(step, step.before) in self._own:
            step.warning = f"also belongs to the file set {others}; see --take-over"
        else:
            message = f"belongs to the file set {others}; rename yours, or use --take-over"
            return Conflict(message, code="other_owner")
        return None

    def find_changes(self, steps: Sequence[Step[Any]]) -> dict[str, object]:
        """Return the records that the outcome of the steps changes, by owner."""
        if self._owner is None:
            return {}
        listed = {_key(step, step.before) for step in steps if step.before}
        ids = {key[:2]: key[2] for key in self._own if key in listed or key not in self._others}
        taken: set[ResourceKey] = set()
        for step in steps:
            if step.error:
                continue
            if step.after is None:
                del ids[plural(step.kind), step.name]
                continue
            ids[plural(step.kind), step.name] = step.after.id
            if step.is_change:
                taken.add(_key(step, step.after))
        records = {self._owner: {(*key, id_) for key, id_ in ids.items()}}
        records |= {
            name: keys - taken for name, keys in self._records.items() if name != self._owner
        }
        return {
            name: {"owns": _by_section(keys)}
            for name, keys in records.items()
            if keys != self._records.get(name, set())
        }


def _key(step: Step[Any], resource: Resource[Any]) -> ResourceKey:
    return plural(step.kind), step.name, resource.id


def _by_section(keys: Iterable[ResourceKey]) -> dict[str, dict[str, str]]:
    owns: dict[str, dict[str, str]] = {}
    for section, name, id_ in sorted(keys):
        owns.setdefault(section, {})[name] = id_
    return owns
