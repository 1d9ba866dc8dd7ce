"""The follower role: applying the log, and starting an election when leader heartbeats stop."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

from tocsin.domain.errors import StoreError, StoreFull, StoreUnavailable
from tocsin.store.port.replication import Consensus
from tocsin.store.replicated.checksum_schedule import BackgroundHasher
from tocsin.store.replicated.election import CAMPAIGN_DELAY, Term, campaign_for_leader
from tocsin.store.replicated.log import RETRY_DELAY, LogRecord, read_log
from tocsin.store.replicated.replica_file import ReplicaFile
from tocsin.store.replicated.roster import LEADER, Leader
from tocsin.store.replicated.session import ReplicaUnusable
from tocsin.store.replicated.status import POLL_INTERVAL, ReplicaStatus
from tocsin.store.sqlite.threads import BlockingRunner

READ_AHEAD_CHUNKS = 64
"""Maximum log chunks buffered before they are applied."""

COMMIT_INTERVAL = 0.1
"""Seconds between commits while no caller waits; a commit costs more than most entries."""


@dataclass(kw_only=True, slots=True)
class FollowerLoop:
    """The loop that applies the log while this node is a follower."""

    copy: ReplicaFile
    status: ReplicaStatus
    hashes: BackgroundHasher
    consensus: Consensus
    runner: BlockingRunner
    monotonic: Callable[[], float]
    own: Leader
    _last_fence: int = 0
    _applied_at: float = float("-inf")

    async def run(self) -> Term:
        """Apply the log until this node is elected leader, and return the new term.

        Raises ``StoreError`` if the log cannot be applied.
        """
        status, roster, copy = self.status, self.status.roster, self.copy
        # A failed commit may still have reached the file.
        await self.runner.write(copy.load)
        if copy.cluster != roster.identity.id:
            raise ReplicaUnusable("its file is gone")
        head = copy.position
        queue: asyncio.Queue[LogRecord] = asyncio.Queue(READ_AHEAD_CHUNKS)

        async def read_ahead() -> None:
            async for records in read_log(self.consensus, copy.position):
                await queue.put(records)
                status.notify_waiters()

        reading = asyncio.create_task(read_ahead(), name="log")
        try:
            while True:
                status.require_usable()
                if not queue.empty():
                    await self._wait_for_batch(queue)
                    records = [queue.get_nowait() for _ in range(queue.qsize())]
                    await self._apply_log_records(records)
                    head = records[-1].revision
                if reading.done():
                    reading.result()
                if (term := self._begin_term_if_elected(head)) is not None:
                    return term
                fence, wait = roster.revision(LEADER), self._campaign_delay()
                if wait <= 0 and queue.empty() and status.verified:
                    with suppress(StoreError):
                        await campaign_for_leader(
                            self.consensus, roster, replace(self.own, head=head)
                        )
                await status.wait_until(
                    lambda: queue.qsize() or roster.revision(LEADER) != fence,  # noqa: B023
                    min(max(wait, RETRY_DELAY), POLL_INTERVAL),
                )
        finally:
            reading.cancel()
            await asyncio.gather(reading, return_exceptions=True)

    async def _wait_for_batch(self, queue: asyncio.Queue[LogRecord]) -> None:
        status = self.status
        if (left := self._applied_at + COMMIT_INTERVAL - self.monotonic()) > 0:
            await status.wait_until(
                lambda: status.awaited or not status.leader or queue.full(),
                min(left, COMMIT_INTERVAL),
            )

    async def _apply_log_records(self, records: list[LogRecord]) -> None:
        try:
            while await self.runner.write(partial(self.copy.apply, records)):
                await self.hashes.start(self.copy.position)
        except ReplicaUnusable, StoreFull, StoreUnavailable:
            raise
        except StoreError as error:
            # The leader applied the same entry, so a retry cannot help.
            raise ReplicaUnusable(f"its tables differ ({error.__cause__})") from error
        self._applied_at = self.monotonic()
        self.status.last_error = None
        self.status.notify_waiters()

    def _begin_term_if_elected(self, head: int) -> Term | None:
        """Return a new term if this node was elected and has not yet begun it."""
        roster = self.status.roster
        elected, fence = roster.leader, roster.revision(LEADER)
        if elected.instance != self.own.instance or fence <= self._last_fence:
            return None
        if head < elected.head:
            return None  # An older snapshot has replaced the replica since the election.
        self._last_fence = fence
        return Term(
            self.consensus,
            fence=fence,
            head=head,
            timeout=self.status.options.leader_timeout,
            monotonic=self.monotonic,
        )

    def _campaign_delay(self) -> float:
        """Return the seconds until this node may try to become the leader."""
        status, options = self.status, self.status.options
        is_other = status.roster.leader.address not in {"", options.address}
        is_unfit = status.stopping or status.last_error or status.newest_schema > options.knows
        wait = (options.leader_timeout if is_other else 0) + (CAMPAIGN_DELAY if is_unfit else 0)
        if status.should_step_down:
            wait += 2 * CAMPAIGN_DELAY
        return wait - status.roster.heartbeat_age
