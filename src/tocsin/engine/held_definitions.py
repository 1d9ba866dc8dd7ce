"""The memory that the large definitions of a node's claims take."""

from collections import Counter, defaultdict
from typing import NamedTuple

from tocsin.engine.buffer import ClaimBuffer
from tocsin.store.port import ClaimResult

MIN_HOLD = 1.0
"""Seconds for which a copy counts at least, so that the limits also bound the decoding."""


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

    def add(self, claimed: ClaimResult, now: float) -> None:
        """Count the large definitions of claims that were buffered at a monotonic time."""
        if not (sizes := claimed.large_definitions):
            return
        by_job = defaultdict(list)
        for claim in claimed.claims:
            if claim.job.id in sizes:
                by_job[claim.job.namespace, claim.job.id].append(claim.execution.id)
        self._copies += [
            _Copy(namespace, sizes[job_id], now, ids) for (namespace, job_id), ids in by_job.items()
        ]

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
