"""Limits on what a claim reads: uncached definitions, long bodies and large rows."""

from collections import Counter
from collections.abc import Iterable, Sequence
from operator import itemgetter

from sqlalchemy import Connection

from tocsin.domain.executions.model import unread_body_size
from tocsin.domain.jobs.model import Job
from tocsin.domain.jobs.sizes import LARGE_SIZE
from tocsin.store.port import Claim, ClaimRequest
from tocsin.store.sql.common.rows import EXECUTION_COLUMNS, Row
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.executions.large_rows import complete_rows, unread_size
from tocsin.store.sql.executions.trigger_bodies import read_bodies
from tocsin.store.sql.jobs.cache import JobCache, row_size

MAX_DECODED = 2 << 20
"""No further definition or body is read after so many bytes of each. The largest has 5 MB."""

MAX_UNREAD = 500
"""No further large row is read once their ``unread_size`` has reached this."""

MAX_HELD = 128 << 20
MAX_HELD_PER_NAMESPACE = 32 << 20
"""The bytes of large definitions that a node's claims may hold, give or take one request."""

PLACEHOLDER_SIZE = 1_024
"""What a placeholder adds to the size, because filling it in takes as long as decoding that."""

RESERVE = 32 << 20
SMALL_SHARE = 1 << 20
"""The reserve is for namespaces that hold less than this, so that four cannot keep out all."""

_INPUT = EXECUTION_COLUMNS.index("input")
_NAMESPACE = EXECUTION_COLUMNS.index("namespace")


class DefinitionBudget:
    """Reads large definitions and bodies for one claim, and notes those that it leaves."""

    def __init__(
        self, conn: Connection, statements: Statements, cache: JobCache, request: ClaimRequest
    ) -> None:
        self._conn = conn
        self._statements = statements
        self._cache = cache
        self._held = Counter(request.held_bytes)
        self._resting = request.resting
        self._bodies: dict[str, tuple[str, int]] = {}
        self._body_bytes = 0
        self.sizes: dict[str, tuple[str, int]] = {}
        """The namespace and size of each definition and body that was read, by job or run id."""
        self.passed_over: set[str] = set()
        """The jobs that were not loaded, and the runs whose bodies or large rows were not read."""
        self.without_room: set[str] = set()
        """Those of them that must wait until the node holds less."""

    def load(self, large: Iterable[tuple[str, str]]) -> dict[str, Job]:
        """Load jobs by id and namespace, in order, as far as the limits allow."""
        found: dict[str, Job] = {}
        decoded = 0
        for job_id, namespace in large:
            if self._admit(job_id, namespace, decoded):
                for row in self._statements.load_jobs(self._conn, [job_id]):
                    size = row_size(row) + PLACEHOLDER_SIZE * row[7].count("{{")
                    self.sizes[job_id] = namespace, size
                    decoded += size
                    self._held[namespace] += size
                    found |= self._cache.decode_rows([row])
        return found

    def complete_rows(self, executions: Sequence[Row]) -> list[Row]:
        """Complete the rows of executions, namespaces in turn; omit those that must wait."""
        ahead: Counter[str] = Counter()
        turns = []
        for row in filter(unread_size, executions):
            turns.append((ahead[row[_NAMESPACE]], row))
            ahead[row[_NAMESPACE]] += unread_size(row)
        total = 0
        for _, row in sorted(turns, key=itemgetter(0)):
            if total >= MAX_UNREAD:
                self.passed_over.add(row[0])
            total += unread_size(row)
        rows = [row for row in executions if row[0] not in self.passed_over]
        return complete_rows(self._conn, rows) if turns else rows

    def reserve_body(self, execution: Row) -> bool:
        """Make room for the body of an execution's row; return ``False`` if the run must wait."""
        size, namespace = unread_body_size(execution[_INPUT]), execution[_NAMESPACE]
        if size > LARGE_SIZE:  # The limit on claims bounds the smaller ones.
            if not self._admit(execution[0], namespace, self._body_bytes):
                return False
            self._bodies[execution[0]] = namespace, size
            self._body_bytes += size
            self._held[namespace] += size
        return True

    def read_bodies(self, claims: list[Claim]) -> list[Claim]:
        """Give claims their bodies, and count the reserved ones among them."""
        if self._bodies:
            ids = {claim.execution.id for claim in claims}
            self.sizes |= {run_id: size for run_id, size in self._bodies.items() if run_id in ids}
        return read_bodies(self._conn, claims)

    def _admit(self, key: str, namespace: str, already_read: int) -> bool:
        if not self._has_room(namespace):
            self.without_room.add(key)
        elif already_read < MAX_DECODED:
            return True
        self.passed_over.add(key)
        return False

    def _has_room(self, namespace: str) -> bool:
        own = self._held[namespace]
        if namespace in self._resting or own >= MAX_HELD_PER_NAMESPACE:
            return False
        return self._held.total() < (MAX_HELD if own < SMALL_SHARE else MAX_HELD - RESERVE)
