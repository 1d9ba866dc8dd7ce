"""The bytes of payloads that claims read and hold.

A payload is what the queries for due work leave out: a large definition, a trigger's long body, or
a run's many attempts or long parameters.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from tocsin.domain.executions.model import unread_body_size
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.jobs.sizes import LARGE_SIZE
from tocsin.store.port import Claim, ClaimRequest
from tocsin.store.sql.common.job_cache import row_size
from tocsin.store.sql.common.rows import Row
from tocsin.store.sql.common.statements import DueTimer
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.executions.large_rows import complete_rows, unread_size
from tocsin.store.sql.executions.tables import EXECUTION_COLUMNS

MAX_READ = 2 << 20
"""No further payload is read at once after so many bytes. A definition counts for each run."""

MAX_BUFFERED = 128 << 20
MAX_BUFFERED_PER_NAMESPACE = 32 << 20
"""The bytes of definitions and bodies that a node's claims may hold, give or take one request."""

RESERVE = 32 << 20
SMALL_SHARE = 1 << 20
"""The reserve is for namespaces that hold less than this, so that four cannot keep out all."""

ATTEMPT_SIZE = 4_096
PLACEHOLDER_SIZE = 1_024
"""What these count as. Filling in a placeholder takes as long as decoding so many bytes."""

_INPUT, _NAMESPACE, _DUE = map(EXECUTION_COLUMNS.index, ("input", "namespace", "due"))


class _Payload(NamedTuple):
    due: Millis
    """A time that postponing the work does not change."""
    key: str
    """The id of the execution, or of a timer's job."""
    job_id: str
    namespace: str
    body_size: int = 0
    row_size: int = 0


class Loaded(NamedTuple):
    """The work that fits into the budget."""

    jobs: dict[str, Job]
    rows: list[Row]
    """Whole rows of executions."""
    left: dict[str, bool]
    """By the id of each other execution or timer, whether the node has room for it."""


class PayloadBudget:
    """Reads the payloads of one claim."""

    def __init__(self, tx: Transaction, request: ClaimRequest) -> None:
        self._tx = tx
        self._yielding = request.yielding
        self._buffered = Counter(request.buffered_bytes)
        self._definitions: dict[str, tuple[str, int]] = {}
        self._bodies: dict[str, tuple[str, int]] = {}

    def load(
        self,
        versions: Mapping[str, int],
        rows: Sequence[Row],
        timers: Sequence[tuple[bool, DueTimer]] = (),
        *,
        from_pools: bool = False,
    ) -> Loaded:
        """Load the jobs and rows of some work: the oldest first, or else in its pools' order."""
        tx = self._tx
        jobs, large = tx.cache.load_small(tx.conn, tx.statements, list(versions.items()))
        if not (payloads := list(_find_payloads(rows, timers, large))):
            return Loaded(jobs, list(rows), {})
        left, read = {}, 0
        for payload in self._take_turns(payloads if from_pools else sorted(payloads)):
            _, key, job_id, namespace, body_size, size = payload
            job = jobs.get(job_id)
            if job is not None and job.spec.pool is not None and not from_pools:
                body_size = 0  # It is read when the pool admits the run.
            if not (body_size or size or job_id in large):
                continue
            needs_job = job is None and job_id in large
            has_room = not (needs_job or body_size) or self._has_room(namespace)
            if not has_room or read >= MAX_READ:
                left[key] = has_room
                continue
            if needs_job:
                jobs |= self._load_job(job_id, namespace)
            if body_size:
                self._bodies[key] = namespace, body_size
                self._buffered[namespace] += body_size
            read += size + body_size + self._definitions.get(job_id, (namespace, 0))[1]
        whole = complete_rows(tx.conn, [row for row in rows if row[0] not in left])
        return Loaded(jobs, whole, left)

    def limit_runs(self) -> dict[str, int]:
        """Return how many runs the timer of each large job may claim."""
        return {job_id: 1 + MAX_READ // size for job_id, (_, size) in self._definitions.items()}

    def list_payloads(self, claims: Sequence[Claim]) -> dict[str, tuple[str, int]]:
        """Return ``ClaimResult.payloads``."""
        ids = {claim.execution.id for claim in claims} if self._bodies else ()
        return self._definitions | {key: body for key, body in self._bodies.items() if key in ids}

    def _take_turns(self, payloads: Sequence[_Payload]) -> list[_Payload]:
        """Alternate between namespaces, with the yielding ones last."""
        counts, ranks = Counter[str](), {}
        for payload in payloads:
            counts[payload.namespace] += 1
            ranks[payload] = payload.namespace in self._yielding, counts[payload.namespace]
        return sorted(payloads, key=ranks.__getitem__)

    def _load_job(self, job_id: str, namespace: str) -> dict[str, Job]:
        rows = self._tx.statements.load_jobs(self._tx.conn, [job_id])
        for row in rows:
            size = row_size(row) + PLACEHOLDER_SIZE * row[7].count("{{")
            self._definitions[job_id] = namespace, size
            self._buffered[namespace] += size
        return self._tx.cache.decode_rows(rows)

    def _has_room(self, namespace: str) -> bool:
        own = self._buffered[namespace]
        limit = MAX_BUFFERED if own < SMALL_SHARE else MAX_BUFFERED - RESERVE
        return own < MAX_BUFFERED_PER_NAMESPACE and self._buffered.total() < limit


def _find_payloads(
    rows: Sequence[Row], timers: Sequence[tuple[bool, DueTimer]], large: Mapping[str, str]
) -> Iterator[_Payload]:
    """Yield the work that has payloads; ``large`` has the namespace of each large job."""
    for _, (job_id, fire_at, *_) in timers if large else ():
        if job_id in large:
            yield _Payload(fire_at, job_id, job_id, large[job_id])
    for row in rows:
        body, size = unread_body_size(row[_INPUT]), ATTEMPT_SIZE * unread_size(row)
        body = body if body > LARGE_SIZE else 0  # The limit on claims bounds the smaller ones.
        if body or size or row[1] in large:
            yield _Payload(row[_DUE], row[0], row[1], row[_NAMESPACE], body, size)
