"""What is reverted after the clock was ahead."""

from dataclasses import replace

import pytest

from tests.support.build import (
    DAY,
    HOUR,
    MINUTE,
    NOW,
    SECOND,
    every,
    execution,
    failed_attempt,
    job,
    timer,
    triggered,
)
from tocsin.domain.claims.clock_rewind import plan_rewind, rewind_execution
from tocsin.domain.executions.model import ErrorKind, State
from tocsin.domain.jobs.model import JobStatus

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


@pytest.mark.parametrize("status", JobStatus)
def test_an_active_or_completed_job_continues_at_the_first_time_that_has_not_run(status):
    runs = [execution(JOB, NOW + minute * MINUTE, state=State.SUCCEEDED) for minute in (1, 2)]
    runs.append(triggered(JOB, NOW + 3 * MINUTE))
    rewound = plan_rewind(replace(JOB, status=status), None, runs, now=NOW).timer
    assert (rewound and rewound.fire_at) == (
        NOW + 3 * MINUTE if status in {"active", "completed"} else None
    )


@pytest.mark.parametrize(
    ("error", "delay"), [(ErrorKind.HTTP_STATUS, HOUR), (ErrorKind.TIMEOUT, SECOND)]
)
def test_a_retry_keeps_a_delay_that_its_target_may_have_requested(error, delay):
    retry = execution(
        JOB, attempts=(failed_attempt(error_kind=error, duration_ms=0),), available_at=NOW + HOUR
    )
    assert rewind_execution(retry, JOB, NOW).available_at == NOW + delay


@pytest.mark.parametrize(
    ("saved", "moves"),
    [({"created_at": NOW + DAY}, True), ({"updated_at": NOW + DAY}, True), ({}, False)],
)
def test_a_future_interval_moves_only_if_it_began_when_the_job_was_saved(saved, moves):
    ahead = job(schedule=every(HOUR, anchor=NOW + DAY), **saved)
    assert (plan_rewind(ahead, None, [], now=NOW).job is not None) is moves


@pytest.mark.parametrize(
    ("now", "kept"), [(NOW + MINUTE, (NOW + MINUTE, 2)), (NOW + MINUTE - 1, (None, None))]
)
def test_a_skipped_range_keeps_only_the_times_that_have_come(now, kept):
    skipped = execution(JOB, state=State.SKIPPED, skipped_until=NOW + HOUR, skipped_count=61)
    [trimmed] = plan_rewind(JOB, None, [skipped], now=now).changed
    assert (trimmed.skipped_until, trimmed.skipped_count) == kept


def test_a_moved_interval_keeps_its_phase_in_a_new_version():
    saved = NOW + DAY + MINUTE
    plan = plan_rewind(job(schedule=every(HOUR, anchor=saved), created_at=saved), None, [], now=NOW)
    assert (plan.timer.fire_at, plan.job.version) == (NOW + MINUTE, 2)


def test_future_fires_are_dropped_but_triggers_and_retries_are_brought_forward():
    fire, trigger = execution(JOB, NOW + DAY), triggered(JOB, NOW + DAY)
    retry = execution(JOB, NOW + 2 * DAY, attempts=(failed_attempt(duration_ms=0),))
    plan = plan_rewind(JOB, None, [fire, trigger, retry], now=NOW)
    assert plan.dropped == (fire.id,)
    assert [run.available_at for run in plan.changed] == [NOW, NOW + SECOND]
