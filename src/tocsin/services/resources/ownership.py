"""Which owner, that is, which named set of files, defines each resource."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Self, TypeAlias, cast

from tocsin.domain.errors import Conflict
from tocsin.domain.resources.kinds import plural
from tocsin.services.common.scope import CallerScope
from tocsin.services.resource_services import ResourceServices
from tocsin.services.resources.handlers import Handlers
from tocsin.services.resources.steps import Difference, Resource, Step, StepAction

ResourceKey: TypeAlias = tuple[str, str, str]
"""The section, name and id of a resource."""

Record: TypeAlias = Mapping[str, Mapping[str, str]]
"""The ids of an owner's resources, by section and name. As keys, they take far more memory."""


class Ownership:
    """The records of all owners, seen by the one whose files are applied, if they have one.

    Version 0.1 let two owners record the same resource. Neither may then change or prune it until
    one of them drops it or takes it over.
    """

    def __init__(self, records: Mapping[str, Record], owner: str | None) -> None:
        self._records = {other: record for other, record in records.items() if other != owner}
        self._owner = owner
        self._own = set(_list_keys(records.get(owner or "", {})))
        self._stored = self._own
        self._listed_by: dict[str, dict[str, tuple[str, ...]]] = defaultdict(dict)
        """The other owners that list a name, by section."""
        for other, record in self._records.items():
            alone = (other,)
            for section, ids in record.items():
                listed = self._listed_by[section]
                for name in ids:
                    listed[name] = listed[name] + alone if name in listed else alone

    @classmethod
    async def load(cls, services: ResourceServices, scope: CallerScope, owner: str | None) -> Self:
        """Read the records. A key that is limited to tags sees none."""
        stored = await services.owners.with_scope(scope).list() if scope.sees_all_jobs else ()
        return cls({owner.name: cast("Record", owner.data["owns"]) for owner in stored}, owner)

    def other_owners(self, kind: str, name: str, resource: Resource[Any] | None) -> Sequence[str]:
        """Return a resource's owners, except the one whose files are applied."""
        return self._others_of((plural(kind), name, resource.id)) if resource else ()

    def _others_of(self, key: ResourceKey) -> list[str]:
        section, name, id_ = key
        listing = self._listed_by[section].get(name, ())
        return [other for other in listing if self._records[other][section][name] == id_]

    async def find_obsolete(
        self, handlers: Handlers, steps: Sequence[Step[Any]]
    ) -> list[Step[Any]]:
        """Return steps that delete what has left the owner's files, referrers first.

        A resource that was recreated by hand, or has another owner too, is not among them.
        """
        defined = {
            (plural(step.kind), name) for step in steps for name in (step.name, step.stored_name)
        }
        removed = sorted(k for k in self._own if k[:2] not in defined and not self._others_of(k))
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
                Step(kind=kind, name=resource.name, definition=None, before=resource)
                for resource in handler.deletion_order(pruned)
            ]
        return obsolete

    async def refuse_renamed(self, handlers: Handlers, steps: Sequence[Step[Any]]) -> None:
        """Refuse each step that would duplicate a resource because somebody has renamed it."""
        defined = {step.before.id for step in steps if step.before}
        absent = {id_ for _, _, id_ in self._own} - defined
        for record in self._records.values():
            absent.difference_update(*(ids.values() for ids in record.values()))
        for kind, handler in handlers.items():
            section = plural(kind)
            new = {step.name: step for step in steps if step.kind == kind and not step.before}
            missing = {
                id_: new[name]
                for of, name, id_ in self._own
                if of == section and name in new and id_ in absent
            }
            for id_, name in (await handler.find_renamed(missing)).items():
                missing[id_].error = Conflict(
                    f"was renamed to {name} on the server, and would exist twice; "
                    "use that name in the file, or rename it back",
                    code="renamed",
                )

    def check(self, step: Step[Any], *, take_over: bool) -> Conflict | None:
        """Return the error for a step on another owner's resource, or note what it means."""
        others = " and ".join(self.other_owners(step.kind, step.stored_name, step.before))
        if not others or step.error or step.before is None:
            return None
        if self._owner is None:  # Files without an owner claim nothing: this is a manual edit.
            if step.is_change:
                undone = f"belongs to the file set {others}, whose next apply undoes this change"
                step.warning = "; ".join(filter(None, (step.warning, undone)))
        elif take_over:
            change = Difference(field="(owner)", before=others, after=self._owner)
            step.action, step.differences = StepAction.UPDATE, (change, *step.differences)
        elif not step.is_change and _key(step, step.before) in self._own:
            step.warning = f"also belongs to the file set {others}; see --take-over"
        else:
            message = f"belongs to the file set {others}; rename yours, or use --take-over"
            return Conflict(message, code="other_owner")
        return None

    def claim(self, steps: Sequence[Step[Any]]) -> dict[str, object]:
        """Like ``find_changes``, but only add what planned steps will define to the owner's record.

        Stored before them, it leaves no resource without its owner if the apply is interrupted.
        """
        planned = {_key(step, step.after) for step in steps if step.after and not step.error}
        if self._owner is None or planned <= self._own:
            return {}
        names = {key[:2] for key in planned}
        self._stored = planned | {key for key in self._own if key[:2] not in names}
        return {self._owner: {"owns": _by_section(self._stored)}}

    def find_changes(self, steps: Sequence[Step[Any]]) -> dict[str, object]:
        """Return the records that the outcome of the steps changes, by owner."""
        if self._owner is None:
            return {}
        listed = {_key(step, step.before) for step in steps if step.before}
        ids = {key[:2]: key[2] for key in self._own if key in listed or not self._others_of(key)}
        taken: set[ResourceKey] = set()
        for step in steps:
            if step.error:
                continue
            if step.after is None:
                del ids[plural(step.kind), step.name]
                continue
            ids.pop((plural(step.kind), step.stored_name), None)
            ids[plural(step.kind), step.name] = step.after.id
            if step.is_change:
                taken.add((plural(step.kind), step.stored_name, step.after.id))
        own = {(*key, id_) for key, id_ in ids.items()}
        records = {self._owner: _by_section(own)} if own != self._stored else {}
        for other in sorted({other for key in taken for other in self._others_of(key)}):
            kept = (key for key in _list_keys(self._records[other]) if key not in taken)
            records[other] = _by_section(kept)
        return {name: {"owns": owns} for name, owns in records.items()}


def _list_keys(record: Record) -> Iterator[ResourceKey]:
    return ((section, *pair) for section, ids in record.items() for pair in ids.items())


def _key(step: Step[Any], resource: Resource[Any]) -> ResourceKey:
    return plural(step.kind), step.name, resource.id


def _by_section(keys: Iterable[ResourceKey]) -> dict[str, dict[str, str]]:
    owns: dict[str, dict[str, str]] = {}
    for section, name, id_ in sorted(keys):
        owns.setdefault(section, {})[name] = id_
    return owns
