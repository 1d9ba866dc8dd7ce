"""Bookkeeping for new and changed jobs: capacity, names, tags, timers and counters."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from collections.abc import Set as AbstractSet

from sqlalchemy import Connection, delete, select

from tocsin.domain.claims.claiming_ahead import allow_claim_ahead
from tocsin.domain.errors import CapacityExceeded, FieldProblem, InvalidInput
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.targets.registry import UnknownTarget
from tocsin.store.port import NewJob, StorageLimits
from tocsin.store.port.jobs import name_taken_problem
from tocsin.store.sql.calendars.stale_copies import require_current_calendars
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.rows import Row, storable_job_tags, timer_row
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.dependencies.work import note_new_jobs
from tocsin.store.sql.jobs.columns import JOB_COLUMNS
from tocsin.store.sql.jobs.names import HAS_NAME
from tocsin.store.sql.jobs.tables import job_capabilities, jobs
from tocsin.store.sql.stats import counters

_DELETE_CAPABILITIES = delete(job_capabilities).where(in_ids(job_capabilities.c.job_id))
_NAMES = select(jobs.c.name).where(HAS_NAME)

SIZE = JOB_COLUMNS.index("size")
"""The index of the definition size in a job row."""


def insert_related_rows(tx: Transaction, new: Sequence[NewJob]) -> None:
    """Store the tags, capabilities and timers of newly inserted jobs."""
    conn = tx.conn
    require_current_calendars(
        conn, ((new_job.job.namespace, new_job.job.spec.schedule) for new_job in new)
    )
    tags = [(tag, new_job.job.id) for new_job in new for tag in storable_job_tags(new_job.job.spec)]
    if tags:
        tx.statements.insert_tags(conn, tags)
    created = [new_job.job for new_job in new]
    add_required_capabilities(conn, created)
    note_new_jobs(tx, created)
    first = [
        timer_row(allow_claim_ahead(new_job.timer, new_job.job.spec))
        for new_job in new
        if new_job.timer is not None
    ]
    if first:
        tx.statements.insert_timers(conn, first)


def count_new_jobs(tx: Transaction, new: Sequence[NewJob], rows: Sequence[Row]) -> None:
    """Add newly inserted jobs to the counters."""
    added = (
        (new_job.job.status, row[SIZE], new_job.job.namespace)
        for new_job, row in zip(new, rows, strict=True)
    )
    tx.statements.add_to_counters(tx.conn, counters.compute_deltas((), added))


def add_required_capabilities(conn: Connection, new: Sequence[Job]) -> None:
    """Store the node capability that each job's target requires, if any."""
    rows = [
        {"job_id": job.id, "capability": capability}
        for job in new
        if (capability := job.spec.target.required_capability) is not None
    ]
    upsert_rows(conn, job_capabilities, rows)


def update_required_capabilities(conn: Connection, changed: Sequence[Job]) -> None:
    """Update the node capability that each changed job requires, unless its target is unknown."""
    without, requiring = [], []
    for job in changed:
        if job.status is JobStatus.DELETED or job.spec.target.required_capability is None:
            without.append(job.id)
        elif not isinstance(job.spec.target, UnknownTarget):
            requiring.append(job)
    if without:
        conn.execute(_DELETE_CAPABILITIES, {"ids": without})
    add_required_capabilities(conn, requiring)


def reject_taken_names(conn: Connection, new: Sequence[NewJob]) -> None:
    """Raise ``InvalidInput`` if a name is taken or repeated in ``new``."""
    problems = find_name_conflicts(new, find_taken_names(conn, new))
    if problems:
        raise InvalidInput(problems)


def find_taken_names(conn: Connection, new: Sequence[NewJob]) -> set[tuple[str, str]]:
    """Return the (namespace, name) pairs that stored jobs already use."""
    names: dict[str, list[str]] = defaultdict(list)
    for new_job in new:
        names[new_job.job.namespace].append(new_job.job.name)
    return {
        (namespace, name)
        for namespace, own in names.items()
        for name in _find_job_names(conn, namespace, own)
    }


def _find_job_names(conn: Connection, namespace: str, names: Iterable[str]) -> Iterator[str]:
    """Yield those of the names that a namespace's jobs have."""
    for part in sorted_chunks(names):
        yield from conn.scalars(_NAMES, {"namespace": namespace, "names": part}).all()


def find_name_conflicts(
    new: Sequence[NewJob], taken: AbstractSet[tuple[str, str]]
) -> list[FieldProblem]:
    """Return a validation error for each new job whose name is taken or repeated."""
    problems: list[FieldProblem] = []
    seen: set[tuple[str, str]] = set()
    for index, new_job in enumerate(new):
        name = (new_job.job.namespace, new_job.job.name)
        if name in taken or name in seen:
            problems.append(name_taken_problem(new_job.job, f"jobs.{index}.name"))
        seen.add(name)
    return problems


NEAR_JOBS = 100_000
NEAR_BYTES = 400_000_000
"""Inserts this near a limit are serialized; the margin covers all uncommitted inserts."""


def count_by_namespace(new: Iterable[NewJob]) -> Counter[str]:
    """Count new jobs by namespace."""
    return Counter(new_job.job.namespace for new_job in new)


def capacity_error(
    conn: Connection,
    statements: Statements,
    limits: StorageLimits,
    *,
    added: Counter[str],
    growth: int,
    beside: tuple[Counter[str], int] | None = None,
) -> CapacityExceeded | None:
    """Return an error if more jobs, by namespace, and ``growth`` bytes would exceed a limit.

    ``beside`` holds the jobs and bytes that earlier batches in this transaction will add.
    """
    jobs = added.total()
    if not jobs and growth <= 0:
        return None
    earlier, earlier_bytes = beside or (Counter(), 0)
    limited = added.keys() & limits.max_jobs_by_namespace.keys()
    usage = counters.load_storage_usage(conn)
    if (
        limited
        or usage.jobs + earlier.total() + jobs > limits.max_jobs - NEAR_JOBS
        or usage.bytes + earlier_bytes + growth > limits.max_bytes - NEAR_BYTES
    ) and statements.lock_capacity(conn):
        usage = counters.load_storage_usage(conn)
    for namespace in sorted(limited):
        in_namespace = usage.by_namespace.get(namespace, 0) + earlier[namespace]
        if error := limits.find_namespace_excess(namespace, in_namespace, jobs=added[namespace]):
            return error
    stored_jobs, stored_bytes = usage.jobs + earlier.total(), usage.bytes + earlier_bytes
    return limits.find_excess(stored_jobs, stored_bytes, jobs=jobs, growth=growth)
