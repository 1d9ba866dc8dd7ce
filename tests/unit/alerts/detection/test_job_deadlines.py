"""Which periods of a job have a deadline, and when it is."""

from dataclasses import replace

import pytest

from tests.support.build import (
    DAY,
    HOUR,
    MINUTE,
    NOW,
    SECOND,
    URL,
    execution,
    failed_attempt,
    job,
    spec,
)
from tests.support.monitors.monitors import outage
from tocsin.domain.alerts.detection.job_deadlines import (
    LostPeriods,
    TimeBudget,
    grace_after_outage,
    needs_deadline,
)
from tocsin.domain.executions.model import Reason, State, TriggerKind, close_execution
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.jobs.model import Misfire, Overlap
from tocsin.domain.targets.http import HttpTarget

RETRY = RetryPolicy(max_attempts=3, initial=10 * SECOND, jitter=0.5)
JOB = job(target=HttpTarget(url=URL, timeout=MINUTE), retry=RETRY)
ALL_ATTEMPTS = 3 * MINUTE + 45 * SECOND


@pytest.mark.parametrize(
    ("state", "reasons", "needed"),
    [
        ("skipped", "overlap queue_full changed", True),
        ("cancelled", "requested replaced", True),
        ("skipped", "requested not_needed misfire retired", False),
        ("cancelled", "changed paused deleted purged superseded", False),
    ],
)
def test_a_due_period_needs_a_deadline_unless_it_was_dropped_on_purpose(state, reasons, needed):
    for reason in reasons.split():
        run = close_execution(execution(JOB), State(state), Reason(reason), NOW)
        assert needs_deadline(run) is needed, reason
        assert not needs_deadline(replace(run, due=NOW + 1))
        assert not needs_deadline(replace(run, trigger=TriggerKind.MANUAL))


@pytest.mark.parametrize(
    ("grace", "wait"), [(None, 5 * MINUTE), (MINUTE, 5 * MINUTE), (HOUR, HOUR)]
)
def test_a_run_may_wait_for_its_misfire_grace_and_then_for_its_pool(grace, wait):
    assert TimeBudget(spec=spec(misfire=Misfire(grace=grace)), max_wait=DAY).wait == wait + DAY


@pytest.mark.parametrize(
    ("fields", "allowed"),
    [
        ({}, 0),
        ({"queued": True}, ALL_ATTEMPTS),
        ({"attempts": (failed_attempt(),)}, ALL_ATTEMPTS),
        ({"state": State.CLAIMED}, HOUR),
    ],
)
def test_a_run_that_has_begun_gets_time_for_all_its_attempts(fields, allowed):
    deadline = TimeBudget(spec=JOB.spec, longest_run=HOUR).run_deadline(execution(JOB, **fields))
    assert deadline == NOW + 5 * MINUTE + allowed


@pytest.mark.parametrize(
    ("overlap", "allowed"), [(Overlap.SKIP, HOUR + ALL_ATTEMPTS), (Overlap.REPLACE, MINUTE)]
)
def test_a_lost_period_waits_as_long_as_another_run_can_take(overlap, allowed):
    time_budget = TimeBudget(spec=replace(JOB.spec, overlap=overlap), max_wait=HOUR)
    assert (
        time_budget.loss_deadline(LostPeriods(due=NOW - DAY, ended_at=NOW), running=False)
        == NOW + allowed + MINUTE
    )


@pytest.mark.parametrize(
    ("length", "uptime", "grace"),
    [(MINUTE, DAY, MINUTE), (HOUR, 5 * MINUTE, 5 * MINUTE), (HOUR, 5 * MINUTE - 1, 30 * SECOND)],
)
def test_an_outage_postpones_deadlines_less_in_a_crash_loop(length, uptime, grace):
    assert grace_after_outage(outage(NOW, NOW + length), outage(0, NOW - uptime)) == grace
