"""Limits on the definitions that a claim decodes because they are too large for the cache."""

from collections import Counter
from collections.abc import Iterable

from sqlalchemy import Connection

from tocsin.domain.jobs.model import Job
from tocsin.store.port import ClaimRequest
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.jobs.cache import JobCache, row_size

MAX_DECODED = 2 << 20
"""No further definition is decoded after so many bytes. The largest has 5 MB."""

MAX_HELD = 128 << 20
MAX_HELD_PER_NAMESPACE = 32 << 20
"""The bytes of large definitions that a node's claims may hold, give or take one request."""

PLACEHOLDER_SIZE = 1_024
"""What a placeholder adds to the size, because filling it in takes as long as decoding that."""

RESERVE = 32 << 20
SMALL_SHARE = 1 << 20
"""The reserve is for namespaces that hold less than this, so that four cannot keep out all."""


class DefinitionBudget:
    """Decodes large definitions for one claim transaction, and notes those that it leaves."""

    def __init__(
        self, conn: Connection, statements: Statements, cache: JobCache, request: ClaimRequest
    ) -> None:
        self._conn = conn
        self._statements = statements
        self._cache = cache
        self._held = Counter(request.held_bytes)
        self._resting = request.resting
        self.sizes: dict[str, tuple[str, int]] = {}
        """The namespace and size of each definition that was loaded, by job id."""
        self.passed_over: set[str] = set()
        """The jobs that were not loaded."""
        self.without_room: set[str] = set()
        """Those of them that must wait until the node holds less."""

    def load(self, large: Iterable[tuple[str, str]]) -> dict[str, Job]:
        """Load jobs by id and namespace, in order, as far as the limits allow."""
        found: dict[str, Job] = {}
        decoded = 0
        for job_id, namespace in large:
            if not self._has_room(namespace):
                self.without_room.add(job_id)
                self.passed_over.add(job_id)
            elif decoded >= MAX_DECODED:
                self.passed_over.add(job_id)
            else:
                for row in self._statements.load_jobs(self._conn, [job_id]):
                    size = row_size(row) + PLACEHOLDER_SIZE * row[7].count("{{")
                    self.sizes[job_id] = namespace, size
                    decoded += size
                    self._held[namespace] += size
                    found |= self._cache.decode_rows([row])
        return found

    def _has_room(self, namespace: str) -> bool:
        own = self._held[namespace]
        if namespace in self._resting or own >= MAX_HELD_PER_NAMESPACE:
            return False
        return self._held.total() < (MAX_HELD if own < SMALL_SHARE else MAX_HELD - RESERVE)
