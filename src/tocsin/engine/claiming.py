"""Claiming executions from the store for the dispatcher."""

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from typing import NamedTuple, Protocol

from tocsin.cluster.bus import Bus, ExecutionsChanged, JobsChanged, WorkDue
from tocsin.domain.claims.misfire_and_overlap import plan_fires
from tocsin.domain.errors import LeaseRevoked
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, mark_completed
from tocsin.engine.claim_limits import ClaimFetch
from tocsin.engine.clock import Clock
from tocsin.engine.dispatch import Dispatcher
from tocsin.engine.exact_demand import ExactDemand
from tocsin.engine.lease import Lease
from tocsin.engine.metrics import EngineMetrics
from tocsin.engine.outcome_log import log_outcomes
from tocsin.engine.turns import Turns
from tocsin.store.port import ClaimRequest, ClaimResult, ClaimScope, ClaimStore, JobStore
from tocsin.store.port.maintenance import PendingWork

BUFFER_BATCH = 250
"""Claims buffered per batch: about 1 ms of work."""


class _Store(ClaimStore, JobStore, Protocol): ...


class ClaimOutcome(NamedTuple):
    """The result of a claim request, with how many of its exact claims found no slot."""

    claimed: ClaimResult
    need_slots: int
    """The number of exact claims."""
    turned_away: int
    """Exact claims released for lack of a slot."""


