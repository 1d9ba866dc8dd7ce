"""Periodic alert work: re-evaluating incidents, finding overdue jobs and pausing failing jobs."""

from collections.abc import Awaitable, Callable, Mapping
from typing import TypeAlias

from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.policy.rule_pauses import JobPauseRequest
from tocsin.domain.instant import HOUR, SECOND, Millis
from tocsin.engine.clock import Clock
from tocsin.store.port import AlertStore
from tocsin.store.port.maintenance import PendingWork

SWEEP_INTERVAL: Millis = 30 * SECOND

FULL_SWEEP_INTERVAL: Millis = HOUR
"""The time between full sweeps, which also look for failing subjects that have no incident.

The first sweep after the node starts or the configuration changes is also a full one.
"""

PauseCallback: TypeAlias = Callable[[JobPauseRequest], Awaitable[None]]
"""Pauses a job because an alert rule's ``pause_after`` asks for it."""


class AlertTimers:
    """Runs periodic alert work: checks open incidents, and scans for failures without an alert."""

    def __init__(self, *, store: AlertStore, clock: Clock, pause: PauseCallback) -> None:
        self._store = store
        self._clock = clock
        self._pause = pause
        self._documents = 0
        self._loaded_version: int | None = None
        """The version of the stored configuration when the policies were last loaded."""
        self._swept_at: Millis = 0
        self._fully_swept_at: Millis = 0
        self._sweep_requested = False
        self.policies: Mapping[str, AlertPolicy] = {}
        """Cached alert policies, by namespace."""

    def has_work(self, pending_work: PendingWork, now: Millis) -> bool:
        """Return whether alert processing or a scan is due, or the configuration has changed."""
        self._documents = pending_work.documents
        due = pending_work.alerts_at is not None and pending_work.alerts_at <= now
        self._sweep_requested = pending_work.sweep_at is not None and pending_work.sweep_at <= now
        return (
            due
            or self._sweep_requested
            or abs(now - self._swept_at) >= SWEEP_INTERVAL
            or self._loaded_version != self._documents
        )

    async def step(self, now: Millis) -> int:
        """Do the alert work that is due; return the number of database transactions used."""
        if not self._clock.ready:
            return 0
        if (mark := self._documents) != self._loaded_version:
            self.policies = await self._store.refresh_policies()
            self._loaded_version, self._fully_swept_at = mark, 0
        if self._sweep_requested:
            self._sweep_requested, self._swept_at, self._fully_swept_at = False, 0, 0
        if abs(now - self._swept_at) >= SWEEP_INTERVAL:
            # Record the time before the sweep. If the sweep fails, the next step then skips it, and
            # still reviews the open incidents below.
            self._swept_at = now
            full = abs(now - self._fully_swept_at) >= FULL_SWEEP_INTERVAL
            await self._store.reconcile_alerts(now, full=full)
            if full:
                self._fully_swept_at = now
        due = await self._store.next_alert_due(now)
        done = 0
        more = due is not None and due <= now
        paused: list[str] = []
        while more or paused:
            alarmed = await self._store.process_alerts(now=now, paused=paused)
            more = alarmed.more
            done += 1
            for pause in alarmed.pauses:
                await self._pause(pause)
            paused = [pause.job_id for pause in alarmed.pauses]
        return done
