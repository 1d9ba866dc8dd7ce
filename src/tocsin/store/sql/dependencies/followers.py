"""Queries for the children that a parent's edit or success affects. They load no definitions."""

from collections.abc import Sequence
from typing import Any

from sqlalchemy import Connection, Select, bindparam, func, or_, select, text

from tocsin.domain.instant import Millis
from tocsin.domain.schedule.kinds import OnDemand
from tocsin.store.port.dependencies import FollowerCursor, WaitingChild
from tocsin.store.port.write_cost import BYTES_PER_READ, JOBS_PER_READ, divide_by_cost
from tocsin.store.sql.common.ids import FIRST_ID
from tocsin.store.sql.dependencies.tables import job_parents, parent_waits
from tocsin.store.sql.executions.tables import AWAITS_PARENTS, executions
from tocsin.store.sql.jobs.tables import jobs

MAX_FOLLOW_COST = 131_072
"""The total ``measure_follow`` at which a transaction stops updating children: about 50 ms."""

link, _below = job_parents.c, job_parents.alias("below").c

_HAS_CHILDREN = (
    select(_below.job_id).where(_below.parent_id == link.job_id).limit(1).scalar_subquery()
).is_not(None)
CHILDREN: Select[Any] = (
    select(jobs.c.id, jobs.c.size, link.position)
    .add_columns(_HAS_CHILDREN.label("has_children"))
    .join_from(job_parents, jobs, jobs.c.id == link.job_id)
    .where(link.parent_id == bindparam("of"))
    .order_by(link.job_id)
)
_FIRST_LINKS = CHILDREN.where(link.position == 0)
_UNSCHEDULED = _FIRST_LINKS.where(jobs.c.kind == OnDemand.name)
_PAGES = {
    query: query.where(link.job_id > bindparam("after")).limit(bindparam("limit"))
    for query in (CHILDREN, _FIRST_LINKS, _UNSCHEDULED)
}
_SIZES = select(
    select(jobs.c.size).where(jobs.c.id == link.job_id).scalar_subquery(),
    select(jobs.c.size).where(jobs.c.id == link.parent_id).scalar_subquery(),
).where(link.job_id == bindparam("of"))

_wait, _run = parent_waits.c, executions.c
_OWN_PERIOD = func.coalesce(_run.original_fire_time, _run.fire_time)
_CHILD_OF_WAITING = select(_below.job_id).where(_below.parent_id == _wait.job_id).limit(1)
_WAITING = (
    select(_wait.job_id, func.min(_OWN_PERIOD), func.max(_OWN_PERIOD))
    .add_columns(_CHILD_OF_WAITING.scalar_subquery().is_not(None))
    .join_from(parent_waits, executions, _run.id == _wait.execution_id)
    .where(
        _wait.parent_id == bindparam("of"),
        or_(_wait.period.between(bindparam("first"), bindparam("last")), _wait.period.is_(None)),
        # Cancelling a run does not delete its rows in `parent_waits`; they remain until the wait is
        # next checked. So also require that the execution is still waiting.
        text(AWAITS_PARENTS),
    )
    .group_by(_wait.job_id)
)


def list_waiting_children(
    conn: Connection, parent_id: str, first: Millis, last: Millis
) -> list[WaitingChild]:
    """List the jobs with a run that waits for a parent's period in ``[first, last]``.

    A run that accepts the results of several periods counts for any range.
    """
    rows = conn.execute(_WAITING, {"of": parent_id, "first": first, "last": last})
    return [WaitingChild(*row) for row in rows]


def list_follower_rows(
    conn: Connection, cursor: FollowerCursor, *, is_direct: bool, unscheduled: bool
) -> tuple[Sequence[Any], FollowerCursor | None]:
    """Return a page of the children of the cursor's parent, and the next cursor if there are more.

    With ``is_direct``, all children count; otherwise only those whose first parent it is.
    ``unscheduled`` always selects only the latter, and of those only the jobs without a schedule.
    """
    query = _PAGES[_UNSCHEDULED if unscheduled else CHILDREN if is_direct else _FIRST_LINKS]
    page = {"of": cursor.parent_id, "after": cursor.after or FIRST_ID, "limit": JOBS_PER_READ + 1}
    rows = conn.execute(query, page).all()
    first = next(divide_by_cost(rows[:JOBS_PER_READ], lambda row: row.size, BYTES_PER_READ), ())
    return first, cursor._replace(after=first[-1].id) if len(first) < len(rows) else None


def measure_follow(conn: Connection, job_id: str) -> int:
    """Return the cost of updating a job from its parents, in bytes of definitions to rewrite."""
    sizes = conn.execute(_SIZES, {"of": job_id}).all()
    own = max((size or 0 for size, _ in sizes), default=0)
    return 8_000 + own + sum(500 + (size or 0) // 10 for _, size in sizes)
