"""Queries for ``/stats``."""

from collections.abc import Sequence

from sqlalchemy import Connection, func, select, text, true

from tocsin.domain.deferred.attempts import Phase
from tocsin.domain.instant import Millis
from tocsin.domain.stats.counters import ExecutionCounters, floor_to_minute
from tocsin.store.sql.common.rows import decode_execution_counts
from tocsin.store.sql.deferred.tables import OPEN_ATTEMPT, deferred_attempts
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.stats import counters
from tocsin.store.sql.stats.tables import tallies

_FIRST_AND_LAST_NAMESPACE = select(
    select(func.min(jobs.c.namespace)).scalar_subquery(),
    select(func.max(jobs.c.namespace)).scalar_subquery(),
)


def has_all_jobs(conn: Connection, namespace: str) -> bool:
    """Return whether no other namespace has jobs; deleted ones count, as they may be running."""
    return set(conn.execute(_FIRST_AND_LAST_NAMESPACE).one()) <= {namespace, None}


def count_executions(conn: Connection, condition: str, namespace: str | None) -> int:
    """Count the executions that match a condition, in one namespace or all."""
    counted = select(func.count()).select_from(executions).where(text(condition))
    if namespace is not None:
        counted = counted.where(executions.c.namespace == namespace)
    return conn.execute(counted).scalar_one()


def count_waiting_for_runner(conn: Connection, namespace: str | None) -> int:
    """Count the claimed executions that no runner has taken yet, in one namespace or all."""
    attempts = deferred_attempts.c
    inside = [] if namespace is None else [attempts.namespace == namespace]
    waiting = select(func.count()).where(text(OPEN_ATTEMPT), attempts.phase == Phase.WAITING.value)
    return conn.execute(waiting.where(*inside)).scalar_one()


def counts_by_minute(
    conn: Connection, since: Millis, until: Millis | None, namespace: str | None
) -> Sequence[tuple[Millis, ExecutionCounters]]:
    """Return per-minute counts of finished executions, oldest first."""
    by_minute: dict[Millis, ExecutionCounters] = {}
    rows = conn.execute(
        select(tallies.c.minute, tallies.c.data, tallies.c.node)
        .where(tallies.c.minute >= floor_to_minute(since))
        .where(true() if until is None else tallies.c.minute < until)
        .order_by(tallies.c.minute)
    )
    for minute, data, counter in rows:
        if namespace in {None, counters.parse_namespace(counter)}:
            counts = decode_execution_counts(data)
            if counter.startswith(counters.EXCUSED):
                counts.excused = counts.cancelled + counts.skipped
            by_minute.setdefault(minute, ExecutionCounters()).merge(counts)
    return list(by_minute.items())
