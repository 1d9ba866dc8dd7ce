"""The filters of job lists, as SQL conditions and as the indexes that contain their matches."""

from collections.abc import Collection, Iterator, Sequence
from functools import partial
from typing import Any, NamedTuple

from sqlalchemy import ColumnElement, Connection, Select, select, text

from tocsin.domain.executions.model import State
from tocsin.domain.jobs.health import UNHEALTHY, JobHealth
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.schedule.kinds import At, OnDemand
from tocsin.store.port import JobQuery
from tocsin.store.sql.common.scans import contains_text, has_at_most
from tocsin.store.sql.jobs.columns import STATUS
from tocsin.store.sql.jobs.finishing import (
    SHOWN_STATUS,
    WITH_UNFINISHED_RUN,
    count_as_active,
    count_finishing_jobs,
)
from tocsin.store.sql.jobs.health import HAS_NO_PROOF, RANKS, Now, build_rank, select_troubled
from tocsin.store.sql.jobs.tables import (
    DELETED,
    FAILING,
    NOT_DELETED,
    NOT_ONE_OFF,
    PAUSED_OR_CANCELLED,
    RETIRED,
    health,
    jobs,
    timers,
)
from tocsin.store.sql.jobs.tag_filters import (
    required_tag_sets,
    select_by_each_tag_set,
    tag_conditions,
)
from tocsin.store.sql.stats import counters

ENTRIES_PER_JOB = 50
"""Entries of an index that a list may read instead of examining one job."""

# Aliased, because the order by last result also reads `health`.
_own = health.alias("own_health")
LAST_STATE = select(_own.c.last_state).where(_own.c.job_id == jobs.c.id).scalar_subquery()

_FAILING = select(health.c.job_id).where(text(FAILING))
_WITH_TIMER = select(timers.c.job_id)


class Candidates(NamedTuple):
    """Jobs that include every match of a filter."""

    parts: Sequence[Select[Any]]
    """Queries for their ids, each on one index."""
    entries: Select[Any] | None = None
    """What these queries read, if that is more than they return."""

    def are_at_most(self, conn: Connection, count: int) -> bool:
        """Return whether reading them costs about as much as ``count`` jobs at most."""
        entries = self.entries
        if entries is not None and not has_at_most(conn, entries, count * ENTRIES_PER_JOB):
            return False
        return all(has_at_most(conn, part, count) for part in self.parts)


class JobFilter(NamedTuple):
    """What selects the jobs that match a ``JobQuery``."""

    conditions: Sequence[Any]
    candidates: Sequence[Candidates]
    """Alternatives, of which a list may read any one."""

    def narrow(self, condition: ColumnElement[bool]) -> JobFilter:
        """Return the filter with a further condition."""
        return JobFilter([*self.conditions, condition], self.candidates)


def build_filter(conn: Connection, query: JobQuery) -> JobFilter | None:
    """Return a query's filter, or ``None`` if the counts of jobs show that nothing matches."""
    statuses = set(query.statuses)
    conditions: list[Any] = [jobs.c.namespace == query.namespace]
    if JobStatus.DELETED not in statuses:
        conditions.append(text(NOT_DELETED))
    if query.hide_retired:
        conditions.append(jobs.c.status != JobStatus.RETIRED.value)
    if statuses and statuses != set(JobStatus):
        counts, shown = _count_by_status(conn, query)
        if JobStatus.DELETED not in statuses and not any(map(counts.get, statuses)):
            return None
        conditions.append(shown.in_([status.value for status in query.statuses]))
    conditions += tag_conditions(required_tag_sets(query), jobs.c.id)
    if query.kind is not None:
        conditions.append(jobs.c.kind == query.kind)
    if query.last_state is not None:
        conditions.append(LAST_STATE.in_([query.last_state.value]))
    if query.healths:
        if set(query.healths) == {JobHealth.NEW}:
            conditions.append(HAS_NO_PROOF)
        conditions.append(build_rank(query.now).in_([RANKS[state] for state in query.healths]))
    if query.has_runner:
        conditions.append(jobs.c.spec.like('%"runner":%'))
    if query.runner is not None:
        conditions.append(jobs.c.spec.like(f'%"runner":%"{query.runner}"%'))
    if query.text:
        conditions.append(contains_text(conn, jobs.c.search, query.text))
    return JobFilter(conditions, list(_list_candidates(query)))


