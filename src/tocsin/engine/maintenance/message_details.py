"""The details that a message adds to its incident's subjects, as they are when it is sent."""

from dataclasses import replace
from functools import partial
from typing import Protocol

import structlog

from tocsin.domain.alerts.announcements.second_chance import lacks_declaration
from tocsin.domain.alerts.incident import AlertType, Incident, Subject, SubjectKind
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Track
from tocsin.domain.periods.tracking import count_unattended_entries, find_track
from tocsin.store.port import (
    ExecutionQuery,
    ExecutionStore,
    JobStore,
    MonitorDefinitionStore,
    PeriodStore,
)

log = structlog.stdlib.get_logger("tocsin.alerts")

MAX_LAST_SUCCESSES = 3
"""The most missed jobs and monitors for which one message gives the time of the last success."""


class DetailStore(ExecutionStore, JobStore, MonitorDefinitionStore, PeriodStore, Protocol):
    """What the details are read from."""


async def add_details(store: DetailStore, incident: Incident, now: Millis) -> Incident:
    """Return an incident with the details that can be read. No error here stops a message."""
    for add in (_add_open_periods, _add_last_successes, _add_tolerance):
        try:
            incident = replace(incident, subjects=await add(store, incident, now))
        except Exception:
            log.exception("alert.details_not_added", incident=incident.number)
    return incident


async def _add_open_periods(
    store: DetailStore, incident: Incident, now: Millis
) -> tuple[Subject, ...]:
    """Add each recovered job's number of undone periods."""
    ids = [
        subject.id
        for subject in incident.subjects
        if subject.kind is SubjectKind.JOB and subject.recovered_at and not subject.set_aside
    ]
    counts: dict[str, int] = {}
    for job in (await store.get_jobs(ids)).values() if ids else ():
        count = partial(count_unattended_entries, job=job)
        counts[job.id] = await store.read_periods(count, now=now)
    return tuple(
        replace(subject, open_periods=counts.get(subject.id, 0)) for subject in incident.subjects
    )


async def _add_last_successes(
    store: DetailStore, incident: Incident, _now: Millis
) -> tuple[Subject, ...]:
    """Add the last successes of missed and unproven subjects."""
    types = {AlertType.MISSED, AlertType.UNPROVEN}
    missed = [subject for subject in incident.down if subject.trouble in types]
    found = {
        subject.id: await _find_last_success(store, incident.namespace, subject)
        for subject in missed[:MAX_LAST_SUCCESSES]
    }
    return tuple(
        replace(subject, last_success_at=found.get(subject.id)) for subject in incident.subjects
    )


async def _add_tolerance(
    store: DetailStore, incident: Incident, now: Millis
) -> tuple[Subject, ...]:
    """Note whether ``track: latest`` would have spared the alert about a single job."""
    if incident.subject_count != 1 or not incident.subjects:
        return incident.subjects
    (subject,) = incident.subjects
    jobs = await store.get_jobs([subject.id]) if subject.kind is SubjectKind.JOB else {}
    if (job := jobs.get(subject.id)) is None or not lacks_declaration(job.spec, subject):
        return incident.subjects
    if job.spec.schedule.is_once:  # It is tracked only because its owner has not chosen.
        return (replace(subject, is_tolerable=True),)
    # The owner of a job whose runs all matter must not be advised to lose one.
    is_tolerable = await store.read_periods(partial(find_track, job=job), now=now) is Track.LATEST
    if is_tolerable:
        is_tolerable = await _find_last_success(store, incident.namespace, subject) is not None
    return (replace(subject, is_tolerable=is_tolerable),)


async def _find_last_success(store: DetailStore, namespace: str, subject: Subject) -> Millis | None:
    """Return when a monitor last succeeded, or when a job did before its problem began."""
    if subject.kind is SubjectKind.JOB:
        query = ExecutionQuery.last_success(namespace, subject.id, subject.since)
        return next((run.finished_at for run in (await store.list_executions(query)).items), None)
    monitor = await store.find_monitor(namespace, subject.id)
    return None if monitor is None else monitor.state.succeeded_at
