"""The journal of execution results that have not yet been added to the daily counts.

Scanning the executions instead would miss those that end or are inserted late, and would have to
hold back retention.
"""

from collections.abc import Sequence
from operator import attrgetter

from sqlalchemy import Connection, bindparam, delete, func, select

from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.reliability.counts import (
    DailyCounts,
    JobLookup,
    ResultGroup,
    count_results,
    group_results,
)
from tocsin.domain.reliability.subjects import group_key
from tocsin.store.port.reliability import ROLL_UP_RESULTS
from tocsin.store.sql.common.codecs import StructCodec
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.reliability.labels import find_one_off_tags
from tocsin.store.sql.reliability.tables import reliability_journal as journal

_GROUPS = StructCodec(list[ResultGroup])
_FIRE_TIME = attrgetter("fire_time")

_BACKLOG = select(func.sum(journal.c.size), func.min(journal.c.fired_at))
_PAGE = (
    select(journal.c.id, journal.c.size, journal.c.data)
    .where(journal.c.id > bindparam("after"))
    .order_by(journal.c.id)
    .limit(200)
)
_DELETE = delete(journal).where(journal.c.id.in_(bindparam("ids", expanding=True)))


def append_results(
    conn: Connection, statements: Statements, ended: Sequence[Execution], cached: JobLookup | None
) -> None:
    """Add newly finished executions to the journal."""
    if groups := group_results(ended, cached):
        # An execution ends once, unless the clock was set back and it ran again.
        first = min(
            (execution for execution in ended if execution.finished_at is not None), key=_FIRE_TIME
        )
        row_id = f"{first.id}/{first.finished_at}"
        statements.append_journal(conn, (row_id, first.fire_time, len(ended), _GROUPS.dump(groups)))


def is_journal_due(conn: Connection, before: Millis) -> bool:
    """Whether the journal needs a rollup: it is large, or has a fire time before ``before``."""
    size, oldest = conn.execute(_BACKLOG).one()
    return size is not None and (size >= ROLL_UP_RESULTS or oldest < before)


def read_journal(
    conn: Connection, since: Millis, *, limit: int | None = None
) -> tuple[list[str], list[ResultGroup]]:
    """Return the ids of the journal's rows, and their results that ended at or after ``since``.

    Stops reading rows once it has ``limit`` results.
    """
    ids: list[str] = []
    groups: list[ResultGroup] = []
    size, first_second = 0, since // SECOND
    while rows := conn.execute(_PAGE, {"after": ids[-1] if ids else ""}).all():
        for row_id, row_size, data in rows:
            groups += (
                group for group in _GROUPS.try_load(data) or () if group.second >= first_second
            )
            ids.append(row_id)
            size += row_size
            if limit is not None and size >= limit:
                return ids, groups
    return ids, groups


def sum_result_groups(
    conn: Connection, statements: Statements, groups: Sequence[ResultGroup]
) -> DailyCounts:
    """Sum execution results into daily counts per job; one-off jobs are grouped by their tags."""
    unresolved = [group for group in groups if not group.resolved]
    tags = find_one_off_tags(conn, statements, (job for group in unresolved for job in group.jobs))
    for group in unresolved:
        group.jobs = [
            group_key(group.namespace, tags[job]) if job in tags else job for job in group.jobs
        ]
    return count_results(groups)


def delete_journal_rows(conn: Connection, ids: Sequence[str]) -> None:
    """Delete journal rows that have been added to the daily counts."""
    for part in sorted_chunks(ids):
        conn.execute(_DELETE, {"ids": part})
