"""Running totals of jobs and bytes, which avoid counting rows."""

from collections import Counter
from collections.abc import Iterable
from typing import TypeAlias

from sqlalchemy import Connection, func, select

from tocsin.domain.access.permissions import DEFAULT_NAMESPACE
from tocsin.domain.jobs.model import JobStatus
from tocsin.store.port import StorageUsage
from tocsin.store.sql.stats.tables import counters

BYTES = "bytes"
EXCUSED = "excused:"
"""The prefix of the per-minute counts of executions that do not count against their jobs.

They have rows of their own, which is where all versions of format 7 read and write them.
"""
_JOBS = "jobs."
COUNTED_STATUSES: tuple[JobStatus, ...] = tuple(
    status for status in JobStatus if status is not JobStatus.DELETED
)
"""Statuses of jobs that count towards the limits."""


_BY_COUNTER = {f"{_JOBS}{status.value}": status for status in COUNTED_STATUSES}

_TOTALS = select(counters.c.name, func.sum(counters.c.value).label("total")).group_by(
    counters.c.name
)


CountedJob: TypeAlias = tuple[JobStatus, int, str]
"""A job's status, size and namespace."""


def job_counter_name(status: JobStatus, namespace: str = DEFAULT_NAMESPACE) -> str:
    """Return the counter name for a job status in a namespace."""
    return namespaced_name(f"{_JOBS}{status.value}", namespace)


def namespaced_name(name: str, namespace: str) -> str:
    """Qualify a counter name with its namespace."""
    return name if namespace == DEFAULT_NAMESPACE else f"{name}@{namespace}"


def parse_namespace(name: str) -> str:
    """Extract the namespace from a counter name."""
    return name.partition("@")[2] or DEFAULT_NAMESPACE


def compute_deltas(before: Iterable[CountedJob], after: Iterable[CountedJob]) -> dict[str, int]:
    """Return how each job and byte counter changes when the jobs ``before`` become ``after``."""
    changes: dict[str, int] = {}
    for sign, jobs in ((-1, before), (1, after)):
        # Group first, so that a large batch builds each counter name once.
        kinds: dict[tuple[JobStatus, str], int] = {}
        total = 0
        for status, size, namespace in jobs:
            if status in COUNTED_STATUSES:
                kind = (status, namespace)
                kinds[kind] = kinds.get(kind, 0) + 1
                total += size
        for kind, count in kinds.items():
            name = job_counter_name(*kind)
            changes[name] = changes.get(name, 0) + sign * count
        if kinds:
            changes[BYTES] = changes.get(BYTES, 0) + sign * total
    return changes


def load_storage_usage(conn: Connection) -> StorageUsage:
    """Return the number and size of stored job definitions."""
    by_status: dict[JobStatus, int] = {}
    by_namespace: dict[str, int] = {}
    size = 0
    for row in conn.execute(_TOTALS):
        status = _BY_COUNTER.get(row.name.partition("@")[0])
        if row.name == BYTES:
            size = int(row.total)
        elif status is not None and row.total > 0:
            by_status[status] = by_status.get(status, 0) + int(row.total)
            namespace = parse_namespace(row.name)
            by_namespace[namespace] = by_namespace.get(namespace, 0) + int(row.total)
    return StorageUsage(
        jobs=sum(by_status.values()),
        bytes=max(0, size),
        by_status={status: by_status[status] for status in COUNTED_STATUSES if status in by_status},
        by_namespace=by_namespace,
    )


def count_jobs_by_namespace(conn: Connection) -> dict[str, dict[JobStatus, int]]:
    """Count jobs by namespace and status, omitting empty namespaces."""
    found: dict[str, dict[JobStatus, int]] = {}
    for row in conn.execute(_TOTALS):
        status = _BY_COUNTER.get(row.name.partition("@")[0])
        if status is not None and row.total > 0:
            found.setdefault(parse_namespace(row.name), {})[status] = int(row.total)
    return found


def compute_completions(namespaces: Iterable[str]) -> dict[str, int]:
    """Return the changes that move one job of each namespace from active to completed."""
    changes: dict[str, int] = {}
    for namespace, count in Counter(namespaces).items():
        changes[job_counter_name(JobStatus.ACTIVE, namespace)] = -count
        changes[job_counter_name(JobStatus.COMPLETED, namespace)] = count
    return changes
