"""Graceful shutdown of the engine."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Protocol

import structlog

from tocsin.cluster.bus import Bus, WorkDue
from tocsin.domain.errors import StoreError, StoreUnavailable
from tocsin.engine.claiming import Claimer
from tocsin.engine.loop import LoopBackoff
from tocsin.engine.options import EngineOptions
from tocsin.engine.recorder import Recorder
from tocsin.store.port import ClaimStore, NodeStore

log = structlog.stdlib.get_logger("tocsin.engine")


STORE_TIMEOUT = 5.0
"""Seconds that shutdown allows for storing results, beyond the ``shutdown_grace`` for calls."""


class _Store(ClaimStore, NodeStore, Protocol): ...


class Shutdown:
    """The steps of a graceful engine shutdown, whose time limit starts when this is created."""

    def __init__(
        self,
        *,
        store: _Store,
        claimer: Claimer,
        recorder: Recorder,
        bus: Bus,
        options: EngineOptions,
    ) -> None:
        self._store = store
        self._dispatcher = claimer.dispatcher
        self._lease = claimer.lease
        self._clock = claimer.clock
        self._meter = claimer.meter
        self._recorder = recorder
        self._bus = bus
        self._options = options
        self._stop_by = self._clock.monotonic() + options.shutdown_grace / 1_000 + STORE_TIMEOUT

    async def drain_and_record(self, drain: Callable[[], Awaitable[None]] | None) -> None:
        """Release unstarted claims, then finish and record the calls."""
        await self._release_future_claims()
        unstarted = self._dispatcher.drop_unstarted_claims()
        await asyncio.gather(
            self._release_claims(self._lease.incarnation, unstarted),
            self._finish_calls(drain),
        )
        try:
            await asyncio.wait_for(self._recorder.flush(), self.time_left)
        except TimeoutError:
            # The traceback of a timeout would add nothing.
            log.error(  # noqa: TRY400
                "results.not_stored", count=self._recorder.waiting
            )

    async def _finish_calls(self, drain: Callable[[], Awaitable[None]] | None) -> None:
        if drain is not None:
            await drain()
            # One more second lets the drained calls return their results.
            self._stop_by = max(self._stop_by, self._clock.monotonic() + 1 + STORE_TIMEOUT)
        await self._dispatcher.finish_calls(max(0, round(1_000 * (self.time_left - STORE_TIMEOUT))))

    @property
    def time_left(self) -> float:
        """Seconds until the shutdown deadline; at least 1."""
        return max(1.0, self._stop_by - self._clock.monotonic())

    async def _with_timeout[T](self, request: Awaitable[T]) -> T:
        """Await a store request; raise ``StoreUnavailable`` at the deadline."""
        try:
            return await asyncio.wait_for(request, self.time_left)
        except TimeoutError:
            raise StoreUnavailable("the store did not respond in time") from None

    async def _release_future_claims(self) -> None:
        """Release claims that other nodes can still start on time, and run the rest locally."""
        options = self._options
        hold = min(options.poll * 3 // 2, options.horizon, options.shutdown_grace)
        later = self._dispatcher.drop_unstarted_claims(after=self._clock.now() + hold)
        give_back = asyncio.create_task(self._release_claims(self._lease.incarnation, later))
        if self._dispatcher.unstarted_count:
            await asyncio.sleep(hold / 1_000)
        await give_back

    async def _release_claims(self, incarnation: str, execution_ids: list[str]) -> None:
        """Return unstarted claims to the store, so that they are not later treated as lost."""
        backoff = LoopBackoff("give_back", self._meter)
        give_up_at = self._clock.monotonic() + self.time_left
        while execution_ids:
            try:
                await self._with_timeout(
                    self._store.release_claims(incarnation, execution_ids, now=self._clock.now())
                )
            except StoreError as error:
                pause = backoff.record_failure(error)
                if self._clock.monotonic() + pause > give_up_at:
                    # This is an error of the database and not a bug, so a traceback would add
                    # nothing.
                    log.error(  # noqa: TRY400
                        "give_back.failed", count=len(execution_ids), error=str(error)
                    )
                    return
                await asyncio.sleep(pause)
            else:
                # Notify the other nodes, whose next poll would be too late.
                self._bus.publish(WorkDue(at=self._clock.now()))
                return

    async def deregister(self) -> None:
        """Deregister this node and end its lease, unless it still has unstored results."""
        incarnation = self._lease.incarnation
        if not incarnation or self._recorder.waiting:
            return
        try:
            # Release the runs of claim requests that seemed to fail but were committed. They never
            # reached the buffer, so none has started.
            owned = await self._with_timeout(self._store.owned_job_versions(incarnation))
            await self._release_claims(
                incarnation, [claim for claim in owned if not self._dispatcher.is_buffered(claim)]
            )
            await self._with_timeout(self._store.leave(incarnation))
        except StoreError as error:
            log.warning("leave.failed", error=str(error))
