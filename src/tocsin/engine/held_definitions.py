"""The memory and the time that the large definitions and bodies of a node's claims take."""

from collections import Counter, defaultdict
from typing import NamedTuple

from tocsin.domain.instant import Millis
from tocsin.engine.buffer import ClaimBuffer
from tocsin.store.port import ClaimResult

MIN_HOLD = 1.0
"""Seconds for which a copy counts at least, so that the limits also bound the decoding."""

SLOW_SIZE = 1 << 20
SLOW_BYTES_PER_SECOND = 8 << 20
"""Decoding such a definition stops all threads for up to 20 ms, so a rest follows each."""


class _Copy(NamedTuple):
    namespace: str
    size: int
    decoded_at: float
    execution_ids: list[str]


class HeldDefinitions:
    """Counts each decoded copy of a large definition until its last claim leaves the buffer."""

    def __init__(self, buffered: ClaimBuffer) -> None:
        self._buffered = buffered
        self._copies: list[_Copy] = []
        self._rests: dict[str, float] = {}
        """The monotonic time at which each namespace's rest ends."""
        self._next_calls: dict[str, float] = {}
        """Likewise by job, when it may start another call. A claim can have 500 of its runs."""

    def add(self, claimed: ClaimResult, now: float) -> None:
        """Count the large definitions that a claim has decoded, also for skipped or queued runs."""
        if not claimed.large_definitions:
            return
        holders = defaultdict(list)
        for claim in claimed.claims:
            holders[claim.job.id].append(claim.execution.id)
            holders[claim.execution.id].append(claim.execution.id)
        for key, (namespace, size) in claimed.large_definitions.items():
            self._copies.append(_Copy(namespace, size, now, holders[key]))
            if size >= SLOW_SIZE:
                # After the others' rests, so that all namespaces share the rate.
                start = max([now, *self._rests.values()])
                self._rests[namespace] = start + size / SLOW_BYTES_PER_SECOND

    def space_out(self, claimed: ClaimResult, now: float) -> dict[str, Millis]:
        """Return by id how long runs must wait, so that those of a large job start in turn."""
        delays: dict[str, Millis] = {}
        if not claimed.large_definitions:
            return delays
        self._next_calls = {
            job_id: at
            for job_id, at in self._next_calls.items()
            if at > now and any(self._buffered.claims_of_job(job_id))
        }
        for claim in claimed.claims:
            if large := claimed.large_definitions.get(claim.job.id):
                at = self._next_calls.get(claim.job.id, now)
                self._next_calls[claim.job.id] = at + large[1] / SLOW_BYTES_PER_SECOND
                if at > now:
                    delays[claim.execution.id] = round(1_000 * (at - now))
        return delays

    def find_resting(self, now: float) -> frozenset[str]:
        """Return the namespaces that must not have a large definition decoded now."""
        self._rests = {namespace: end for namespace, end in self._rests.items() if end > now}
        return frozenset(self._rests)

    def by_namespace(self, now: float) -> Counter[str]:
        """Return the bytes that each namespace holds."""
        is_buffered = self._buffered.__contains__
        self._copies = [
            copy
            for copy in self._copies
            if now - copy.decoded_at < MIN_HOLD or any(map(is_buffered, copy.execution_ids))
        ]
        held: Counter[str] = Counter()
        for copy in self._copies:
            held[copy.namespace] += copy.size
        return held
