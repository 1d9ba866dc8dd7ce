"""Which periods of a job have a deadline, and when it is."""

from dataclasses import replace

import pytest

from tests.support import build
from tests.support.alerts.activity import deferred_attempt
from tests.support.build import (
    DAY,
    HOUR,
    MINUTE,
    NOW,
    SECOND,
    URL,
    cron,
    every,
    execution,
    failed_attempt,
    job,
    spec,
)
from tests.support.monitors.monitors import outage
from tests.support.monitors.states import minute
from tests.support.tables import table
from tocsin.domain.alerts.detection.job_deadlines import (
    LostPeriods,
    TimeBudget,
    grace_after_outage,
    list_losses,
    needs_deadline,
    next_fire_time,
    was_replaced_by_newer_run,
)
from tocsin.domain.executions.model import Reason, State, TriggerKind, close_execution
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.jobs.model import Misfire, Overlap
from tocsin.domain.targets.command import CommandTarget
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


@pytest.mark.parametrize(
    ("run", "is_loss"),
    [
        ({"finished_at": minute(1)}, True),
        ({"finished_at": minute(2)}, True),
        ({"finished_at": minute(1) - 1}, False),
        ({"reason": Reason.MISFIRE}, True),
        ({"reason": Reason.PAUSED}, False),
        ({"state": State.FAILED}, False),
    ],
)
def test_the_losses_are_the_runs_dropped_since_the_first_lost_period(run, is_loss):
    dropped = build.execution(
        JOB, **{"state": State.SKIPPED, "reason": Reason.OVERLAP, "finished_at": minute(1)} | run
    )
    assert list_losses([dropped], LostPeriods(due=NOW, ended_at=minute(1))) == [dropped] * is_loss


@pytest.mark.parametrize(
    ("state", "reason", "expected"),
    [
        (State.CANCELLED, Reason.REPLACED, True),
        (State.SKIPPED, Reason.REPLACED, False),
        (State.CANCELLED, Reason.REQUESTED, False),
    ],
)
def test_only_a_cancelled_run_was_replaced(state, reason, expected):
    assert was_replaced_by_newer_run(build.execution(JOB, state=state, reason=reason)) is expected


@table(
    ("state", "started_at", "longest", "deadline"),
    {
        "the time counts from when it was due": (State.CLAIMED, None, None, NOW),
        "a late start moves the deadline": (State.CLAIMED, minute(9), None, minute(9)),
        "a rule can allow it longer": (State.CLAIMED, None, 3 * DAY, NOW + 2 * DAY - MINUTE),
    },
)
def test_a_command_without_a_timeout_gets_one_attempts_time_from_its_start(
    state, started_at, longest, deadline
):
    target = CommandTarget(runner=("web",), command="sync", timeout=None, start_timeout=MINUTE)
    budget = TimeBudget(spec=build.spec(target=target), longest_run=longest)
    attempt = started_at and deferred_attempt(started_at=started_at)
    assert (
        budget.run_deadline(build.execution(JOB, state=state), attempt)
        == deadline + DAY + 6 * MINUTE
    )


@pytest.mark.parametrize(
    ("schedule", "deadline"),
    [
        (every(2 * MINUTE), minute(3)),
        (every(2 * MINUTE, jitter=SECOND), minute(3) + SECOND),
        (every(HOUR), minute(1) + ALL_ATTEMPTS),
        (build.at(NOW), minute(1) + ALL_ATTEMPTS),
    ],
)
def test_a_replacing_run_has_time_only_until_it_is_replaced_itself(schedule, deadline):
    budget = TimeBudget(spec=replace(JOB.spec, schedule=schedule, overlap=Overlap.REPLACE))
    assert budget.loss_deadline(LostPeriods(due=NOW, ended_at=NOW), running=False) == deadline


def test_an_unknown_time_zone_gives_no_next_fire_time_instead_of_an_error():
    assert next_fire_time(cron("0 * * * *", "Nowhere/City"), NOW) is None
