"""Changes of a list of monitors."""

from collections.abc import Sequence
from dataclasses import dataclass

from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Health
from tocsin.domain.periods.bulk_pauses import ends_sooner
from tocsin.services.common.pauses import warn_of_lost_end
from tocsin.services.lists.outcomes import (
    CREATED_PAUSED,
    NOT_PAUSED_IN_BULK,
    PAUSED_BY_FILE,
    Changed,
    Outcomes,
    PauseNote,
    needs_force,
    try_each,
)
from tocsin.services.monitors.service import MonitorService
from tocsin.services.resources.file_pauses import identify_pause
from tocsin.services.resources.owner_records import OwnerService
from tocsin.store.port.monitors import MonitorWithState


@dataclass(frozen=True, kw_only=True, slots=True)
class MonitorList:
    """The monitors of one request. The services have the caller's scope."""

    monitors: MonitorService
    owners: OwnerService
    refs: Sequence[str]
    force: bool
    dry_run: bool

    async def pause(self, *, until: Millis | None, is_bulk: bool) -> Outcomes[MonitorWithState]:
        """Pause the monitors. Without ``force``, a present pause can only be extended."""

        async def pause_monitor(ref: str) -> Changed[MonitorWithState]:
            found = await self.monitors.get(ref)
            is_paused, end = found.state.health is Health.PAUSED, found.state.wait_until
            monitors = self.monitors
            if is_paused and not self.force:
                if not ends_sooner(end, until):
                    return Changed(subject=found, is_changed=False)
                monitors = monitors.with_note(None)  # The pause keeps its own note.
            if not self.dry_run:
                found = await monitors.pause(found.monitor.id, until=until, is_bulk=is_bulk)
            return Changed(
                subject=found,
                is_changed=not is_paused or end != until,
                warnings=warn_of_lost_end(found.monitor.name, end, until) if is_paused else (),
            )

        return await try_each(self.refs, pause_monitor)

    async def resume(self) -> Outcomes[MonitorWithState]:
        """Resume the monitors. Without ``force``, only those whose pause a bulk pause began."""
        lines = set() if self.force else await self.owners.list_file_pauses()

        async def resume_monitor(ref: str) -> Changed[MonitorWithState]:
            found = await self.monitors.get(ref)
            if found.state.health is not Health.PAUSED:
                return Changed(subject=found, is_changed=False)
            if (found.monitor.id, identify_pause(found)) in lines:
                raise needs_force(PAUSED_BY_FILE)
            # Two changes of health are at least a millisecond apart.
            if found.state.since <= found.monitor.created_at + 1 and not self.force:
                raise needs_force(CREATED_PAUSED)
            if not (self.force or await self.monitors.is_in_bulk_pause(found)):
                raise needs_force(NOT_PAUSED_IN_BULK)
            if not self.dry_run:
                found = await self.monitors.resume(found.monitor.id)
            return Changed(subject=found)

        return await try_each(self.refs, resume_monitor)

    async def list_pauses(self) -> dict[str, PauseNote]:
        """Return the pause of each monitor that has one, by the name or id that was given."""

        async def describe(ref: str) -> PauseNote | None:
            found = await self.monitors.get(ref)
            if found.state.health is not Health.PAUSED:
                return None
            entry = await self.monitors.find_pause(found.monitor.id)
            return PauseNote(found.state.since, entry.note if entry else None)

        notes = await try_each(self.refs, describe)
        return {ref: note for ref, note in notes.items() if isinstance(note, PauseNote)}

    async def delete(self) -> Outcomes[MonitorWithState]:
        """Delete the monitors."""

        async def delete_monitor(ref: str) -> Changed[MonitorWithState]:
            found = await self.monitors.get(ref)
            if self.dry_run:
                await self.monitors.require_removable(found.monitor)
            else:
                await self.monitors.delete(found.monitor.id)
            return Changed(subject=found)

        return await try_each(self.refs, delete_monitor)
