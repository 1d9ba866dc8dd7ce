"""One start of a node: its replica, and perhaps an engine on it."""

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from tests.simulation.replicated.faults import SlowRunner, ToEtcd, ToPeers
from tests.support.build import NOW, attempt
from tests.support.engine.engines import make_engine
from tests.support.engine.no_metrics import NoMetrics
from tests.support.store.copies import Rows, rows_in, rows_of
from tests.support.stories.virtual_loop import Process
from tocsin.cluster.bus import Bus
from tocsin.domain.errors import StoreError, StoreFull
from tocsin.domain.instant import Millis
from tocsin.engine.caller_port import CallCallback, CallResult
from tocsin.engine.clock import SharedClock
from tocsin.engine.engine import Engine
from tocsin.engine.options import EngineOptions
from tocsin.store.port import Claim
from tocsin.store.replicated.replica import Replica
from tocsin.store.replicated.replica_file import ReplicaFile
from tocsin.store.replicated.status import ReplicaOptions
from tocsin.store.replicated.store import ReplicatedStore
from tocsin.store.sqlite.statements import raw_connection

if TYPE_CHECKING:
    from tests.simulation.replicated.cluster import Cluster

COMPARED = 5
"""Copies are compared on the way at each position that is a multiple of this."""


class Node(Process):
    """Also the ``Clock`` of its machine, and its ``Caller``."""

    ready = True

    def __init__(self, cluster: Cluster, name: str, **options: Any) -> None:
        super().__init__(cluster.loop, name)
        self.cluster = cluster
        self._rate = 1 + cluster.rng.uniform(-5e-5, 5e-5)
        self._booted = cluster.rng.uniform(0, 1_000)
        peers = ToPeers(cluster, name)
        self.replica = Replica(
            cluster.path(name),
            consensus=ToEtcd(cluster, name),
            peers=peers,
            runner=SlowRunner(cluster, name),
            options=ReplicaOptions(name=name, address=name, **options),
            monotonic=self.monotonic,
            new_secret=lambda: cluster.new_id()[::-1],
        )
        self.store = ReplicatedStore(self.replica, peers=peers, now=self.now)
        self.status, self.copy = self.replica.status, self.replica.copy
        self.copy.commit = self._commit  # type: ignore[method-assign]
        self.engine: Engine | None = None
        self.opened = self.spawn(self.store.open())
        self._firing = self.spawn(self._fire()) if cluster.fires else None

    def now(self) -> Millis:
        return NOW + int(1_000 * (self.loop.time() - 1_000)) + self.cluster.skews[self.name]

    def monotonic(self) -> float:
        return (self.loop.time() - self._booted) * self._rate

    @property
    def rows(self) -> Rows:
        """Those that are committed; the open connection is much quicker than a new one."""
        if self.copy._open and not (driver := raw_connection(self.copy._open[0])).in_transaction:
            return rows_in(driver)
        return rows_of(self.copy.path)

    def _commit(self, position: int) -> None:
        with self.copy._connection() as conn:
            if self.cluster.befalls("failed commit", self.name):
                raise StoreFull("the disk is full")
            ReplicaFile.commit(self.copy, position)
            if position % COMPARED == 0:
                self.cluster.compare(self.name, position, rows_in(raw_connection(conn)))
            if self.cluster.befalls("failed commit that is in the file", self.name):
                self.copy.position -= 1
                raise StoreFull("the disk is full")

    async def _fire(self) -> None:
        await asyncio.shield(self.opened)
        engine = make_engine(
            store=self.store,
            caller=self,
            clock=SharedClock(self),
            bus=Bus(),
            meter=NoMetrics(),
            new_id=self.cluster.new_id,
            new_entry_id=self.cluster.new_id,
            options=EngineOptions(node_name=self.name, shutdown_grace=3_000),
        )
        engine.become_follower()
        await engine.start()
        self.engine, status = engine, self.status
        while True:
            await status.wait_until(lambda: status.is_leader)
            term = status.term
            try:
                await engine.become_leader()
            except StoreError:
                await asyncio.sleep(0.5)
                continue
            await status.wait_until(lambda: term is None or status.term is not term)  # noqa: B023
            engine.become_follower()

    def prepare(self, claim: Claim, at: Millis) -> None:
        """Nothing."""

    def has_sent(self, claim: Claim) -> bool:
        return True

    def begin(self, claim: Claim, ended: CallCallback, prepared: object = None) -> None:
        """Each call has a task."""

    async def call(self, claim: Claim) -> CallResult:
        number, execution = len(claim.execution.attempts) + 1, claim.execution
        self.cluster.calls.append((execution.id, number))
        self.cluster.note(self.name, "calls", claim.job.name, execution.id, number)
        made = attempt(number, started_at=self.now(), node=self.name, http_status=200)
        await asyncio.sleep(self.cluster.rng.choice((0.001, 0.1, 1.5)))
        return CallResult(made, request_written=True)

    def resign(self) -> None:
        if self.status.term is not None:
            self.status.term.end("it was told to")
            self.status.notify_waiters()

    async def stop(self) -> None:
        """As on SIGTERM: hand over, finish the calls, close."""

        async def stop() -> None:
            self.status.stopping = True
            self.resign()
            if self._firing is not None:
                self._firing.cancel()
            if self.engine is not None:
                self.engine.become_follower()
                await self.engine.stop()
            await self.store.close()

        with suppress(ConnectionResetError):
            await self.ask(stop)
        self.kill()

    def kill(self) -> None:
        if self.alive:
            self.cluster.note(self.name, "ends")
        super().kill()
        self.replica.readers.close()
        self.copy.close()
