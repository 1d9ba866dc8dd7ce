"""The loop that claims for the other namespaces while some are behind."""

from collections.abc import Iterable
from dataclasses import replace

from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.jobs.model import Job
from tocsin.engine.claim_loops import NEVER, SMALL_BATCH, ClaimLoop
from tocsin.engine.claiming import Claimer
from tocsin.store.port import ClaimResult, ClaimScope, JobStore

POLL: Millis = 100
"""Short, because a request reads all work that has come within reach since the last one."""

MAX_STEP: Millis = 10
"""The node's load is not that of these namespaces, so it hardly lengthens their steps."""

LOOK_BACK: Millis = SECOND
"""How far back work is read again, after a hint or for lack of a slot."""

NAMESPACES_LIFETIME = 1.0
"""Seconds for which the list of namespaces is kept."""


class FairClaimLoop(ClaimLoop):
    """Claims the work of the namespaces that are not behind, past the backlog of those that are.

    Each request begins where the last one ended, so that it does not read the backlog again. Work
    that it misses is claimed by the other loops, in order. Without a backlog, it sleeps.
    """

    name = "fire_fair"

    def __init__(self, *, claimer: Claimer, store: JobStore, poll: Millis) -> None:
        super().__init__(claimer=claimer, poll=min(poll, POLL))
        self._store = store
        self._dispatcher = claimer.dispatcher
        self._backlog.on_change = self._wake.set
        self._namespaces: frozenset[str] = frozenset()
        self._listed_at = float("-inf")
        self._since: Millis = 0
        self._ahead_since: Millis = 0
        """The bounds of the next request: see ``ClaimScope``."""
        self._announced = NEVER
        """The earliest due time that another node has announced since the last listing."""
        self._full_since: dict[int, Millis] = {}

    @property
    def _lookahead_ms(self) -> Millis:
        return self._claimer.horizon

    def notify_due(self, due_at: Millis) -> None:
        """Note that work of an unknown namespace is due."""
        if self._dispatcher.yielding:
            self._announced = min(self._announced, due_at)
            self._look_back(due_at)

    def notify_jobs(self, jobs: Iterable[Job], due_at: Millis) -> None:
        """Note that jobs have new timers, of which the first is due at ``due_at``."""
        yielding = self._dispatcher.yielding
        if yielding and any(job.namespace not in yielding for job in jobs):
            self._look_back(due_at, ahead=True)

    def notify_executions(self, executions: Iterable[Execution]) -> None:
        """Note executions that have become pending, or have made room for others."""
        yielding = self._dispatcher.yielding
        for execution in executions if yielding else ():
            if execution.namespace in yielding:
                continue
            if execution.state is State.PENDING and execution.available_at is not None:
                self._look_back(execution.available_at)
            if execution.exact:
                self._wake.set()

    def _look_back(self, due_at: Millis, *, ahead: bool = False) -> None:
        since = max(due_at, self._clock.now() - LOOK_BACK)
        self._since = min(self._since, since)
        if ahead:
            self._ahead_since = min(self._ahead_since, since)
        super().notify_due(due_at)

    def _gathering_time(self, now: Millis) -> Millis:
        # Hints were gathered during the request too.
        return min(MAX_STEP, super()._gathering_time(now)) - (self._clock.now() - now)

    def _schedule_poll(self, poll_at: Millis) -> None:
        if self._backlog.behind:
            super()._schedule_poll(poll_at)

    async def step(self, now: Millis) -> Millis:
        """Decide who goes first, and claim their work; return the time of the next poll."""
        if self._backlog.behind:
            await self._list_namespaces()
        behind = self._backlog.behind
        yielding = behind if self._namespaces - behind else frozenset()
        if yielding != self._dispatcher.yielding:
            self._dispatcher.set_yielding(yielding)
        if not yielding:
            self._since = self._ahead_since = 0
            self._full_since = {}
            return now + self._poll
        return await super().step(self._clock.now())

    async def _list_namespaces(self) -> None:
        """Find out whether there are other namespaces: a single one need make room for nobody."""
        if self._clock.monotonic() - self._listed_at < NAMESPACES_LIFETIME:
            return
        self._namespaces = frozenset((await self._store.storage_usage()).by_namespace)
        self._listed_at = self._clock.monotonic()
        if self._announced != NEVER:
            # Only now, since it may be the backlog's own work, and reading ahead again is costly.
            self._look_back(self._announced, ahead=True)
            self._announced = NEVER

    async def _claim_batch(self, now: Millis) -> ClaimResult | None:
        ahead, exact = self._capacity.favoured_limits(SMALL_BATCH)
        if not (ahead or exact):
            return None
        full = self._capacity.closed_lanes()
        self._full_since = {lane: self._full_since.get(lane, now) for lane in full}
        scope = ClaimScope(
            skipped_namespaces=self._dispatcher.yielding,
            # The clock may have been set back.
            since=min(self._since, now),
            ahead_since=min(self._ahead_since, now + self._claimer.horizon),
            urgent=True,
        )
        # Hints that arrive during the request lower these again.
        self._since = self._ahead_since = NEVER
        since, ahead_since = scope.since, scope.ahead_since
        try:
            claimed, _, turned_away = await self._claimer.claim(
                now, ahead=ahead, exact=exact, busy_lanes=full, scope=scope
            )
            resume_at = NEVER if claimed.resume_at is None else claimed.resume_at
            # A lane that has just become full will soon have its reserved slots.
            is_waiting = any(now - at < LOOK_BACK for at in self._full_since.values())
            again = now - LOOK_BACK
            since = max(since, again) if is_waiting or turned_away or not exact else now
            ahead_since = (
                max(ahead_since, again) if is_waiting or not ahead else now + self._claimer.horizon
            )
            # Each bound only advances, as ``resume_at`` may belong to the other.
            since = max(scope.since, min(since, resume_at))
            ahead_since = max(scope.ahead_since, min(ahead_since, resume_at))
        finally:
            self._since = min(self._since, since)
            self._ahead_since = min(self._ahead_since, ahead_since)
        self._pool_at = claimed.pool_at or NEVER
        return replace(claimed, wake_at=claimed.exact_at)
