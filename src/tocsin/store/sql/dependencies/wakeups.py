"""Finding the waiting executions that a change affects, so that their parents are checked again.

A wait is *due* when its ``check_at`` has come. A transaction that finds more than
``WOKEN_PER_TRANSACTION`` stores its search as an operation, which makes them due in steps.
"""

import secrets
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from sqlalchemy import Connection, bindparam, or_, select, union_all, update

from tocsin.domain.instant import Millis
from tocsin.store.port.operations import Operation, OperationKind
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.rows import dump_json, load_json
from tocsin.store.sql.dependencies.tables import parent_waits
from tocsin.store.sql.dependencies.work import lock_dependencies
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.monitors.tables import monitors
from tocsin.store.sql.operations.rows import finish_operation, save_operation

WOKEN_PER_TRANSACTION = 500

WOKEN_PER_STEP = 5_000
"""How many waits one step makes due.

A run that is checked and keeps waiting is found again by the next step. The operation therefore
ends only if this is far more than the number of runs that are checked between two steps.
"""


wait = parent_waits.c
_WAITS = (
    select(wait.execution_id, wait.job_id, wait.parent_id, wait.period)
    .where(wait.check_at > bindparam("after"))
    .limit(bindparam("limit"))
)
_OF_JOBS = _WAITS.where(in_ids(wait.job_id))
_OF_PARENTS = _WAITS.where(in_ids(wait.parent_id))
_OF_PERIODS = _OF_PARENTS.where(
    or_(wait.period.between(bindparam("first"), bindparam("last")), wait.period.is_(None))
)
_MAKE_DUE = (
    update(parent_waits)
    .where(in_ids(wait.execution_id), wait.check_at > bindparam("at"))
    .values(check_at=bindparam("at"))
)
_NAMESPACES = union_all(
    *(select(table.c.id, table.c.namespace).where(in_ids(table.c.id)) for table in (jobs, monitors))
)


class Wakeup(NamedTuple):
    """A search for waiting executions.

    It matches those that wait for a ``changed`` period, those of the jobs ``job_ids``, and those
    that wait for any period of the parents ``parent_ids``.
    """

    changed: Mapping[str, Sequence[Millis]]
    """The first and the last period that has changed, by the parent's id."""
    job_ids: Sequence[str]
    parent_ids: Sequence[str]


class AffectedWaits(NamedTuple):
    """The executions that a search has found, and whether those are all."""

    runs: dict[str, str]
    """The id of each execution's job, by the execution's id."""
    is_complete: bool


def find_affected_waits(conn: Connection, wakeup: Wakeup) -> AffectedWaits:
    """Find the executions that match a search, up to ``WOKEN_PER_TRANSACTION``.

    If there are more, an operation is stored for each namespace to wake the others.
    """
    woken = _search(conn, wakeup, WOKEN_PER_TRANSACTION)
    if not woken.is_complete:
        for namespace, part in _divide(conn, wakeup):
            subject, state = secrets.token_hex(16), dump_json(list(part))
            save_operation(conn, Operation(OperationKind.WAKEUP, subject, namespace, state))
    return woken


def continue_wakeup(conn: Connection, operation: Operation, now: Millis) -> None:
    """Make the next waits of a stored search due, and finish the operation when none is left.

    This may include unaffected executions, which does no harm: they are checked and keep waiting.
    """
    lock_dependencies(conn)
    room = WOKEN_PER_STEP
    for query, values in _build_wait_queries(Wakeup(*load_json(operation.state))):
        ids = conn.scalars(query, {**values, "after": now, "limit": room}).all()
        make_due(conn, ids, now)
        if (room := room - len(ids)) == 0:
            return
    finish_operation(conn, operation)


def make_due(conn: Connection, ids: Iterable[str], at: Millis) -> None:
    """Schedule a check of waiting executions for ``at`` or earlier. Needs ``lock_dependencies``."""
    for part in sorted_chunks(ids):
        conn.execute(_MAKE_DUE, {"ids": part, "at": at})


def _divide(conn: Connection, wakeup: Wakeup) -> Iterator[tuple[str, Wakeup]]:
    changed, job_ids, parent_ids = wakeup
    by_namespace: dict[str, set[str]] = defaultdict(set)
    for part in sorted_chunks([*changed, *job_ids, *parent_ids]):
        for row in conn.execute(_NAMESPACES, {"ids": part}):
            by_namespace[row.namespace].add(row.id)
    for namespace, own in by_namespace.items():
        periods = {parent_id: span for parent_id, span in changed.items() if parent_id in own}
        yield namespace, Wakeup(periods, sorted(own & {*job_ids}), sorted(own & {*parent_ids}))


def _search(conn: Connection, wakeup: Wakeup, limit: int) -> AffectedWaits:
    found: dict[str, str] = {}
    for query, values in _build_wait_queries(wakeup):
        rows = conn.execute(query, {**values, "after": -1, "limit": limit + 1}).all()
        for run_id, job_id, parent_id, period in rows[:limit]:
            span = wakeup.changed[parent_id] if query is _OF_PERIODS else None
            if span is None or period is None or span[0] <= period <= span[1]:
                found[run_id] = job_id
        if (limit := limit - len(rows)) < 0:
            break
    return AffectedWaits(found, is_complete=limit >= 0)


def _build_wait_queries(wakeup: Wakeup) -> Iterator[tuple[Any, Mapping[str, object]]]:
    for part in sorted_chunks(wakeup.changed):
        firsts, lasts = zip(*(wakeup.changed[parent_id] for parent_id in part), strict=True)
        yield _OF_PERIODS, {"ids": part, "first": min(firsts), "last": max(lasts)}
    for query, ids in ((_OF_JOBS, wakeup.job_ids), (_OF_PARENTS, wakeup.parent_ids)):
        yield from ((query, {"ids": part}) for part in sorted_chunks(ids))
