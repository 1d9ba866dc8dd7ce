"""The two loops that claim executions: one in advance, the other exactly at the due time.

The loops are separate so that executions that are already due never wait behind a large batch.

For the same reason, claims at the due time precede other writes on SQLite, and have their own
connection on PostgreSQL.
"""

import asyncio
from collections.abc import Callable
from dataclasses import replace
from zlib import crc32

from tocsin.domain.errors import LeaseRevoked
from tocsin.domain.instant import Millis
from tocsin.engine.claiming import Claimer, ClaimOutcome
from tocsin.engine.idleness import VALID_FOR, Idleness
from tocsin.engine.loop import LoopBackoff
from tocsin.engine.pace import MIN_STORE_STEP
from tocsin.engine.turns import Turns
from tocsin.store.port import ClaimResult

BATCH = 1_000
"""Maximum executions per claim."""

SMALL_BATCH = 250
"""Batch size while exact claims or other namespaces may have to wait for the running batch."""

NEVER: Millis = 10**15

LEAD_TIME: Millis = 100
"""How long before a run is due its claim should begin, so that the call starts on time."""


class ClaimLoop:
    """Base class for loops that claim executions when due, when woken, and at a poll interval."""

    name = ""

    def __init__(self, *, claimer: Claimer, poll: Millis) -> None:
        self._claimer = claimer
        self._dispatcher = claimer.dispatcher
        self._capacity = claimer.dispatcher.capacity
        self._pace = claimer.dispatcher.pace
        self._backlog = claimer.dispatcher.backlog
        self._turns = Turns(self._backlog)
        self._lease = claimer.lease
        self._clock = claimer.clock
        self._poll = poll
        self._wake = asyncio.Event()
        self._backoff = LoopBackoff(self.name, claimer.meter)
        self._last_step = float("-inf")
        """When a claim last succeeded or was found needless, on the monotonic clock."""
        self._next_claim_at = float("inf")
        """When the next claim begins; infinite during one, so that no ``notify_due`` is lost."""
        self._timer: asyncio.TimerHandle | None = None
        self._pool_at = NEVER
        self._is_resting = False
        self._stopping = False

    @property
    def last_error(self) -> str:
        """The store error of the last claim, if it failed."""
        return self._backoff.last_error

    @property
    def is_disk_full(self) -> bool:
        """Whether that error was a lack of space for the database."""
        return self._backoff.is_disk_full

    @property
    def stalled_for(self) -> float:
        """The seconds since a claim last succeeded or was needless; 0 once the loop is stopped."""
        return 0 if self._stopping else self._clock.monotonic() - self._last_step

    def notify_due(self, due_at: Millis) -> None:
        """Wake the loop if its next poll would be too late for work due at ``due_at``.

        Later work waits for the poll, since all nodes are notified and another usually claims it.
        """
        now = self._clock.now()
        # Remember the latest time at which work was planned. If the clock is set back before the
        # next claim, `ClockRewind` detects the jump from this value.
        self._claimer.latest = max(self._claimer.latest, now)
        soon = now + max(self._lookahead_ms, self._poll)
        if self._is_resting:
            self._schedule_poll(now + self._poll)
        if due_at <= min(self._next_claim_at, soon) + LEAD_TIME:
            self._wake.set()

    @property
    def _lookahead_ms(self) -> Millis:
        """How many milliseconds before their due time executions are claimed."""
        return 0

    def _gathering_time(self, now: Millis) -> Millis:
        """Return how long to wait after a claim, so that the next one covers more new work."""
        return min(self._pace.store_step, self._pool_at - now)

    def stop(self) -> None:
        """Make ``run`` return after the current claim."""
        self._stopping = True
        self._wake.set()

    async def step(self, now: Millis) -> Millis:
        """Claim as many due executions as capacity allows; return the time of the next poll."""
        if not (self._lease.is_valid and self._clock.ready):
            return now + self._poll
        claimed = await self._claim_batch(now) if self._claimer.allowed.is_set() else None
        self._last_step = self._clock.monotonic()
        if claimed is None:
            return now + self._poll
        # Claim again at once only after progress. If work remains but none could be claimed, the
        # node is full, and the dispatcher wakes this loop when it has room.
        if claimed.more and (claimed.claims or claimed.closed):
            return now
        return self._next_poll_time(now, claimed.wake_at)

    def _next_poll_time(self, now: Millis, wake_at: Millis | None) -> Millis:
        poll_at = now + self._poll
        return poll_at if wake_at is None else min(poll_at, max(wake_at, now + 1))

    async def _claim_batch(self, now: Millis) -> ClaimResult | None:
        """Send one claim request to the store; return ``None`` if there is no capacity."""
        raise NotImplementedError

    def _wake_when_free(
        self,
        skipped: frozenset[int | str],
        busy_lanes: Callable[[], frozenset[int]],
        available: Callable[[], int],
    ) -> None:
        """If a limit restricted the last claim, claim again as soon as that limit allows."""
        is_full = not available()
        if skipped or is_full or self._capacity.busy_jobs():
            self._capacity.notify_when_free(
                self._wake.set,
                available=available,
                by_capacity=is_full,
                busy_lanes=busy_lanes,
                skipped=skipped,
            )

    async def run(self) -> None:
        """Claim executions repeatedly until ``stop`` is called."""
        while not self._stopping:
            self._wake.clear()
            now = self._clock.now()
            try:
                poll_at = await self.step(now)
            except LeaseRevoked as error:
                self._dispatcher.on_revoked(error.incarnation)
                await asyncio.sleep(self._poll / 1_000)
                continue
            except Exception as error:  # noqa: BLE001
                # No error may end this loop, or the node would stop running jobs. It is logged and
                # retried.
                await asyncio.sleep(self._backoff.record_failure(error))
                continue
            self._backoff.record_success()
            # Wait a moment before the next claim, so that one claim serves many notifications of
            # new work. Wait less if work is already waiting, or a pool's rate limit allows the next
            # run sooner.
            step = self._gathering_time(now) if poll_at > now else 0
            step = max(step, MIN_STORE_STEP)
            gathered_at = self._clock.monotonic() + step / 1_000
            self._schedule_poll(poll_at)
            await self._wake.wait()
            if self._timer is not None:
                self._timer.cancel()
                self._timer = None
            self._next_claim_at, self._is_resting = float("inf"), False
            if (rest := gathered_at - self._clock.monotonic()) > 0:
                await asyncio.sleep(min(rest, step / 1_000))

    def _schedule_poll(self, poll_at: Millis) -> None:
        """Schedule the next poll, at most one interval away in case the clock was set back."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        self._is_resting = False
        now = self._clock.now()
        delay = min(poll_at - now, self._poll) / 1_000
        if delay <= 0:
            self._wake.set()
        elif not self._wake.is_set():
            self._next_claim_at = now + delay * 1_000
            self._timer = asyncio.get_running_loop().call_later(delay, self._wake.set)


class RestingClaimLoop(ClaimLoop):
    """A claim loop that stops polling while the node is idle."""

    def __init__(self, *, claimer: Claimer, idleness: Idleness, poll: Millis) -> None:
        super().__init__(claimer=claimer, poll=poll)
        self._idleness = idleness

    def notify_due(self, due_at: Millis) -> None:
        """End the node's idleness, and wake the loop if needed."""
        self._idleness.end()
        super().notify_due(due_at)

    def note_idleness(self) -> None:
        """Skip the next poll if the node has just been found idle, or else resume polling."""
        if self._idleness.is_idle() and self._timer is not None:
            self._timer.cancel()
            delay = max(self._poll, VALID_FOR) / 1_000
            self._timer = asyncio.get_running_loop().call_later(delay, self._wake.set)
            self._is_resting, self._last_step = True, self._clock.monotonic()
        elif self._is_resting:
            self._wake.set()


