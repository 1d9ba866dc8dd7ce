"""Simulation of a calendar's edit, for all that use it."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from tocsin.domain.calendars.edits import edit_job, edit_schedule
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.rehearsal.changes import fire_change_findings
from tocsin.domain.rehearsal.finding import merge_findings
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
    found = rehearse(changes, (), now, until, now=now)
    alike: dict[Schedule, list[str]] = {}
    for name, schedule in others.items():
        alike.setdefault(schedule, []).append(name)
    findings = [finding for finding in found.findings if finding.by_change]
    for before, names in alike.items():
        after = edit_schedule(before, open_days, now + 1).schedule
        findings += fire_change_findings(names, before, after, now, until)
    return replace(found, findings=merge_findings(findings))
