"""Cluster membership: admitting, promoting and removing nodes."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from urllib.parse import urlsplit

import structlog

from tocsin.cluster.addresses import Address, resolve_address
from tocsin.cluster.discovery import PeerDiscovery
from tocsin.cluster.etcd.client import TIMEOUT, EtcdClient, EtcdMember
from tocsin.cluster.etcd.process import EtcdProcess
from tocsin.domain.errors import (
    NO_LEADER,
    Conflict,
    InvalidInput,
    NotFound,
    StoreError,
    StoreUnavailable,
)
from tocsin.node.replication.compaction import LogCompactor
from tocsin.node.replication.joining import PAUSE, PeerInfo, fetch_peer_info
from tocsin.store.port.replication import Peers, ReplicaInfo, ReplicationOverview
from tocsin.store.replicated.decisions import leader_candidates
from tocsin.store.replicated.roster import REPLICAS
from tocsin.store.replicated.status import ReplicaStatus

log = structlog.stdlib.get_logger("tocsin.cluster")

POLL_INTERVAL = 5.0


class MembershipManager:
    """Adds, promotes and removes cluster nodes. ``process`` is ``None`` for an external etcd."""

    def __init__(
        self,
        *,
        etcd: EtcdClient,
        process: EtcdProcess | None,
        peers: Peers,
        status: ReplicaStatus,
        compactor: LogCompactor,
        seeds: PeerDiscovery,
        certified: bool,
    ) -> None:
        self._etcd = etcd
        self._process = process
        self._peers = peers
        self._status = status
        self._roster = status.roster
        self._compactor = compactor
        self._seeds = seeds
        self._certified = certified
        self._changing = asyncio.Lock()
        self._members: Sequence[EtcdMember] = ()

    def overview(self) -> ReplicationOverview:
        """Return the cluster status."""
        status, copies = self._status, self._list_replicas()
        is_led = status.is_leader or bool(status.leader)
        problems = [] if is_led or status.divergence else [NO_LEADER]
        if self._process is not None and not self._process.is_running:
            problems.append(f"this node's etcd has ended: {self._process.last_message}")
        elif status.etcd_error is not None:
            problems.append(str(status.etcd_error))
        problems += filter(None, [self._compactor.problem])
        for copy in copies:
            if copy.role == "silent":
                problems.append(f"{copy.name} is not responding: it is down, or cut off")
            elif copy.role == "stopped":
                problems.append(f"{copy.name} is stopped")
            elif problem := copy.problem or copy.degraded:
                problems.append(f"{copy.name}: {problem}")
        if len(self._seeds.listed) == 1 < self.voters:
            problems.append(
                f"--cluster of {status.state.name} names no other node, so with an empty disk it "
                "would found a second cluster; restart it with the full list"
            )
        if self.voters == 2:
            problems.append("two nodes stop when either is lost; add a third")
        voting = {_member_address(member) for member in self._members if member.votes}
        seen = ReplicationOverview(
            leader=self._roster.leader.name if is_led else None,
            term=self._roster.leader.term,
            copies=copies,
            log_bytes=self._compactor.used,
            quota_bytes=self._compactor.quota,
            problems=problems,
            voters=[copy.name for copy in copies if copy.address in voting],
        )
        # Without a leader the jobs have halted already, and the other nodes' states are stale.
        risk = seen.majority_risk if is_led else ""
        return replace(seen, problems=[*problems, risk]) if risk else seen

    @property
    def voters(self) -> int:
        """The number of voting etcd members."""
        return sum(member.votes for member in self._members)

    async def voter_addresses(self) -> list[str]:
        """Return the addresses of voting nodes, or of all configured nodes if etcd is down."""
        if not self._members:
            try:
                await self._refresh_members()
            except StoreError:
                seeds = await asyncio.to_thread(self._seeds.find_addresses)
                # A node that lists only itself may belong to a cluster that has grown since.
                return list(map(str, seeds)) if len(seeds) > 1 else []
        return [_member_address(member) for member in self._members if member.votes]

    def _list_replicas(self) -> list[ReplicaInfo]:
        """List the replicas, including etcd members that have never published a status."""
        found = {
            _member_address(member): ReplicaInfo(
                name=member.name or _member_address(member),
                address=_member_address(member),
                role="silent",
            )
            for member in self._members
        }
        for copy in (*self._roster.replicas(), self._status.state):
            has_stopped = copy.role == "silent" and self._roster.is_replica_stopped(copy.address)
            found[copy.address] = replace(copy, role="stopped") if has_stopped else copy
        return sorted(found.values(), key=lambda member: member.name)

    async def promote_learners(self) -> None:
        """Promote non-voting etcd members (learners) once they have caught up, until cancelled."""

        def membership() -> object:
            return self._members, len(self._roster.replicas())

        while True:
            with suppress(StoreError):
                for member in await self._refresh_members():
                    if member.name and not member.votes:
                        await self._etcd.promote_learner(member.id)
                        log.info("member.joined", node=member.name)
            seen, is_settled = membership(), 0 < self.voters == len(self._members)
            await self._status.wait_until(
                lambda: membership() != seen,  # noqa: B023  # awaited within the iteration
                POLL_INTERVAL if is_settled else PAUSE,
            )

    async def has_member_url(self, url: str) -> bool:
        """Whether an etcd member has this peer URL."""
        return any(member.url == url for member in await self._refresh_members())

    async def handle_join(self, text: str) -> dict[str, str]:
        """Handle a node's request to join; return the other etcd members' URLs if it is allowed."""
        address = _parse_address(text)
        try:
            is_member = any(
                _member_address(member) == str(address) for member in await self._refresh_members()
            )
        except StoreUnavailable as error:
            if self._status.etcd_error is None and self._status.last_error is None:
                raise StoreUnavailable("the cluster is starting") from error
            raise StoreUnavailable(
                f"{self._status.options.name} reaches no majority, and so admits nobody; bring "
                "the other nodes back with their disks, or start a new cluster from its copy"
            ) from error
        if not (is_member or self._certified or await asyncio.to_thread(self._is_seed, address)):
            raise Conflict(f"an admin must admit this node: tocsin cluster join {address}")
        await self.admit_node(text)
        others = [member for member in self._members if _member_address(member) != str(address)]
        return {member.name or f"{member.id:x}": member.url for member in others}

    def _is_seed(self, address: Address) -> bool:
        return not {address, *resolve_address(address)}.isdisjoint(self._seeds.find_addresses())

    async def admit_node(self, address: str) -> str:
        """Add the node at an address to the cluster, and return its name."""
        try:
            hello = await fetch_peer_info(self._peers, _parse_address(address))
        except StoreError as error:
            raise Conflict(f"{error}; start that node with --cluster first") from error
        if not self._roster.identity.id:
            raise StoreUnavailable("the cluster is starting")
        if hello.would_lose_data(self._roster.identity.id):
            raise Conflict(f"{hello.name} has data of its own; move its database file away")
        async with self._changing:
            await self._refresh_members()
            for replica in self._list_replicas():
                if replica.name == hello.name and replica.address != hello.address:
                    raise Conflict(
                        f"the node at {replica.address} is called {replica.name} too; choose "
                        f"another --node-name, or run: tocsin cluster leave {replica.name}"
                    )
            if not hello.is_member and self._process is not None:
                await self._add_learner(
                    hello, self._process.peer_url(_parse_address(hello.address))
                )
            elif all(replica.address != hello.address for replica in self._list_replicas()):
                raise Conflict(f"{hello.name} is a member of another cluster")
        return hello.name

    async def _add_learner(self, hello: PeerInfo, url: str) -> None:
        for member in self._members:
            if member.url == url and not member.name:
                return  # Admitted already, and about to start.
            # A member that lost its data also lost its votes, so it must rejoin under a new id. An
            # unreachable learner would occupy the only learner slot.
            if member.url == url or not (
                member.votes or await self._is_reachable(_member_address(member))
            ):
                await self._etcd.remove_member(member.id)
            elif not member.votes:
                raise Conflict("another node is joining; nodes join one after the other")
        await self._etcd.add_learner(url)
        await self._refresh_members()
        log.info("member.admitted", node=hello.name, address=hello.address)

    async def require_removable(self, name: str) -> ReplicaInfo:
        """Return a node's status; raise ``Conflict`` if its removal would leave no quorum."""
        await self._refresh_members()
        copies = self._list_replicas()
        found = next((copy for copy in copies if name in {copy.name, copy.address}), None)
        if found is None:
            names = ", ".join(copy.name for copy in copies)
            raise NotFound(f"the cluster has no node {name[:100]!r}; its nodes are {names}")
        if len(copies) == 1:
            raise Conflict(f"{found.name} is the only node; stop it instead")
        left = [
            replica
            for replica in leader_candidates(copies, found.address)
            if await self._is_reachable(replica.address)
        ]
        voting = [
            member
            for member in self._members
            if member.votes and _member_address(member) != found.address
        ]
        if 2 * len(left) <= len(voting):
            raise Conflict(
                f"without {found.name} the cluster would have no majority; first bring back the "
                "nodes that are down, or let those leave"
            )
        return found

    async def remove_node(self, copy: ReplicaInfo) -> None:
        """Remove a node. A running node finishes its calls, removes itself and exits."""
        if copy.usable:
            with suppress(StoreError):
                await self._peers.call(copy.address, "dismissed", None, timeout=TIMEOUT)
                return
        await self.remove_member(copy.address)

    async def remove_member(self, address: str) -> None:
        """Delete a node's published replica status, and remove its etcd member."""
        members = await self._refresh_members()
        await self._etcd.compare_and_set({REPLICAS + address: b""}, when={}, timeout=TIMEOUT)
        for member in members:
            if _member_address(member) == address:
                await self._etcd.remove_member(member.id)
        self._members = [member for member in members if _member_address(member) != address]
        log.info("member.left", address=address)

    async def transfer_raft_leadership(self) -> None:
        """If this node's etcd member is the Raft leader, pass that role on to avoid an election."""
        status = self._status
        copies = status.healthy_successors or leader_candidates(
            self._list_replicas(), status.options.address
        )
        others = {copy.address for copy in copies}
        able = [
            member for member in self._members if member.votes and _member_address(member) in others
        ]
        with suppress(StoreError):
            if able and (await self._etcd.status()).is_leader:
                await self._etcd.move_leader(able[0].id)

    async def _refresh_members(self) -> Sequence[EtcdMember]:
        if self._process is not None:
            self._members = await self._etcd.members()
            self._status.notify_waiters()
        return self._members

    async def _is_reachable(self, address: str) -> bool:
        try:
            await fetch_peer_info(self._peers, Address.parse(address))
        except StoreError:
            return False
        return True


def _member_address(member: EtcdMember) -> str:
    url = urlsplit(member.url)
    return str(Address(url.hostname or "", (url.port or 0) - 1))


def _parse_address(text: str) -> Address:
    try:
        return Address.parse(text)
    except ValueError as error:
        raise InvalidInput.of("address", str(error)) from None
