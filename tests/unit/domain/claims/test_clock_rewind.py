"""What is reverted after the clock was ahead."""

import pytest

from tests.support.build import (
    DAY,
    HOUR,
    MINUTE,
    NOW,
    SECOND,
    execution,
    failed_attempt,
    job,
    timer,
    triggered,
)
from tocsin.domain.claims.clock_rewind import plan_rewind, rewind_execution
from tocsin.domain.executions.model import State

JOB = job()


@pytest.mark.parametrize(
    "run",
    [
        execution(JOB),
        triggered(JOB, NOW + HOUR, state=State.SKIPPED),
        triggered(JOB, NOW + HOUR, available_at=None),
        execution(JOB, state=State.SKIPPED),
        execution(JOB, state=State.SKIPPED, skipped_until=NOW + HOUR, skipped_count=2),
    ],
    ids=["due", "skipped trigger", "waiting for a pool", "past skip", "another schedule"],
)
def test_a_run_that_would_not_be_planned_again_is_kept(run):
    plan = plan_rewind(JOB, timer(JOB), [run], now=NOW)
    assert (plan.dropped, plan.changed) == ((), ())


@pytest.mark.parametrize(("started_at", "delay"), [(NOW + DAY, 7 * SECOND), (NOW, 2 * SECOND)])
def test_a_retry_waits_only_the_delay_after_its_last_attempt(started_at, delay):
    attempts = (
        failed_attempt(started_at=NOW - MINUTE),
        failed_attempt(2, started_at=started_at, duration_ms=0),
    )
    retry = execution(JOB, NOW - MINUTE, attempts=attempts, available_at=NOW + DAY + 7 * SECOND)
    assert rewind_execution(retry, JOB, NOW).available_at == NOW + delay
