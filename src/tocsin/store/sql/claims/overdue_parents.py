"""Keeping the timers of children from getting ahead of their parents' in a backlog.

A child's run needs no slot while it waits, so a node could create such runs far faster than it runs
their parents. They would all give up, which costs more than a call, and delays the parents further.

A child's timer is *early* if a parent's timer for the same or an earlier time is overdue. Early
timers are slowed down but never stopped, so that a child still gives up and alerts if its parent's
target hangs.
"""

from collections.abc import Mapping
from typing import NamedTuple

from sqlalchemy import Connection, bindparam, select

from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.jobs.model import Job
from tocsin.store.sql.claims.candidates import MAX_SHARED_CHILDREN, DueWork
from tocsin.store.sql.common.bulk_query import BulkQuery
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.dependencies.tables import job_parents
from tocsin.store.sql.jobs.tables import timers

FEW_CHILDREN = MAX_SHARED_CHILDREN
"""A claim takes early timers only to fill up to this number of children."""

PARENT_OVERDUE_AFTER: Millis = SECOND

# A subquery instead of a join, for which the database might read all overdue timers.
_OVERDUE_TIME = select(timers.c.fire_at).where(
    timers.c.job_id == job_parents.c.parent_id, timers.c.due_at <= bindparam("before")
)
_PARENTS = BulkQuery(
    select(
        job_parents.c.job_id, job_parents.c.position, _OVERDUE_TIME.scalar_subquery().label("time")
    ).where(in_ids(job_parents.c.job_id))
)


class PacedWork(NamedTuple):
    """Due work without the early timers that are left to a later claim."""

    work: DueWork
    plan_until: Mapping[str, Millis]
    """For each job that follows an overdue parent's schedule, the last due time to plan.

    The misfire policy then chooses the latest time that the parent has run, instead of a later one
    that the parent is going to skip.
    """
    children_behind: bool = False


def pace_children(
    conn: Connection, work: DueWork, jobs: Mapping[str, Job], now: Millis
) -> PacedWork:
    """If more than a few children are due, hold back those whose parents are overdue."""
    children = {
        timer[0]: timer
        for exact, timer in work.timers
        if exact and timer[0] in jobs and jobs[timer[0]].spec.after
    }
    if len(children) <= FEW_CHILDREN:
        return PacedWork(work, {})
    early: dict[str, Millis] = {}
    plan_until: dict[str, Millis] = {}
    for ids in sorted_chunks(children):
        parents = _PARENTS.all(conn, {"ids": ids, "before": now - PARENT_OVERDUE_AFTER})
        for job_id, position, overdue_time in (row for row in parents if row.time is not None):
            _, fire_at, due_at, _, _ = children[job_id]
            if overdue_time <= fire_at:
                early[job_id] = due_at
            elif position == 0 and jobs[job_id].spec.inherits_schedule:
                plan_until[job_id] = max(due_at, overdue_time - 1)
    room = max(0, FEW_CHILDREN - (len(children) - len(early)))
    if left := set(sorted(early, key=early.__getitem__)[room:]):
        work = work._replace(
            timers=[(exact, timer) for exact, timer in work.timers if timer[0] not in left],
            more=True,
            unread_from=[*work.unread_from, min(early[job_id] for job_id in left)],
        )
    return PacedWork(work, plan_until, children_behind=bool(left))
