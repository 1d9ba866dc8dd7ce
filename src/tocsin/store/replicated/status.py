"""Tracking and publishing of this node's replica status."""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass

import structlog

from tocsin.domain.errors import StoreError, StoreUnavailable
from tocsin.store import migrations
from tocsin.store.port.replication import Consensus, ReplicaInfo
from tocsin.store.replicated.decisions import has_diverged, leader_candidates
from tocsin.store.replicated.election import DEPOSED, Term
from tocsin.store.replicated.log import RETRY_DELAY
from tocsin.store.replicated.replica_file import ReplicaFile
from tocsin.store.replicated.roster import LEADER, REPLICAS, Roster, encode_record
from tocsin.store.replicated.session import ReplicaUnusable

log = structlog.stdlib.get_logger("tocsin.cluster")


RESPONSE_GRACE = 0.5
"""Seconds to wait for a leader's responses after its term ends."""

PUBLISH_INTERVAL = 1.0
"""Seconds between a follower's status updates."""

POLL_INTERVAL = 0.5
"""Seconds between an idle replica's periodic checks."""

WRITE_TIMEOUT = 60.0
"""Seconds a group commit may take before the leader assumes a hung disk and resigns."""

MAX_READY_LAG_MS = 10_000
"""The maximum lag of a ready replica."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ReplicaOptions:
    """A replica's identity and settings; durations are in seconds."""

    name: str
    address: str
    leader_timeout: float = 2.0
    check_interval: float = 600.0
    max_entry: int = 1 << 30
    """The maximum size of a log entry in bytes."""
    knows: str = migrations.HEAD
    """The newest schema revision that this node supports."""


