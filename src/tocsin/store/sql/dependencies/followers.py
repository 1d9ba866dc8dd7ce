"""The children that an edit or a success of their parent reaches, without their definitions."""

from collections.abc import Sequence
from typing import Any

from sqlalchemy import Connection, Select, bindparam, select

from tocsin.domain.schedule.kinds import OnDemand
from tocsin.store.port.dependencies import FollowerCursor
from tocsin.store.port.write_cost import BYTES_PER_READ, JOBS_PER_READ, divide_by_cost
from tocsin.store.sql.common.ids import FIRST_ID
from tocsin.store.sql.dependencies.tables import job_parents
from tocsin.store.sql.jobs.tables import jobs

MAX_FOLLOW_COST = 131_072
"""The ``measure_follow`` of the children in one transaction: about 50 ms."""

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


def list_follower_rows(
    conn: Connection, cursor: FollowerCursor, *, is_direct: bool, unscheduled: bool
) -> tuple[Sequence[Any], FollowerCursor | None]:
    """Return the candidates for a page of ``ChildReader.list_followers``, and the next cursor."""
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
