"""Founding or joining a cluster, and supervising the etcd member.

One node founds the cluster and the others join one by one. Founding requires all expected nodes to
be new, so that an isolated node with an empty disk cannot start a second cluster.
"""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass, fields

import structlog

from tocsin.cluster.addresses import Address
from tocsin.cluster.discovery import PeerDiscovery
from tocsin.cluster.etcd.process import EtcdProcess
from tocsin.domain.errors import Conflict, InvalidInput, StoreError, StoreUnavailable
from tocsin.node.replication.directory import NodeDirectory
from tocsin.store.port.replication import Peers
from tocsin.store.replicated.replica import foreign_data_error

log = structlog.stdlib.get_logger("tocsin.cluster")

PAUSE = 0.2
MAX_PAUSE = 5.0

HANG_TIMEOUT = 300.0
"""Seconds without a response after which a member is restarted; defragmenting takes minutes."""


@dataclass(frozen=True, kw_only=True, slots=True)
class PeerInfo:
    """The identity and membership status that a node reports to peers, without authentication."""

    name: str
    address: str
    is_member: bool
    has_data: bool
    cluster: str
    """Its database's cluster id."""
    position: int = 0

    def would_lose_data(self, cluster: str) -> bool:
        """Whether this node has data of its own that joining the cluster would overwrite."""
        return self.has_data and self.cluster != cluster


async def fetch_peer_info(peers: Peers, address: Address) -> PeerInfo:
    """Fetch a peer's identity and membership status; raises ``StoreError`` if it is unreachable."""
    response = await peers.call(str(address), "hello", None, timeout=2)
    try:
        return PeerInfo(
            **{
                field.name: response[field.name]
                for field in fields(PeerInfo)
                if field.name in response
            }
        )
    except TypeError:
        raise StoreUnavailable(f"{address} is not the cluster port of a Tocsin node") from None


def choose_founder(nodes: Sequence[PeerInfo]) -> PeerInfo:
    """Choose the node that creates the cluster, preferring the node that has data.

    Raises ``InvalidInput`` if several nodes have data.
    """
    with_data = [node for node in nodes if node.has_data]
    if len(with_data) > 1:
        furthest = max(with_data, key=lambda peer: (peer.position, peer.name))
        are_copies = furthest.position and len({peer.cluster for peer in with_data}) == 1
        raise InvalidInput.of(
            "database",
            f"{' and '.join(sorted(peer.name for peer in with_data))} each have data, and a "
            "cluster starts from one file; move the others away"
            + (f" (that of {furthest.name} is the newest)" if are_copies else ""),
            "foreign_data",
        )
    return min(with_data or nodes, key=lambda peer: peer.address)


class ClusterJoiner:
    """Starts this node's etcd member, by founding a cluster or joining an existing one.

    The ``waits`` callback receives the reason whenever the node has to wait.
    """

    def __init__(
        self,
        *,
        process: EtcdProcess,
        peers: Peers,
        seeds: PeerDiscovery,
        size: int,
        home: NodeDirectory,
        own: Callable[[], PeerInfo],
        waits: Callable[[str], None],
    ) -> None:
        self._process = process
        self._peers = peers
        self._seeds = seeds
        self._home = home
        self._own = own
        self._waits = waits
        self.size = len(seeds.listed) or size
        self.founded = self.was_admitted = False

    async def start(self) -> None:
        """Start the etcd member from existing data, or else by creating or joining a cluster."""
        alone = {self._own().name: self._own_raft_url}
        if self._process.has_data:
            self._process.start(alone, founds=False)
            return
        while True:
            others, failures = await self._query_peers()
            members = [peer for peer in others if peer.is_member]
            if members:
                admitted = await self._request_admission(members)
                if admitted is not None:
                    self.was_admitted = True
                    self._process.start(admitted | alone, founds=False)
                    return
            elif failures or len(others) + 1 < self.size:
                self._waits(
                    f"a new cluster needs all of its {self.size} nodes, and has {len(others) + 1}"
                    + "".join(f"; {failure}" for failure in failures)
                )
            elif (first := choose_founder([self._own(), *others])) == self._own():
                self.founded = True
                self._process.start(alone, founds=True)
                return
            else:
                self._waits(f"{first.name} is founding the cluster")
            await asyncio.sleep(PAUSE)

    async def finds_cluster(self) -> bool:
        """Whether this node has etcd's data, or reaches a node that belongs to a cluster."""
        if self._process.has_data:
            return True
        others, _ = await self._query_peers()
        return any(peer.is_member for peer in others)

    async def supervise(self, responded_at: Callable[[], float]) -> None:
        """Restart the etcd member if it exits or hangs; raise if the cluster has removed it."""
        pause, loop = PAUSE, asyncio.get_running_loop()
        while True:
            began = loop.time()
            while self._process.is_running:
                await asyncio.sleep(PAUSE)
                if loop.time() - max(began, responded_at()) > HANG_TIMEOUT:
                    await self._process.stop()
            if await self._is_removed():
                raise self._home.left_cluster_error()
            pause = PAUSE if loop.time() - began > 2 * MAX_PAUSE else 2 * pause
            pause = min(pause, MAX_PAUSE)
            log.error("etcd.ended", last_words=self._process.last_message, again_in=pause)
            await asyncio.sleep(pause)
            await self.start()

    async def erase_if_removed(self) -> None:
        """Erase etcd's data if the cluster removed this node, so that the next start rejoins."""
        if await self._is_removed():
            await self._process.delete_data()

    @property
    def _own_raft_url(self) -> str:
        return self._process.peer_url(Address.parse(self._own().address))

    async def _query_peers(self) -> tuple[list[PeerInfo], list[str]]:
        """Query all configured peers; return the responses and the errors of unreachable peers."""
        own = self._own().address
        responses: dict[str, PeerInfo] = {}
        failures: list[str] = []

        async def greet_one(address: Address) -> None:
            try:
                hello = await fetch_peer_info(self._peers, address)
            except StoreError as error:
                failures.append(str(error))
            else:
                responses[hello.address] = hello

        found = await asyncio.to_thread(self._seeds.find_addresses)
        await asyncio.gather(*(greet_one(address) for address in found if str(address) != own))
        return [responses[address] for address in sorted(responses.keys() - {own})], sorted(
            failures
        )

    async def _request_admission(self, members: Sequence[PeerInfo]) -> dict[str, str] | None:
        """Ask the cluster to add this node; return the other etcd members' URLs if it does."""
        own, refusals = self._own(), []
        for member in members:
            if member.cluster and own.would_lose_data(member.cluster):
                raise foreign_data_error(self._home.file)
            try:
                return dict(await self._peers.call(member.address, "join", own.address, timeout=10))
            except (StoreError, Conflict) as error:
                refusals.append(str(error))
        self._waits(refusals[0])
        return None

    async def _is_removed(self) -> bool:
        if not self._process.has_data:
            return False
        for other in (await self._query_peers())[0]:
            try:
                return not await self._peers.call(
                    other.address, "has", self._own_raft_url, timeout=5
                )
            except StoreError:
                continue
        return False
