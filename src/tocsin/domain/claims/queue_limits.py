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
"""How many runs of an ``all_runners`` job may be open at once; further ones queue.

Each request of a runner reads all open runs of the job, so their number must stay small.
"""


def admit_trigger(spec: JobSpec, live: LiveCounts) -> OverlapDecision:
    """Decide the start of a trigger or a webhook delivery."""
    overlap = spec.execution_overlap
    if spec.applied_overlap is Overlap.QUEUE:
        if live.queued >= MAX_QUEUED_TRIGGERS:
            return OverlapDecision(state=State.SKIPPED, reason=Reason.QUEUE_FULL)
        if live.queued or count_free_places(live) <= 0:
            overlap = Overlap.QUEUE
    return apply_overlap_policy(overlap, live, scheduled=False)


def count_free_places(live: LiveCounts) -> int:
    """Count the further runs that an ``all_runners`` job may open."""
    return MAX_OPEN_RUNS + 1 - live.running
