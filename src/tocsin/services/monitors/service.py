"""Operations on monitors."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Protocol, TypeAlias
from uuid import uuid4

from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.access.keys import KeyStatus
from tocsin.domain.access.permissions import Action
from tocsin.domain.calendars.binding import bind_calendar
from tocsin.domain.dependencies.graph import affects_children
from tocsin.domain.errors import Conflict, Forbidden, InvalidInput, NotFound, StoreCorrupt
from tocsin.domain.formats import Feature, added_features
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.monitors.codec import monitor_spec_to_json
from tocsin.domain.monitors.model import Health, Monitor, MonitorOrigin
from tocsin.domain.monitors.pauses_and_edits import (
    apply_edit,
    cancel_runs,
    initial_state,
    pause,
    resume,
)
from tocsin.domain.monitors.state import MonitorUpdate, Report, Transition
from tocsin.domain.schedule.open_days import OpenDays
from tocsin.domain.sources.entries import set_user_pause
from tocsin.services.calendars.lookup import load_calendars, with_calendar
from tocsin.services.common.ids import parse_id_or_name
from tocsin.services.common.if_match import VersionCondition, require_version
from tocsin.services.common.masking import masked_definition, masked_diff
from tocsin.services.common.scope import AuditedService
from tocsin.services.common.upgrade_guard import UpgradeGuard, require_format
from tocsin.services.common.validation import require_object
from tocsin.services.jobs.dependencies import ParentFinder
from tocsin.services.jobs.indirect_changes import IndirectChanges, IndirectChangeStore
from tocsin.services.jobs.namespace_limits import LimitCache
from tocsin.services.monitors.definitions import MonitorDefinition, apply_patch, read_monitor
from tocsin.services.monitors.source_fields import add_source_fields, require_source_fields
from tocsin.store.port import (
    KeyReader,
    NodeReader,
    Page,
)
from tocsin.store.port.monitors import HealthCount, MonitorEdit, MonitorQuery, MonitorWithState

Decision: TypeAlias = Callable[[MonitorWithState, Millis], tuple[Monitor, MonitorUpdate] | None]


class _Store(IndirectChangeStore, KeyReader, NodeReader, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class SavedMonitor:
    """The result of saving a monitor: the monitor, and whether it was newly created."""

    view: MonitorWithState
    created: bool


class MonitorService(AuditedService[_Store]):
    """Creates, finds and changes monitors, validating their JSON definitions."""

    def __init__(
        self,
        *,
        store: _Store,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        max_monitors: int,
        limits: LimitCache | None = None,
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._max_monitors = max_monitors
        self._limits = limits or LimitCache(store, now)

    # --- reading

    async def get(self, ref: str) -> MonitorWithState:
        """Return a monitor by id or name; raises ``NotFound`` if there is none."""
        found = await self.find(ref)
        if found is None:
            raise _monitor_not_found(ref)
        return found

    async def find(self, ref: str) -> MonitorWithState | None:
        """Find a monitor by id or name."""
        normalized = parse_id_or_name(ref)
        if normalized is None:
            return None
        found = await self._store.find_monitor(self._scope.namespace, normalized)
        return found if found is not None and self._is_visible(found) else None

    async def find_by_ping_id(self, ping_id: str) -> MonitorWithState | None:
        """Find a monitor by its ping id."""
        (found,) = await self._store.find_by_ping_ids([ping_id])
        if isinstance(found, StoreCorrupt):
            raise found
        return found if found is not None and self._is_visible(found) else None

    async def page(self, query: MonitorQuery) -> Page[MonitorWithState]:
        """List a page of monitors, limited to the caller's scope."""
        return await self._store.list_monitors(
            replace(query, namespace=self._scope.namespace, any_tags=self._scope.any_tags)
        )

    async def count(self, tag: str | None = None) -> HealthCount:
        """Count the namespace's monitors by health."""
        return await self._store.count_monitors(self._scope.namespace, self._now(), tag)

    async def reports(
        self, ref: str, *, limit: int, before: str | None
    ) -> tuple[MonitorWithState, Sequence[Report]]:
        """Return a monitor and its newest reports."""
        found = await self.get(ref)
        reports = await self._store.list_reports(found.monitor.id, limit=limit, before=before)
        return found, reports

    async def get_report_body(self, ref: str, report_id: str) -> bytes:
        """Return a report's body; raises ``NotFound`` if the report is unknown or has no body."""
        found = await self.get(ref)
        body = await self._store.load_report_body(found.monitor.id, report_id.lower())
        if body is None:
            raise NotFound("this report has no body, or has been deleted")
        return body

    async def transitions(
        self, ref: str, *, limit: int, before: str | None
    ) -> Sequence[tuple[str, Transition]]:
        """List a monitor's most recent health changes."""
        found = await self.get(ref)
        return await self._store.list_transitions(found.monitor.id, limit=limit, before=before)

    # --- changing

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
        now = self._now()
        return await self._add_monitor(read_monitor(data, now=now), now, origin, scheduler_id)

    async def put(
        self,
        ref: str,
        data: object,
        *,
        match: VersionCondition | None = None,
    ) -> SavedMonitor:
        """Create or replace a monitor."""
        found = await self.find(ref)
        require_version(match, ref, None if found is None else found.monitor.version)
        if isinstance(data, dict) and "name" not in data:
            data = {"name": ref if found is None else found.monitor.name, **data}
        if found is None:
            now = self._now()
            definition = read_monitor(data, now=now)
            if definition.name != ref:
                raise InvalidInput.of("name", f"differs from the name in the path, {ref!r}")
            added = await self._add_monitor(definition, now, MonitorOrigin.PERSON, None)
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
            decided = self._plan_replacement(data, calendars, current, now)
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

        def decide(current: MonitorWithState, now: Millis) -> tuple[Monitor, MonitorUpdate] | None:
            monitor = current.monitor
            before = {"name": monitor.name, **monitor_spec_to_json(monitor.spec)}
            # Explicit nulls, or the source's values would take their place without an error.
            own = () if monitor.entry is None else monitor.entry.fields
            patched = dict.fromkeys(own) | apply_patch(before, patch)
            return self._plan_replacement(patched, calendars, current, now)

        return await self._apply_change(ref, decide, "monitor.update", match)

    async def pause(self, ref: str, *, until: Millis | None = None) -> MonitorWithState:
        """Pause a monitor, optionally until an instant."""
        if until is not None and until <= self._now():
            raise InvalidInput.of("until", "must be in the future")

        def decide(current: MonitorWithState, now: Millis) -> tuple[Monitor, MonitorUpdate] | None:
            state = current.state
            if inactive := set_user_pause(current.monitor, until or MAX_INSTANT):
                return inactive, MonitorUpdate(state=state)
            if state.health is Health.PAUSED and state.wait_until == until:
                unchanged = current.monitor, MonitorUpdate(state=state)
                return None if self._scope.note is None else unchanged
            by = self._scope.actor.name
            return current.monitor, pause(current.monitor, state, now, until=until, by=by)

        return await self._apply_change(ref, decide, "monitor.pause")

    async def find_pause(self, ref: str) -> AuditEntry | None:
        """Return the audit entry that says who paused a monitor and why; ``None`` if unknown."""
        found = await self.get(ref)
        paused = found.state.health is Health.PAUSED
        return await self._find_pause("monitor", found.monitor.id) if paused else None

    async def resume(self, ref: str) -> MonitorWithState:
        """Resume a paused monitor."""

        def decide(current: MonitorWithState, now: Millis) -> tuple[Monitor, MonitorUpdate] | None:
            if current.state.health is not Health.PAUSED:
                return None
            if inactive := set_user_pause(current.monitor, None):
                if inactive == current.monitor:
                    raise _entry_error(inactive, "is paused, because its entry is not enabled in")
                return inactive, MonitorUpdate(state=current.state)
            return current.monitor, resume(current.monitor, current.state, now)

        return await self._apply_change(ref, decide, "monitor.resume")

    async def cancel(self, ref: str, *, run: str | None = None) -> MonitorWithState:
        """Cancel one or all unfinished runs of a monitor; raises ``Conflict`` if there are none."""

        def decide(current: MonitorWithState, now: Millis) -> tuple[Monitor, MonitorUpdate]:
            step = cancel_runs(current.monitor, current.state, now, run)
            if step is None:
                which = "" if run is None else f" {run!r}"
                raise Conflict(
                    f"{current.monitor.name} has no live run{which}; to stop expecting reports, "
                    "pause it",
                    code="wrong_status",
                )
            return current.monitor, step

        return await self._apply_change(ref, decide, "monitor.cancel")

    async def delete(self, ref: str) -> None:
        """Delete a monitor and its history; raises ``NotFound`` if the monitor is unknown."""
        found = await self.get(ref)
        if found.monitor.entry and found.monitor.entry.removed_at is None:
            raise _entry_error(found.monitor, "would return, because it is an entry of")
        await ParentFinder(self._store, self._scope).require_no_children(found.monitor)
        now = self._now()
        entry = self._audit_entry(
            "monitor.delete", found.monitor, masked_definition(audit_fields(found)), None
        )
        if not await self._store.delete_monitor(found.monitor.id, now=now, audit=[entry]):
            raise _monitor_not_found(ref)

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
        spec = definition.spec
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
        after = replace(
            after, version=monitor.version + 1, updated_at=now, origin=MonitorOrigin.PERSON
        )
        return after, apply_edit(after, monitor.spec, current.state, now)

    async def _add_monitor(
        self,
        definition: MonitorDefinition,
        now: Millis,
        origin: MonitorOrigin,
        scheduler_id: str | None,
    ) -> MonitorWithState:
        spec = definition.spec
        self._scope.require_tag(spec.tags)
        if spec.schedule is not None:
            schedule = await with_calendar(self._store, self._scope.namespace, spec.schedule, now)
            spec = replace(spec, schedule=schedule)
        monitor = Monitor(
            id=self._new_id(),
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
        await require_format(self._store, now, "monitor", monitor_spec_to_json(monitor.spec))
        await self._check_slug(monitor.slug)
        creator = self._scope.actor.name if origin is MonitorOrigin.REPORT else None
        state = replace(initial_state(monitor.spec, now), defined_by=creator)
        current = MonitorWithState(monitor=monitor, state=state)
        entry = self._audit_entry(
            "monitor.create", monitor, None, masked_definition(audit_fields(current))
        )
        await self._store.add_monitor(current, limit=self._max_monitors, audit=[entry])
        return current

    @property
    def _can_edit_all_monitors(self) -> bool:
        return self._scope.sees_all_jobs and self._scope.grant.allows(Action.DEFINE)

    async def _check_slug(self, slug: str) -> None:
        """Reject a slug that belongs to a monitor which the caller may not edit.

        A duplicate slug would make that monitor's ping URL ambiguous.
        """
        if self._can_edit_all_monitors:
            return
        for other in await self._store.find_by_slug(self._scope.namespace, slug):
            if not (self._is_visible(other) and self._scope.grant.allows(Action.DEFINE)):
                message = (
                    f"{slug!r} belongs to a monitor that this key may not edit; choose another"
                )
                raise InvalidInput.of("slug", message, "name_taken")

    async def _check_new_slug(self, found: MonitorWithState, decide: Decision) -> None:
        decided = None if self._can_edit_all_monitors else decide(found, self._now())
        if decided is not None and decided[0].slug != found.monitor.slug:
            await self._check_slug(decided[0].slug)

    async def _apply_change(
        self,
        ref: str,
        decide: Decision,
        action: str,
        match: VersionCondition | None = None,
        *,
        synced: bool = False,
    ) -> MonitorWithState:
        found = await self.get(ref)
        await self._check_new_slug(found, decide)
        guard = await UpgradeGuard.load(self._store, self._now())
        reviewed: Monitor | None = None
        indirect: Sequence[AuditEntry] = ()
        unreviewed: list[tuple[Monitor, Monitor]] = []

        def change(before: MonitorWithState) -> MonitorEdit | None:
            require_version(match, before.monitor.name, before.monitor.version)
            now = self._now()
            decided = decide(before, now)
            if decided is None:
                return None
            monitor, step = decided
            guard.require(_added_features(before.monitor, monitor))
            reaches_children = affects_children(before.monitor, monitor)
            if reaches_children and (
                reviewed is None or affects_children(reviewed, before.monitor)
            ):
                unreviewed.append((before.monitor, monitor))  # The review cannot run in here.
                return None
            diff = masked_diff(
                audit_fields(before),
                audit_fields(MonitorWithState(monitor=monitor, state=step.state)),
            )
            return MonitorEdit(
                monitor=monitor,
                step=step,
                audit=[
                    self._audit_entry(action, monitor, *diff),
                    *(indirect if reaches_children else ()),
                ],
            )

        after = await self._store.change_monitor(found.monitor.id, change)
        while unreviewed:
            reviewed, edited = unreviewed[-1]
            unreviewed.clear()
            indirect = await self._review_children(reviewed, edited, synced=synced)
            after = await self._store.change_monitor(found.monitor.id, change)
        if after is None:
            raise _monitor_not_found(ref)
        return after

    async def _review_children(
        self, before: Monitor, after: Monitor, *, synced: bool
    ) -> Sequence[AuditEntry]:
        try:
            return await IndirectChanges.of(self).review_edit(before, after, self._limits)
        except (Forbidden, InvalidInput) as error:
            if not synced:
                raise
            # A program's report still counts after a conflict.
            raise Conflict(f"the definition of {before.name} was not changed: {error}") from None

    def _audit_entry(self, action: str, monitor: Monitor, before: Any, after: Any) -> AuditEntry:
        return self._new_audit_entry(
            action, AuditSubject(type="monitor", id=monitor.id, name=monitor.name), before, after
        )

    def _is_visible(self, found: MonitorWithState) -> bool:
        monitor = found.monitor
        return monitor.namespace == self._scope.namespace and self._scope.grant.allows_tags(
            monitor.spec.tags
        )


async def is_key_retired(store: KeyReader, namespace: str, name: str | None, now: Millis) -> bool:
    """Whether a namespace has keys of this name, and all of them are revoked or expired."""
    statuses = {
        key.status(now)
        for key in await store.list_keys()
        if key.name == name and key.grant.allows_namespace(namespace)
    }
    return bool(statuses) and KeyStatus.ACTIVE not in statuses


def _entry_error(monitor: Monitor, cause: str) -> Conflict:
    return Conflict(
        f"{monitor.name} {cause} the source {monitor.source}; change that in the scheduler",
        code="conflict",
    )


def _added_features(before: Monitor, after: Monitor) -> list[Feature]:
    return added_features(
        "monitor", monitor_spec_to_json(after.spec), monitor_spec_to_json(before.spec)
    )


def audit_fields(current: MonitorWithState) -> dict[str, Any]:
    """Return a monitor's fields for the audit log, without the secret ping id."""
    monitor = current.monitor
    paused = current.state.health is Health.PAUSED
    return {
        "name": monitor.name,
        "status": "paused" if paused else "active",
        **monitor_spec_to_json(monitor.spec),
    }


def _monitor_not_found(ref: str) -> NotFound:
    return NotFound(f"there is no monitor {ref[:100]!r}")


def not_registered_error(scheduler_id: str) -> NotFound:
    """Build the error for an unregistered program."""
    return NotFound(f"no scheduler is registered as {scheduler_id[:100]!r}")
