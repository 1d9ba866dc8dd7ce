"""How long a job's queue may grow with runs that are not for a scheduled time.

The next scheduled run makes up for a skipped one, so few of them wait. Nothing makes up for a
trigger. Its limit is therefore high, and applies only on arrival, while the caller can be refused.
"""

from tocsin.domain.claims.misfire_and_overlap import (
    LiveCounts,
    OverlapDecision,
    apply_overlap_policy,
)
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.jobs.model import JobSpec, Overlap

MAX_QUEUED_TRIGGERS = 10_000

MAX_OPEN_RUNS = 100
"""The limit of a job that runs on all runners, since each of their requests reads all open runs."""


def trigger_limit(spec: JobSpec) -> int:
    """Return how many runs of a job with overlap ``queue`` may wait when a trigger arrives."""
    return MAX_OPEN_RUNS if spec.target.overlaps_per_worker else MAX_QUEUED_TRIGGERS


def admit_trigger(spec: JobSpec, live: LiveCounts) -> OverlapDecision:
    """Decide the start of a trigger or a webhook delivery."""
    waiting = live.running - 1 if spec.target.overlaps_per_worker else live.queued
    if spec.applied_overlap is Overlap.QUEUE and waiting >= trigger_limit(spec):
        return OverlapDecision(state=State.SKIPPED, reason=Reason.QUEUE_FULL)
    return apply_overlap_policy(spec.execution_overlap, live, scheduled=False)
