"""Pauses of monitors, and the cancellation of their runs."""

from msgspec.structs import replace

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.pauses_and_edits import cancel_runs, pause, resume
from tocsin.domain.monitors.state import MonitorUpdate
from tocsin.domain.sources.entries import set_user_pause
from tocsin.services.jobs.indirect_changes import IndirectChanges
from tocsin.services.monitors.changes import Decision, MonitorChanges, entry_error
from tocsin.store.port.monitors import MonitorWithState


class MonitorControls(MonitorChanges):
    """Changes the state of a monitor without changing its definition."""

    async def pause(
        self, ref: str, *, until: Millis | None = None, is_bulk: bool = False
    ) -> MonitorWithState:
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
            step = pause(current.monitor, state, now, until=until, by=by)
            return current.monitor, replace(step, is_bulk_pause=is_bulk)

        return await self._apply_change(ref, decide, "monitor.pause")

    async def find_pause(self, ref: str) -> AuditEntry | None:
        """Return the audit entry that says who paused a monitor and why; ``None`` if unknown."""
        found = await self.get(ref)
        paused = found.state.health is Health.PAUSED
        return await self._find_pause("monitor", found.monitor.id) if paused else None

    async def is_in_bulk_pause(self, found: MonitorWithState) -> bool:
        """Whether a bulk pause began a paused monitor's pause."""
        began = {found.monitor.id: found.state.since}
        return bool(
            await self._store.read_periods(
                lambda reader: reader.find_bulk_pauses(began), now=self._now()
            )
        )

    async def resume(self, ref: str) -> MonitorWithState:
        """Resume a paused monitor."""

        def decide(current: MonitorWithState, now: Millis) -> tuple[Monitor, MonitorUpdate] | None:
            if current.state.health is not Health.PAUSED:
                return None
            if inactive := set_user_pause(current.monitor, None):
                if inactive == current.monitor:
                    raise entry_error(inactive, "is paused, because its entry is not enabled in")
                return inactive, MonitorUpdate(state=current.state)
            return current.monitor, resume(current.monitor, current.state, now)

        return await self._end_excuse(ref, decide, "monitor.resume")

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

        return await self._end_excuse(ref, decide, "monitor.cancel")

    async def _end_excuse(self, ref: str, decide: Decision, action: str) -> MonitorWithState:
        """Apply a change after which a run can count as missed, so that waiting standbys start."""
        found, indirect = await self.get(ref), list[AuditEntry]()
        if decide(found, self._now()) is not None:
            indirect = await IndirectChanges.of(self).review_miss(found.monitor)
        return await self._apply_change(ref, decide, action, audit=indirect)
