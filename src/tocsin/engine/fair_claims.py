"""The loop that claims for the namespaces that are on time, while others are behind."""

from collections.abc import Iterable
from dataclasses import replace

from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.jobs.model import Job
from tocsin.engine.claim_loops import NEVER, SMALL_BATCH, ClaimLoop
from tocsin.engine.claiming import Claimer
from tocsin.store.port import ClaimResult, ClaimScope, JobStore

POLL: Millis = 100
"""The poll interval. It is short, because a request reads all work since the previous one."""

MAX_STEP: Millis = 10
"""The longest wait between two claims.

The other loops wait longer as the node's load grows. That load comes from the namespaces that are
behind, so it should hardly slow this loop down.
"""

LOOK_BACK: Millis = SECOND
"""How far back a request may reread due work that was announced late or found no slot."""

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
        self._backlog.changed.add(self._wake.set)
        self._namespaces: frozenset[str] = frozenset()
        self._listed_at = float("-inf")
        self._since: Millis = 0
        self._ahead_since: Millis = 0
        """The earliest due times that the next request reads.

        ``_ahead_since`` applies to the timers of jobs that are claimed ahead, and ``_since`` to all
        other work.
        """
        self._announced = NEVER
        """The earliest due time passed to ``notify_due`` since the namespaces were last listed."""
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
        """Claim soon if a favoured run has become pending, or may have unblocked an exact job."""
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
        # Notifications of new work also accumulated during the last request, so subtract its
        # duration from the wait.
        return min(MAX_STEP, super()._gathering_time(now)) - (self._clock.now() - now)

    def _schedule_poll(self, poll_at: Millis) -> None:
        if self._backlog.behind:
            super()._schedule_poll(poll_at)

    async def step(self, now: Millis) -> Millis:
        """Favour the namespaces that are not behind, and claim for them; return when to poll."""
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
        """Refresh the list of namespaces, which shows whether any is not behind."""
        if self._clock.monotonic() - self._listed_at < NAMESPACES_LIFETIME:
            return
        self._namespaces = frozenset((await self._store.storage_usage()).by_namespace)
        self._listed_at = self._clock.monotonic()
        if self._announced != NEVER:
            # Another node announced work of an unknown namespace, which is probably part of the
            # backlog. Rereading the timers of jobs that are claimed ahead is costly, so do it for
            # such work only here, once for each refresh of the namespaces.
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
            # If the clock was set back, the last request ended in the future. Never begin later
            # than now.
            since=min(self._since, now),
            ahead_since=min(self._ahead_since, now + self._claimer.horizon),
            urgent=True,
        )
        # Reset the bounds before the request. A notification of new work that arrives meanwhile
        # lowers them, and is kept when they are set below.
        self._since = self._ahead_since = NEVER
        since, ahead_since = scope.since, scope.ahead_since
        try:
            claimed, _, turned_away = await self._claimer.claim(
                now, ahead=ahead, exact=exact, busy_lanes=full, scope=scope
            )
            resume_at = NEVER if claimed.resume_at is None else claimed.resume_at
            # This request skipped the full lanes. A lane that has only just become full will soon
            # free the slots reserved for the namespaces that are not behind, so the next request
            # rereads the recent work.
            is_waiting = any(now - at < LOOK_BACK for at in self._full_since.values())
            again = now - LOOK_BACK
            since = max(since, again) if is_waiting or turned_away or not exact else now
            ahead_since = (
                max(ahead_since, again) if is_waiting or not ahead else now + self._claimer.horizon
            )
            # `resume_at` is the earliest due time left unclaimed, whether of work that is claimed
            # ahead or of other work. It may therefore lie before the previous value of either
            # bound, and must not move that bound back.
            since = max(scope.since, min(since, resume_at))
            ahead_since = max(scope.ahead_since, min(ahead_since, resume_at))
        finally:
            self._since = min(self._since, since)
            self._ahead_since = min(self._ahead_since, ahead_since)
        self._pool_at = claimed.pool_at or NEVER
        return replace(claimed, wake_at=claimed.exact_at)
