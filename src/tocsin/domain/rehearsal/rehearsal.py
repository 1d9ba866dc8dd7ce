"""Simulation of proposed job changes, by comparing fire times before and after."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, TypeAlias

from tocsin.domain.instant import MINUTE, Millis, format_instant
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.jobs.rescheduling import reschedule
from tocsin.domain.rehearsal.bursts import find_peak_minute, max_calls_per_minute
from tocsin.domain.rehearsal.changes import fire_change_findings
from tocsin.domain.rehearsal.date_format import LocalDays
from tocsin.domain.rehearsal.finding import Finding, Kind, format_job_names, merge_findings
from tocsin.domain.rehearsal.minute_counts import jitter_minutes
from tocsin.domain.rehearsal.pairings import pairing_findings
from tocsin.domain.rehearsal.schedule_findings import (
    clock_change_findings,
    overlap_findings,
    schedule_end_findings,
)
from tocsin.domain.schedule import Schedule

BURST_THRESHOLD = 100
"""The default number of calls per host and minute that counts as a burst."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ProposedChange:
    """A job before and after a change; one side is ``None`` for a creation or deletion."""

    before: Job | None
    after: Job | None


@dataclass(frozen=True, kw_only=True, slots=True)
class Rehearsal:
    """The simulated effect of job changes over a time range."""

    since: Millis
    until: Millis
    new: int
    gone: int
    changed: int
    """The number of existing jobs whose fire times change."""
    unchanged: int
    fires_before: int
    fires_after: int
    findings: Sequence[Finding]
    """The effects found, those that the change causes first, then ordered by kind."""

    def to_json(self, *, jobs: int | None = None) -> dict[str, Any]:
        """Encode the result for the API, with at most ``jobs`` job names per finding."""
        return {
            "since": format_instant(self.since),
            "until": format_instant(self.until),
            "jobs": {
                "new": self.new,
                "gone": self.gone,
                "changed": self.changed,
                "unchanged": self.unchanged,
            },
            "fires": {"before": self.fires_before, "after": self.fires_after},
            "findings": [_finding_json(finding, jobs) for finding in self.findings],
        }


def _finding_json(finding: Finding, jobs: int | None) -> dict[str, Any]:
    return {
        "kind": finding.kind.value,
        "text": finding.text(),
        "jobs": list(finding.jobs[:jobs]),
        "job_count": len(finding.jobs),
        "fires": finding.fires,
        "by_change": finding.by_change,
        "at": None if finding.at is None else format_instant(finding.at),
        "host": finding.host,
    }


def rehearse(
    changes: Sequence[ProposedChange],
    other_jobs: Sequence[Job],
    since: Millis,
    until: Millis,
    *,
    crowd: int = BURST_THRESHOLD,
    took: Mapping[str, Millis] | None = None,
    now: Millis | None = None,
) -> Rehearsal:
    """Compare the fire times in ``[since, until)`` before and after job changes.

    A host that gets ``crowd`` calls in a minute is reported, counting the unchanged ``other_jobs``
    too. ``took`` maps each job's name to the duration of its last run. With ``now``, the time
    of the changes, runs that move into the past are reported.
    """
    groups: dict[tuple[Schedule | None, Schedule | None, bool], list[Job]] = defaultdict(list)
    for change in changes:
        job = change.after or change.before
        if job is not None:
            is_known = change.before is not None and change.after is not None
            groups[
                _active_schedule(change.before), _active_schedule(change.after), is_known
            ].append(job)
    found: list[Finding] = []
    fires_before = fires_after = changed = 0
    for (before, after, is_known), jobs in groups.items():
        names = [job.name for job in jobs]
        if before != after:
            differing = list(
                fire_change_findings(names, before, after, since, until, is_known=is_known)
            )
            found += differing
            changed += len(jobs) if differing and is_known else 0
        if before is not None:
            fires_before += before.count(since, until) * len(jobs)
        if after is not None:
            fires_after += after.count(since, until) * len(jobs)
            found += schedule_end_findings(names, before, after, since, until)
            found += clock_change_findings(names, after, since, until, by_change=before != after)
            for job in jobs:
                if took and (last := took.get(job.name)):
                    found += overlap_findings(
                        job.name, last, job.spec.applied_overlap, before, after
                    )
    for host, jobs_before, jobs_after in _jobs_by_affected_host(changes, other_jobs):
        found += _burst_findings(
            host, jobs_before, jobs_after, since=since, until=until, threshold=crowd
        )
    found += _parent_findings(changes, other_jobs, since, until)
    if now is not None:
        found += _overdue_findings(changes, now)
    new = sum(change.before is None for change in changes)
    gone = sum(change.after is None for change in changes)
    return Rehearsal(
        since=since,
        until=until,
        new=new,
        gone=gone,
        changed=changed,
        unchanged=len(changes) - new - gone - changed,
        fires_before=fires_before,
        fires_after=fires_after,
        findings=merge_findings(found),
    )


