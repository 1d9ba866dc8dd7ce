"""A cache of decoded job definitions."""

from collections.abc import Iterable, Sequence
from threading import Lock

import structlog
from sqlalchemy import Connection, column, select, table

from tocsin.domain.alerts.policy.rules import NO_LIMITS
from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.jobs.model import Job
from tocsin.domain.jobs.sizes import LARGE_SIZE, decoded_size
from tocsin.store.port.write_cost import JOBS_PER_READ
from tocsin.store.sql.common.columns import Id
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import CHUNK, id_chunks, sorted_chunks
from tocsin.store.sql.common.policy_cache import PolicyCache
from tocsin.store.sql.common.rows import Row, job_from_row, job_with_status
from tocsin.store.sql.common.statements import Statements

log = structlog.stdlib.get_logger("tocsin.store")


_job = table("jobs", column("id", Id), column("namespace")).c
_NAMESPACES = select(_job.id, _job.namespace).where(in_ids(_job.id))


def row_size(row: Row) -> int:
    """Return the ``decoded_size`` of a ``READ_JOB_COLUMNS`` row."""
    return decoded_size(row[7])


class JobCache:
    """A bounded, two-generation cache of decoded jobs, validated by version.

    Hits move to the young generation, and evictions come from the old generation. When that is
    empty, the young one replaces it. A hit costs one dictionary lookup, against three for an LRU
    list.

    A frequent job evicts nothing until ``frequent_capacity`` is reached. Jobs fire in turn, so a
    cache that is slightly too small for them has no hits at all.

    Completing a job is the only change that keeps its version, so the status is read from the row.
    """

    def __init__(self, capacity: int, frequent_capacity: int = 0) -> None:
        self._capacity = max(1, capacity)
        self._frequent_capacity = frequent_capacity
        self._young: dict[str, Job] = {}
        self._old: dict[str, Job] = {}
        self.policies: PolicyCache = {}
        self.limits = NO_LIMITS
        """The alert rules' delay and duration limits, refreshed every few seconds."""
        # Several reader threads may rotate the generations concurrently.
        self._lock = Lock()

    def put(self, jobs: Iterable[Job]) -> None:
        """Cache jobs whose transaction has committed."""
        with self._lock:
            for job in jobs:
                self._insert_job(job)

    def peek(self, job_id: str) -> Job | None:
        """Return a job from the cache, without checking that its version is current."""
        return self._young.get(job_id) or self._old.get(job_id)

    def clear(self) -> None:
        """Empty the cache, because the database may have been replaced."""
        with self._lock:
            self._young, self._old = {}, {}

    def load(
        self, conn: Connection, statements: Statements, versions: Sequence[tuple[str, int]]
    ) -> dict[str, Job]:
        """Return jobs by id and version, loading cache misses from the database.

        Omits missing jobs, and logs and omits unreadable ones. Completed jobs may appear active.
        """
        found, large = self.load_small(conn, statements, versions)
        for part in sorted_chunks(large, JOBS_PER_READ):
            found |= self.decode_rows(statements.load_jobs(conn, part))
        return found

    def load_small(
        self, conn: Connection, statements: Statements, versions: Sequence[tuple[str, int]]
    ) -> tuple[dict[str, Job], dict[str, str]]:
        """Like ``load``, but of a job that is too large to cache, return only its namespace."""
        found: dict[str, Job] = {}
        missing: list[str] = []
        with self._lock:
            for job_id, version in versions:
                job = self._young.get(job_id)
                if job is None:
                    job = self._old.pop(job_id, None)
                    if job is not None:
                        self._young[job_id] = job
                if job is not None and job.version == version:
                    found[job_id] = job
                else:
                    missing.append(job_id)
        large: dict[str, str] = {}
        for start in range(0, len(missing), CHUNK):
            ids = missing[start : start + CHUNK]
            rows = statements.load_short_jobs(conn, ids)
            small = [row for row in rows if row_size(row) <= LARGE_SIZE]
            decoded = self.decode_rows(small)
            self.put(decoded.values())
            found |= decoded
            if len(small) < len(ids):
                for part in id_chunks(set(ids).difference(str(row[0]) for row in small)):
                    large.update(
                        (row[0], row[1]) for row in conn.execute(_NAMESPACES, {"ids": part})
                    )
        return found, large

    def decode_row(self, row: Row) -> Job:
        """Decode a job row, using the cache; raises ``StoreCorrupt`` if it is unreadable."""
        job_id, version = row[0], row[4]
        job = self._young.get(job_id) or self._old.get(job_id)
        return (
            job_from_row(row)
            if job is None or job.version != version
            else job_with_status(job, row[3])
        )

    def decode_rows(self, rows: Iterable[Row]) -> dict[str, Job]:
        """Decode ``READ_JOB_COLUMNS`` rows in order, logging and skipping unreadable rows."""
        found = {}
        for row in rows:
            try:
                found[str(row[0])] = self.decode_row(row)
            except StoreCorrupt as error:
                log.error("job.unreadable", error=str(error))  # noqa: TRY400  # no traceback needed
        return found

    def keep_rows(self, rows: Sequence[Row]) -> dict[str, Job]:
        """Decode rows, and cache the small jobs."""
        found = self.decode_rows(rows)
        large = {str(row[0]) for row in rows if row_size(row) > LARGE_SIZE}
        self.put(job for job_id, job in found.items() if job_id not in large)
        return found

    def _insert_job(self, job: Job) -> None:
        job_id = job.id
        young = self._young
        if self._old.pop(job_id, None) is None and job_id not in young:
            size = len(young) + len(self._old)
            if size >= self._capacity and not (
                size < self._frequent_capacity and job.spec.schedule.is_frequent
            ):
                if not self._old:
                    # Reversed, so that the oldest go first: the newest have calls in progress.
                    self._old, young = dict(reversed(young.items())), {}
                    self._young = young
                self._old.popitem()
        young[job_id] = job
