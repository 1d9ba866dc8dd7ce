"""Attempts whose result a worker reports later."""

from dataclasses import replace

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, URL, attempt, execution, job
from tocsin.domain.alerts.rules_and_silences import AlertPolicy
from tocsin.domain.deferred.attempts import (
    DeferredRun,
    WorkerResult,
    cancel,
    finish,
    heartbeat,
    mark_worker_missing,
    new_attempt,
    record_response,
    skip,
)
from tocsin.domain.deferred.settings import Deferral, OnSilence
from tocsin.domain.deferred.timeouts import check_timeouts, rewind_attempt
from tocsin.domain.executions.model import ErrorKind, Reason, State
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
