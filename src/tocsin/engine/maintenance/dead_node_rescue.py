"""Revoking expired node leases, and recovering the executions that those nodes had claimed."""

from collections.abc import Callable

from tocsin.cluster.bus import Bus, ExecutionsChanged
from tocsin.domain.claims.clock_rewind import rewind_execution
from tocsin.domain.executions.after_attempt import rescue_execution
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.jobs.model import Job
from tocsin.engine.clock import Clock, JumpDetector
from tocsin.engine.lease import Lease
from tocsin.engine.metrics import EngineMetrics
from tocsin.engine.outcome_log import log, log_outcomes
from tocsin.store.port import NodeStore
from tocsin.store.port.maintenance import PendingWork

BATCH = 1_000
"""Executions rescued in one transaction at most."""

MIN_PAUSE = 0.1
"""Minimum seconds between checks."""

UNSTABLE_POLL_FACTOR = 4
"""How many times as often to check until this node has had its lease for a full lease period."""


MIN_FORWARD_JUMP: Millis = SECOND
"""A forward jump of this size can make healthy leases look expired."""


class OrphanRescuer:
    """Revokes expired node leases, and recovers the executions that those nodes had claimed."""

    def __init__(
        self,
        *,
        store: NodeStore,
        lease: Lease,
        clock: Clock,
        bus: Bus,
        meter: EngineMetrics,
        interval: Millis,
        horizon: Millis = SECOND,
        pending_work: Callable[[], PendingWork | None],
    ) -> None:
        self._store = store
        self._lease = lease
        self._clock = clock
        self._bus = bus
        self._meter = meter
        self._interval = interval / 1_000
        self._horizon = horizon
        self._pending_work = pending_work
        self._jumps = JumpDetector(clock)
        self._next_lapse: Millis | None = None
        """When the first of the other leases ends, unless it is renewed."""
        self._names: dict[str, str] = {}
        """Node names by incarnation, noted before another node's revocation deletes the row."""

    @property
    def next_check_delay(self) -> float:
        """Seconds until the next check; shortened if another node's lease expires sooner."""
        if not self._lease.is_stable:
            return self._interval / UNSTABLE_POLL_FACTOR
        if self._next_lapse is None:
            return self._interval
        left = (self._next_lapse + 1 - self._clock.now()) / 1_000
        return min(self._interval, max(MIN_PAUSE, left))

    async def step(self, now: Millis) -> int:
        """Revoke expired leases and recover orphaned executions; return the number recovered."""
        if not (self._lease.is_valid and self._clock.ready):
            return 0
        if self._jumps.measure_jump(now) >= MIN_FORWARD_JUMP:
            # After the clock has jumped ahead, all leases seem expired. Give the other nodes time
            # to renew theirs.
            self._lease.postpone_revocations()
        seen = self._pending_work()
        if (
            seen
            and not seen.orphans
            and (
                not seen.has_several_nodes
                or (seen.lease_end_at or 0) > now + 1_000 * self._interval
            )
        ):
            # The last poll found no run without an owner, and no other lease that ends before the
            # next step, so skip the queries.
            self._next_lapse = None
            return 0
        if self._lease.is_stable:
            for node in await self._store.revoke_expired_leases(
                now=now, by=self._lease.incarnation
            ):
                self._names[node.incarnation] = node.name
                log.warning("node.revoked", node=node.name, incarnation=node.incarnation)

        def decide(execution: Execution, job: Job | None) -> Execution:
            owner = execution.owner or ""
            name = self._names.get(owner, f"with incarnation {owner[:8]}")
            # Read the clock again. This node may have stalled since `now`, and the owner may have
            # started calls meanwhile, which must count as possibly sent.
            at = self._clock.now()
            after = rescue_execution(execution, job, node=name, now=at)
            # Runs are claimed at most `horizon` ahead. One that is due even later was claimed
            # before the clock was set back, so its time is corrected.
            if (
                job is not None
                and (after.available_at or 0) > at + self._horizon + MIN_FORWARD_JUMP
            ):
                return rewind_execution(after, job, at)
            return after

        count = 0
        while True:
            rescued = await self._store.rescue(now=now, decide=decide, limit=BATCH)
            count += len(rescued)
            if rescued:
                log.warning("executions.rescued", count=len(rescued))
                ended = [execution for execution in rescued if execution.state.final]
                self._meter.count_ended_without_call(ended)
                log_outcomes(ended)
                self._bus.publish(ExecutionsChanged(executions=rescued))
            if len(rescued) < BATCH:
                break
        others = [n for n in await self._store.nodes() if n.incarnation != self._lease.incarnation]
        self._next_lapse = min((node.lease_until for node in others), default=None)
        self._names |= {node.incarnation: node.name for node in others}
        return count
