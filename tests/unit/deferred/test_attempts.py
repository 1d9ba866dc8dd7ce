"""Attempts whose result a worker reports later."""

from dataclasses import replace

import pytest

from tests.support.build import (
    DAY,
    HOUR,
    MINUTE,
    NOW,
    SECOND,
    URL,
    attempt,
    changed,
    execution,
    failed_attempt,
    job,
)
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.deferred.attempts import (
    DeferredRun,
    WorkerResult,
    assign_worker,
    cancel,
    finish,
    heartbeat,
    mark_worker_missing,
    new_attempt,
    record_response,
    skip,
)
from tocsin.domain.deferred.settings import Deferral, OnSilence
from tocsin.domain.deferred.timeouts import check_timeouts, next_check, rewind_attempt
from tocsin.domain.executions.model import ErrorKind, Reason, State
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.targets.http import HttpTarget


def calling(**limits):
    export = job(target=HttpTarget(url=URL, deferred=Deferral(**limits)))
    claimed = execution(export, state=State.CLAIMED)
    opened = new_attempt(claimed, export, node="a", token_hash=None, now=NOW)
    return DeferredRun(attempt=opened, execution=claimed, job=export)


@pytest.mark.parametrize(
    ("error", "written", "state"),
    [("connection", True, "claimed"), ("connection", False, "pending"), ("lost", False, "pending")],
)
def test_only_a_request_that_was_sent_is_worth_waiting_for(error, written, state):
    run, call = calling(on_silence=OnSilence.WAIT), attempt(error_kind=ErrorKind(error))
    after = record_response(run, call, written=written, retry_after=None, now=NOW)
    assert after.execution.state == state


def test_heartbeats_add_up_their_details():
    run = heartbeat(calling(), NOW, {"host": "a", "rows": 1})
    assert heartbeat(run, NOW, {"rows": 2}).attempt.details == {"host": "a", "rows": 2}


def test_a_missing_worker_alerts_once_and_only_while_the_attempt_is_open():
    missing = mark_worker_missing(calling(), "silent", NOW)
    assert len(mark_worker_missing(missing, "silent", NOW).signals) == 1
    assert not mark_worker_missing(finish(calling(), WorkerResult(), NOW), "silent", NOW).signals


@pytest.mark.parametrize(("reported", "duration"), [(-5, 0), (5, 5), (50, 10)])
def test_a_reported_end_lies_between_the_start_and_the_report(reported, duration):
    run = finish(calling(), WorkerResult(finished_at=NOW + reported), NOW + 10)
    assert run.execution.duration_ms == duration


def test_the_attempt_of_a_purged_job_times_out_without_a_retry():
    run = replace(heartbeat(calling(), NOW), job=None)
    assert check_timeouts(run, AlertPolicy(), 0, NOW + HOUR - 1).execution.state == "claimed"
    assert check_timeouts(run, AlertPolicy(), 0, NOW + HOUR).execution.state == "failed"


@pytest.mark.parametrize(
    ("error", "status"),
    [(None, "succeeded"), (ErrorKind.CANCELLED, "cancelled"), (ErrorKind.EXIT, "failed")],
)
def test_a_result_after_a_forced_cancellation_is_only_noted(error, status):
    run = cancel(calling(), Reason.REQUESTED, NOW, force=True)
    after = finish(run, WorkerResult(error_kind=error), NOW).execution
    assert (after.state, after.attempts[0].details["late_result"]["status"]) == (
        "cancelled",
        status,
    )


def test_a_result_for_a_skipped_run_is_ignored():
    run = skip(calling(), Reason.OVERLAP, NOW)
    assert finish(run, WorkerResult(), NOW).execution == run.execution


def test_a_cancelled_call_whose_node_has_stopped_is_not_repeated():
    run = cancel(calling(), Reason.REQUESTED, NOW)
    assert (
        check_timeouts(run, AlertPolicy(), 0, run.attempt.start_by).execution.state == "cancelled"
    )


def test_setting_the_clock_back_moves_only_future_times():
    running = replace(heartbeat(calling(), NOW).attempt, excused_until=NOW + MINUTE)
    assert rewind_attempt(running, NOW + SECOND) == running
    rewound = rewind_attempt(running, NOW - DAY)
    for name in ("started_at", "start_by", "heartbeat_at", "review_at", "excused_until"):
        assert getattr(rewound, name) == getattr(running, name) - DAY, name
    assert rewind_attempt(calling().attempt, NOW - DAY).heartbeat_at is None


