"""The memory that the large definitions of a node's claims take."""

from collections import Counter, defaultdict

from tocsin.engine.buffer import ClaimBuffer
from tocsin.store.port import ClaimResult


class HeldDefinitions:
    """Counts each decoded copy of a large definition until its last claim leaves the buffer."""

    def __init__(self, buffered: ClaimBuffer) -> None:
        self._buffered = buffered
        self._copies: list[tuple[str, int, list[str]]] = []
        """The namespace, size and execution ids of each."""

    def add(self, claimed: ClaimResult) -> None:
        """Count the large definitions of claims that have been buffered."""
        if not (sizes := claimed.large_definitions):
            return
        by_job = defaultdict(list)
        for claim in claimed.claims:
            if claim.job.id in sizes:
                by_job[claim.job.namespace, claim.job.id].append(claim.execution.id)
        self._copies += [
            (namespace, sizes[job_id], ids) for (namespace, job_id), ids in by_job.items()
        ]

    def by_namespace(self) -> Counter[str]:
        """Return the bytes that each namespace holds."""
        is_buffered = self._buffered.__contains__
        self._copies = [copy for copy in self._copies if any(map(is_buffered, copy[2]))]
        held: Counter[str] = Counter()
        for namespace, size, _ in self._copies:
            held[namespace] += size
        return held
