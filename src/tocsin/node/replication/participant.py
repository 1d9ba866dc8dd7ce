"""Handling of leadership changes and peer RPCs on a running node."""

import asyncio
from contextlib import suppress
from typing import Any

import structlog
from starlette.types import ASGIApp

from tocsin.api.context import ReadinessCheck
from tocsin.cluster.wire import PeerConnections
from tocsin.domain.errors import NO_LEADER, NotLeader, StoreError
from tocsin.node.replication.callbacks import NodeHooks
from tocsin.node.replication.health import DiskProbe, LeaseProbe
from tocsin.node.replication.members import MembershipManager
from tocsin.node.replication.routing import LeaderRouter
from tocsin.store.port.replication import Peers
from tocsin.store.replicated.decisions import leader_candidates, usable_replicas
from tocsin.store.replicated.election import Term
from tocsin.store.replicated.replica import FAILURE_DELAY, Replica
from tocsin.store.replicated.store import ReplicatedStore
from tocsin.telemetry.metrics import Metrics
from tocsin.telemetry.replication import ReplicationMetrics

log = structlog.stdlib.get_logger("tocsin.cluster")

HEALTH_INTERVAL = 0.5

DRAIN_TIMEOUT = 0.1
"""Seconds that a resigning leader waits for running requests."""


