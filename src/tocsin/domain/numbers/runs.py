"""The numbers of a job's runs: checking an attempt, and measuring a finished execution."""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any, cast

from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.executions.model import ErrorKind, Execution, State, TriggerKind
from tocsin.domain.jobs.model import Job
from tocsin.domain.numbers.history import Measurement, find_day
from tocsin.domain.numbers.rules import NUMBERS, NumberRules
from tocsin.domain.numbers.scanner import Readings


def judge_success(
    rules: NumberRules,
    readings: Readings,
    details: Mapping[str, Any] | None = None,
    note: str = "",
) -> dict[str, Any]:
    """Return the ``error_kind``, ``error`` and ``details`` of a success with these readings."""
    error = rules.find_error(readings, note)
    return {
        "error_kind": None if error is None else ErrorKind.EXPECT,
        "error": error,
        "details": {**(details or {}), NUMBERS: dict(readings.last)},
    }


def measure_execution(job: Job, run: Execution) -> Measurement | None:
    """Return the numbers in the last attempt of a run; ``None`` if its job no longer has any."""
    if (rules := job.spec.number_rules) is None:
        return None
    return Measurement(
        kind=SubjectKind.JOB,
        subject_id=job.id,
        rules=rules,
        readings=cast("Mapping[str, Any]", run.attempts[-1].details)[NUMBERS],
        at=run.finished_at or 0,
        day=find_day(job.spec.schedule, run.fire_time),
        succeeded=run.state is State.SUCCEEDED,
        is_regular=_is_regular(job, run),
    )


def _is_regular(job: Job, run: Execution) -> bool:
    """Whether a run started before the next one was due. Without a schedule, triggers count."""
    schedule = job.spec.schedule
    if run.original_fire_time is not None or run.retry_of is not None:
        return False
    if schedule.is_on_demand:
        return True
    if run.trigger is not TriggerKind.SCHEDULE:
        return False
    with suppress(ValueError):  # An unknown time zone must not fail the transaction.
        following, first = schedule.next_after(run.fire_time), run.first_started_attempt
        return following is None or first is None or first.started_at < following
    return True
