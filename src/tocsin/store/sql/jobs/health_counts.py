"""Counts of jobs by health."""

from collections import Counter

from sqlalchemy import Connection, Text, cast, func, select, text

from tocsin.domain.instant import Millis
from tocsin.domain.jobs.health import UNHEALTHY, JobHealth
from tocsin.domain.jobs.model import JobStatus
from tocsin.store.port import JobQuery
from tocsin.store.sql.jobs.columns import STATUS
from tocsin.store.sql.jobs.filters import select_by_health
from tocsin.store.sql.jobs.finishing import WITH_UNFINISHED_RUN
from tocsin.store.sql.jobs.health import build_rank
from tocsin.store.sql.jobs.scans import merge_ids, select_if_matching
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.jobs.tag_filters import required_tag_sets, tag_conditions
from tocsin.store.sql.stats.counters import count_jobs_by_namespace

_OF_ONE_OFF = {
    JobStatus.ACTIVE: JobHealth.NEW,
    JobStatus.PAUSED: JobHealth.PAUSED,
    JobStatus.COMPLETED: JobHealth.ENDED,
    JobStatus.CANCELLED: JobHealth.ENDED,
}
"""The health of a one-off job that has no problem and no unfinished run."""

_IS_LISTED = text("jobs.status NOT IN ('deleted', 'retired')")


def count_by_health(
    conn: Connection, namespace: str, *, now: Millis, any_tags: tuple[str, ...] | None = None
) -> dict[JobHealth, int]:
    """Implement ``JobStore.count_jobs_by_health``.

    There may be millions of one-off jobs, so those are taken from the counts by status. There are
    no such counts by tag.
    """
    if any_tags is None:
        parts = [*select_by_health(namespace, (*UNHEALTHY, JobHealth.UP), now), WITH_UNFINISHED_RUN]
    else:
        parts = select_by_health(namespace, list(JobHealth), now)
    tagged = tag_conditions(required_tag_sets(JobQuery(any_tags=any_tags)), jobs.c.id)
    job_id, key = merge_ids(parts), cast(build_rank(now), Text) + STATUS
    found = select_if_matching(key, job_id, jobs.c.namespace == namespace, _IS_LISTED, *tagged)
    keys = select(found.scalar_subquery().label("key")).select_from(job_id.table).subquery().c.key
    unexamined = Counter(count_jobs_by_namespace(conn).get(namespace, {}))
    states, counts = list(JobHealth), dict.fromkeys(JobHealth, 0)
    for rank_and_status, count in conn.execute(select(keys, func.count()).group_by(keys)):
        if rank_and_status is not None:
            counts[states[int(rank_and_status[0])]] += count
            unexamined[JobStatus(rank_and_status[1:])] -= count
    if any_tags is not None:
        del counts[JobHealth.ENDED]
        return counts
    for status, state in _OF_ONE_OFF.items():
        counts[state] += max(0, unexamined[status])
    return counts