class ClusterParticipant:
    """Switches a node between leader and follower, and exchanges RPCs and events with peers."""

    def __init__(
        self,
        *,
        replica: Replica,
        store: ReplicatedStore,
        members: MembershipManager,
        wire: PeerConnections,
        peers: Peers,
    ) -> None:
        self.replica = replica
        self.store = store
        self.members = members
        self._status = replica.status
        self._wire = wire
        self._peers = peers
        self._node: tuple[NodeHooks, LeaderRouter] | None = None
        self._served: Term | None = None
        self._stop_requested = False
        self.dismissed = False

    def attach(self, api: ASGIApp, hooks: NodeHooks, metrics: Metrics) -> ASGIApp:
        """Register the node's callbacks, and wrap its API to forward writes to the leader."""
        measured = ReplicationMetrics(self.members.overview, node=self.replica.options.name)
        metrics.registry.register(measured)
        self.replica.committed.add(measured.commits.observe)
        router = LeaderRouter(
            api,
            replica=self.replica,
            wire=self._wire,
            peers=self._peers,
            serves=self._is_confirmed_leader,
            forget_keys=hooks.forget_keys,
        )
        self._node = hooks, router
        if self._stop_requested:
            hooks.stop()
        return router

    def _is_serving_as_leader(self) -> bool:
        return self._served is not None and not self._served.ended

    def _is_confirmed_leader(self) -> bool:
        """Whether this node is confirmed to still be the leader, so that its data is not stale."""
        return self._served is not None and self._served.is_confirmed

    def leader_api(self) -> ASGIApp | None:
        """Return the ASGI app that serves requests forwarded by followers, if this node leads."""
        return (
            self._node[1].serve_locally
            if self._node is not None and self._is_confirmed_leader()
            else None
        )

    @property
    def _node_hooks(self) -> NodeHooks:
        if self._node is None:
            raise NotLeader("this node is starting")
        return self._node[0]

    async def track_leadership(self) -> None:
        """Switch the node between leader and follower as its replica gains and loses leadership."""
        status = self._status
        while True:
            await status.wait_until(lambda: status.is_leader)
            term = status.term
            try:
                await self._node_hooks.lead()
            except StoreError as error:
                log.warning("leader.not_ready", error=str(error))
                await asyncio.sleep(FAILURE_DELAY)
                continue
            self._served = term
            status.notify_waiters()
            await status.wait_until(lambda: term is None or status.term is not term)  # noqa: B023
            self._node_hooks.follow()

    async def announce_join(self) -> None:
        """Notify the leader that this node joined; raises ``StoreError`` if it is unreachable."""
        own, leader = self.replica.options, await self.handle_rpc("leader", None)
        await self._peers.call(leader, "joined", [own.name, own.address], timeout=30)

    async def watch_health(self, disk: DiskProbe, lease: LeaseProbe) -> None:
        """Hand leadership to a healthy node whenever the disk or lease renewal is too slow."""
        status = self._status
        while True:
            await asyncio.sleep(HEALTH_INTERVAL)
            if self._node is None:
                continue  # A starting node may have to lead in order to migrate.
            lease.observe(
                HEALTH_INTERVAL,
                missing=status.is_leader
                and not (status.stopping or self._node_hooks.holds_lease()),
                writing_for=status.write_duration,
            )
            problem = disk.problem or lease.problem
            if problem and not status.impairment:
                log.warning("node.degraded", reason=problem, remedy="a healthy node leads, if any")
            elif status.impairment and not problem:
                log.info("node.recovered")
            status.impairment = problem
            if status.should_step_down:
                await self._step_down(problem)

    async def resign_for_shutdown(self) -> None:
        """Transfer leadership before shutdown if possible, without interrupting running jobs."""
        self._status.stopping = True
        self._status.notify_waiters()
        await self._step_down("this node is stopping")

    async def _step_down(self, reason: str) -> None:
        status, own = self._status, self.replica.options.address
        await self.members.transfer_raft_leadership()
        term = status.term
        if (
            term is None
            or self._node is None
            or not leader_candidates(status.roster.replicas(), own)
        ):
            return
        hooks, router = self._node
        hooks.follow()
        self._served = None
        await status.wait_until(lambda: not router.writing, DRAIN_TIMEOUT)
        term.end(reason)
        status.notify_waiters()

    def stop(self) -> None:
        """Stop the node, or defer the stop until startup has finished."""
        self._stop_requested = True
        with suppress(NotLeader):
            self._node_hooks.stop()

    async def check_readiness(self) -> ReadinessCheck:
        """Check for ``/readyz`` whether this node can serve requests."""
        status, seen = self._status, self.members.overview()
        problems = list(seen.problems)
        ok = self._is_serving_as_leader()
        if status.leader:
            try:
                ok = await self._peers.call(status.leader, "serves", None, timeout=1.5)
            except StoreError as error:
                problems.insert(0, str(error))
        if not (status.verified or status.divergence):
            ok = False
            problems.append("this node has not yet compared its etcd history with a majority")
        own = status.state
        values = [f"{seen.leader} leads"] if seen.leader else []
        values += [", ".join(f"{copy.name} is at position {copy.position}" for copy in seen.copies)]
        return ReadinessCheck(
            name="cluster", ok=ok and not own.problem, detail="; ".join(values + problems)
        )

    async def send(self, message: bytes) -> None:
        """Send change events to all peers, ignoring errors: peers detect missed messages."""
        others = {replica.address for replica in usable_replicas(self._status.roster.replicas())}
        await asyncio.gather(
            *(
                self._peers.call(address, "news", message.decode(), timeout=1)
                for address in others - {self.replica.options.address}
            ),
            return_exceptions=True,
        )

    async def handle_rpc(self, method: str, argument: Any) -> Any:
        """Handle a call from a peer or a CLI command."""
        status = self._status
        match method:
            case "news":
                self._node_hooks.receive(argument.encode())
            case "dismissed":
                self._node_hooks.stop()
                self.dismissed = True
            case "serves":
                return self._is_serving_as_leader()
            case "copy":
                own = status.state
                return {"role": own.role, "position": own.position, "problem": own.problem}
            case "leader":
                if not await status.wait_until(
                    lambda: self._is_serving_as_leader() or status.leader, 5
                ):
                    raise NotLeader(NO_LEADER)
                return status.roster.leader.address
            case "joined":
                await self._node_hooks.note_joined(*argument)
            case "make_reset_link":
                return await self._node_hooks.make_reset_link(argument)
            case "release":
                return await self._node_hooks.release(argument)
            case "make_key":
                return await self._node_hooks.make_key(*argument)
            case _:
                return await self.store.handle_rpc(method, argument)
        return None
