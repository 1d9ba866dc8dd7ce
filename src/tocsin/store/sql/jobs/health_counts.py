"""Counts of jobs by health.

The whole rule is applied only to the few jobs that may have a problem or are running. For the
others, a job's status and whether it has a result decide.
"""

from collections import Counter
from collections.abc import Sequence
from functools import lru_cache
from typing import Any

from sqlalchemy import Connection, Select, case, func, select, text

from tocsin.domain.instant import Millis
from tocsin.domain.jobs.health import JobHealth
from tocsin.domain.jobs.model import JobStatus
from tocsin.store.port import JobQuery
from tocsin.store.sql.jobs.columns import STATUS
from tocsin.store.sql.jobs.filters import select_by_health
from tocsin.store.sql.jobs.finishing import WITH_UNFINISHED_RUN
from tocsin.store.sql.jobs.health import HAS_NO_PROOF, NOW, RANKS, build_rank, select_troubled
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
    if any_tags is None:
        counts = _count_plainly(conn, namespace, now)
    else:
        rows = conn.execute(_select_plain_counts(namespace, any_tags), {"now": now})
        counts = Counter({_HEALTHS[rank]: number for rank, number in rows if rank is not None})
    for pair, number in conn.execute(_select_corrections(namespace, any_tags), {"now": now}):
        if pair is not None:
            plain, actual = divmod(pair, len(_HEALTHS))
            counts[_HEALTHS[plain]] -= number
            counts[_HEALTHS[actual]] += number
    states = [state for state in JobHealth if any_tags is None or state is not JobHealth.ENDED]
    return {state: max(0, counts[state]) for state in states}


@lru_cache(maxsize=64)
def _select_corrections(namespace: str, any_tags: tuple[str, ...] | None) -> Select[Any, int]:
    """Count the special jobs by their plain and their actual rank, as digits of one number."""
    pair = _PLAIN_RANK * len(_HEALTHS) + build_rank(NOW)
    return _select_counts(pair, [*select_troubled(NOW), WITH_UNFINISHED_RUN], namespace, any_tags)


def _select_plain_counts(namespace: str, any_tags: tuple[str, ...]) -> Select[Any, int]:
    candidates = select_by_health(namespace, _HEALTHS, NOW)
    return _select_counts(_PLAIN_RANK, candidates, namespace, any_tags)


def _select_counts(
    value: Any, parts: Sequence[Select[Any]], namespace: str, any_tags: tuple[str, ...] | None
) -> Select[Any, int]:
    """Count the jobs that some queries select by a value, which is null for invisible ones."""
    tagged = tag_conditions(required_tag_sets(JobQuery(any_tags=any_tags)), jobs.c.id)
    job_id = merge_ids(parts)
    found = select_if_matching(value, job_id, jobs.c.namespace == namespace, _IS_LISTED, *tagged)
    values = select(found.scalar_subquery().label("rank")).select_from(job_id.table)
    key = values.offset(0).subquery().c.rank
    return select(key, func.count()).group_by(key)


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
