"""Removes the names of parents that a key with tags cannot see from what it reads.

Fields get the parent's id instead, which a definition may send back to keep that parent.
"""

import re
from collections.abc import Callable, Collection, Mapping
from typing import Any, Protocol, TypeAlias, TypeVar, cast

from tocsin.domain.jobs.codec import INHERITED_SCHEDULE
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.resources.kinds import JOB, MONITOR
from tocsin.services.common.scope import ScopedService
from tocsin.store.port import JobStore, MonitorDefinitionStore

T = TypeVar("T")

HIDDEN = "a hidden parent"

_FindId: TypeAlias = Callable[[str, str], str | None]
"""Takes a parent's kind and its name or id, and returns its id if it is hidden."""

_USER_DATA = frozenset({"metadata", "params", "target", "attempts"})
_TEXTS = frozenset({"advice", "cause", "error"})

# The sentences that use ``name_parents``. Alerts and backfills store them as text.
_PARENT = r"(the monitor )?([a-z0-9][a-z0-9._-]{0,100})"
_NAMED_PARENT = re.compile(rf"(?<!\S){_PARENT}")
_PARENT_LIST = re.compile(
    rf"(?:(?<=waiting for )|(?<=waits for )|(?<=[Ii]t needs )){_PARENT}(?:(?:, | and ){_PARENT})*"
)
_FIRST_PARENT = re.compile(r"\A(After|Standby for) [^:]+")


class _Store(JobStore, MonitorDefinitionStore, Protocol): ...


class HiddenParents(ScopedService):
    """Conceals parents in rendered jobs, executions, periods, backfills and incidents."""

    def __init__(self, store: _Store) -> None:
        self._store = store

    async def conceal(self, document: T) -> T:
        """Return JSON data without the names of hidden parents; ``document`` is not changed."""
        if self._scope.sees_all_jobs:
            return document
        named: dict[str, set[str]] = {JOB: set(), MONITOR: set()}
        _conceal(document, lambda kind, ref: named[kind].add(ref))
        hidden = {
            (kind, ref): parent.id
            for kind, refs in named.items()
            for ref, parent in (await self._find(kind, refs)).items()
            if not self._scope.grant.allows_tags(parent.spec.tags)
        }
        if not hidden:
            return document
        return cast("T", _conceal(document, lambda kind, ref: hidden.get((kind, ref))))

    async def _find(self, kind: str, refs: Collection[str]) -> Mapping[str, Job | Monitor]:
        namespace = self._scope.namespace
        if kind == MONITOR:
            found = {ref: await self._store.find_monitor(namespace, ref) for ref in refs}
            return {ref: current.monitor for ref, current in found.items() if current}
        return await self._store.find_outlines(namespace, sorted(refs)) if refs else {}


def _conceal(value: Any, find_id: _FindId) -> Any:
    if isinstance(value, list | tuple):
        return [_conceal(item, find_id) for item in value]
    if not isinstance(value, dict):
        return value
    record = {name: _conceal_field(name, field, find_id) for name, field in value.items()}
    if "nominal_time" in record:  # A period. Other descriptions are the user's own.
        record["description"] = _conceal_text(record["description"], find_id)
    elif INHERITED_SCHEDULE in record and record["after"][0] != value["after"][0]:
        schedule = record["schedule"]
        if "description" in schedule:
            schedule["description"] = _FIRST_PARENT.sub(rf"\1 {HIDDEN}", schedule["description"])
    return record


def _conceal_field(name: str, value: Any, find_id: _FindId) -> Any:
    if name in _USER_DATA:
        return value
    if name in _TEXTS and isinstance(value, str):
        return _conceal_text(value, find_id)
    if name in {"after", "parents"} and isinstance(value, list | tuple):
        return [_conceal_parent(parent, find_id) for parent in value]
    return _conceal(value, find_id)


def _conceal_parent(parent: str | Mapping[str, Any], find_id: _FindId) -> object:
    if isinstance(parent, str):
        return find_id(JOB, parent) or parent
    if MONITOR in parent:
        return {**parent, MONITOR: find_id(MONITOR, parent[MONITOR]) or parent[MONITOR]}
    ref = parent["id"] or parent["name"]  # An execution keeps the name that its parent had.
    return {**parent, "name": find_id(parent["kind"], ref) or parent["name"]}


def _conceal_text(text: str, find_id: _FindId) -> str:
    def conceal(match: re.Match[str]) -> str:
        kind, name = MONITOR if match[1] else JOB, match[2]
        if find_id(kind, name):
            return HIDDEN
        ends_sentence = name.endswith(".") and find_id(kind, name[:-1])
        return f"{HIDDEN}." if ends_sentence else match[0]

    return _PARENT_LIST.sub(lambda names: _NAMED_PARENT.sub(conceal, names[0]), text)