class ReplicaStatus:
    """State shared by a replica's loops. Call ``notify_waiters`` after modifying it."""

    def __init__(
        self,
        copy: ReplicaFile,
        consensus: Consensus,
        options: ReplicaOptions,
        monotonic: Callable[[], float],
    ) -> None:
        self._copy = copy
        self._consensus = consensus
        self.options = options
        self._monotonic = monotonic
        self._waiting: list[tuple[Callable[[], object], asyncio.Future[None]]] = []
        self._heads: deque[tuple[int, float]] = deque()
        self._failing_since: float | None = None
        self.roster = Roster(consensus, monotonic=monotonic, changed=self._on_roster_change)
        self.term: Term | None = None
        self.unusable = ""
        """The reason the replica needs a snapshot, if any."""
        self.last_error: StoreError | None = None
        """The error that is blocking replication."""
        self.etcd_error: StoreError | None = None
        """The last error, if etcd writes have been failing for a leader timeout."""
        self.verified = True
        """Whether a majority shares the history of this node's etcd member; required to lead."""
        self.divergence = ""
        """How this node's etcd member differs from the other members or from the replica."""
        self.impairment = ""
        """The reason this node is too slow to lead, if any."""
        self.awaited = 0
        """The number of callers in ``wait_for_position``."""
        self.checked = (0, "")
        self.busy_since = float("inf")
        self.stopping = self.finished = False

    def notify_waiters(self) -> None:
        """Wake the waiters whose condition is now true."""
        if self.term is not None and not self.verified:
            self.term.end(self.divergence or "its etcd history is not verified")
        for condition, waiter in self._waiting:
            if not waiter.done() and condition():
                waiter.set_result(None)

    async def wait_until(
        self, condition: Callable[[], object], timeout: float | None = None
    ) -> bool:
        """Wait up to ``timeout`` seconds for a condition; return whether it is true."""
        if not condition():
            waiter = condition, asyncio.get_running_loop().create_future()
            self._waiting.append(waiter)
            try:
                with suppress(TimeoutError):
                    async with asyncio.timeout(timeout):
                        await waiter[1]
            finally:
                self._waiting.remove(waiter)
        return bool(condition())

    async def wait_for_position(self, position: int, timeout: float) -> bool:
        """Catch up to a log position; return ``False`` after ``timeout`` seconds."""
        if self._copy.position >= position:
            return True
        self.awaited += 1
        self.notify_waiters()
        try:
            return await self.wait_until(lambda: self._copy.position >= position, timeout)
        finally:
            self.awaited -= 1

    async def await_leader_response[T](self, leader: str, response: Awaitable[T]) -> T:
        """Wait for the leader's response; give up shortly after that node stops being leader."""

        async def give_up() -> None:
            await self.wait_until(lambda: self.roster.leader.address != leader or self.etcd_error)
            # A leader that hands over still finishes its requests.
            limit.reschedule(asyncio.get_running_loop().time() + RESPONSE_GRACE)

        try:
            async with asyncio.timeout(None) as limit:
                watching = asyncio.create_task(give_up())
                try:
                    return await response
                finally:
                    watching.cancel()
        except TimeoutError:
            raise StoreUnavailable(f"the leader at {leader} has stopped answering") from None

    def _on_roster_change(self) -> None:
        if self.term is not None and self.roster.revision(LEADER) > self.term.fence:
            self.term.end(DEPOSED)
        newest = self._heads[-1][0] if self._heads else self._copy.position
        if self.roster.head > newest and len(self._heads) < 10_000:
            self._heads.append((self.roster.head, self._monotonic()))
        self.notify_waiters()

    def require_usable(self) -> None:
        """Raise ``ReplicaUnusable`` if the replica needs a snapshot."""
        if self.unusable:
            raise ReplicaUnusable(self.unusable)
        if has_diverged(self.state, self.roster.replicas()):
            raise ReplicaUnusable("its rows differ from those of the other copies")

    @property
    def newest_schema(self) -> str:
        """The newest schema revision supported by any other node that could become leader."""
        others = leader_candidates(self.roster.replicas(), self.options.address)
        return max((replica.knows for replica in others), default="")

    @property
    def healthy_successors(self) -> list[ReplicaInfo]:
        """The other nodes that could take over and have no impairment."""
        others = leader_candidates(self.roster.replicas(), self.options.address)
        return [copy for copy in others if not copy.degraded]

    @property
    def should_step_down(self) -> bool:
        """Whether this node is too slow to lead, and a healthy node could take over."""
        return bool(self.impairment and self.healthy_successors)

    @property
    def write_duration(self) -> float:
        """Seconds that the leader has spent on its current group of writes."""
        return max(0.0, self._monotonic() - self.busy_since)

    @property
    def is_leader(self) -> bool:
        """Whether this node leads and accepts writes."""
        in_term = self.term is not None and not self.term.ended
        return in_term and self._copy.schema >= self.options.knows

    @property
    def leader(self) -> str:
        """The leader's address if it is another, live node; otherwise empty."""
        address = self.roster.leader.address
        alive = self.roster.heartbeat_age < self.options.leader_timeout
        return address if alive and address != self.options.address else ""

    @property
    def lag_ms(self) -> int:
        """The replication lag: milliseconds since this node learned of an entry not yet applied."""
        while self._heads and self._heads[0][0] <= self._copy.position:
            self._heads.popleft()
        return round(1_000 * (self._monotonic() - self._heads[0][1])) if self._heads else 0

    @property
    def problem(self) -> str:
        """A description of the replica's problem; empty if it is healthy."""
        if self.divergence:
            return self.divergence
        if self.unusable:
            cause = f"; {self.last_error}" if self.last_error else ""
            return f"the copy is being restored from a snapshot, because {self.unusable}{cause}"
        if self.last_error is not None:
            return str(self.last_error)
        lag = self.lag_ms
        return f"the copy is {lag // 1_000} s behind the leader" if lag > MAX_READY_LAG_MS else ""

    @property
    def state(self) -> ReplicaInfo:
        """The replica state to publish to other nodes."""
        role = "restoring" if self.unusable else "leader" if self.is_leader else "follower"
        return ReplicaInfo(
            name=self.options.name,
            address=self.options.address,
            role="stopped" if self.finished else role,
            position=0 if self.unusable else self._copy.position,
            lag_ms=self.lag_ms,
            knows=self.options.knows,
            problem=self.problem,
            checked=self.checked[0],
            digest=self.checked[1],
            stopping=self.stopping,
            degraded=self.impairment,
        )

    async def run(self) -> None:
        """Publish the state periodically, and immediately after important changes."""

        def key_fields() -> object:
            return (
                self.term,
                self.is_leader,
                self.unusable,
                self.last_error,
                self.checked,
                self.stopping,
            )

        while True:
            published = key_fields()
            if await self.publish():
                interval = self.options.leader_timeout / 5 if self.term else PUBLISH_INTERVAL
                timeout = min(interval, PUBLISH_INTERVAL)
                await self.wait_until(lambda: key_fields() != published, timeout)  # noqa: B023
            else:
                await asyncio.sleep(2 * RETRY_DELAY)

    async def publish(self) -> bool:
        """Write this node's state to etcd, with a heartbeat if leading; return success."""
        values = {REPLICAS + self.options.address: encode_record(self.state)}
        term, requested_at = self.term, self._monotonic()
        if term is not None and self.write_duration > WRITE_TIMEOUT:
            term.end(f"a write has taken more than {WRITE_TIMEOUT:g} s")
        try:
            if term is None or term.ended:
                timeout = max(PUBLISH_INTERVAL, self.options.leader_timeout / 2)
                await self._consensus.compare_and_set(values, when={}, timeout=timeout)
            else:
                await term.send_heartbeat(self._copy.position, values)
        except StoreError as error:
            if self._failing_since is None:
                self._failing_since = requested_at
            if self._monotonic() - self._failing_since >= self.options.leader_timeout:
                if self.etcd_error is None:
                    log.error("etcd.failed", error=str(error))  # noqa: TRY400  # not a bug
                self.etcd_error = error
        else:
            if self.etcd_error is not None:
                log.info("etcd.recovered")
            self.etcd_error = self._failing_since = None
        self.notify_waiters()
        return self._failing_since is None
