"""Counts of jobs by health.

The whole rule is applied only to the few jobs that may have a problem or are running. For the
others, a job's status and whether it has a result decide.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Any

from sqlalchemy import Connection, Select, case, func, select, text

from tocsin.domain.instant import Millis
from tocsin.domain.jobs.health import JobHealth
from tocsin.domain.jobs.model import JobStatus
from tocsin.store.port import JobQuery
from tocsin.store.sql.jobs.columns import STATUS
from tocsin.store.sql.jobs.filters import select_by_health
from tocsin.store.sql.jobs.finishing import WITH_UNFINISHED_RUN
from tocsin.store.sql.jobs.health import HAS_NO_PROOF, RANKS, build_rank, select_troubled
from tocsin.store.sql.jobs.scans import merge_ids, select_if_matching
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.jobs.tag_filters import required_tag_sets, tag_conditions
from tocsin.store.sql.stats.counters import count_jobs_by_namespace

_HEALTHS = list(JobHealth)
_IS_LISTED = text("jobs.status NOT IN ('deleted', 'retired')")
_PLAIN_RANK = case(
    (jobs.c.status == JobStatus.PAUSED.value, RANKS[JobHealth.PAUSED]),
    (STATUS.not_in([JobStatus.ACTIVE.value]), RANKS[JobHealth.ENDED]),
    (HAS_NO_PROOF, RANKS[JobHealth.NEW]),
    else_=RANKS[JobHealth.UP],
)
"""The health of a job that has no problem and no unfinished run."""


def count_by_health(
    conn: Connection, namespace: str, *, now: Millis, any_tags: tuple[str, ...] | None = None
) -> dict[JobHealth, int]:
    """Implement ``JobStore.count_jobs_by_health``."""
    tagged = tag_conditions(required_tag_sets(JobQuery(any_tags=any_tags)), jobs.c.id)
    visible = jobs.c.namespace == namespace, _IS_LISTED, *tagged

    def count(rank: Any, parts: Sequence[Select[Any]]) -> Counter[JobHealth]:
        job_id = merge_ids(parts)
        found = select_if_matching(rank, job_id, *visible).scalar_subquery().label("rank")
        ranks = select(found).select_from(job_id.table).offset(0).subquery().c.rank
        rows = conn.execute(select(ranks, func.count()).group_by(ranks))
        return Counter({_HEALTHS[key]: number for key, number in rows if key is not None})

    if any_tags is None:
        counts = _count_plainly(conn, namespace, now)
    else:
        counts = count(_PLAIN_RANK, select_by_health(namespace, _HEALTHS, now))
    special = [*select_troubled(now), WITH_UNFINISHED_RUN]
    counts.subtract(count(_PLAIN_RANK, special))
    counts.update(count(build_rank(now), special))
    states = [state for state in JobHealth if any_tags is None or state is not JobHealth.ENDED]
    return {state: max(0, counts[state]) for state in states}


def _count_plainly(conn: Connection, namespace: str, now: Millis) -> Counter[JobHealth]:
    """Count by ``_PLAIN_RANK`` without reading the one-off jobs, of which there may be millions."""
    stored = Counter(count_jobs_by_namespace(conn).get(namespace, {}))
    (recurring,) = select_by_health(namespace, [JobHealth.UP], now)
    is_up = _PLAIN_RANK.in_([RANKS[JobHealth.UP]])
    up = conn.execute(recurring.with_only_columns(func.count(case((is_up, 1))))).scalar_one()
    return Counter(
        {
            JobHealth.UP: up,
            JobHealth.NEW: stored[JobStatus.ACTIVE] - up,
            JobHealth.PAUSED: stored[JobStatus.PAUSED],
            JobHealth.ENDED: stored[JobStatus.COMPLETED] + stored[JobStatus.CANCELLED],
        }
    )
