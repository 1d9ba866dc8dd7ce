"""Simulation of a calendar's edit, for all that use it."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from tocsin.domain.calendars.edits import edit_job, edit_schedule
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.rehearsal.changes import fire_change_findings
from tocsin.domain.rehearsal.finding import Finding, Kind, merge_findings
from tocsin.domain.rehearsal.local_time import years_after
from tocsin.domain.rehearsal.rehearsal import ProposedChange, Rehearsal, rehearse
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.open_days import OpenDays


def rehearse_calendar(
    jobs: Sequence[Job], others: Mapping[str, Schedule], open_days: OpenDays, now: Millis
) -> Rehearsal:
    """Compare a year of runs before and after a calendar gets new days.

    ``others`` are the schedules of monitors and silences. They get findings, but are not counted.
    """
    until = years_after(now, 1)
    changes = [
        ProposedChange(before=job, after=edit_job(job, None, open_days, now)[0]) for job in jobs
    ]
    found = rehearse(changes, (), now, until)
    alike: dict[Schedule, list[str]] = {}
    for name, schedule in others.items():
        alike.setdefault(schedule, []).append(name)
    findings = [one for one in found.findings if one.by_change]
    findings += _overdue_findings(jobs, open_days, now)
    for before, names in alike.items():
        after = edit_schedule(before, open_days, now + 1).schedule
        findings += fire_change_findings(names, before, after, now, until)
    return replace(found, findings=merge_findings(findings))


def _overdue_findings(jobs: Sequence[Job], open_days: OpenDays, now: Millis) -> Iterator[Finding]:
    rest = "a run that moves into the past, so the misfire policy may start it at once"
    for job in jobs:
        at = edit_schedule(job.spec.schedule, open_days, now + 1).overdue
        if at is not None and job.status is JobStatus.ACTIVE:
            yield Finding(
                kind=Kind.MOVED,
                jobs=[job.name],
                fires=1,
                one=f"has {rest}",
                many=f"have {rest}",
                at=at,
            )