class DueClaimLoop(RestingClaimLoop):
    """Claims executions only when they are due and can start immediately.

    This serves exact jobs, which cannot be claimed in advance.
    """

    name = "fire_exact"

    def __init__(self, *, claimer: Claimer, idleness: Idleness, poll: Millis) -> None:
        # ``PrefetchLoop`` usually polls for both loops; this poll is the fallback.
        super().__init__(claimer=claimer, idleness=idleness, poll=poll * 3 // 2)
        self._slots = BATCH
        """The most runs per claim; reduced after claimed runs were released for lack of a slot."""
        self._earliest_hint = NEVER
        """The earliest due time passed to ``notify_due`` since this loop's last claim.

        A result from ``PrefetchLoop`` may predate that work, and must not delay the poll for it.
        """

    def notify_due(self, due_at: Millis) -> None:
        """Remember that work is due at ``due_at``, and wake the loop if needed."""
        self._earliest_hint = min(self._earliest_hint, due_at)
        super().notify_due(due_at)

    @property
    def claim_limit(self) -> int:
        """The maximum number of executions to ask for in the next claim request."""
        batch = SMALL_BATCH if self._claimer.is_shared else BATCH
        return min(batch, self._slots, self._capacity.free_slots)

    def record_result(self, now: Millis, result: ClaimOutcome) -> None:
        """Adjust this loop's batch size and next poll time from the result of a claim request."""
        claimed, need_slots, turned_away = result
        self._last_step = self._clock.monotonic()
        self._claimer.exact_demand.next_at = claimed.exact_at
        self._pool_at = claimed.pool_at or NEVER
        if turned_away:
            # Some claimed runs found no free slot and had to be released, so their target's lane is
            # nearly full. Ask for fewer next time.
            self._slots = max(1, 2 * (need_slots - turned_away))
        elif need_slots:
            self._slots = min(BATCH, 2 * self._slots)
        if self._timer is not None:
            # ``PrefetchLoop`` made this claim, so reschedule this loop's poll.
            at_once = claimed.more and (need_slots or claimed.closed)
            poll_at = now if at_once else self._next_poll_time(now, claimed.exact_at)
            self._schedule_poll(min(poll_at, self._earliest_hint))

    async def _claim_batch(self, now: Millis) -> ClaimResult | None:
        self._earliest_hint = NEVER
        capacity = self._capacity
        slots, full = self.claim_limit, capacity.full_lanes()
        skipped = full | capacity.busy_jobs()
        claimed: ClaimResult | None = None
        if slots:
            result = await self._claimer.claim(now, exact=slots, busy_lanes=full, turns=self._turns)
            self.record_result(now, result)
            claimed = result.claimed
        self._wake_when_free(skipped, capacity.full_lanes, lambda: capacity.free_slots)
        return claimed


class PrefetchLoop(RestingClaimLoop):
    """Claims executions shortly before they are due.

    While ``DueClaimLoop`` is idle and there is spare capacity, each request also covers that loop's
    work, so that a quiet node needs only one query per poll.
    """

    name = "fire"

    def __init__(
        self, *, claimer: Claimer, idleness: Idleness, poll: Millis, exact: DueClaimLoop
    ) -> None:
        super().__init__(claimer=claimer, idleness=idleness, poll=poll)
        self._exact = exact
        self._was_empty = False
        """Whether the last claim found nothing, and the next due work is not of an exact job."""
        self._has_claimed = False

    @property
    def _lookahead_ms(self) -> Millis:
        return self._claimer.horizon

    async def _claim_batch(self, now: Millis) -> ClaimResult | None:
        capacity = self._capacity
        saturated = capacity.saturated_lanes()
        skipped = saturated | capacity.busy_jobs()
        # Make small claims, and leave exact work to `DueClaimLoop`, if that loop expects work or
        # several namespaces are behind. Such namespaces take turns claim by claim, so small claims
        # share the node more fairly.
        hurried = self._claimer.exact_demand.expects_claims() or len(self._backlog.behind) > 1
        batch = SMALL_BATCH if hurried or self._claimer.is_shared else BATCH
        ahead = min(batch, capacity.ahead_limit)
        slots = self._exact.claim_limit
        # One request can serve both loops only while no lane is busy, because they skip different
        # lanes.
        is_separate = hurried or self._backlog.behind or saturated or capacity.full_lanes()
        if is_separate or ahead + slots > capacity.remaining:
            slots = 0
        claimed: ClaimResult | None = None
        if ahead:
            result = await self._claimer.claim(
                now, ahead=ahead, exact=slots, busy_lanes=saturated, turns=self._turns
            )
            claimed = result.claimed
            self._has_claimed = bool(claimed.claims)
            self._was_empty = not claimed.claims and claimed.wake_at != claimed.exact_at
            if slots:
                claimed = self._forward_to_due_loop(now, result)
        self._wake_when_free(skipped, capacity.saturated_lanes, lambda: capacity.ahead_limit)
        return claimed

    def _next_poll_time(self, now: Millis, wake_at: Millis | None) -> Millis:
        poll_at = super()._next_poll_time(now, wake_at)
        if self._was_empty and wake_at is not None and wake_at - self._lookahead_ms > now:
            # After an idle period, claim as early as possible, in case a burst follows.
            return min(poll_at, wake_at - self._lookahead_ms)
        if self._has_claimed and not self._claimer.is_alone:
            # A poll claims all work that has come within the horizon since any node's last poll.
            # With fixed intervals, the node that polls after the longest gap would always get the
            # most, so vary the interval.
            early = crc32(f"{self._lease.incarnation}{now}".encode()) % (self._poll // 2)
            return min(poll_at, now + self._poll - early)
        return poll_at

    def _forward_to_due_loop(self, now: Millis, result: ClaimOutcome) -> ClaimResult:
        """Pass on the result of a claim made for both loops, and return this loop's part of it."""
        claimed = result.claimed
        self._exact.record_result(now, result)
        if claimed.wake_at is not None and claimed.wake_at <= now + self._claimer.horizon:
            # This claim has taken all work within the horizon that can be claimed ahead. The work
            # that remains within it is exact and belongs to `DueClaimLoop`, so do not wake this
            # loop for it.
            return replace(claimed, wake_at=None)
        return claimed