def test_limits_without_a_deadline_are_stored():
    limits = Deferral(deadline=None, heartbeat_timeout=MINUTE)
    assert Deferral.from_json(limits.to_json()) == limits


def checked(run, after, available_since=0):
    return check_timeouts(run, AlertPolicy(), available_since, NOW + after)


@pytest.mark.parametrize(
    ("timeout", "grace"), [(None, MINUTE), (10 * SECOND, 10 * SECOND), (10 * MINUTE, 10 * MINUTE)]
)
def test_after_an_outage_a_worker_has_its_heartbeat_timeout_or_a_minute(timeout, grace):
    run = checked(heartbeat(calling(heartbeat_timeout=timeout), NOW), DAY + grace - 1, NOW + DAY)
    assert next_check(run.attempt) == NOW + DAY + grace
    assert checked(run, DAY + grace, NOW + DAY).should_stop
    assert rewind_attempt(run.attempt, NOW).excused_until == NOW + grace


def test_an_outage_before_the_start_excuses_nothing():
    assert checked(calling(deadline=SECOND), SECOND, NOW).should_stop


@pytest.mark.parametrize(
    ("limits", "after"),
    [
        ({}, 60),
        ({"deadline": 20 * SECOND}, 20),
        ({"heartbeat_timeout": 20 * SECOND}, 25),
        ({"pickup_timeout": 30 * SECOND, "deadline": SECOND}, 30),
    ],
)
def test_an_attempt_is_checked_at_its_earliest_limit(limits, after):
    assert (
        next_check(heartbeat(calling(**limits), NOW + 5 * SECOND).attempt) == NOW + after * SECOND
    )


def test_a_call_in_progress_needs_no_heartbeat():
    assert not checked(calling(heartbeat_timeout=SECOND), 2 * SECOND).should_stop


@pytest.mark.parametrize(
    ("on_silence", "after", "state"),
    [
        ("fail", MINUTE, "pending"),
        ("fail", HOUR, "pending"),
        ("wait", MINUTE, "claimed"),
        ("wait", HOUR, "failed"),
    ],
)
def test_a_silent_worker_is_retried_unless_the_job_waits_for_it(on_silence, after, state):
    run = heartbeat(calling(heartbeat_timeout=MINUTE, on_silence=OnSilence(on_silence)), NOW)
    assert checked(run, after).execution.state == state


def test_a_worker_that_returns_and_falls_silent_again_alerts_again():
    run = calling(heartbeat_timeout=MINUTE, on_silence=OnSilence.WAIT)
    for after in (0, 5 * MINUTE):
        run = checked(heartbeat(run, NOW + after), after + MINUTE)
    assert [(signal.trouble, signal.since) for signal in run.signals] == [
        ("stale", NOW),
        ("stale", NOW + 5 * MINUTE),
    ]


@pytest.mark.parametrize(
    ("status", "state"),
    [(500, "pending"), (502, "claimed"), (503, "pending"), (504, "claimed"), (524, "claimed")],
)
def test_a_gateway_error_does_not_end_work_that_has_reported(status, state):
    call = failed_attempt(http_status=status)
    assert (
        record_response(
            heartbeat(calling(), NOW), call, written=True, retry_after=None, now=NOW
        ).execution.state
        == state
    )


def test_a_refused_call_is_retried_when_the_target_asks():
    after = record_response(calling(), failed_attempt(), written=True, retry_after=MINUTE, now=NOW)
    assert after.execution.available_at == NOW + MINUTE


def test_the_deadline_counts_from_when_the_first_worker_accepts():
    run = assign_worker(calling(pickup_timeout=DAY), "a", NOW + HOUR)
    assert run.attempt.deadline_at == NOW + 2 * HOUR
    assert assign_worker(run, "b", NOW + DAY) == run


def test_a_second_cancellation_keeps_the_first_reason():
    run = cancel(calling(), Reason.REPLACED, NOW)
    assert cancel(run, Reason.REQUESTED, NOW, force=True).execution.reason == "replaced"


@pytest.mark.parametrize(("error", "state"), [(None, "succeeded"), (ErrorKind.EXIT, "pending")])
def test_only_a_late_success_cancels_the_retry(error, state):
    assert (
        finish(checked(calling(), HOUR), WorkerResult(error_kind=error), NOW + HOUR).execution.state
        == state
    )


def test_work_that_fails_during_a_pause_is_not_retried():
    run = calling()
    paused = replace(run, job=changed(run.job, now=NOW, status=JobStatus.PAUSED))
    assert checked(paused, HOUR).execution.reason == "paused"
