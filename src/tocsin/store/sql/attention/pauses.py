"""Finds the long pauses of a namespace, and records those that are intended."""

from collections.abc import Iterator, Sequence
from typing import Any

from sqlalchemy import Connection, delete, func, select, text

from tocsin.domain.alerts.incident import Subject, SubjectKind
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.alerts.subjects import named_subject
from tocsin.domain.attention.items import Named
from tocsin.domain.attention.pauses import (
    LISTED_AFTER,
    SILENCE,
    Pause,
    find_monitor_pause,
    find_silence_pause,
)
from tocsin.domain.instant import FOREVER, Millis
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.monitors.model import Health
from tocsin.store.port import JobQuery
from tocsin.store.port.documents import DocumentKind
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.sql.alerts.sweep import last_incident_end
from tocsin.store.sql.attention.tables import intended_pauses
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.jobs.health import HAS_RESULT
from tocsin.store.sql.jobs.tables import NOT_DELETED, PAUSED_OR_CANCELLED, jobs
from tocsin.store.sql.jobs.tag_filters import required_tag_sets, tag_conditions
from tocsin.store.sql.monitors.listing import select_with_health
from tocsin.store.sql.monitors.rows import try_decode_monitor
from tocsin.store.sql.monitors.tables import monitors
from tocsin.store.sql.resources.tables import documents

# A pause that an old version stored may have no `paused_at`.
_PAUSED_AT = func.coalesce(jobs.c.paused_at, jobs.c.updated_at)
_intended = intended_pauses.c


def list_long_pauses(
    conn: Connection,
    namespace: str,
    policy: AlertPolicy,
    now: Millis,
    any_tags: Sequence[str] | None,
) -> list[Pause]:
    """Return the long pauses that nobody has called intended, oldest first."""
    intended = _load_intended(conn, namespace)
    found = (
        pause
        for pause in _load_pauses(conn, namespace, policy, now, any_tags)
        if pause.is_long(now) and intended.get(pause.subject.id) != pause.since
    )
    return sorted(found, key=lambda pause: (pause.since, pause.subject.name))


def save_intended(
    conn: Connection,
    namespace: str,
    pauses: Sequence[Pause],
    policy: AlertPolicy,
    now: Millis,
) -> None:
    """Record that pauses are intended, and forget those that have ended."""
    current = {pause.subject.id for pause in _load_pauses(conn, namespace, policy, now, None)}
    own = delete(intended_pauses).where(_intended.namespace == namespace)
    for part in sorted_chunks(_load_intended(conn, namespace).keys() - current):
        conn.execute(own.where(_intended.subject_id.in_(part)))
    rows = [
        {"namespace": namespace, "subject_id": pause.subject.id, "paused_at": pause.since}
        for pause in pauses
    ]
    upsert_rows(conn, intended_pauses, rows)


def list_routed_subjects(
    conn: Connection, namespace: str, pause: Pause, policy: AlertPolicy
) -> list[Subject]:
    """Return the subjects whose channels are reminded of a pause.

    For a silence, those are the jobs and monitors that it names, or else one that matches it.
    """
    kind, subject_id, name, _ = pause.subject
    if kind != SILENCE:
        return [named_subject(SubjectKind(kind), subject_id, name)]
    silence = next(silence for silence in policy.silences if silence.name == name)
    return _load_named(conn, namespace, silence) or [
        named_subject(kind, "", name, silence.scope.tags)
        for kind in silence.scope.kinds or (SubjectKind.JOB, SubjectKind.MONITOR)
        for name in silence.scope.names or ("",)
    ]


def _load_named(conn: Connection, namespace: str, silence: Silence) -> list[Subject]:
    queries: dict[SubjectKind, Any] = {
        SubjectKind.JOB: (jobs, text(NOT_DELETED)),
        SubjectKind.MONITOR: (monitors,),
    }
    return [
        named_subject(kind, *row)
        for kind, (table, *conditions) in queries.items()
        if silence.scope.names and kind in (silence.scope.kinds or SubjectKind)
        for row in conn.execute(
            select(table.c.id, table.c.name).where(
                table.c.namespace == namespace, table.c.name.in_(silence.scope.names), *conditions
            )
        )
    ]


def _load_intended(conn: Connection, namespace: str) -> dict[str, Millis]:
    query = select(_intended.subject_id, _intended.paused_at)
    return dict(conn.execute(query.where(_intended.namespace == namespace)).all())


def _load_pauses(
    conn: Connection,
    namespace: str,
    policy: AlertPolicy,
    now: Millis,
    any_tags: Sequence[str] | None,
) -> Iterator[Pause]:
    """Yield the pauses of work that has run before, and the silences if all tags are visible."""
    tags = None if any_tags is None else tuple(any_tags)
    paused_jobs = select(jobs.c.id, jobs.c.name, _PAUSED_AT, jobs.c.paused_until).where(
        jobs.c.namespace == namespace,
        text(PAUSED_OR_CANCELLED),
        jobs.c.status == JobStatus.PAUSED.value,
        now - LISTED_AFTER >= _PAUSED_AT,
        HAS_RESULT,
        # A job that a rule has paused is listed with its incident.
        last_incident_end(jobs.c.id) < FOREVER,
        *tag_conditions(required_tag_sets(JobQuery(any_tags=tags)), jobs.c.id),
    )
    for job_id, name, since, until in conn.execute(paused_jobs).all():
        yield Pause(subject=Named(SubjectKind.JOB, job_id, name), since=since, until=until)
    rows = conn.execute(select_with_health(conn, namespace, Health.PAUSED, any_tags=tags)).all()
    for current in map(try_decode_monitor, rows):
        if isinstance(current, MonitorWithState) and (
            pause := find_monitor_pause(current.monitor, current.state)
        ):
            yield pause
    if tags is None and policy.silences:
        own = documents.c.kind == DocumentKind.SILENCE.value, documents.c.namespace == namespace
        query = select(documents.c.name, documents.c.created_at).where(*own)
        created = dict(conn.execute(query).all())
        for silence in policy.silences:
            if pause := find_silence_pause(silence, created.get(silence.name, now)):
                yield pause