def _overdue_findings(changes: Sequence[ProposedChange], now: Millis) -> Iterator[Finding]:
    rest = "a run that moves into the past, so the misfire policy may start it at once"
    for change in changes:
        job, after = change.before, _active_schedule(change.after)
        if job is None or after is None or _active_schedule(job) in (None, after):
            continue
        if (at := reschedule(job, after, None, now, None).overdue) is not None:
            yield Finding(
                kind=Kind.MOVED,
                jobs=[job.name],
                fires=1,
                singular=f"has {rest}",
                plural=f"have {rest}",
                at=at,
            )


def _parent_findings(
    changes: Sequence[ProposedChange], other_jobs: Sequence[Job], since: Millis, until: Millis
) -> Iterator[Finding]:
    proposed = [change.after for change in changes if change.after is not None]
    by_name = {job.name: job for job in (*other_jobs, *proposed)}
    edited = {
        change.after.name for change in changes if change.after and change.after != change.before
    }
    for job in proposed:
        for entry in job.spec.after:
            if entry.kind == "job" and (parent := by_name.get(entry.name)):
                by_change = not edited.isdisjoint((job.name, parent.name))
                yield from pairing_findings(job, parent, since, until, by_change=by_change)


def _active_schedule(job: Job | None) -> Schedule | None:
    return None if job is None or job.status is not JobStatus.ACTIVE else job.spec.schedule


_Hosts: TypeAlias = dict[str, list[Job]]


def _jobs_by_affected_host(
    changes: Sequence[ProposedChange], other_jobs: Sequence[Job]
) -> Iterator[tuple[str, Sequence[Job], Sequence[Job]]]:
    """Yield each host that a changed job calls, with all its jobs before and after the change."""
    before, after, others = (
        _group_by_host(jobs)
        for jobs in (
            [change.before for change in changes],
            [change.after for change in changes],
            other_jobs,
        )
    )
    for host, jobs in sorted(after.items()):
        rest = others.get(host, [])
        yield host, [*before.get(host, []), *rest], [*jobs, *rest]


def _group_by_host(jobs: Iterable[Job | None]) -> _Hosts:
    found: _Hosts = defaultdict(list)
    for job in jobs:
        if job is not None and job.status is JobStatus.ACTIVE and (host := job.spec.target.host):
            found[host].append(job)
    return found


def _burst_findings(
    host: str,
    before: Sequence[Job],
    after: Sequence[Job],
    *,
    since: Millis,
    until: Millis,
    threshold: int,
) -> Sequence[Finding]:
    """Report a host's busiest minute if it has ``threshold`` calls or more."""
    schedules = Counter(job.spec.schedule for job in after)
    if (
        sum(max_calls_per_minute(schedule) * times for schedule, times in schedules.items())
        < threshold
    ):
        return ()
    top = find_peak_minute(schedules, since, until)
    if top is None or top.calls < threshold:
        return ()
    old = Counter(job.spec.schedule for job in before)
    was = top if old == schedules else (find_peak_minute(old, since, until))
    calls = {schedule: _calls_in_minute(schedule, top.at) for schedule in schedules}
    there = [job for job in after if calls[job.spec.schedule]]
    there.sort(key=lambda job: (-calls[job.spec.schedule], job.name))
    busiest = Counter({schedule: times * calls[schedule] for schedule, times in schedules.items()})
    zone = busiest.most_common(1)[0][0].timezone
    when = f"{LocalDays.covering(since, until, zone).format_moment(top.at)} ({zone})"
    more = "" if was is None or was == top else f", previous peak {was.calls:,}"
    message = f"{top.calls:,} calls go to {host} at {when}{more}"
    if there:
        message += f": {format_job_names([job.name for job in there])}"
    return (
        Finding(
            kind=Kind.CROWD,
            jobs=[job.name for job in there],
            fires=top.calls,
            singular=message,
            plural=message,
            by_change=was is None or top.calls > was.calls,
            at=top.at,
            host=host,
        ),
    )


def _calls_in_minute(schedule: Schedule, minute: Millis) -> float:
    """Return the expected number of a job's calls in a given minute, allowing for jitter."""
    minutes = jitter_minutes(schedule)
    since = minute - (minutes - 1) * MINUTE
    return schedule.count(since, minute + MINUTE) / minutes
