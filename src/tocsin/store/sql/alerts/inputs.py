"""Loading of the jobs, monitors, incidents and policies needed to evaluate alerts."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

import structlog
from sqlalchemy import Connection, bindparam, func, or_, select, text

from tocsin.domain.alerts.detection.blocked_runs import upstream_key
from tocsin.domain.alerts.grouping.grouper import GroupingInput
from tocsin.domain.alerts.incident import AlertType, Subject, SubjectKind
from tocsin.domain.alerts.incident_state import REOPEN_WITHIN, IncidentMembership, IncidentState
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.alerts.subjects import SubjectInfo, job_info, monitor_info
from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.instant import DAY, MINUTE, SECOND, Millis, format_instant
from tocsin.store.sql.access.tables import audit
from tocsin.store.sql.alerts.incidents import query_incidents
from tocsin.store.sql.alerts.policies import StoredPolicies
from tocsin.store.sql.alerts.rows import INCIDENT, PROBLEM, SUBJECT
from tocsin.store.sql.alerts.tables import OPEN, STILL_DOWN, incident_subjects, incidents
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import min_id_at_time, sorted_chunks
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.rows import load_json
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.components.tables import component_problems
from tocsin.store.sql.jobs.tables import NOT_DELETED, job_tags, jobs
from tocsin.store.sql.monitors.rows import monitor_from_row
from tocsin.store.sql.monitors.tables import monitors

log = structlog.stdlib.get_logger("tocsin.store")

MAX_AUDIT_LOOKUPS = 50
"""If more subjects change at once, messages do not say who last edited them."""

RECENT: Millis = 7 * DAY
"""A notification mentions a subject's last edit only if the edit is no older than this."""

JOIN_CANDIDATES = 100
"""How many of the newest open incidents with the same cause a subject may join."""

_INCIDENTS = select(incident_subjects.c.incident_id).where(in_ids(incident_subjects.c.subject_id))
_RECENT_INCIDENTS = _INCIDENTS.where(text(STILL_DOWN)).union(
    _INCIDENTS.where(incident_subjects.c.recovered_at >= bindparam("since"))
)


def load_grouping_input(
    conn: Connection,
    signals: Sequence[Signal],
    infos: Mapping[str, SubjectInfo],
    policies: StoredPolicies,
) -> GroupingInput:
    """Load the incidents that the given health changes affect."""
    now = max(signal.at for signal in signals)
    if len(infos) <= MAX_AUDIT_LOOKUPS:
        infos = {key: _with_last_edit(conn, info, now) for key, info in infos.items()}
    ids = {signal.id for signal in signals} | {
        info.parent for info in infos.values() if info.parent
    }
    blockers = {parent_id for signal in signals for parent_id in signal.blocked_by}
    within = max((info.reopen_within for info in infos.values()), default=REOPEN_WITHIN)
    causes = {infos[signal.id].grouping_key(signal) for signal in signals if signal.id in infos}
    causes |= {info.parent_grouping_key for info in infos.values()}
    causes.update(
        map(upstream_key, blockers.union(signal.id for signal in signals if signal.trouble))
    )
    if any(signal.late is not None for signal in signals):
        # The signal was built with the strictest limits of all rules. Under the job's own rule, a
        # run that seemed too long may only be late, so load those incidents too.
        causes.add(AlertType.LATE.value)
    joinable: dict[str, IncidentState] = {}
    for part in sorted_chunks(filter(None, causes)):
        query = select(incidents.c.data).where(text(OPEN), incidents.c.cause.in_(part))
        newest = query.order_by(incidents.c.id.desc()).limit(JOIN_CANDIDATES + len(part))
        joinable.update((state.id, state) for state in query_incidents(conn, newest))
    ids.update(blockers, *(signal.offline_runners for signal in signals))
    states, memberships = _load_memberships(conn, ids, now - within, joinable)
    return GroupingInput(
        subjects=infos,
        memberships=memberships,
        incidents=list((states | joinable).values()),
        policies=policies,
    )


def load_subjects(
    conn: Connection, statements: Statements, cache: JobCache, refs: Sequence[Signal | Subject]
) -> dict[str, SubjectInfo]:
    """Load the alert settings of the given jobs and monitors by id, omitting deleted ones."""
    ids = {kind: [ref.id for ref in refs if ref.kind is kind] for kind in SubjectKind}
    return (
        _load_job_subjects(conn, statements, cache, ids[SubjectKind.JOB])
        | _load_monitor_subjects(conn, ids[SubjectKind.MONITOR])
        | _load_component_subjects(conn, ids[SubjectKind.COMPONENT])
    )


