"""The query for fires that are due soon."""

from sqlalchemy import bindparam, false, func, select, true, union_all

from tocsin.store.sql.tables import timers

MAX_EXAMINED = 20_000
"""The maximum number of timers that one query sorts, for each value of ``exact``."""

# One range of the index ``timers_due`` for each kind.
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
# At random: the first jobs by id often have one origin, though their lane has several.
_POSITION = func.row_number().over(
    partition_by=_DUE.c.lane, order_by=(_DUE.c.due_at, func.random())
)
# An earlier instant counts once, so that a burst does not hide the fires that follow it.
_EARLIER_FIRES = func.rank().over(partition_by=_DUE.c.lane, order_by=_DUE.c.due_at)
_EARLIER_INSTANTS = func.dense_rank().over(partition_by=_DUE.c.lane, order_by=_DUE.c.due_at)
_RANKED = select(_DUE, (_POSITION - _EARLIER_FIRES + _EARLIER_INSTANTS).label("place")).subquery()
_CHOSEN = (
    select(_RANKED)
    .where(_RANKED.c.place <= bindparam("per_lane"))
    .order_by(_RANKED.c.place, _RANKED.c.due_at)
    .limit(bindparam("limit"))
    .subquery()
)
UPCOMING = select(_CHOSEN.c.job_id, _CHOSEN.c.due_at, _CHOSEN.c.lane, _CHOSEN.c.exact).order_by(
    _CHOSEN.c.due_at
)
"""Parameters: after, until, skip (lanes), per_lane, limit."""
