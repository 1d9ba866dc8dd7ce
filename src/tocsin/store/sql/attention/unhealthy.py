"""Finds the unhealthy jobs and monitors that are in no incident."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import Any, NamedTuple

from sqlalchemy import Connection, Select, select, text

from tocsin.domain.alerts.detection.monitor_signals import find_failure
from tocsin.domain.alerts.incident import AlertType, Closing, SubjectKind
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.attention.public_health import is_accepted
from tocsin.domain.instant import FOREVER, Millis
from tocsin.domain.jobs.health import UNHEALTHY, JobHealth
from tocsin.domain.monitors.model import Health
from tocsin.store.port import JobQuery
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.sql.alerts.incidents import load_incidents
from tocsin.store.sql.alerts.job_conditions import load_conditions
from tocsin.store.sql.alerts.sweep import last_incident_end
from tocsin.store.sql.alerts.tables import NOT_RECOVERED, incident_subjects
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.json_fields import json_has_field
from tocsin.store.sql.jobs.health import NOW, RANKS, build_rank, select_troubled
from tocsin.store.sql.jobs.scans import merge_ids, select_if_matching
from tocsin.store.sql.jobs.tables import health, jobs
from tocsin.store.sql.jobs.tag_filters import required_tag_sets, tag_conditions
from tocsin.store.sql.monitors.listing import select_with_health
from tocsin.store.sql.monitors.rows import try_decode_monitor
from tocsin.store.sql.monitors.tables import monitors, watches

_HEALTH_OF_RANK = {RANKS[state]: state for state in UNHEALTHY}

_MONITOR_IS_ALONE = last_incident_end(monitors.c.id) < FOREVER
_member = incident_subjects.c
_ENDS = (
    select(_member.subject_id, _member.incident_id, _member.recovered_at, text(NOT_RECOVERED))
    .where(in_ids(_member.subject_id))
    .order_by(_member.recovered_at)
)
_RESULTS = (
    select(jobs.c.id, jobs.c.name, health.c.since, health.c.failures)
    .outerjoin_from(jobs, health, health.c.job_id == jobs.c.id)
    .where(in_ids(jobs.c.id))
)


class Unhealthy(NamedTuple):
    """A job or monitor that is down, unknown or late, and in no incident."""

    id: str
    name: str
    health: str
    failure: Signal | None = None
    """Why it is down, or was before a pause."""


def list_unhealthy(
    conn: Connection, namespace: str, now: Millis, any_tags: Sequence[str] | None
) -> list[Unhealthy]:
    """Return them by name. A late monitor is within its grace, and is left out."""
    tags = None if any_tags is None else tuple(any_tags)
    found = [*_find_jobs(conn, namespace, now, tags), *_find_monitors(conn, namespace, tags)]
    return sorted(found, key=lambda subject: subject.name)


def omit_closed_by_hand(conn: Connection, failures: Collection[Signal]) -> list[Signal]:
    """Leave out the failures whose incident a person has closed."""
    since = {signal.id: signal.since or 0 for signal in failures}
    last: dict[str, str | None] = {}
    for part in sorted_chunks(since):
        for subject_id, incident_id, ended_at, was_down in conn.execute(_ENDS, {"ids": part}).all():
            last[subject_id] = incident_id if was_down and ended_at >= since[subject_id] else None
    states = load_incidents(conn, set(filter(None, last.values())))
    closed = {state.id for state in states if state.closing is Closing.BY_HAND}
    return [signal for signal in failures if last.get(signal.id) not in closed]


def add_job_errors(conn: Connection, failures: Collection[Signal], now: Millis) -> list[Signal]:
    """Complete the failures of jobs with the error of their last run."""
    ids = [signal.id for signal in failures if signal.kind is SubjectKind.JOB]
    conditions = load_conditions(conn, ids, now=now)
    return [
        replace(signal, error=conditions[signal.id].error) if signal.id in conditions else signal
        for signal in failures
    ]


@lru_cache(maxsize=64)
def _select_ranks(namespace: str, tags: tuple[str, ...] | None) -> Select[Any, Any]:
    """Select the jobs that may be unhealthy, with the rank of those that are in no incident."""
    job_id = merge_ids(select_troubled(NOW))
    rank = select_if_matching(
        build_rank(NOW),
        job_id,
        jobs.c.namespace == namespace,
        last_incident_end(jobs.c.id) < FOREVER,
        *tag_conditions(required_tag_sets(JobQuery(any_tags=tags)), jobs.c.id),
    )
    return select(job_id, rank.scalar_subquery())


def _find_jobs(
    conn: Connection, namespace: str, now: Millis, tags: tuple[str, ...] | None
) -> Iterator[Unhealthy]:
    ranks = conn.execute(_select_ranks(namespace, tags), {"now": now}).all()
    healths = {key: _HEALTH_OF_RANK[rank] for key, rank in ranks if rank in _HEALTH_OF_RANK}
    for part in sorted_chunks(healths):
        for key, name, since, failures in conn.execute(_RESULTS, {"ids": part}).all():
            failure = None
            if healths[key] is JobHealth.DOWN:
                failure = Signal(
                    kind=SubjectKind.JOB,
                    id=key,
                    sign=SignalKind.DOWN,
                    at=since,
                    since=since,
                    trouble=AlertType.FAILED,
                    count=max(1, failures),
                )
            yield Unhealthy(key, name, healths[key], failure)


def _find_monitors(
    conn: Connection, namespace: str, tags: tuple[str, ...] | None
) -> Iterator[Unhealthy]:
    def select_alone(state: Health) -> Select[Any]:
        query = select_with_health(conn, namespace, state, any_tags=tags)
        return query.where(_MONITOR_IS_ALONE)

    # Other unknown monitors need not be decoded. A silent source may have thousands of them.
    has_details = json_has_field(watches.c.data, "unresolved") | json_has_field(
        watches.c.data, "no_result"
    )
    unknown = select_alone(Health.UNKNOWN)
    rows = [*conn.execute(select_alone(Health.DOWN)), *conn.execute(unknown.where(has_details))]
    for current in map(try_decode_monitor, rows):
        if not isinstance(current, MonitorWithState):
            continue
        monitor, state = current.monitor, current.state
        if state.health is Health.DOWN or state.unresolved:
            yield Unhealthy(monitor.id, monitor.name, state.health, find_failure(monitor, state))
        elif not is_accepted(monitor.spec, state):
            yield Unhealthy(monitor.id, monitor.name, state.health)
    names = unknown.with_only_columns(monitors.c.id, monitors.c.name).where(~has_details)
    for monitor_id, name in conn.execute(names).all():
        yield Unhealthy(monitor_id, name, Health.UNKNOWN)
