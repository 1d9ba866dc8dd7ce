"""Recover claims that the store committed although the request appeared to fail."""

import asyncio
from collections.abc import Sequence

from tocsin.domain.errors import LeaseRevoked
from tocsin.domain.instant import Millis
from tocsin.engine.claiming import Claimer
from tocsin.engine.idleness import Idleness
from tocsin.engine.loop import LoopBackoff
from tocsin.store.port import Claim, ClaimStore


class ClaimReconciler:
    """Reconciles the in-memory claim buffer with the claims that this node owns in the store.

    A claim is committed before it is buffered. Each read therefore waits for concurrent claim
    requests, whose executions would otherwise appear to be missing from the buffer.
    """

    def __init__(
        self,
        *,
        store: ClaimStore,
        claimer: Claimer,
        idleness: Idleness,
        interval: Millis,
        poll: Millis,
    ) -> None:
        self._store = store
        self._claimer = claimer
        self._dispatcher = claimer.dispatcher
        self._lease = claimer.lease
        self._interval = interval / 1_000
        self._poll = poll / 1_000
        self._idleness = idleness
        self._wake = claimer.dispatcher.may_have_strays
        self._backoff = LoopBackoff("adopt", claimer.meter)

    async def step(self) -> int:
        """Load owned claims that are missing or stale in memory; return how many were missing."""
        incarnation = self._lease.incarnation
        unconfirmed = self._dispatcher.capacity.unconfirmed
        with self._dispatcher.capacity.track_fetch(all_owned=True) as fetch:
            versions = await self._store.owned_job_versions(incarnation)
            await self._claimer.wait_for_pending()
            missing = self._dispatcher.find_claims_to_reload(fetch, versions)
            claims: Sequence[Claim] = ()
            if missing:
                claims = await self._store.owned_claims(incarnation, ids=missing)
                await self._claimer.wait_for_pending()
            if incarnation != self._lease.incarnation:
                return 0
            strays = self._dispatcher.reconcile(fetch, versions, claims)
            may_keep = self._dispatcher.may_keep
            self._dispatcher.add_claims(list(filter(may_keep, strays)))
        if outdated := [claim.execution.id for claim in strays if not may_keep(claim)]:
            await self._claimer.release(outdated)
        self._dispatcher.capacity.release_unconfirmed(unconfirmed)
        return len(strays)

    async def run(self) -> None:
        """Periodically reconcile the claim buffer with the store, until cancelled."""
        while True:
            self._wake.clear()
            pause = self._poll
            try:
                if self._lease.is_valid:
                    claimed = (
                        self._dispatcher.buffered_count + self._dispatcher.capacity.unconfirmed
                    )
                    if claimed or not self._idleness.is_idle():
                        await self.step()
                    pause = self._interval
            except LeaseRevoked as error:
                self._dispatcher.on_revoked(error.incarnation)
            except Exception as error:  # noqa: BLE001
                # No error may end this loop, or lost claims would never run. It is logged and
                # retried.
                await asyncio.sleep(self._backoff.record_failure(error))
                continue
            else:
                self._backoff.record_success()
            timer = asyncio.get_running_loop().call_later(pause, self._wake.set)
            await self._wake.wait()
            timer.cancel()
