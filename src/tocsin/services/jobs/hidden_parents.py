"""Removes the names of parents and failure handlers that a key with tags cannot see.

Fields get the parent's id instead, which a definition may send back to keep that parent. A record
whose texts name parents lists those in ``awaited``.
"""

import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any, Protocol, cast

from tocsin.domain.alerts.incident import Awaited
from tocsin.domain.jobs.codec import INHERITED_SCHEDULE
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.resources.kinds import JOB, MONITOR
from tocsin.domain.stored_sentences import read_parents, replace_in_lists
from tocsin.services.common.scope import ScopedService
from tocsin.store.port import JobStore, MonitorDefinitionStore

HIDDEN = "a hidden parent"

FORMER = "a parent"
"""Replaces a stored name that nothing has now. It may have been that of a hidden parent."""

_USER_DATA = frozenset({"metadata", "params", "target", "attempts"})
_TEXTS = ("advice", "cause", "error")
_WORD = re.compile(r"(the monitor )?([a-z0-9][a-z0-9._-]*)(…?\Z)?", re.IGNORECASE)
_LONG = 100
"""A text of this length may have been cut, even in the middle of a name."""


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
        """Return what stands for a parent. A child keeps a former name until it follows an edit."""
        if hidden_id := self.find_hidden_id(kind, name):
            return hidden_id
        return name if self._is_planned or self.is_visible(kind, name) else FORMER

    def find_stand_ins(self, awaited: Iterable[Awaited]) -> dict[str, str]:
        """Keep only the names that the caller can see today, so that no former one gets through."""
        stand_ins = {}
        for kind, parent_id, name in awaited:
            if not all([self.is_visible(kind, name), self.is_visible(kind, parent_id or name)]):
                stand_ins[name] = HIDDEN if self.find_hidden_id(kind, name) else FORMER
        return stand_ins

    def is_visible(self, kind: str, ref: str) -> bool:
        self.asked[kind].add(ref)
        return (kind, ref) in self.visible


class HiddenParents(ScopedService):
    """Conceals parents in rendered jobs, monitors, executions, periods, backfills and incidents."""

    def __init__(self, store: _Store) -> None:
        self._store = store

    async def conceal[T](self, document: T, *, is_planned: bool = False) -> T:
        """Return JSON data without the names of hidden parents; ``document`` is not changed.

        If it ``is_planned``, it may name parents that do not exist yet.
        """
        return await self._apply(_conceal, document, is_planned=is_planned)

    async def conceal_monitors(
        self, monitors: Sequence[dict[str, Any]], *, is_planned: bool = False
    ) -> Sequence[dict[str, Any]]:
        """Like ``conceal``, for monitors. Their texts are a program's own, and name no parent."""
        return await self._apply(_conceal_monitors, monitors, is_planned=is_planned)

    async def _apply[T](
        self, conceal: Callable[[Any, _Parents], Any], document: T, *, is_planned: bool
    ) -> T:
        if self._scope.sees_all_jobs:
            return document
        parents = _Parents(is_planned=is_planned)
        conceal(document, parents)  # This collects the names.
        for kind, refs in parents.asked.items():
            for ref, parent in (await self._find(kind, refs)).items():
                if self._scope.grant.allows_tags(parent.spec.tags):
                    parents.visible.add((kind, ref))
                else:
                    parents.hidden_ids[kind, ref] = parent.id
        if sum(map(len, parents.asked.values())) == len(parents.visible):
            return document
        return cast("T", conceal(document, parents))

    async def _find(self, kind: str, refs: Collection[str]) -> Mapping[str, Job | Monitor]:
        namespace = self._scope.namespace
        if kind == MONITOR:
            found = {ref: await self._store.find_monitor(namespace, ref) for ref in refs}
            return {ref: current.monitor for ref, current in found.items() if current}
        return await self._store.resolve_jobs(namespace, sorted(refs)) if refs else {}


def _conceal_monitors(monitors: Sequence[dict[str, Any]], parents: _Parents) -> object:
    return [
        monitor | {"parent": parents.conceal_name(MONITOR, monitor["parent"])}
        if monitor.get("parent")
        else monitor
        for monitor in monitors
    ]


def _conceal(value: Any, parents: _Parents) -> Any:
    if isinstance(value, list | tuple):
        return [_conceal(item, parents) for item in value]
    if not isinstance(value, dict):
        return value
    record = {name: _conceal_field(name, field, parents) for name, field in value.items()}
    is_period = "nominal_time" in record  # Other descriptions are the user's own.
    is_blocked = record.get("waits_for_parent") or (
        record.get("caused_by") and record["kind"] == JOB
    )
    texts = list(_TEXTS)
    if is_period:
        texts.append("description")
    if is_blocked:
        texts += ["label", "summary"]
    for name in texts:
        if isinstance(text := record.get(name), str):
            awaited = [Awaited(**parent) for parent in value.get("awaited", ())]
            awaited = awaited or read_parents(text, is_wait=bool(is_period or is_blocked))
            record[name] = _replace_names(text, parents.find_stand_ins(awaited))
    if INHERITED_SCHEDULE in record and record["after"][0] != (first := value["after"][0]):
        schedule, name = record["schedule"], first if isinstance(first, str) else first[MONITOR]
        if "description" in schedule:
            schedule["description"] = _replace_names(schedule["description"], {name: HIDDEN})
    return record


def _conceal_field(name: str, value: Any, parents: _Parents) -> Any:
    if name in _USER_DATA:
        return value
    if name == "awaited":
        return [parent for parent in value if not parents.find_stand_ins([Awaited(**parent)])]
    if name == "on_failure" and isinstance(value, str):
        return parents.conceal_name(JOB, value)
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


def _replace_names(text: str, stand_ins: Mapping[str, str]) -> str:
    """Replace names in a text's lists of parents. One that no list has is replaced everywhere.

    So a change of wording can spoil a sentence, but cannot show a name.
    """
    listed = {parent.name for parent in read_parents(text, is_wait=True)}
    others = {name: word for name, word in stand_ins.items() if name.rstrip(".") not in listed}
    text = _replace_words(text, others)
    return replace_in_lists(text, lambda names: _replace_words(names, stand_ins))


def _replace_words(text: str, stand_ins: Mapping[str, str]) -> str:
    def replace(word: re.Match[str]) -> str:
        name = word[2].rstrip(".")  # It may end the sentence.
        is_cut = word[3] is not None and len(text) >= _LONG
        for hidden, stand_in in stand_ins.items():
            if hidden.rstrip(".") == name or (is_cut and hidden.startswith(name)):
                return stand_in + word[2][len(name) :] + (word[3] or "")
        return word[0]

    return _WORD.sub(replace, text) if stand_ins else text
