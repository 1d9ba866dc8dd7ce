"""What the history says about whether a job's failure may wait. See ``second_chance``."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace

from sqlalchemy import Connection, bindparam, func, select, union

from tocsin.domain.alerts.announcements.second_chance import RECENT_CALLS
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.alerts.subjects import SubjectInfo
from tocsin.domain.executions.model import State
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import Track
from tocsin.domain.periods.tracking import find_track, tracks_custom_runs
from tocsin.store.sql.alerts.incidents import query_incidents
from tocsin.store.sql.alerts.tables import incidents
from tocsin.store.sql.common.ids import min_id_at_time
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.jobs.tables import health, jobs
from tocsin.store.sql.periods.reader import SqlPeriodReader

_SCANNED = 2_000
"""How many of the newest jobs, executions or incidents a search reads."""
_DECODED = 200

_run = executions.c
_NEWEST_OF_JOB = (
    select(_run.state).where(_run.job_id == bindparam("of")).order_by(_run.id.desc()).limit(200)
).subquery()
_SUCCEEDED = select(func.count()).where(_NEWEST_OF_JOB.c.state == State.SUCCEEDED.value)

# Where one-off calls are many, the newest executions have enough of them, and elsewhere the newest
# jobs do. No index orders them by their results.
_OF_NAMESPACE = jobs.c.namespace == bindparam("space")
_NEWEST = (
    select(_run.job_id.label("id")).order_by(_run.id.desc()),
    select(jobs.c.id).where(_OF_NAMESPACE).order_by(jobs.c.created_at.desc()),
)
_CANDIDATES = union(*(select(query.limit(_SCANNED).subquery()) for query in _NEWEST)).subquery()
_CALLS = (
    select(health.c.job_id, health.c.failures)
    .join_from(_CANDIDATES, health, health.c.job_id == _CANDIDATES.c.id)
    .where(
        select(jobs.c.kind).where(jobs.c.id == _CANDIDATES.c.id, _OF_NAMESPACE).scalar_subquery()
        == "at"
    )
    .order_by(health.c.since.desc())
    .limit(_DECODED)
)


def add_histories(
    conn: Connection, cache: JobCache, infos: Mapping[str, SubjectInfo], signals: Sequence[Signal]
) -> dict[str, SubjectInfo]:
    """Complete the jobs that are going down with what their alerts need of their history."""
    found, calls = dict(infos), dict[str, Mapping[str | None, list[bool]]]()
    for key in {signal.id for signal in signals if signal.sign is SignalKind.DOWN} & infos.keys():
        info = infos[key]
        if (spec := info.job_spec) is None:
            continue
        if spec.has_next_chance:
            found[key] = replace(info, has_succeeded=bool(conn.scalar(_SUCCEEDED, {"of": key})))
        elif spec.is_dispensable_call:
            if info.namespace not in calls:
                calls[info.namespace] = _load_calls(conn, cache, info.namespace)
            recent = calls[info.namespace].get(info.host, [])[:RECENT_CALLS]
            found[key] = replace(info, recent_calls=tuple(recent))
    unsure = {signal.id for signal in signals if signal.may_have_worked} & infos.keys()
    custom = {signal.id for signal in signals if signal.is_custom}
    for key, job in load_jobs(conn, cache, unsure).items():
        reader = SqlPeriodReader(conn, cache, signals[0].at)
        is_own = key in custom and tracks_custom_runs(job)
        is_tracked = is_own or find_track(reader, job) is Track.EVERY
        found[key] = replace(found[key], is_tracked=is_tracked)
    return found


def _load_calls(conn: Connection, cache: JobCache, namespace: str) -> dict[str | None, list[bool]]:
    """Return, by host, whether the newest dispensable one-off calls have succeeded."""
    rows = conn.execute(_CALLS, {"space": namespace}).all()
    found, by_host = load_jobs(conn, cache, {row.job_id for row in rows}), defaultdict(list)
    for job_id, failures in rows:
        if job_id in found and (spec := found[job_id].spec).is_dispensable_call:
            by_host[spec.target.host].append(not failures)
    return by_host


def count_lost_calls(conn: Connection, namespace: str, channel: str, *, now: Millis) -> int:
    """Implement ``AttentionStore.count_lost_calls``."""
    newest = (
        select(incidents.c.namespace, incidents.c.data)
        .where(incidents.c.id >= min_id_at_time(now - 7 * DAY))
        .order_by(incidents.c.id.desc())
        .limit(_SCANNED)
        .subquery()
    )
    states = query_incidents(conn, select(newest.c.data).where(newest.c.namespace == namespace))
    return sum(
        state.down for state in states if state.hides_lost_calls and channel in state.channels
    )
