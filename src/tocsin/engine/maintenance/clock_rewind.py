"""Replanning of jobs after the clock was set back.

The store keeps a watermark: the latest time that any node has used. If the watermark is in the
future, even after a restart, one node replans the jobs and resets the watermark to the present.
"""

import asyncio
from functools import partial
from typing import Protocol

import structlog

from tocsin.domain.claims.clock_rewind import plan_rewind
from tocsin.domain.duration import format_duration
from tocsin.domain.instant import DAY, SECOND, Millis
from tocsin.engine.buffer import BufferedClaim
from tocsin.engine.claiming import Claimer
from tocsin.engine.clock import JumpDetector
from tocsin.store.port import Cursor, JobStore, MaintenanceStore, NodeReader
from tocsin.store.port.maintenance import WATERMARK_KEY

log = structlog.stdlib.get_logger("tocsin.engine")

MIN_BACKWARD_JUMP: Millis = SECOND
"""Smaller backward steps are normal clock corrections."""

MIN_TIMER_JUMP: Millis = 100
"""A clock jump of this size resets the dispatcher's timer."""

MAX_MARK_LAG: Millis = 10 * SECOND
"""How far the watermark may lag, to avoid a write every second."""

PAUSE = 0.02
"""Seconds between two batches of replanned jobs, so that claims and results can be written."""

REPORT_PERIOD = 3_600.0
"""Seconds for which a backward jump is reported."""

DISTRUST_PERIOD = 3_600.0
"""Seconds for which retention pauses after a forward jump of a day or more."""

LOCK_KEY = "clock_rewind"


class _Store(JobStore, MaintenanceStore, NodeReader, Protocol): ...


