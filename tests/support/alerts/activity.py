"""What is stored about ``JOB``, which runs every minute, for the checks of what is overdue."""

from dataclasses import replace
from typing import Any

from tests.support import build
from tests.support.build import DAY, MINUTE, NOW, SECOND
from tocsin.domain.alerts.detection.job_deadlines import TimeBudget
from tocsin.domain.alerts.detection.overdue_jobs import JobActivity
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.deferred.attempts import DeferredAttempt, Phase
from tocsin.domain.deferred.settings import Deferral
from tocsin.domain.executions.model import Execution, State

JOB = build.job("sync")


def activity(**facts: Any) -> JobActivity:
    """A job without runs or problems, except for the given ``facts``."""
    healthy = JobActivity(
        job_id=JOB.id,
        job=JOB,
        rule=Rule(),
        time_budget=TimeBudget(spec=JOB.spec),
        subject=None,
        dismissed_at=0,
        failures=0,
        lost=None,
        replaced=0,
        unclaimed_due=None,
        unfinished=(),
        recent=(),
    )
    return replace(healthy, **facts)


def ended(minute: int, state: State, **fields: Any) -> Execution:
    """A run that has ended a second after it was due."""
    due = NOW + minute * MINUTE
    return build.execution(JOB, due, state=state, finished_at=due + SECOND, **fields)


def deferred_attempt(**fields: Any) -> DeferredAttempt:
    """An attempt that a worker has just started."""
    usual = {
        "execution_id": "1",
        "number": 1,
        "namespace": "default",
        "job_id": JOB.id,
        "deferral": Deferral(),
        "phase": Phase.RUNNING,
        "node": "a",
        "started_at": NOW,
        "start_by": NOW + DAY,
        "review_at": NOW + DAY,
    }
    return DeferredAttempt(**usual | fields)
