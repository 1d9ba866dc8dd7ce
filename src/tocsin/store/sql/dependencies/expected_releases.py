"""When scheduled runs that wait for their parents may start. Backfills leave room for them."""

from sqlalchemy import Connection, bindparam, select, text

from tocsin.domain.backfills.pacing import OpenWait, expect_releases
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Health
from tocsin.store.sql.backfills.tables import NO_BACKFILL
from tocsin.store.sql.dependencies.tables import parent_waits
from tocsin.store.sql.executions.tables import AWAITS_PARENTS, LIVE, PAST_PARENTS, executions
from tocsin.store.sql.monitors.tables import watches

_wait, _run = parent_waits.c, executions.c
_RUN = select(_run.id).where(text(NO_BACKFILL)).limit(1)
_WAITING_RUN = _RUN.where(_run.id == _wait.execution_id, text(AWAITS_PARENTS))
_PARENT_RUN = _RUN.where(_run.job_id == _wait.parent_id, text(LIVE), text(PAST_PARENTS))
_HEALTHY_MONITOR = select(watches.c.monitor_id).where(
    watches.c.monitor_id == _wait.parent_id,
    watches.c.health.not_in([Health.PAUSED.value, Health.DOWN.value]),
    watches.c.look_at.is_not(None),  # A new monitor that has missed its deadline is not down.
    _wait.report_from.is_not(None),
)
_WAITS = (
    select(
        _wait.execution_id,
        _wait.job_id,
        _wait.parent_id,
        _wait.check_at,
        _PARENT_RUN.scalar_subquery().is_not(None)
        | _HEALTHY_MONITOR.scalar_subquery().is_not(None),
    )
    .where(_WAITING_RUN.scalar_subquery().is_not(None))
    # A row that names the job itself belongs to a run that a repair holds back. It counts only if
    # it is about to be checked.
    .where((_wait.parent_id != _wait.job_id) | (_wait.check_at <= bindparam("soon")))
    .order_by(_wait.check_at)
    .limit(bindparam("limit"))
)


def load_expected_releases(conn: Connection, now: Millis, limit: int) -> dict[str, Millis]:
    """Return, by job id, the earliest time at which one of the first ``limit`` waits may end."""
    rows = conn.execute(_WAITS, {"limit": limit, "soon": now + 1})
    return expect_releases([OpenWait(*row) for row in rows], now)
