"""Which monitor a definition may name as its ``parent``.

The rules, for every way of saving a monitor:

- A parent is stored as a name, and may be given as an id.
- A key that sees all monitors may name one that does not exist yet, and gets a warning.
- A key with tags may name only a monitor that it can see. It gets the same error for a hidden one
  as for an unknown one.
- A monitor keeps the parent that it has, if a key sends back what ``HiddenParents`` has shown it,
  or leaves out a parent that it cannot see. Only ``null`` removes such a parent.
"""

from collections.abc import Collection

from tocsin.domain.errors import InvalidInput
from tocsin.domain.monitors.model import Monitor
from tocsin.services.common.ids import parse_id_or_name
from tocsin.services.common.scope import CallerScope
from tocsin.services.jobs.hidden_parents import FORMER
from tocsin.store.port import MonitorDefinitionStore


class MonitorParents:
    """Resolves the parents of monitors for one caller."""

    def __init__(self, store: MonitorDefinitionStore, scope: CallerScope) -> None:
        self._store = store
        self._scope = scope

    async def complete(self, data: object, before: Monitor | None) -> object:
        """Return an unvalidated definition or patch with the parent that is to be stored.

        ``before`` is the monitor that it edits. Raises ``InvalidInput`` like ``resolve``.
        """
        if not isinstance(data, dict):
            return data
        if isinstance(sent := data.get("parent"), str) and sent:
            own_name = str(data.get("name"))
            return data | {"parent": await self.resolve(sent, before, planned=[own_name])}
        stored = None if before is None else before.spec.parent
        if stored and "parent" not in data and not await self._can_see(stored):
            return data | {"parent": stored}
        return data

    async def resolve(self, ref: str, before: Monitor | None, *, planned: Collection[str]) -> str:
        """Return the name to store, or raise ``InvalidInput`` if the caller may not use it.

        ``planned`` are the names of the monitors that the same request saves.
        """
        stored = None if before is None else before.spec.parent
        if stored and ref in {stored, FORMER}:
            return stored
        parent = await self._find(ref)
        if parent is None:
            if self._scope.sees_all_jobs or ref in planned:
                return ref
        elif parent.name == stored or self._scope.grant.allows_tags(parent.spec.tags):
            return parent.name
        message = f"there is no monitor {ref[:100]!r}; create it first"
        raise InvalidInput.of("parent", message, "not_found")

    async def find_warning(self, monitor: Monitor) -> str | None:
        """Say that a saved monitor's parent does not exist, in text that is safe in a header."""
        name = monitor.spec.parent
        if not name or not self._scope.sees_all_jobs or await self._find(name):
            return None
        return f"there is no monitor {name!a} yet, so this parent groups no alerts"

    async def _can_see(self, name: str) -> bool:
        if self._scope.sees_all_jobs:
            return True
        parent = await self._find(name)
        return parent is not None and self._scope.grant.allows_tags(parent.spec.tags)

    async def _find(self, ref: str) -> Monitor | None:
        normalized = parse_id_or_name(ref)
        found = normalized and await self._store.find_monitor(self._scope.namespace, normalized)
        return found.monitor if found else None
