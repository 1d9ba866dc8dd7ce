"""The checks and the audit entry that every change of a monitor gets."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any, TypeAlias

from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.access.permissions import Action
from tocsin.domain.dependencies.graph import affects_children
from tocsin.domain.errors import Conflict, Forbidden, InvalidInput
from tocsin.domain.formats import Feature, added_features
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.codec import monitor_spec_to_json
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import MonitorUpdate
from tocsin.services.common.if_match import VersionCondition, require_version
from tocsin.services.common.masking import masked_diff
from tocsin.services.common.upgrade_guard import UpgradeGuard
from tocsin.services.jobs.indirect_changes import IndirectChanges
from tocsin.services.jobs.namespace_limits import LimitCache
from tocsin.services.monitors.queries import MonitorQueries, MonitorServiceStore, monitor_not_found
from tocsin.store.port.monitors import MonitorEdit, MonitorEditor, MonitorQuery, MonitorWithState

Decision: TypeAlias = Callable[[MonitorWithState, Millis], tuple[Monitor, MonitorUpdate] | None]


class MonitorChanges(MonitorQueries):
    """Stores a decision about a monitor, after its effects on others were reviewed."""

    def __init__(
        self,
        *,
        store: MonitorServiceStore,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        limits: LimitCache | None = None,
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._limits = limits or LimitCache(store, now)

    async def _apply_change(
        self,
        ref: str,
        decide: Decision,
        action: str,
        match: VersionCondition | None = None,
        *,
        synced: bool = False,
        audit: Sequence[AuditEntry] = (),
    ) -> MonitorWithState:
        found = await self.get(ref)
        await self._check_new_slug(found, decide)
        guard = await UpgradeGuard.load(self._store)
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
                # The edit needs a permission check that reads the store, which cannot run inside
                # this transaction. Change nothing now; the caller checks it and tries again.
                unreviewed.append((before.monitor, monitor))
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
                    *audit,
                ],
            )

        after = await self._store.change_monitor(found.monitor.id, change)
        while unreviewed:
            reviewed, edited = unreviewed[-1]
            unreviewed.clear()
            indirect = await self._review_children(reviewed, edited, synced=synced)
            if edited.name == reviewed.name:
                after = await self._store.change_monitor(found.monitor.id, change)
            else:
                after = await self._rename(reviewed, change)
        if after is None:
            raise monitor_not_found(ref)
        return after

    async def _rename(self, parent: Monitor, change: MonitorEditor) -> MonitorWithState | None:
        """Make a change that renames a monitor, and rename it in the monitors below it too.

        This needs no permission for those: they keep the same parent, and nothing else changes.
        """
        renamed = parent

        def change_each(before: MonitorWithState) -> MonitorEdit | None:
            nonlocal renamed
            if before.monitor.id != parent.id:
                return self._follow_rename(before, parent.name, renamed)
            edit = change(before)
            renamed = parent if edit is None else edit.monitor
            if edit is None or renamed.spec.parent != parent.name:
                return edit
            own_parent = replace(renamed.spec, parent=renamed.name)
            return replace(edit, monitor=replace(renamed, spec=own_parent))

        ids = [parent.id, *await self._list_child_ids(parent)]
        changed = await self._store.change_monitors(ids, change_each)
        return next((current for current in changed if current.monitor.id == parent.id), None)

    def _follow_rename(
        self, before: MonitorWithState, former_name: str, parent: Monitor
    ) -> MonitorEdit | None:
        child = before.monitor
        if parent.name == former_name or child.spec.parent != former_name:
            return None
        after = replace(
            child,
            spec=replace(child.spec, parent=parent.name),
            version=child.version + 1,
            updated_at=parent.updated_at,
        )
        fields = {"parent": parent.name, "via": f"monitor {parent.name}"}
        entry = self._audit_entry("monitor.update", child, {"parent": former_name}, fields)
        return MonitorEdit(monitor=after, step=MonitorUpdate(state=before.state), audit=[entry])

    async def _list_child_ids(self, parent: Monitor) -> list[str]:
        """List the other monitors that name a parent, also those that the caller cannot see."""
        query = MonitorQuery(namespace=parent.namespace, parent=parent.name, limit=1_000)
        ids: list[str] = []
        while True:
            page = await self._store.list_monitors(query)
            ids += [child.monitor.id for child in page.items if child.monitor.id != parent.id]
            if page.next is None:
                return ids
            query = replace(query, cursor=page.next)

    async def _review_children(
        self, before: Monitor, after: Monitor, *, synced: bool
    ) -> list[AuditEntry]:
        try:
            return await IndirectChanges.of(self).review_edit(before, after, self._limits)
        except (Forbidden, InvalidInput) as error:
            if not synced:
                raise
            # Raise a conflict instead, because a program's report is still stored after a conflict,
            # and only its definition is refused.
            raise Conflict(f"the definition of {before.name} was not changed: {error}") from None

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

    def _audit_entry(self, action: str, monitor: Monitor, before: Any, after: Any) -> AuditEntry:
        return self._new_audit_entry(
            action, AuditSubject(type="monitor", id=monitor.id, name=monitor.name), before, after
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


def entry_error(monitor: Monitor, cause: str) -> Conflict:
    """Build the error for a change that only the monitor's source can make."""
    return Conflict(
        f"{monitor.name} {cause} the source {monitor.source}; change that in the scheduler",
        code="conflict",
    )


def _added_features(before: Monitor, after: Monitor) -> list[Feature]:
    return added_features(
        "monitor", monitor_spec_to_json(after.spec), monitor_spec_to_json(before.spec)
    )
