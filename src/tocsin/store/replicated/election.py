"""Leader election, and log writes that only the current leader can make.

Safety relies on etcd's transactions, not on timing.
"""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import replace

from tocsin.domain.errors import StoreError, StoreFull, StoreUnavailable
from tocsin.store.port.replication import Consensus, ConsensusResponse, KeyValue
from tocsin.store.replicated import log
from tocsin.store.replicated.log import HEADER, LOG, RETRY_DELAY
from tocsin.store.replicated.roster import HEARTBEAT, LEADER, STATE, Leader, Roster, encode_record

INITIAL_TIMEOUT = 0.4
"""Seconds until a request is sent again: etcd drops them silently while it elects a leader."""

CAMPAIGN_DELAY = 1.0
"""Seconds that a less suitable node waits before campaigning."""

DEPOSED = "another node was elected"


async def campaign_for_leader(consensus: Consensus, roster: Roster, own: Leader) -> None:
    """Try to become the leader, and update the roster with the outcome.

    Succeeds only if this replica has the whole log and the old leader has sent no new heartbeat.
    """
    when = {LEADER: roster.revision(LEADER), HEARTBEAT: roster.revision(HEARTBEAT), LOG: own.head}
    await _set_leader(consensus, roster, replace(own, term=roster.leader.term + 1), when)


async def resign_leadership(consensus: Consensus, roster: Roster) -> None:
    """End the current term, so that other nodes need not wait for a timeout."""
    await _set_leader(
        consensus, roster, Leader(term=roster.leader.term), {LEADER: roster.revision(LEADER)}
    )


async def _set_leader(
    consensus: Consensus, roster: Roster, leader: Leader, when: Mapping[str, int]
) -> None:
    data = encode_record(leader)
    response = await consensus.compare_and_set(
        {LEADER: data}, when=when, otherwise=STATE, timeout=INITIAL_TIMEOUT
    )
    named = KeyValue(key=LEADER, data=data, revision=response.revision)
    roster.apply_key_updates([named] if response.done else response.found)


class Term:
    """One node's leadership term. etcd accepts its writes until the next election."""

    def __init__(
        self,
        consensus: Consensus,
        *,
        fence: int,
        head: int,
        timeout: float,
        monotonic: Callable[[], float],
    ) -> None:
        self._consensus = consensus
        self._head = head
        self._timeout = timeout
        self._monotonic = monotonic
        self.fence = fence
        """The revision of the election."""
        self.began = monotonic()
        self._heartbeat_at = float("-inf")
        self.ended = ""
        """The reason the term ended; empty while it is active."""

    @property
    def is_confirmed(self) -> bool:
        """Whether this leader's last heartbeat is too recent for another node to be elected."""
        return not self.ended and self._monotonic() - self._heartbeat_at < 0.9 * self._timeout

    def end(self, reason: str) -> None:
        """Mark the leadership term as ended; if it already ended, keep the original reason."""
        self.ended = self.ended or reason

    async def send_heartbeat(self, position: int, also: Mapping[str, bytes]) -> None:
        """Write a leader heartbeat to etcd; raises ``StoreError`` on failure or if deposed."""
        requested_at = self._monotonic()
        try:
            response = await self._consensus.compare_and_set(
                {HEARTBEAT: b"%d" % position, **also},
                when={LEADER: self.fence},
                timeout=self._timeout / 2,
            )
        except StoreError as error:
            if self._monotonic() - max(self._heartbeat_at, self.began) > 2 * self._timeout:
                self.end(str(error))
            raise
        if not response.done:
            self.end(DEPOSED)
            raise StoreUnavailable(DEPOSED)
        self._heartbeat_at = max(self._heartbeat_at, requested_at)

    async def confirm_leadership(self, position: int) -> None:
        """Raise ``StoreError`` unless this node still leads."""
        if not self.is_confirmed:
            await self.send_heartbeat(position, {})

    async def append(self, data: bytes) -> int:
        """Append an entry to the log and return its position.

        After a ``StoreError`` the term is over, and the entry may or may not be in the log.
        """
        starts = range(0, len(data), log.CHUNK_BYTES)
        for number, start in enumerate(starts):
            header = HEADER.pack(self._head, self.fence, number, len(starts))
            self._head = await self._append_chunk(header + data[start : start + log.CHUNK_BYTES])
        return self._head

    async def _append_chunk(self, chunk: bytes) -> int:
        response = await self._put_with_retries(chunk)
        if response.done:
            return response.revision
        if response.found and response.found[0].data == chunk:
            return response.found[0].revision
        self.end(DEPOSED)
        raise StoreUnavailable(DEPOSED)

    async def _put_with_retries(self, chunk: bytes) -> ConsensusResponse:
        when = {LEADER: self.fence, LOG: self._head}
        timeout = max(INITIAL_TIMEOUT, self._timeout / 5)
        give_up_at = self._monotonic() + 5 * self._timeout
        while True:
            requested_at = self._monotonic()
            try:
                return await self._consensus.compare_and_set(
                    {LOG: chunk}, when=when, otherwise=LOG, timeout=timeout
                )
            except (StoreUnavailable, StoreFull) as error:
                # The outcome is unknown. Retrying is safe: at most one request is accepted.
                if self.ended or self._monotonic() > give_up_at:
                    self.end(str(error))
                    raise
                timeout = max(timeout, 2 * (self._monotonic() - requested_at))
                await asyncio.sleep(RETRY_DELAY)
