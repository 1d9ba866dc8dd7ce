"""Periods marked on a timeline: pauses, outages of Tocsin, silences."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.alerts.policy.selectors import SubjectSelector
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.instant import FOREVER, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.state import Transition

MAX_RECURRENCES = 100
"""The maximum number of recurrences of one silence that a timeline shows."""


class BandKind(StrEnum):
    """The kind of period that is marked on a timeline."""

    OUTAGE = "outage"
    """No Tocsin node was running."""
    PAUSE = "pause"
    SILENCE = "silence"


@dataclass(frozen=True, kw_only=True, slots=True)
class TimelinePeriod:
    """The period of an outage, a pause or a silence."""

    kind: BandKind
    since: Millis
    until: Millis | None = None
    """``None`` if the period is open-ended."""
    job: Job | None = None
    """The paused job."""
    by: str | None = None
    """Who paused the job or monitor."""
    name: str | None = None
    """The silence's name."""
    scope: SubjectSelector | None = None
    """The jobs and monitors that the silence applies to."""
    reason: str = ""

    def overlaps(self, since: Millis, until: Millis) -> bool:
        """Whether the period overlaps a time range."""
        return self.since < until and (self.until is None or self.until > since)


def job_pause_periods(
    entries: Sequence[AuditEntry], jobs: Mapping[str, Job]
) -> Iterator[TimelinePeriod]:
    """Yield the pauses of ``jobs`` from audit entries, given oldest first."""
    began: dict[str, AuditEntry] = {}
    for entry in entries:
        job_id = entry.subject.id
        if job_id is None or job_id not in jobs:
            continue
        if entry.action == "job.pause":
            began.setdefault(job_id, entry)
        elif (start := began.pop(job_id, None)) is not None:
            yield _pause_period(start, jobs[job_id], entry.at)
    for job_id, start in began.items():
        job = jobs[job_id]
        # A pause that ended otherwise, as by deletion, ended at the last update.
        yield _pause_period(start, job, None if job.is_paused else max(start.at, job.updated_at))


def monitor_pause_periods(transitions: Sequence[Transition]) -> Iterator[TimelinePeriod]:
    """Yield a monitor's pause periods from its health changes, given newest first."""
    until = None
    for transition in transitions:
        if transition.health is Health.PAUSED:
            yield TimelinePeriod(
                kind=BandKind.PAUSE, since=transition.at, until=until, by=transition.by
            )
        until = transition.at


def _pause_period(start: AuditEntry, job: Job, until: Millis | None) -> TimelinePeriod:
    return TimelinePeriod(
        kind=BandKind.PAUSE, since=start.at, until=until, job=job, by=start.actor.name or None
    )


def silence_periods(
    silence: Silence, created_at: Millis, since: Millis, until: Millis
) -> Iterator[TimelinePeriod]:
    """Yield a silence's active periods in a time range, from its creation on."""
    for begins, ends in _active_periods(silence, created_at, since, until):
        period = TimelinePeriod(
            kind=BandKind.SILENCE,
            since=begins,
            until=ends,
            name=silence.name,
            scope=silence.scope,
            reason=silence.reason,
        )
        if period.overlaps(since, until) and (ends is None or begins < ends):
            yield period


def _active_periods(
    silence: Silence, created_at: Millis, since: Millis, until: Millis
) -> Iterable[tuple[Millis, Millis | None]]:
    starts_at = max(silence.starts_at or 0, created_at)
    if silence.recurring is None:
        return [(starts_at, silence.ends_at)]
    ends_at = silence.ends_at or FOREVER
    found: list[tuple[Millis, Millis | None]] = []
    at = max(since, starts_at) - silence.duration
    for _ in range(MAX_RECURRENCES):
        begins = silence.recurring.next_after(at)
        if begins is None or begins >= min(until, ends_at):
            break
        ends = min(begins + silence.duration, ends_at)
        last = found[-1] if found else None
        # Merge overlapping recurrences.
        if last is not None and last[1] is not None and begins <= last[1]:
            found[-1] = (last[0], ends)
        else:
            found.append((max(begins, starts_at), ends))
        at = begins
    return found
