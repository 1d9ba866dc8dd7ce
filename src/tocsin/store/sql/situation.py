"""Input for decisions on signals: subjects, their incidents, and the policies."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import Any

import structlog
from sqlalchemy import Connection, Select, func, or_, select, text

from tocsin.domain.alerts.case import Case, Standing, joins
from tocsin.domain.alerts.incident import SubjectKind, Trouble
from tocsin.domain.alerts.known import known_of_job, known_of_monitor
from tocsin.domain.alerts.respond import REOPEN, Known, Situation
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.instant import DAY, MINUTE, SECOND, Millis, format_instant
from tocsin.store.port.alerts import SHOWN, CaseView
from tocsin.store.sql.ids import CHUNK, first_id
from tocsin.store.sql.job_cache import JobCache
from tocsin.store.sql.policies import policies_of
from tocsin.store.sql.rows import load_json
from tocsin.store.sql.statements import Statements
from tocsin.store.sql.tables import audit
from tocsin.store.sql.watch_rows import CASE, SUBJECT, monitor_of
from tocsin.store.sql.watch_tables import OPEN, incident_subjects, incidents, monitors

log = structlog.stdlib.get_logger("tocsin.store")

LOOKED_UP = 50
"""Of more subjects at once nobody reads who changed them last."""

RECENT: Millis = 7 * DAY
"""A change that is older is not told."""


def situation_of(
    conn: Connection, statements: Statements, cache: JobCache, signals: Sequence[Signal]
) -> Situation:
    """What is known of the subjects of signals."""
    now = max(signal.at for signal in signals)
    known = {
        **_jobs(conn, statements, cache, _ids(signals, SubjectKind.JOB)),
        **_monitors(conn, _ids(signals, SubjectKind.MONITOR)),
    }
    if len(known) <= LOOKED_UP:
        known = {key: _with_change(conn, one, now) for key, one in known.items()}
    ids = {signal.id for signal in signals} | {
        one.parent for one in known.values() if one.parent is not None
    }
    lately = max((one.reopen_within for one in known.values()), default=REOPEN)
    cases, standings = _standings(conn, ids, now - lately)
    causes = {known[one.id].cause_of(one) for one in signals if one.id in known}
    if any(one.late is not None for one in signals):
        causes.add(Trouble.LATE.value)  # What is long by some rule may be late by its own.
    for part in _parts({cause for cause in causes if cause is not None}):
        of_them = select(incidents.c.data).where(text(OPEN), incidents.c.cause.in_(part))
        # Many may be open for the same reason: the newest may still grow.
        for case in cases_of(conn, of_them.order_by(incidents.c.id.desc()).limit(100)):
            if joins(case, case.cause, now):
                cases.setdefault(case.id, case)
    return Situation(
        known=known,
        standings=standings,
        cases=list(cases.values()),
        policies=policies_of(conn),
    )


def _with_change(conn: Connection, known: Known, now: Millis) -> Known:
    """The same with what was changed last and by whom, where that was lately."""
    at = known.edited_at
    if at is None or now - at > RECENT:
        return known
    # Ids begin with their instant, so only what was noted around the change is looked at.
    around = (audit.c.id >= first_id(at - SECOND), audit.c.id < first_id(at + MINUTE))
    noted = select(audit.c.actor_name, audit.c.after).where(
        *around, audit.c.subject_id == known.id, audit.c.before.is_not(None)
    )
    entry = conn.execute(noted.order_by(func.abs(audit.c.at - at)).limit(1)).first()
    said = format_instant(at // SECOND * SECOND)
    if entry is not None:
        fields = ", ".join(load_json(entry.after or "{}"))
        said += f" by {entry.actor_name}" + (f" ({fields})" if fields else "")
    return replace(known, changed=said)


def cases_of(conn: Connection, query: Select[Any]) -> list[Case]:
    """The cases of a query for the column ``data``."""
    return CASE.read_all(conn.scalars(query))


def views_of(conn: Connection, cases: Sequence[Case]) -> list[CaseView]:
    """Cases with their first subjects, those that are down before the others."""
    views = []
    for case in cases:
        first = (
            select(incident_subjects.c.data)
            .where(incident_subjects.c.incident_id == case.id)
            .order_by(incident_subjects.c.recovered_at.is_not(None), incident_subjects.c.subject_id)
            .limit(SHOWN)
        )
        subjects = SUBJECT.read_all(conn.scalars(first))
        subjects.sort(key=lambda one: (one.recovered_at is not None, one.since))
        views.append(CaseView(case=case, subjects=subjects))
    return views


def _ids(signals: Sequence[Signal], kind: SubjectKind) -> list[str]:
    return sorted({signal.id for signal in signals if signal.kind is kind})


def _parts(ids: Collection[str]) -> Iterator[list[str]]:
    wanted = sorted(ids)
    for start in range(0, len(wanted), CHUNK):
        yield wanted[start : start + CHUNK]


def _jobs(
    conn: Connection, statements: Statements, cache: JobCache, ids: Sequence[str]
) -> dict[str, Known]:
    found = {}
    for part in _parts(ids):
        for job_id, job in cache.read(statements.jobs(conn, part)).items():
            known = known_of_job(job)
            if known is not None:
                found[job_id] = known
    return found


def _monitors(conn: Connection, ids: Sequence[str]) -> dict[str, Known]:
    found = []
    for part in _parts(ids):
        for row in conn.execute(select(monitors).where(monitors.c.id.in_(part))):
            try:
                found.append(monitor_of(row))
            except StoreCorrupt as error:
                log.error("monitor.unreadable", error=str(error))  # noqa: TRY400  # it says it all
    parents: dict[tuple[str, str], str] = {}
    named = {(one.namespace, one.spec.parent) for one in found if one.spec.parent is not None}
    if named:
        rows = conn.execute(
            select(monitors.c.namespace, monitors.c.name, monitors.c.id).where(
                monitors.c.name.in_({name for _, name in named})
            )
        )
        parents = {(row.namespace, row.name): row.id for row in rows}
    return {
        one.id: known_of_monitor(one, parents.get((one.namespace, one.spec.parent or "")))
        for one in found
    }


def _standings(
    conn: Connection, ids: Collection[str], since: Millis
) -> tuple[dict[str, Case], list[Standing]]:
    """The incidents that some subjects are in, and their places there.

    Those that are open, or closed since an instant and may be opened again.
    """
    cases: dict[str, Case] = {}
    standings = []
    lately = or_(incidents.c.closed_at.is_(None), incidents.c.closed_at >= since)
    both = select(incidents.c.id, incidents.c.data, incident_subjects.c.data.label("subject"))
    found = both.join_from(
        incident_subjects, incidents, incidents.c.id == incident_subjects.c.incident_id
    ).where(lately)
    for part in _parts(ids):
        for row in conn.execute(found.where(incident_subjects.c.subject_id.in_(part))):
            case = cases.get(row.id) or CASE.read(row.data)
            subject = SUBJECT.read(row.subject)
            if case is not None and subject is not None:
                cases[case.id] = case
                standings.append(Standing(case_id=case.id, subject=subject))
    return cases, standings
