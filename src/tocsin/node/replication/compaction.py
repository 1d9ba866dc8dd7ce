"""Compaction of the replication log, to stay within etcd's storage quota."""

import asyncio
from contextlib import suppress
from dataclasses import replace

import structlog

from tocsin.cluster.etcd.client import EtcdClient, EtcdStatus
from tocsin.domain.errors import StoreError
from tocsin.store.port.replication import Peers, ReplicaInfo
from tocsin.store.replicated.decisions import safe_trim_position
from tocsin.store.replicated.log import LOG
from tocsin.store.replicated.status import ReplicaStatus

log = structlog.stdlib.get_logger("tocsin.cluster")

POLL_INTERVAL = 1.0
TRIM_EVERY = 10.0

SILENT_NODE_GRACE = 300.0
"""Seconds for which the log is kept for a silent node: a restart needs no snapshot."""


class LogCompactor:
    """Deletes old entries of the replication log from etcd.

    The leader does this. If etcd is too full to elect a leader, any node does.
    """

    def __init__(
        self, *, etcd: EtcdClient, peers: Peers, status: ReplicaStatus, quota: int
    ) -> None:
        self._etcd = etcd
        self._peers = peers
        self._status = status
        self._trimmed = 0
        self._trim_at = 0.0
        self.quota = quota
        self.used = 0
        self.responded_at = 0.0
        """The loop time of etcd's last status response."""
        self.problem = ""

    async def compact_periodically(self) -> None:
        """Check etcd's storage use periodically and trim the log, until cancelled."""
        while True:
            await asyncio.sleep(POLL_INTERVAL)
            try:
                status = await self._etcd.status()
            except StoreError:
                continue  # Writers report it.
            self.used, self.responded_at = status.bytes_in_use, asyncio.get_running_loop().time()
            try:
                await (self._recover_space(status) if status.full else self._trim_if_due())
            except StoreError as error:
                if not self.problem:
                    log.warning("log.not_trimmed", error=str(error))
                self.problem = f"the log cannot be trimmed: {error}"
            else:
                self.problem = ""

    async def _trim_if_due(self) -> None:
        now, crowded = asyncio.get_running_loop().time(), self.used > self.quota // 2
        if not self._status.is_leader or not (crowded or now >= self._trim_at):
            return
        roster = self._status.roster
        copies = roster.replicas() if crowded else roster.replicas(silent=SILENT_NODE_GRACE)
        position = safe_trim_position(copies, crowded=crowded)
        if position > self._trimmed:
            await self._etcd.compact(position)
        self._trimmed, self._trim_at = position, now + TRIM_EVERY

    async def _recover_space(self, status: EtcdStatus) -> None:
        replicas = {
            replica.address: replica
            for replica in (*self._status.roster.replicas(), self._status.state)
        }
        position = safe_trim_position(
            await asyncio.gather(*map(self._fetch_state, replicas.values())), crowded=True
        )
        last = (await self._etcd.read(LOG)).found
        if not last or position >= last[0].revision:
            position = status.revision
        await self._etcd.compact(max(1, position))
        await self._etcd.defragment()
        after = await self._etcd.status()
        if after.bytes_on_disk > 0.9 * self.quota:
            raise StoreError("etcd is full of what is still needed; raise TOCSIN_ETCD_QUOTA")
        await self._etcd.clear_quota_alarms()
        log.warning("log.was_full", bytes=status.bytes_on_disk, bytes_now=after.bytes_on_disk)

    async def _fetch_state(self, copy: ReplicaInfo) -> ReplicaInfo:
        """Ask a replica for its state by RPC, because it cannot write to etcd when etcd is full."""
        with suppress(StoreError):
            return replace(copy, **await self._peers.call(copy.address, "copy", None, timeout=1))
        return replace(copy, role="silent")