class ClockRewind:
    """Recomputes jobs' next fire times after the clock jumps backward."""

    def __init__(self, *, store: _Store, claimer: Claimer) -> None:
        self._store = store
        self._claimer = claimer
        self._clock = claimer.clock
        self._jumps = JumpDetector(self._clock)
        self._last: Millis = 0
        """The instant of the last step."""
        self._mark: Millis | None = None
        """The cached watermark; ``None`` before the first read."""
        self._has_stranded = False
        """Whether this node may still hold claims that the jump has left due far in the future."""
        self._unstored: set[BufferedClaim] = set()
        """Results from before the clock went back; a retry among them is dated far ahead."""
        self._reached: Millis = 0
        self._unsaved_mark: Millis = 0
        """The time reached before the jump, until it is stored."""
        self._replan_pending = False
        """Whether some node still has to replan."""
        self._doubted_until = float("-inf")
        self._set_back_at = float("-inf")
        self._set_back_by: Millis = 0

    async def step(self, now: Millis) -> int:
        """Replan jobs if the clock was set back; return how many got a new fire time."""
        if not (self._claimer.lease.is_valid and self._clock.ready):
            return 0
        if abs(self._jumps.measure_jump(now)) >= MIN_TIMER_JUMP:
            self._claimer.dispatcher.on_clock_change()
        reached = max(self._last, self._claimer.latest)
        self._last = self._claimer.latest = now
        if reached - now >= MIN_BACKWARD_JUMP:
            self._report_clock_jump(reached - now)
            self._unsaved_mark = max(self._unsaved_mark, reached)
            self._has_stranded = True
            self._unstored, self._reached = (
                self._claimer.dispatcher.claims_being_recorded(),
                reached,
            )
        elif self._unstored and self._unstored.isdisjoint(
            self._claimer.dispatcher.claims_being_recorded()
        ):
            self._unstored.clear()
            # The results from before the jump are now stored, and their retries may be dated far
            # ahead. Raise the watermark, so that the jobs are replanned once more.
            self._unsaved_mark = max(self._unsaved_mark, self._reached)
        elif (
            self._mark is not None
            and not self._has_unfinished_work
            and abs(now - self._mark) < MAX_MARK_LAG
        ):
            return 0
        if self._has_stranded:
            await self._release_far_future_claims(now)
        if self._mark is None:
            # The watermark is written only every few seconds, so after a crash it can be behind the
            # time that a node had reached. The nodes' last heartbeats are more recent.
            beats = [node.heartbeat_at for node in await self._store.nodes()]
            ahead = max(beats, default=now)
            self._unsaved_mark = max(
                self._unsaved_mark, ahead if ahead - now >= MIN_BACKWARD_JUMP else 0
            )
        return await self._replan_if_clock_set_back(now)

    def clear_cache(self) -> None:
        """Forget the cached watermark, which another leader may have changed."""
        self._mark = None

    @property
    def _has_unfinished_work(self) -> bool:
        """Whether a clock jump is only partly handled, for example after a store error."""
        return self._replan_pending or self._has_stranded or self._unsaved_mark > 0

    async def _release_far_future_claims(self, now: Millis) -> None:
        """Release claims whose due time is far in the future now that the clock went back."""
        # A claim that was requested before the jump would plan by the old time after the repair.
        await self._claimer.wait_for_pending()
        dispatcher = self._claimer.dispatcher
        stranded = dispatcher.drop_unstarted_claims(
            after=now + self._claimer.horizon + MIN_BACKWARD_JUMP
        )
        if stranded:
            await self._claimer.release(stranded)
        # A claim request that seemed to fail may have claimed runs far ahead too. Keep checking
        # until its outcome is known.
        self._has_stranded = dispatcher.capacity.unconfirmed > 0

    async def _replan_if_clock_set_back(self, now: Millis) -> int:
        """Replan jobs if the latest time recorded in the store is in the future; else record now.

        Returns the number of jobs whose next fire time changed.
        """
        stored = await self._store.get_metadata(WATERMARK_KEY)
        # An older version stored no watermark. Assume one just ahead of now, so that its timers are
        # checked once.
        mark = now + MIN_BACKWARD_JUMP if stored is None else int(stored)
        if now - mark >= DAY:
            self._doubted_until = self._clock.monotonic() + DISTRUST_PERIOD
        if self._unsaved_mark or stored is None:
            # Raise the watermark even if it is already high enough. A node that is replanning
            # resets it only if it is unchanged, so that node then starts over.
            raised = max(mark + 1, self._unsaved_mark)
            if not await self._store.set_metadata(WATERMARK_KEY, str(raised), if_value=stored):
                return 0
            self._unsaved_mark, mark = 0, raised
        if mark - now < MIN_BACKWARD_JUMP:
            self._replan_pending = False
            if now - mark >= MAX_MARK_LAG // 2:
                await self._store.set_metadata(WATERMARK_KEY, str(now), if_value=stored)
            self._mark = now
            return 0
        self._mark = mark
        if not self._replan_pending:
            self._replan_pending = True
            # Warn only of a real jump. The watermark that is assumed for an older version lies just
            # ahead of now.
            if mark - now >= 2 * MIN_BACKWARD_JUMP and not self.last_backward_jump:
                self._report_clock_jump(mark - now)
        return await self._replan_jobs(mark)

    async def _replan_jobs(self, mark: Millis) -> int:
        store, own = self._store, self._claimer.lease.incarnation
        lock_owner = await store.get_metadata(LOCK_KEY)
        if (
            lock_owner
            and lock_owner != own
            and lock_owner in {node.incarnation for node in await store.nodes()}
        ):
            return 0
        if lock_owner != own and not await store.set_metadata(LOCK_KEY, own, if_value=lock_owner):
            return 0
        moved: set[str] = set()
        after: Cursor | None = None
        while True:
            now = self._clock.now()
            part = await store.rewind(now=now, decide=partial(plan_rewind, now=now), after=after)
            moved.update(part.jobs)
            after = part.next
            if after is None:
                break
            await asyncio.sleep(PAUSE)
        if await store.set_metadata(WATERMARK_KEY, str(self._clock.now()), if_value=str(mark)):
            self._replan_pending = False
        await store.set_metadata(LOCK_KEY, "", if_value=own)
        if moved:
            log.info("clock.taken_back", jobs=len(moved), meaning="they are replanned from now")
        return len(moved)

    def _report_clock_jump(self, by: Millis) -> None:
        self._set_back_by = by
        self._set_back_at = self._clock.monotonic()
        back = format_duration(by // SECOND * SECOND)
        log.warning(
            "clock.set_back",
            by_ms=by,
            meaning=f"the time went back by {back}; the next runs are recalculated",
            remedy="find out why the clock was wrong (NTP)",
        )

    @property
    def last_backward_jump(self) -> Millis:
        """The size in milliseconds of the last backward clock jump; 0 if over an hour ago."""
        recent = self._clock.monotonic() - self._set_back_at < REPORT_PERIOD
        return self._set_back_by if recent else 0

    def is_plausible_time(self, now: Millis) -> bool:
        """Return whether the clock can be trusted to decide which history has expired.

        A clock that wrongly jumped forward would make all history appear expired.
        """
        known = self._mark is not None and now - self._mark < DAY
        return known and self._clock.monotonic() >= self._doubted_until
