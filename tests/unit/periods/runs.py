"""The runs of one period of an hourly job, and the period that they make."""

from tests.support.build import (
    DAY,
    HOUR,
    MINUTE,
    NOW,
    SECOND,
    attempt,
    every,
    execution,
    failed_attempt,
    job,
)
from tocsin.domain.executions.model import ErrorKind, Reason, State, TriggerKind
from tocsin.domain.jobs.model import DeliveryMode
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.marks import Mark, MarkKind
from tocsin.domain.periods.state import Evidence, derive_period

JOB = job("bill", every(HOUR), created_at=NOW - DAY, delivery=DeliveryMode.AT_MOST_ONCE)
KEY = PeriodKey(NOW)
TIMEOUT = attempt(error_kind=ErrorKind.TIMEOUT)

ENDINGS = {
    "succeeded": {"state": State.SUCCEEDED},
    "failed": {"state": State.FAILED, "attempts": (failed_attempt(),)},
    "timed_out": {"state": State.FAILED, "attempts": (TIMEOUT,)},
    "cancelled": {"state": State.CANCELLED, "reason": Reason.REQUESTED},
    "paused": {"state": State.CANCELLED, "reason": Reason.PAUSED},
    "misfired": {"state": State.SKIPPED, "reason": Reason.MISFIRE},
    "expired": {"state": State.SKIPPED, "reason": Reason.EXPIRED},
    "pending": {"finished_at": None},
}


def run(ending, minute=0, **fields):
    """The scheduled run, or a retry some minutes later. It takes a second."""
    start = NOW + minute * MINUTE
    retry = {"trigger": TriggerKind.RETRY, "original_fire_time": NOW} if minute else {}
    return execution(
        JOB, start, **{"finished_at": start + SECOND, **retry, **ENDINGS[ending], **fields}
    )


def history(endings):
    """Runs with these endings, a minute apart."""
    return [run(ending, minute) for minute, ending in enumerate(endings.split())]


def period(*runs, key=KEY, **evidence):
    return derive_period(JOB, key, Evidence(runs=runs, **evidence))


def mark(kind):
    """A mark between the scheduled run and the first retry."""
    return Mark(kind=MarkKind(kind), at=NOW + 30 * SECOND, by="ada")