class Claimer:
    """Claims executions and passes them to the dispatcher. Several loops may use it at once."""

    def __init__(
        self,
        *,
        store: _Store,
        dispatcher: Dispatcher,
        lease: Lease,
        allowed: asyncio.Event,
        exact_demand: ExactDemand,
        clock: Clock,
        bus: Bus,
        meter: EngineMetrics,
        horizon: Millis,
    ) -> None:
        self._store = store
        self.dispatcher = dispatcher
        self.lease = lease
        self.allowed = allowed
        """Set while this node may claim, which ``WorkGate`` decides."""
        self.excluded_jobs: set[str] = set()
        """The ids of jobs that are left to other nodes."""
        self.clock = clock
        self._bus = bus
        self.meter = meter
        self.horizon = horizon
        """How many milliseconds before their due time runs may be claimed."""
        self.latest: Millis = 0
        """The highest clock reading at a claim or ``notify_due``, to detect a clock set back."""
        self.exact_demand = exact_demand
        self.pools_waiting = False
        """Whether the last claim left executions waiting for a pool."""
        self.is_alone = False
        """Whether no other node is registered."""
        self.is_shared = False
        """Whether several namespaces use the store. Each waits for the others' claims."""
        self._wake_at: Millis | None = None
        self._exact_at: Millis | None = None
        self._in_progress: set[asyncio.Future[None]] = set()

    def note_store_users(self, pending: PendingWork) -> None:
        """Remember whether several nodes, and several namespaces, use the store."""
        self.is_alone = not pending.has_several_nodes
        self.is_shared = self.dispatcher.backlog.is_shared = pending.has_several_namespaces

    async def claim(
        self,
        now: Millis,
        *,
        ahead: int = 0,
        exact: int = 0,
        busy_lanes: frozenset[int],
        scope: ClaimScope | None = None,
        turns: Turns | None = None,
    ) -> ClaimOutcome:
        """Claim up to ``ahead`` executions in advance, and up to ``exact`` at their due time.

        If several namespaces are behind, ``turns`` may exclude all but one of those from the
        request.

        Raises ``LeaseRevoked`` if the node lost its lease, and ``StoreError`` if the store fails.
        """
        self.latest = max(self.latest, now)
        request = ClaimRequest(
            incarnation=self.lease.incarnation,
            now=now,
            ahead_until=now + self.horizon,
            ahead_limit=ahead,
            exact_limit=exact,
            busy_lanes=busy_lanes,
            busy_jobs=self.dispatcher.capacity.busy_jobs() | self.excluded_jobs,
            capabilities=self.dispatcher.capabilities,
            yielding=self.dispatcher.yielding,
            is_shared=self.is_shared,
            children_behind=self.dispatcher.capacity.children_behind,
            scope=scope,
            buffered_bytes=self.dispatcher.capacity.payloads.by_namespace(self.clock.monotonic()),
        )
        with self._track_ownership_change(ahead + exact):
            if turns is not None and (turn := turns.next_turn(request)) is not None:
                namespace, narrowed = turn
                outcome = await self._run_claim_request(narrowed)
                turns.record(namespace, narrowed, outcome.claimed)
                # This request served only one namespace. Report work as due now, so that the loop
                # claims again at once for the others.
                claimed = replace(outcome.claimed, wake_at=now, exact_at=now)
                return outcome._replace(claimed=claimed)
            return await self._run_claim_request(request)

    def next_due(self) -> Millis | None:
        """Return the due time of the next unclaimed execution, as the store last reported it."""
        return min((at for at in (self._wake_at, self._exact_at) if at is not None), default=None)

    async def release(self, execution_ids: Sequence[str]) -> None:
        """Give up claimed executions, which become pending again; may raise ``StoreError``."""
        with self._track_ownership_change(len(execution_ids)):
            await self._store.release_claims(
                self.lease.incarnation, execution_ids, now=self.clock.now()
            )

    @contextmanager
    def _track_ownership_change(self, count: int) -> Iterator[None]:
        """Track a request that changes the owner of up to ``count`` executions."""
        done: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._in_progress.add(done)
        try:
            yield
        except LeaseRevoked:
            raise
        except Exception:
            # The commit may have succeeded; ``ClaimReconciler`` finds out which claims this node
            # owns.
            self.dispatcher.capacity.reserve_unconfirmed(count)
            self.dispatcher.may_have_strays.set()
            raise
        finally:
            self._in_progress.remove(done)
            done.set_result(None)

    async def wait_for_pending(self) -> None:
        """Wait until the claim requests in progress have finished and their claims are buffered."""
        if self._in_progress:
            await asyncio.wait(tuple(self._in_progress))

    async def _run_claim_request(self, request: ClaimRequest) -> ClaimOutcome:
        started = self.clock.monotonic()
        incarnation = request.incarnation
        with self.dispatcher.capacity.track_fetch(
            expected=request.ahead_limit + request.exact_limit
        ) as fetch:
            claimed = await self._store.claim(request, plan_fires)
            if incarnation != self.lease.incarnation:
                raise LeaseRevoked(incarnation)
            if claimed.closed:
                # Announce the cancelled runs before buffering the new ones, so that a replaced call
                # is aborted before its replacement starts.
                self._bus.publish(ExecutionsChanged(executions=claimed.closed))
            await self._buffer_claims(incarnation, claimed, fetch)
            self.dispatcher.capacity.payloads.add(claimed, self.clock.monotonic())
        skipped = None if request.scope is None else request.scope.skipped_namespaces
        source = (request.ahead_limit > 0, skipped)
        self.dispatcher.backlog.note_claim(source, claimed, request.now)
        if request.ahead_limit:
            self._wake_at = claimed.wake_at
        if request.exact_limit:
            self._exact_at = claimed.exact_at
        self.meter.record_claims(
            claims=len(claimed.claims), seconds=self.clock.monotonic() - started
        )
        if claimed.closed:
            self.meter.count_ended_without_call(claimed.closed)
            log_outcomes(claimed.closed)
        if claimed.made_exact_at is not None:
            self._bus.publish(WorkDue(at=claimed.made_exact_at))
        if claimed.completed:
            await self._publish_completed_jobs(claimed)
        if not request.exact_limit:
            return ClaimOutcome(claimed, 0, 0)
        if request.scope is None:
            self.pools_waiting = claimed.pools_waiting
            self.dispatcher.capacity.children_behind = claimed.children_behind
        need_slots = [claim for claim in claimed.claims if claim.execution.exact]
        if need_slots:
            self.exact_demand.claimed_at = request.now
        turned_away = self.dispatcher.drop_excess(need_slots)
        if turned_away:
            await self._store.release_claims(incarnation, turned_away, now=self.clock.now())
        return ClaimOutcome(claimed, len(need_slots), len(turned_away))

    async def _buffer_claims(
        self, incarnation: str, claimed: ClaimResult, fetch: ClaimFetch
    ) -> None:
        """Add claims to the buffer, yielding between batches so that due calls can start."""
        claims = claimed.claims
        for start in range(0, len(claims), BUFFER_BATCH):
            if start:
                await asyncio.sleep(0)
                if incarnation != self.lease.incarnation:
                    raise LeaseRevoked(incarnation)
            part = claims[start : start + BUFFER_BATCH]
            fetch.expected = len(claims) - start - len(part)
            self.dispatcher.add_claims(part)

    async def _publish_completed_jobs(self, claimed: ClaimResult) -> None:
        jobs_by_id: dict[str, Job] = {claim.job.id: claim.job for claim in claimed.claims}
        missing = [job_id for job_id in claimed.completed if job_id not in jobs_by_id]
        if missing:
            jobs_by_id |= await self._store.get_jobs(missing)
        jobs: Sequence[Job] = [
            mark_completed(jobs_by_id[job_id])
            for job_id in claimed.completed
            if job_id in jobs_by_id
        ]
        self._bus.publish(JobsChanged(change="completed", jobs=jobs))