def _with_last_edit(conn: Connection, info: SubjectInfo, now: Millis) -> SubjectInfo:
    """Return ``info`` with the time, author and fields of a recent job or monitor edit, if any."""
    at = info.edited_at
    if at is None or now - at > RECENT:
        return info
    # Ids begin with a timestamp, so this reads only entries near the edit.
    around = (audit.c.id >= min_id_at_time(at - SECOND), audit.c.id < min_id_at_time(at + MINUTE))
    edits = select(audit.c.actor_name, audit.c.after).where(
        *around, audit.c.subject_id == info.id, audit.c.before.is_not(None)
    )
    entry = conn.execute(edits.order_by(func.abs(audit.c.at - at)).limit(1)).first()
    description = format_instant(at // SECOND * SECOND)
    if entry is not None:
        fields = ", ".join(name for name in load_json(entry.after or "{}") if name != "via")
        description += f" by {entry.actor_name}" + (f" ({fields})" if fields else "")
    return replace(info, changed=description)


def _load_job_subjects(
    conn: Connection, statements: Statements, cache: JobCache, ids: Sequence[str]
) -> dict[str, SubjectInfo]:
    found = {}
    for part in sorted_chunks(ids):
        definitions = cache.decode_rows(statements.load_jobs(conn, part))
        found.update({key: info for key, job in definitions.items() if (info := job_info(job))})
        if unreadable := set(part) - definitions.keys():
            # A job that this node cannot decode must still raise its alert.
            names = select(jobs.c.id, jobs.c.namespace, jobs.c.name).where(text(NOT_DELETED))
            for row in conn.execute(names.where(jobs.c.id.in_(unreadable))):
                tags = conn.scalars(select(job_tags.c.tag).where(job_tags.c.job_id == row.id))
                found[row.id] = SubjectInfo(kind=SubjectKind.JOB, tags=tuple(tags), **row._asdict())
    return found


def _load_monitor_subjects(conn: Connection, ids: Sequence[str]) -> dict[str, SubjectInfo]:
    found = []
    for part in sorted_chunks(ids):
        for row in conn.execute(select(monitors).where(monitors.c.id.in_(part))):
            try:
                found.append(monitor_from_row(row))
            except StoreCorrupt as error:
                # The message names the monitor, so a traceback would add nothing.
                log.error("monitor.unreadable", error=str(error))  # noqa: TRY400
    parents: dict[tuple[str, str], str] = {}
    named = {
        (monitor.namespace, monitor.spec.parent)
        for monitor in found
        if monitor.spec.parent is not None
    }
    if named:
        rows = conn.execute(
            select(monitors.c.namespace, monitors.c.name, monitors.c.id).where(
                monitors.c.name.in_({name for _, name in named})
            )
        )
        parents = {(row.namespace, row.name): row.id for row in rows}
    return {
        monitor.id: monitor_info(
            monitor, parents.get((monitor.namespace, monitor.spec.parent or ""))
        )
        for monitor in found
    }


def _load_component_subjects(conn: Connection, ids: Sequence[str]) -> dict[str, SubjectInfo]:
    query = select(component_problems.c.data)
    rows = (
        data
        for part in sorted_chunks(ids)
        for data in conn.scalars(query.where(component_problems.c.id.in_(part)))
    )
    return {tracked.problem.id: tracked.subject_info() for tracked in PROBLEM.load_readable(rows)}


def _find_recent_incidents(conn: Connection, ids: Collection[str], since: Millis) -> Iterator[str]:
    """Yield the ids of the incidents in which these subjects have been down since an instant."""
    for part in sorted_chunks(ids):
        yield from conn.scalars(_RECENT_INCIDENTS, {"ids": part, "since": since})


def _load_memberships(
    conn: Connection, ids: Collection[str], since: Millis, joinable: Collection[str]
) -> tuple[dict[str, IncidentState], list[IncidentMembership]]:
    """Load the incidents of these jobs and monitors, except those closed before ``since``.

    Reads no further back than the oldest incident that one of them is in, or may join or reopen.
    """
    oldest = min([*joinable, *_find_recent_incidents(conn, ids, since)], default=None)
    if oldest is None:
        return {}, []
    states: dict[str, IncidentState] = {}
    memberships = []
    recent = or_(incidents.c.closed_at.is_(None), incidents.c.closed_at >= since)
    member = incident_subjects.c
    # A subquery instead of a join, for which PostgreSQL may read all incidents.
    data = select(incidents.c.data).where(incidents.c.id == member.incident_id, recent)
    found = select(
        member.incident_id.label("id"),
        data.scalar_subquery().label("data"),
        member.data.label("subject"),
    ).where(member.incident_id >= oldest, data.scalar_subquery().is_not(None))
    for part in sorted_chunks(ids):
        for row in conn.execute(found.where(incident_subjects.c.subject_id.in_(part))):
            state = states.get(row.id) or INCIDENT.try_load(row.data)
            subject = SUBJECT.try_load(row.subject)
            if state is not None and subject is not None:
                states[state.id] = state
                memberships.append(IncidentMembership(incident_id=state.id, subject=subject))
    return states, memberships
