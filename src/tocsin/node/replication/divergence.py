"""Detection of etcd members whose disks were rolled back.

Raft assumes that written data is never lost. After a restore from disk snapshots, members can
accept each other's entries while holding different keys, and each then elects its own Tocsin
leader. Nodes therefore compare hashes of their etcd state over the cluster port, and a node may
lead only after a majority matches it.

Each node sees only its own member, so the comparison cannot go through etcd. Unreachable peers
delay a starting node, but never depose a leader.
"""

import asyncio
import hashlib
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from typing import TypedDict

import structlog

from tocsin.domain.errors import StoreError, StoreFull
from tocsin.store.port.replication import Consensus, ConsensusResponse, Peers
from tocsin.store.replicated.replica import Replica
from tocsin.store.replicated.roster import STATE

log = structlog.stdlib.get_logger("tocsin.cluster")

INTERVAL = 2.0
RETRY_INTERVAL = 0.2

CONFIRMATIONS = 3
"""Consecutive comparisons that a node must lose before it is rebuilt."""

LOG_LOST = (
    "its copy is ahead of the log, so etcd has lost data or was restored from a snapshot; start a "
    "new cluster from the newest copy, as after the loss of a majority"
)
LEFT_OUT = (
    "the other nodes have a majority, but its etcd member does not follow them; check the network, "
    "or, if its disk was restored from a snapshot, start it with an empty disk"
)


class Fingerprint(TypedDict):
    """A hash of the cluster state in a node's etcd member."""

    name: str
    revision: int
    digest: str
    verified: bool


class DivergenceCheck:
    """Compares this node's etcd state with its peers', and records the result on the replica.

    ``voters`` returns the voting nodes' addresses. It is ``None`` for an external etcd, in which
    case the responding nodes form the quorum.
    """

    def __init__(
        self,
        *,
        replica: Replica,
        consensus: Consensus,
        peers: Peers,
        voters: Callable[[], Awaitable[Collection[str]]] | None,
        raft_log_lost: Callable[[], bool],
    ) -> None:
        self._replica = replica
        self._status = replica.status
        self._consensus = consensus
        self._peers = peers
        self._voters = voters
        self._raft_log_lost = raft_log_lost
        self._status.verified = False

    async def fingerprint(self) -> Fingerprint:
        """Return a hash of this node's etcd state; raises ``StoreError`` if etcd has no quorum."""
        state = await self._consensus.read(STATE)
        return Fingerprint(
            name=self._status.options.name,
            revision=state.revision,
            digest=_hash_state(state),
            verified=self._status.verified,
        )

    async def run_until_diverged(self) -> None:
        """Compare etcd state with peers periodically; return once the local member has diverged."""
        status, outvoted = self._status, 0
        while outvoted < CONFIRMATIONS:
            with suppress(StoreError):
                outvoted = outvoted + 1 if await self._compare_with_peers() and self._voters else 0
            await asyncio.sleep(INTERVAL if status.verified else RETRY_INTERVAL)

    async def _compare_with_peers(self) -> bool:
        """Compare etcd state with peers; return whether a majority differs from this node."""
        status, own = self._status, self._status.options.address
        try:
            before = (await self._consensus.read(STATE)).revision
        except StoreError:
            return await self._member_needs_rebuild()
        if not (status.is_leader or status.leader) and await self._replica.is_ahead_of_log():
            self._set_status(verified=False, problem=LOG_LOST)
            return False

        copies = [copy for copy in status.roster.replicas() if copy.usable]
        nodes = set(await self._voters() if self._voters else (copy.address for copy in copies))
        responses = await self._fetch_fingerprints(nodes - {own})
        agreeing = {own}
        differing = []
        for address, theirs in responses.items():
            if await self._fingerprint_matches(theirs, before):
                agreeing.add(address)
            else:
                agreeing.discard(address)
                differing.append(theirs)
        if self._voters is None:
            nodes = agreeing | responses.keys()

        if 2 * len(agreeing & nodes) > len(nodes):
            self._set_status(verified=True)
        elif differing:
            names = " and ".join(sorted(theirs["name"] for theirs in differing))
            self._set_status(
                verified=False,
                problem=f"its etcd history differs from that of {names}, as after a restore from "
                "snapshots; start all nodes, and if this lasts, start a new cluster from one copy",
            )
        elif status.verified:
            self._set_status(verified=True)
        return 2 * sum(theirs["verified"] for theirs in differing) > len(nodes)

    async def _fingerprint_matches(self, theirs: Fingerprint, before: int) -> bool:
        # Reads are linearizable, so in one history theirs lies between two of this node's.
        if not before <= theirs["revision"] <= (await self._consensus.read(STATE)).revision:
            return False
        return theirs["digest"] == _hash_state(
            await self._consensus.read(STATE, at=theirs["revision"])
        )

    async def _member_needs_rebuild(self) -> bool:
        """After a failed etcd read, return whether the local member must be rebuilt.

        That is the case if its Raft log is lost while the other nodes still have a quorum.
        """
        status = self._status
        if self._voters is None:
            return False
        nodes = set(await self._voters())
        responses = await self._fetch_fingerprints(nodes - {status.options.address})
        left_out = 2 * sum(theirs["verified"] for theirs in responses.values()) > len(nodes)
        if status.etcd_error or status.last_error:
            explained = status.impairment or isinstance(status.last_error, StoreFull)
            problem = LEFT_OUT if left_out and not explained else ""
            self._set_status(verified=status.verified, problem=problem)
        return left_out and self._raft_log_lost()

    async def _fetch_fingerprints(self, addresses: Collection[str]) -> dict[str, Fingerprint]:
        responses: dict[str, Fingerprint] = {}
        timeout = max(INTERVAL, self._status.options.leader_timeout)

        async def ask(address: str) -> None:
            with suppress(StoreError):
                responses[address] = await self._peers.call(
                    address, "fingerprint", None, timeout=timeout
                )

        await asyncio.gather(*map(ask, sorted(addresses)))
        return responses

    def _set_status(self, *, verified: bool, problem: str = "") -> None:
        status = self._status
        if problem and problem != status.divergence:
            log.error("etcd.out_of_sync", reason=problem)
        status.verified, status.divergence = verified, problem
        status.notify_waiters()


def _hash_state(state: ConsensusResponse) -> str:
    hashed = hashlib.sha256()
    for value in state.found:
        hashed.update(b"%b %d %b\n" % (value.key.encode(), value.revision, value.data))
    return hashed.hexdigest()
