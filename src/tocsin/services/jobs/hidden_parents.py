"""Removes the names of parents that a key with tags cannot see from what it reads.

Fields get the parent's id instead, which a definition may send back to keep that parent.
"""

import re
from collections.abc import Collection, Mapping
from typing import Any, Protocol, TypeVar, cast

from tocsin.domain.jobs.codec import INHERITED_SCHEDULE
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.resources.kinds import JOB, MONITOR
from tocsin.services.common.scope import ScopedService
from tocsin.store.port import JobStore, MonitorDefinitionStore

T = TypeVar("T")

HIDDEN = "a hidden parent"

FORMER = "a parent"
"""Replaces a stored name that nothing has now. It may have been that of a hidden parent."""

_USER_DATA = frozenset({"metadata", "params", "target", "attempts"})
_TEXTS = frozenset({"advice", "cause", "error"})

# The sentences that use ``name_parents``. Alerts, backfills and waiting runs store former names.
_PARENT = r"(the monitor )?([a-z0-9][a-z0-9._-]{0,100})"
_PARENTS = rf"(?!its (?:parents|turn)\b){_PARENT}(?:(?:, | and ){_PARENT})*"
_NAMED_PARENT = re.compile(rf"(?:^|(?<=, )|(?<= and )){_PARENT}")
_NEEDED = re.compile(rf"(?<=[Ii]t needs ){_PARENTS}(?= first\.| to do that period first|$)")
_AWAITED = re.compile(rf"(?:(?<=[Ww]aiting for )|(?<=waits for )){_PARENTS}")
"""Only in texts about a wait for parents: other errors wait for a pool, a worker or a reply."""
_FIRST_PARENT = re.compile(r"\A(After|Standby for) [^:]+")


class _Store(JobStore, MonitorDefinitionStore, Protocol): ...


class _Parents:
    """What a caller may know of the parents that a document names, by kind and name or id."""

    def __init__(self, *, is_planned: bool) -> None:
        self._is_planned = is_planned
        self.asked: dict[str, set[str]] = {JOB: set(), MONITOR: set()}
        self.visible: set[tuple[str, str]] = set()
        self.hidden_ids: dict[tuple[str, str], str] = {}

    def find_hidden_id(self, kind: str, ref: str) -> str | None:
        self.asked[kind].add(ref)
        return self.hidden_ids.get((kind, ref))

    def conceal_name(self, kind: str, name: str) -> str:
        """Return an entry of ``after``. A child keeps a former name until it follows the edit."""
        if hidden_id := self.find_hidden_id(kind, name):
            return hidden_id
        return name if self._is_planned or self.is_visible(kind, name) else FORMER

    def is_visible(self, kind: str, ref: str) -> bool:
        self.asked[kind].add(ref)
        return (kind, ref) in self.visible


class HiddenParents(ScopedService):
    """Conceals parents in rendered jobs, executions, periods, backfills and incidents."""

    def __init__(self, store: _Store) -> None:
        self._store = store

    async def conceal(self, document: T, *, is_planned: bool = False) -> T:
        """Return JSON data without the names of hidden parents; ``document`` is not changed.

        If it ``is_planned``, it may name parents that do not exist yet.
        """
        if self._scope.sees_all_jobs:
            return document
        parents = _Parents(is_planned=is_planned)
        _conceal(document, parents)  # This collects the names.
        for kind, refs in parents.asked.items():
            for ref, parent in (await self._find(kind, refs)).items():
                if self._scope.grant.allows_tags(parent.spec.tags):
                    parents.visible.add((kind, ref))
                else:
                    parents.hidden_ids[kind, ref] = parent.id
        if sum(map(len, parents.asked.values())) == len(parents.visible):
            return document
        return cast("T", _conceal(document, parents))

    async def _find(self, kind: str, refs: Collection[str]) -> Mapping[str, Job | Monitor]:
        namespace = self._scope.namespace
        if kind == MONITOR:
            found = {ref: await self._store.find_monitor(namespace, ref) for ref in refs}
            return {ref: current.monitor for ref, current in found.items() if current}
        return await self._store.resolve_jobs(namespace, sorted(refs)) if refs else {}


def _conceal(value: Any, parents: _Parents) -> Any:
    if isinstance(value, list | tuple):
        return [_conceal(item, parents) for item in value]
    if not isinstance(value, dict):
        return value
    record = {name: _conceal_field(name, field, parents) for name, field in value.items()}
    if "nominal_time" in record:  # A period. Other descriptions are the user's own.
        text = _conceal_text(value["description"], _NEEDED, parents)
        record["description"] = _conceal_text(text, _AWAITED, parents)
    elif record.get("caused_by") and record["kind"] == JOB and record["error"]:  # In an incident.
        record["error"] = _conceal_text(value["error"], _AWAITED, parents)
    elif record.get("waits_for_parent") and record["error"]:  # In an item, or a job's health.
        for name in filter(record.get, ("error", "label", "summary")):
            record[name] = _conceal_text(record[name], _AWAITED, parents)
    elif INHERITED_SCHEDULE in record and record["after"][0] != value["after"][0]:
        schedule = record["schedule"]
        if "description" in schedule:
            schedule["description"] = _FIRST_PARENT.sub(rf"\1 {HIDDEN}", schedule["description"])
    return record


def _conceal_field(name: str, value: Any, parents: _Parents) -> Any:
    if name in _USER_DATA:
        return value
    if name in _TEXTS and isinstance(value, str):
        return _conceal_text(value, _NEEDED, parents)
    if name in {"after", "parents"} and isinstance(value, list | tuple):
        return [_conceal_parent(parent, parents) for parent in value]
    return _conceal(value, parents)


def _conceal_parent(parent: str | Mapping[str, Any], parents: _Parents) -> object:
    if isinstance(parent, str):
        return parents.conceal_name(JOB, parent)
    if MONITOR in parent:
        return {
            **parent,
            MONITOR: parents.conceal_name(MONITOR, parent[MONITOR]),
        }
    kind, parent_id, name = parent["kind"], parent["id"], parent["name"]
    if parents.is_visible(kind, parent_id or name):  # An execution keeps the name that it had.
        return parent
    return {**parent, "name": parent_id or parents.find_hidden_id(kind, name) or FORMER}


def _conceal_text(text: str, sentence: re.Pattern[str], parents: _Parents) -> str:
    """Keep only the names that the caller can see today, so that no former name gets through."""

    def conceal(match: re.Match[str]) -> str:
        kind, name = MONITOR if match[1] else JOB, match[2]
        names = name, name.removesuffix(".")  # It may end the sentence.
        if any(parents.is_visible(kind, ref) for ref in names):
            return match[0]
        is_hidden = any(parents.find_hidden_id(kind, ref) for ref in names)
        return (HIDDEN if is_hidden else FORMER) + "." * name.endswith(".")

    return sentence.sub(lambda names: _NAMED_PARENT.sub(conceal, names[0]), text)
