"""Reading many jobs without having all their rows in memory at once."""

from collections.abc import Generator, Iterable, Sequence
from typing import Any

from sqlalchemy import Connection, Select, bindparam, case, select

from tocsin.domain.jobs.model import Job
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import id_chunks, sorted_chunks
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.rows import Row
from tocsin.store.sql.jobs.columns import READ_JOB
from tocsin.store.sql.jobs.names import HAS_NAME
from tocsin.store.sql.jobs.tables import jobs

MAX_INLINE_SIZE = 4_096
"""A larger definition gets a query of its own, because PostgreSQL sends all rows at once."""

_INLINE_SPEC = case((jobs.c.size <= MAX_INLINE_SIZE, jobs.c.spec)).label("spec")

STREAM_JOBS: Select[Any] = select(
    *(_INLINE_SPEC if column is jobs.c.spec else column for column in READ_JOB)
)
"""What a query for ``stream_job_rows`` starts from."""

_WHOLE = select(*READ_JOB).where(jobs.c.id == bindparam("key"))
_BY_IDS = STREAM_JOBS.where(in_ids(jobs.c.id))
_BY_NAMES = STREAM_JOBS.where(HAS_NAME)


def stream_job_rows(
    conn: Connection, query: Select[*tuple[Any, ...]], **values: object
) -> Generator[Row]:
    """Yield a query's rows, which begin with ``READ_JOB_COLUMNS``."""
    with conn.execute(query, values) as rows:
        for row in rows:
            if row[7] is not None:
                yield row
            elif whole := conn.execute(_WHOLE, {"key": row[0]}).first():
                yield (*whole, *row[len(whole) :])


def load_jobs(conn: Connection, cache: JobCache, ids: Iterable[str]) -> dict[str, Job]:
    """Load jobs by id, omitting those that are gone or unreadable."""
    rows = (row for part in id_chunks(ids) for row in stream_job_rows(conn, _BY_IDS, ids=part))
    return cache.decode_rows(rows)


def resolve_jobs(
    conn: Connection, cache: JobCache, namespace: str, refs: Sequence[str]
) -> dict[str, Job]:
    """Implement ``JobStore.resolve_jobs``."""
    by_id = load_jobs(conn, cache, refs)
    found = {key: job for key, job in by_id.items() if job.namespace == namespace}
    for part in sorted_chunks(ref for ref in refs if ref not in found):
        rows = stream_job_rows(conn, _BY_NAMES, namespace=namespace, names=part)
        found.update((job.name, job) for job in cache.decode_rows(rows).values())
    return found
