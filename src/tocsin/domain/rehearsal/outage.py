"""Simulation of how the planner handles fires missed in an outage."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from tocsin.domain.claims.misfire_and_overlap import (
    ClaimWindow,
    LiveCounts,
    Timer,
    build_timer,
    first_timer,
    plan_fires,
)
from tocsin.domain.duration import format_duration
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.instant import Millis, format_instant
from tocsin.domain.jobs.model import Job, JobStatus, MisfirePolicy

_UNLIMITED_CAPACITY = 1_000_000_000
"""The claim capacity in a simulation. It affects only when calls start, not whether they do."""


@dataclass(frozen=True, kw_only=True, slots=True)
class MissedFires:
    """The numbers of a job's fires that an outage would delay or skip."""

    job: str
    late: int
    """The number of fires that run late."""
    latest: Millis
    """The maximum lateness."""
    skipped: Mapping[Reason, int] = field(default_factory=dict)

    @property
    def due(self) -> int:
        """The number of the job's fires that were due during the outage."""
        return self.late + sum(self.skipped.values())


@dataclass(frozen=True, kw_only=True, slots=True)
class SimulatedOutage:
    """The result of a simulated outage: the delayed and skipped fires of each job."""

    since: Millis
    until: Millis
    policy: MisfirePolicy | None
    """Overrides every job's misfire policy, if set."""
    jobs: Sequence[MissedFires]
    """The affected jobs, most skipped fires first."""

    @property
    def late(self) -> int:
        """The number of fires that run late."""
        return sum(job.late for job in self.jobs)

    @property
    def skipped(self) -> int:
        """The number of skipped fires."""
        return sum(job.due - job.late for job in self.jobs)

    def to_json(self) -> dict[str, Any]:
        """Encode the simulated outage as JSON for the API."""
        return {
            "since": format_instant(self.since),
            "until": format_instant(self.until),
            "misfire": None if self.policy is None else self.policy.value,
            "late": self.late,
            "skipped": self.skipped,
            "jobs": [
                {
                    "name": job.job,
                    "due": job.due,
                    "late": job.late,
                    "latest": format_duration(job.latest),
                    "skipped": {reason.value: count for reason, count in job.skipped.items()},
                }
                for job in self.jobs
            ],
        }


def simulate_outage(
    jobs: Sequence[Job], since: Millis, until: Millis, policy: MisfirePolicy | None = None
) -> SimulatedOutage:
    """Compute which fires would be late or skipped if Tocsin were down during ``[since, until)``.

    Uses the jobs' current definitions, and ignores paused and cancelled jobs and times before a job
    was created. Assumes that no execution finishes while the missed fires are handled.
    """
    found = []
    for job in jobs:
        if job.status in {JobStatus.ACTIVE, JobStatus.COMPLETED} and job.created_at < until:
            missed = _simulate_job(
                _with_misfire(job, policy), max(since, job.created_at + 1), until
            )
            if missed.due:
                found.append(missed)
    found.sort(key=lambda effect: (effect.late - effect.due, -effect.late, effect.job))
    return SimulatedOutage(since=since, until=until, policy=policy, jobs=found)


def _with_misfire(job: Job, policy: MisfirePolicy | None) -> Job:
    if policy is None:
        return job
    return replace(job, spec=replace(job.spec, misfire=replace(job.spec.misfire, policy=policy)))


def _simulate_job(job: Job, since: Millis, until: Millis) -> MissedFires:
    timer, live = _first_due_timer(job, since), LiveCounts()
    late, latest, skipped = 0, 0, Counter[Reason]()
    window = ClaimWindow(now=until, until=until - 1, owner="", capacity=_UNLIMITED_CAPACITY)
    while timer is not None and timer.due_at < until:
        plan = plan_fires(job, timer, live, window)
        for execution in plan.executions:
            if execution.state is State.SKIPPED and execution.reason is not None:
                skipped[execution.reason] += execution.skipped_count or 1
                continue
            late += 1
            latest = max(latest, until - execution.due)
            if execution.queued:
                live = replace(live, queued=live.queued + 1)
            else:
                live = replace(live, running=live.running + 1)
        timer = plan.next
    return MissedFires(job=job.name, late=late, latest=latest, skipped=dict(skipped))


def _first_due_timer(job: Job, since: Millis) -> Timer | None:
    """Return the timer of the job's first fire that is due at or after ``since``."""
    schedule = job.spec.schedule
    # A jitter never reaches the next fire time: only the last one before can be due after it.
    before = schedule.between(since - schedule.jitter, since)[-1:]
    if before and schedule.due(before[0], job.id) >= since:
        return build_timer(job.id, job.spec, before[0])
    return first_timer(job.id, job.spec, since - 1)
