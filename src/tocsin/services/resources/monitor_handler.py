"""The handler for monitors."""

from collections.abc import AsyncIterator, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from typing import Any, override
from uuid import UUID, uuid4

from tocsin.domain.monitors.codec import monitor_spec_to_json
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.saving_order import order_by_parent
from tocsin.domain.resources.kinds import MONITOR, DocumentKind
from tocsin.domain.resources.references import (
    Reference,
    calendar_references,
)
from tocsin.domain.secrets.redaction import MASK
from tocsin.domain.sources.names import source_tag
from tocsin.pacing import cooperatively
from tocsin.services.common.if_match import VersionCondition
from tocsin.services.common.masking import masked_definition
from tocsin.services.monitors import schemas as monitor_schemas
from tocsin.services.monitors.service import MonitorService
from tocsin.services.monitors.source_fields import user_fields
from tocsin.services.resources.steps import (
    Handler,
    Resource,
    Step,
    to_save,
)
from tocsin.services.resources.subject_exports import build_export, describe_passed_time
from tocsin.store.port.monitors import MonitorQuery, MonitorWithState

BATCH = 1_000
"""Monitors that are read together."""

MAX_LOOKUPS = 20
"""Up to this many monitors are read one by one; for more, all are listed."""


class MonitorHandler(Handler[MonitorWithState]):
    """Handles monitors, including a ping id that passes from one to another."""

    refers_to = (DocumentKind.CALENDAR, DocumentKind.CHANNEL, MONITOR)
    has_tags = True

    @cached_property
    def _monitors(self) -> MonitorService:
        return self._services.monitors.with_scope(self._scope)

    @property
    @override
    def read_only(self) -> Collection[str]:
        return monitor_schemas.READ_ONLY

    @override
    async def all(self) -> AsyncIterator[Resource[MonitorWithState]]:
        query: MonitorQuery | None = MonitorQuery(limit=BATCH)
        while query is not None:
            page = await self._monitors.page(query)
            for current in page.items:
                yield _monitor_resource(current)
            query = None if page.next is None else replace(query, cursor=page.next)

    @override
    async def find(self, names: Collection[str]) -> Mapping[str, Resource[MonitorWithState]]:
        if len(names) <= MAX_LOOKUPS:
            found = {name: await self._monitors.find(name) for name in names}
            return {name: _monitor_resource(current) for name, current in found.items() if current}
        wanted = set(names)
        return {
            ref: resource
            async for resource in self.all()
            for ref in (resource.name, resource.id)
            if ref in wanted
        }

    @override
    async def find_renamed(self, ids: Collection[str]) -> Mapping[str, str]:
        return {id_: resource.name for id_, resource in (await self.find(ids)).items()}

    @override
    async def save(self, steps: Sequence[Step[MonitorWithState]]) -> None:
        released = await self._release_ping_ids(steps)
        async for step, definition in cooperatively(to_save(_sort_by_parent(steps))):
            with step.catching():
                match = None if step.name in released else await self._expected_version(step)
                saved = await self._monitors.put(
                    step.ref, definition, match=match, creation=step.creation
                )
                step.after = _monitor_resource(saved.view)
        async for step in cooperatively(steps):
            if step.after and not step.error:
                warning = await self._monitors.find_warning(step.after.stored.monitor)
                step.warning = step.warning or warning

    async def _expected_version(self, step: Step[MonitorWithState]) -> VersionCondition | None:
        """Return the version that an update requires.

        The rename of its parent in an earlier step gives a monitor a new version.
        """
        planned = step.before.stored.monitor if step.before and step.planned_version else None
        if planned is None or not (former := planned.spec.parent):
            return step.planned_version
        found = await self._monitors.find(planned.id)
        has_followed = (
            found is not None
            and found.monitor.spec.parent not in {former, None}
            and replace(found.monitor.spec, parent=former) == planned.spec
            and await self._monitors.find(former) is None
        )
        if has_followed:
            return VersionCondition(versions=frozenset({planned.version + 1}))
        return step.planned_version

    @override
    def saving_order(
        self, steps: Sequence[Step[MonitorWithState]]
    ) -> Iterator[Sequence[Step[MonitorWithState]]]:
        passes_ids = any(step.takes_ping_id for step in steps)
        return iter([steps]) if passes_ids else super().saving_order(_sort_by_parent(steps))

    async def _release_ping_ids(self, steps: Sequence[Step[MonitorWithState]]) -> set[str]:
        """Give a random ping id to each monitor whose own passes to another; return their names."""
        takers = {_given_ping_id(step): step async for step, _ in cooperatively(to_save(steps))}
        released = set()
        for step in steps:
            old_id = step.before and step.before.stored.monitor.ping_id
            if old_id and old_id in takers and old_id != _given_ping_id(step) and not step.error:
                takers[old_id].takes_ping_id = True
                released.add(step.name)
                with step.catching():
                    patch = {"ping_id": str(uuid4())}
                    await self._monitors.patch(step.ref, patch, match=step.planned_version)
        return released

    @override
    async def delete(self, name: str) -> None:
        await self._monitors.delete(name)

    @override
    def export(self, stored: MonitorWithState) -> dict[str, Any]:
        monitor = stored.monitor
        if monitor.entry is not None:
            # With its tag, a source adopts the monitor on another server.
            fields = user_fields(monitor)
            return fields | {"tags": [source_tag(monitor.entry.source), *fields.get("tags", ())]}
        fields = monitor_spec_to_json(monitor.spec) | {"slug": monitor.slug}
        return build_export(fields, paused=stored.state.health is Health.PAUSED)

    @override
    def left_out(self, stored: MonitorWithState, now: int) -> str | None:
        if (entry := stored.monitor.entry) is not None:
            return None if entry.removed_at is None and user_fields(stored.monitor) else ""
        return describe_passed_time(stored.monitor.spec.schedule, now)

    @override
    def can_prune(self, stored: MonitorWithState) -> bool:
        return stored.monitor.entry is None

    @override
    def compared(self, stored: MonitorWithState) -> dict[str, Any]:
        monitor = stored.monitor
        identity = {"name": monitor.name, "slug": monitor.slug, "ping_id": monitor.ping_id}
        return monitor_spec_to_json(monitor.spec) | identity

    @override
    def masked(self, stored: MonitorWithState) -> dict[str, Any]:
        return masked_definition(self.compared(stored) | {"ping_id": MASK})

    @override
    def references(self, stored: MonitorWithState) -> Iterable[Reference]:
        spec = stored.monitor.spec
        yield from calendar_references(spec.schedule)
        for name in spec.channels or ():
            yield Reference("channels", DocumentKind.CHANNEL, name)
        if spec.parent is not None:
            yield Reference("parent", MONITOR, spec.parent)


def _monitor_resource(current: MonitorWithState) -> Resource[MonitorWithState]:
    monitor = current.monitor
    return Resource(name=monitor.name, id=monitor.id, version=monitor.version, stored=current)


def _sort_by_parent(steps: Sequence[Step[MonitorWithState]]) -> list[Step[MonitorWithState]]:
    """Put each step after that of its parent, which it may call by the former name."""
    by_name = {step.stored_name: step for step in steps} | {step.name: step for step in steps}
    return order_by_parent(
        {step: by_name.get(str((step.definition or {}).get("parent") or "")) for step in steps}
    )


def _given_ping_id(step: Step[MonitorWithState]) -> str | None:
    with suppress(ValueError):  # Saving the monitor reports it.
        return str(UUID(str((step.definition or {}).get("ping_id"))))
    return None
