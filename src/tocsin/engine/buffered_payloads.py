"""Counting the memory that a node's claims hold in large job definitions and request bodies."""

from collections import Counter, defaultdict
from typing import NamedTuple

from tocsin.engine.buffer import ClaimBuffer
from tocsin.store.port import ClaimResult

MIN_HOLD = 1.0
"""The least seconds for which a payload counts, so that memory limits also bound decoding time."""


class _Copy(NamedTuple):
    namespace: str
    size: int
    decoded_at: float
    execution_ids: list[str]


class BufferedPayloads:
    """Counts each copy of a large definition or body until its last claim leaves the buffer."""

    def __init__(self, buffered: ClaimBuffer) -> None:
        self._buffered = buffered
        self._copies: list[_Copy] = []

    def add(self, claimed: ClaimResult, now: float) -> None:
        """Count the payloads that a claim has read, also for skipped or queued runs."""
        if not claimed.payloads:
            return
        holders = defaultdict(list)
        for claim in claimed.claims:
            holders[claim.job.id].append(claim.execution.id)
            holders[claim.execution.id].append(claim.execution.id)
        for key, (namespace, size) in claimed.payloads.items():
            self._copies.append(_Copy(namespace, size, now, holders[key]))

    def by_namespace(self, now: float) -> Counter[str]:
        """Return the bytes that each namespace holds."""
        is_buffered = self._buffered.__contains__
        self._copies = [
            copy
            for copy in self._copies
            if now - copy.decoded_at < MIN_HOLD or any(map(is_buffered, copy.execution_ids))
        ]
        sizes: Counter[str] = Counter()
        for copy in self._copies:
            sizes[copy.namespace] += copy.size
        return sizes
