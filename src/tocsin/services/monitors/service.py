"""Operations on monitors."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from uuid import uuid4

from tocsin.domain.access.permissions import Action
from tocsin.domain.calendars.binding import bind_calendar
from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.codec import monitor_spec_to_json
from tocsin.domain.monitors.model import Monitor, MonitorOrigin
from tocsin.domain.monitors.pauses_and_edits import apply_edit, initial_state, pause
from tocsin.domain.monitors.state import MonitorUpdate
from tocsin.domain.schedule.open_days import OpenDays
from tocsin.services.access.retired_keys import is_key_retired
from tocsin.services.calendars.lookup import load_calendars, with_calendar
from tocsin.services.common.creation import UNPLANNED, Creation
from tocsin.services.common.if_match import VersionCondition, require_version
from tocsin.services.common.masking import masked_definition, masked_diff
from tocsin.services.common.upgrade_guard import require_format
from tocsin.services.common.validation import require_object
from tocsin.services.jobs.dependencies import ParentFinder
from tocsin.services.jobs.namespace_limits import LimitCache
from tocsin.services.monitors.changes import audit_fields, entry_error
from tocsin.services.monitors.controls import MonitorControls
from tocsin.services.monitors.definitions import MonitorDefinition, apply_patch, read_monitor
from tocsin.services.monitors.parents import MonitorParents
from tocsin.services.monitors.queries import MonitorServiceStore, monitor_not_found
from tocsin.services.monitors.source_fields import add_source_fields, require_source_fields
from tocsin.store.port.monitors import MonitorWithState


@dataclass(frozen=True, kw_only=True, slots=True)
class SavedMonitor:
    """The result of saving a monitor: the monitor, and whether it was newly created."""

    view: MonitorWithState
    created: bool


class MonitorService(MonitorControls):
    """Creates, replaces and deletes monitors, validating their JSON definitions."""

    def __init__(
        self,
        *,
        store: MonitorServiceStore,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        max_monitors: int,
        limits: LimitCache | None = None,
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id, limits=limits)
        self._max_monitors = max_monitors

    async def create(
        self,
        data: object,
        *,
        origin: MonitorOrigin = MonitorOrigin.PERSON,
        scheduler_id: str | None = None,
    ) -> MonitorWithState:
        """Store a new monitor.

        Raises ``InvalidInput`` for invalid data or a taken name, and ``CapacityExceeded`` at the
        monitor limit.
        """
        if isinstance(data, dict) and data.get("parent"):
            # If an import is repeated, the error must be the taken name, and not a hidden parent.
            data = await self._with_parent(data, await self.find(str(data.get("name"))))
        now = self._now()
        return await self._add_monitor(read_monitor(data, now=now), now, origin, scheduler_id)

    async def put(
        self,
        ref: str,
        data: object,
        *,
        match: VersionCondition | None = None,
        creation: Creation = UNPLANNED,
    ) -> SavedMonitor:
        """Create or replace a monitor."""
        found = await self.find(ref)
        require_version(match, ref, None if found is None else found.monitor.version)
        if isinstance(data, dict) and "name" not in data:
            data = {"name": ref if found is None else found.monitor.name, **data}
        data = await self._with_parent(data, found)
        if found is None:
            now = self._now()
            definition = read_monitor(data, now=now)
            if definition.name != ref:
                raise InvalidInput.of("name", f"differs from the name in the path, {ref!r}")
            added = await self._add_monitor(definition, now, MonitorOrigin.PERSON, None, creation)
            return SavedMonitor(view=added, created=True)
        decide = partial(self._plan_replacement, data, await self._calendars_for(data))
        after = await self._apply_change(ref, decide, "monitor.update", match)
        return SavedMonitor(view=after, created=False)

    async def sync_definition(self, ref: str, data: object) -> MonitorWithState:
        """Apply the definition that a program sends, unless a user has edited the monitor.

        Raises ``Conflict`` if the monitor's children may not follow, or if the caller may only
        report and another key created the monitor. If that key is revoked or expired, the caller's
        key becomes the creator instead.
        """
        # Many reports repeat their definition, so save the read where it cannot matter.
        if require_object(data).get("parent") or not self._scope.sees_all_jobs:
            data = await self._with_parent(data, await self.get(ref))
        try:
            return await self._store_synced_definition(ref, data)
        except Conflict:
            creator = (await self.get(ref)).state.defined_by
            if not await is_key_retired(self._store, self._scope.namespace, creator, self._now()):
                raise
        return await self._store_synced_definition(ref, data, replaces=creator)

    async def _store_synced_definition(
        self, ref: str, data: object, replaces: str | None = None
    ) -> MonitorWithState:
        sender, calendars = self._scope.actor.name, await self._calendars_for(data)

        def decide(current: MonitorWithState, now: Millis) -> tuple[Monitor, MonitorUpdate] | None:
            if current.monitor.origin is MonitorOrigin.PERSON:
                return None
            sent = current.monitor.spec.waivers | require_object(data)
            decided = self._plan_replacement(sent, calendars, current, now)
            creator = current.state.defined_by  # Version 0.1 did not record it.
            if creator == replaces:
                creator = None
            if decided is None and creator is not None:
                return None
            if creator not in {None, sender} and not self._scope.grant.allows(Action.DEFINE):
                raise Conflict(
                    f"the definition of {current.monitor.name} was not changed, because another "
                    "key created it; revoke that key, or use one that may define monitors",
                    code="conflict",
                )
            monitor, step = decided or (current.monitor, MonitorUpdate(state=current.state))
            state = replace(step.state, defined_by=creator or sender)
            return replace(monitor, origin=MonitorOrigin.REPORT), replace(step, state=state)

        return await self._apply_change(ref, decide, "monitor.update", synced=True)

    async def patch(
        self, ref: str, data: object, *, match: VersionCondition | None = None
    ) -> MonitorWithState:
        """Change a part of a definition by a JSON merge patch."""
        patch, calendars = require_object(data), await self._calendars_for(data)
        if patch.get("parent"):
            patch = require_object(await self._with_parent(patch, await self.get(ref)))

        def decide(current: MonitorWithState, now: Millis) -> tuple[Monitor, MonitorUpdate] | None:
            monitor = current.monitor
            before = {"name": monitor.name, **monitor_spec_to_json(monitor.spec)}
            # Start with null for each field that the monitor's source sets. If the patch removes
            # such a field, it is then refused, and not silently filled in from the source again.
            own = () if monitor.entry is None else monitor.entry.fields
            patched = dict.fromkeys(own) | apply_patch(before, patch)
            return self._plan_replacement(patched, calendars, current, now)

        return await self._apply_change(ref, decide, "monitor.update", match)

    async def delete(self, ref: str) -> None:
        """Delete a monitor and its history; raises ``NotFound`` if the monitor is unknown."""
        found = await self.get(ref)
        await self.require_removable(found.monitor)
        now = self._now()
        entry = self._audit_entry(
            "monitor.delete", found.monitor, masked_definition(audit_fields(found)), None
        )
        if not await self._store.delete_monitor(found.monitor.id, now=now, audit=[entry]):
            raise monitor_not_found(ref)

    async def require_removable(self, monitor: Monitor) -> None:
        """Raise ``Conflict`` if a monitor has to stay."""
        if monitor.entry and monitor.entry.removed_at is None:
            raise entry_error(monitor, "would return, because it is an entry of")
        await ParentFinder(self._store, self._scope).require_no_children(monitor)

    async def find_warning(self, monitor: Monitor) -> str | None:
        """Return what does not work yet in a saved monitor's definition."""
        return await MonitorParents(self._store, self._scope).find_warning(monitor)

    async def _with_parent(self, data: object, before: MonitorWithState | None) -> object:
        """Resolve a request's parent ahead of the transaction, which cannot read the store."""
        parents = MonitorParents(self._store, self._scope)
        return await parents.complete(data, None if before is None else before.monitor)

    async def _calendars_for(self, data: object) -> Mapping[str, OpenDays]:
        """Load the calendars ahead of the transaction, if a request may need them."""
        schedule = data.get("schedule") if isinstance(data, dict) else None
        is_named = isinstance(schedule, dict) and "calendar" in schedule
        return await load_calendars(self._store, self._scope.namespace) if is_named else {}

    def _plan_replacement(
        self,
        data: object,
        calendars: Mapping[str, OpenDays],
        current: MonitorWithState,
        now: Millis,
    ) -> tuple[Monitor, MonitorUpdate] | None:
        monitor = current.monitor
        data = add_source_fields(monitor, data)
        definition = read_monitor(data, now=now, previous=monitor.spec.schedule, own_id=monitor.id)
        spec = definition.spec.with_limits_of(monitor.spec)
        self._scope.require_tag(spec.tags)
        if spec.schedule is not None and spec.schedule.lacks_calendar_days:
            spec = replace(spec, schedule=bind_calendar(spec.schedule, calendars, now))
        after = replace(
            monitor,
            name=definition.name,
            spec=spec,
            ping_id=definition.ping_id or monitor.ping_id,
            slug=definition.slug
            or (definition.name if monitor.slug == monitor.name else monitor.slug),
        )
        require_source_fields(monitor, after)
        if after == monitor:
            return None
        if replace(after, spec=replace(spec, **monitor.spec.waivers)) != monitor:
            after = replace(after, origin=MonitorOrigin.PERSON)
        after = replace(after, version=monitor.version + 1, updated_at=now)
        return after, apply_edit(after, monitor.spec, current.state, now)

    async def _add_monitor(
        self,
        definition: MonitorDefinition,
        now: Millis,
        origin: MonitorOrigin,
        scheduler_id: str | None,
        creation: Creation = UNPLANNED,
    ) -> MonitorWithState:
        spec = definition.spec
        self._scope.require_tag(spec.tags)
        if spec.schedule is not None:
            schedule = await with_calendar(self._store, self._scope.namespace, spec.schedule, now)
            spec = replace(spec, schedule=schedule)
        monitor = Monitor(
            id=creation.id or self._new_id(),
            namespace=self._scope.namespace,
            name=definition.name,
            spec=spec,
            ping_id=definition.ping_id or str(uuid4()),
            slug=definition.slug or definition.name,
            scheduler_id=scheduler_id,
            origin=origin,
            created_at=now,
            updated_at=now,
        )
        await require_format(self._store, "monitor", monitor_spec_to_json(monitor.spec))
        await self._check_slug(monitor.slug)
        creator = self._scope.actor.name if origin is MonitorOrigin.REPORT else None
        state = replace(initial_state(monitor.spec, now), defined_by=creator)
        current = MonitorWithState(monitor=monitor, state=state)
        entry = self._audit_entry(
            "monitor.create", monitor, None, masked_definition(audit_fields(current))
        )
        audit, step = [entry], MonitorUpdate(state=state)
        if creation.paused:
            step = pause(monitor, state, now, until=None, by=self._scope.actor.name)
            before, current = current, replace(current, state=step.state)
            diff = masked_diff(audit_fields(before), audit_fields(current))
            audit.append(self._audit_entry("monitor.pause", monitor, *diff))
        await self._store.add_monitor(
            current, limit=self._max_monitors, transitions=step.transitions, audit=audit
        )
        return current