def _count_by_status(
    conn: Connection, query: JobQuery
) -> tuple[dict[JobStatus, int], ColumnElement[Any]]:
    """Return the job counts of all namespaces, and the cheapest status that filters correctly."""
    counts = counters.load_storage_usage(conn).by_status
    separates = (JobStatus.ACTIVE in query.statuses) != (JobStatus.COMPLETED in query.statuses)
    finishing = count_finishing_jobs(conn, counts, query.namespace) if separates else 0
    return count_as_active(counts, finishing), SHOWN_STATUS if finishing else STATUS


def _select_ids(namespace: str, index: str, *conditions: Any) -> Select[Any]:
    found = select(jobs.c.id).where(jobs.c.namespace == namespace, *conditions)
    return found.with_hint(jobs, f"INDEXED BY {index}", "sqlite")


def select_by_health(namespace: str, healths: Collection[JobHealth], now: Now) -> list[Select[Any]]:
    """Return queries for ids that include all jobs with one of these healths, except ended."""
    parts = select_troubled(now) if set(healths) & set(UNHEALTHY) else []
    if JobHealth.PAUSED in healths:
        paused = text(PAUSED_OR_CANCELLED), jobs.c.status == JobStatus.PAUSED.value
        parts.append(_select_ids(namespace, "jobs_set_aside", *paused))
    if JobHealth.UP in healths or JobHealth.NEW in healths:
        parts.append(_select_ids(namespace, "jobs_kind", text(NOT_ONE_OFF)))
    if JobHealth.NEW in healths:
        parts += [_WITH_TIMER, WITH_UNFINISHED_RUN]
    return parts


def _list_candidates(query: JobQuery) -> Iterator[Candidates]:
    """Yield the candidates of each part of a query, the usually smallest first."""
    statuses, healths = set(query.statuses), set(query.healths)
    select_ids = partial(_select_ids, query.namespace)

    def select_kind(kind: str) -> Select[Any]:
        return select_ids("jobs_kind", text(NOT_ONE_OFF), jobs.c.kind == kind)

    # The order keeps PostgreSQL to the partial index.
    deleted = []
    if JobStatus.DELETED in statuses:
        deleted = [select_ids("jobs_deleted_name", text(DELETED)).order_by(jobs.c.name)]
    if query.last_state is State.FAILED:
        yield Candidates([_FAILING])
    if healths and JobHealth.ENDED not in healths:
        yield Candidates(select_by_health(query.namespace, healths, query.now))
    for tagged, others in select_by_each_tag_set(query):
        yield Candidates([tagged.where(*others)], entries=tagged if others else None)
    if query.kind is not None and query.kind != At.name:
        yield Candidates([select_kind(query.kind), *deleted])
    if statuses and JobStatus.COMPLETED not in statuses:
        parts = [
            select_ids("jobs_set_aside", text(PAUSED_OR_CANCELLED), jobs.c.status == status.value)
            for status in sorted(statuses & {JobStatus.PAUSED, JobStatus.CANCELLED})
        ]
        if JobStatus.RETIRED in statuses:
            parts.append(select_ids("jobs_retired", text(RETIRED)))
        if JobStatus.ACTIVE in statuses:
            parts += [_WITH_TIMER, select_kind(OnDemand.name), WITH_UNFINISHED_RUN]
        yield Candidates([*parts, *deleted])
    yield Candidates([select_ids("jobs_name", text(NOT_DELETED)).order_by(jobs.c.name), *deleted])
