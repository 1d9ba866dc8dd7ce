"""Finding the fires that are due soon, and those of them that will start on time."""

from collections.abc import Sequence
from dataclasses import replace

from sqlalchemy import Connection, bindparam, false, func, select, true, union_all

from tocsin.domain.claims.misfire_and_overlap import apply_overlap_policy
from tocsin.domain.executions.model import State, execution_id
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Overlap
from tocsin.store.port.maintenance import UpcomingFire
from tocsin.store.sql.common.bulk_query import BulkQuery
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.jobs.tables import timers
from tocsin.store.sql.nodes.tables import nodes
from tocsin.store.sql.pools.entries import load_pools_in_use

MAX_EXAMINED = 20_000
"""The maximum number of timers that one query sorts, for each value of ``exact``."""

# Exact and other timers lie in separate ranges of the index `timers_due`, so each has a query.
_DUE = union_all(
    *(
        select(timers.c.job_id, timers.c.due_at, timers.c.lane, timers.c.exact)
        .where(
            timers.c.exact == exact,
            timers.c.due_at > bindparam("after"),
            timers.c.due_at <= bindparam("until"),
            timers.c.lane.not_in(bindparam("skip", expanding=True)),
        )
        .order_by(timers.c.due_at)
        .limit(MAX_EXAMINED)
        .subquery()
        .select()
        for exact in (false(), true())
    )
).subquery()
# Fires of the same instant are ordered at random. In the order of their ids, the first ones would
# often all call one origin, although several origins share their lane number.
_POSITION = func.row_number().over(
    partition_by=_DUE.c.lane, order_by=(_DUE.c.due_at, func.random())
)
# A fire's `place` in its lane is its position among the fires of its own due time, plus one for
# each earlier due time, however many fires that time has. A burst therefore does not push the fires
# that follow it out of the result.
_EARLIER_FIRES = func.rank().over(partition_by=_DUE.c.lane, order_by=_DUE.c.due_at)
_EARLIER_INSTANTS = func.dense_rank().over(partition_by=_DUE.c.lane, order_by=_DUE.c.due_at)
_RANKED = select(_DUE, (_POSITION - _EARLIER_FIRES + _EARLIER_INSTANTS).label("place")).subquery()
UPCOMING = BulkQuery(
    select(_RANKED.c.job_id, _RANKED.c.due_at, _RANKED.c.lane, _RANKED.c.exact)
    .where(_RANKED.c.place <= bindparam("per_lane"))
    .order_by(_RANKED.c.place, _RANKED.c.due_at)
    .limit(bindparam("limit"))
)
"""Selects the timers due in ``(after, until]``, except those in the lanes ``skip``.

Each lane gives at most ``per_lane`` timers for each due time, and the lanes take turns up to
``limit`` rows in all.
"""

_NODE_COUNT = select(func.count()).select_from(nodes)


def has_several_nodes(conn: Connection) -> bool:
    """Return whether more than one node is registered."""
    return conn.execute(_NODE_COUNT).scalar_one() > 1


def without_overlapping(
    conn: Connection, statements: Statements, fires: Sequence[UpcomingFire]
) -> list[UpcomingFire]:
    """Leave out the fires that their overlap policy would skip or queue now."""
    jobs = (fire.job for fire in fires)
    exclusive = [job.id for job in jobs if job.spec.execution_overlap is not Overlap.ALLOW]
    live = statements.count_unfinished(conn, exclusive) if exclusive else {}

    def starts(fire: UpcomingFire) -> bool:
        decision = apply_overlap_policy(fire.job.spec.execution_overlap, live[fire.job.id])
        return decision.state is State.PENDING and not decision.queued

    return [fire for fire in fires if fire.job.id not in live or starts(fire)]


def within_pool_limits(
    conn: Connection, fires: Sequence[UpcomingFire], now: Millis
) -> list[UpcomingFire]:
    """Leave out the fires that would wait for their pool if no attempt ended before them."""
    pooled = [
        (fire, (fire.job.namespace, fire.job.spec.pool)) for fire in fires if fire.job.spec.pool
    ]
    if not pooled:
        return list(fires)
    states = load_pools_in_use(conn, now, sorted({key for _, key in pooled}))
    loads = {key: state.load for key, state in states.items() if state.first_due is None}
    admitted = set()
    # A pool admits runs in the order of their execution ids, so predict in that order too.
    for fire, key in sorted(pooled, key=lambda pair: execution_id(pair[0].job.id, pair[0].due_at)):
        if key in loads and (load := replace(loads[key], now=fire.due_at)).free_slots(1):
            loads[key] = load.with_started_attempts(1)
            admitted.add(fire.job.id)
    return [fire for fire in fires if fire.job.spec.pool is None or fire.job.id in admitted]
