"""How the results of its runs and the changes of its job affect a backfill."""

from dataclasses import replace

import pytest

from tests.support.build import HOUR, MINUTE, NOW, attempt, failed_attempt
from tests.unit.domain.periods.runs import JOB, run
from tocsin.domain.backfills.model import Backfill, add_failure, apply_result
from tocsin.domain.backfills.pacing import estimate_duration, is_held
from tocsin.domain.executions.model import ErrorKind, Reason
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.periods.identity import PeriodKey

LOST = attempt(error_kind=ErrorKind.LOST)


def backfill(**fields):
    """A backfill of three hours, which was requested at version 3 of its job."""
    return Backfill(
        id="1",
        job_id=JOB.id,
        namespace="default",
        job_version=3,
        first=NOW,
        last=NOW + 2 * HOUR,
        periods=((NOW, HOUR, 3),),
        timezone="UTC",
        created_at=NOW,
        created_by="ada",
        progress_at=NOW,
        patience=HOUR,
        check_at=NOW,
        **fields,
    )


@pytest.mark.parametrize("reason", [Reason.PAUSED, Reason.DELETED, Reason.SUPERSEDED])
@pytest.mark.parametrize(
    ("attempts", "failed"), [((), 0), ((LOST, failed_attempt()), 0), ((failed_attempt(), LOST), 1)]
)
def test_a_stopped_run_keeps_its_period_unless_it_may_have_worked(reason, attempts, failed):
    stopped = run("cancelled", reason=reason, attempts=attempts)
    after = apply_result(backfill(execution_id=stopped.id), stopped)
    assert (after.failed, after.remaining, after.execution_id) == (failed, 3 - failed, None)


def test_each_period_runs_once_more_after_it_is_replaced():
    progress, replaced = backfill(), run("cancelled", reason=Reason.REPLACED)
    for failed in (0, 1, 1, 2):
        progress = apply_result(progress, replaced)
        assert (progress.failed, progress.next_period) == (failed, NOW + failed * HOUR)


@pytest.mark.parametrize(("counter", "limit"), [("failed", 100), ("failed_in_a_row", 10)])
def test_a_backfill_stops_at_its_limit_of_failures(counter, limit):
    almost = apply_result(backfill(**{counter: limit - 2}), run("failed"))
    assert almost.running
    assert apply_result(almost, run("failed")).state == "failed"
    assert apply_result(almost, run("succeeded")).failed_in_a_row == 0


def test_a_backfill_lists_only_its_first_100_failures():
    progress = backfill()
    for number in range(1, 102):
        progress = add_failure(progress, str(number), "blocked")
    assert progress.failures[-1].execution_id == "100"


@pytest.mark.parametrize(
    ("ended", "error"),
    [
        (run("failed", attempts=(failed_attempt(), failed_attempt(2, error="no disk"))), "no disk"),
        (run("failed", attempts=()), "failed"),
        (run("cancelled", attempts=(failed_attempt(),)), "cancelled (requested)"),
    ],
)
def test_a_failure_says_how_its_run_ended(ended, error):
    assert [failure.error for failure in apply_result(backfill(), ended).failures] == [error]


def test_scheduled_and_triggered_periods_run_in_order_of_time():
    trigger = PeriodKey(NOW + MINUTE, "trigger")
    progress = backfill(others=(trigger,))
    for key in (PeriodKey(NOW), trigger, PeriodKey(NOW + HOUR), PeriodKey(NOW + 2 * HOUR)):
        assert (progress.next_key, progress.will_run(key)) == (key, True)
        progress = apply_result(progress, run("succeeded"))
        assert not progress.will_run(key)
    assert (progress.state, progress.total) == ("succeeded", 4)


@pytest.mark.parametrize(
    ("status", "paused_version", "held"),
    [("paused", 4, True), ("paused", 3, False), ("retired", None, True), ("active", None, False)],
)
def test_a_retirement_or_a_pause_after_the_request_holds_a_backfill(status, paused_version, held):
    assert (
        is_held(backfill(), replace(JOB, status=JobStatus(status), paused_version=paused_version))
        is held
    )


def test_the_estimate_is_twice_the_longest_successful_attempt():
    retried = (failed_attempt(duration_ms=9_000), attempt(2, duration_ms=2_000))
    successes = [run("succeeded", attempts=attempts) for attempts in (retried, (attempt(),), ())]
    assert 4_000 < estimate_duration(JOB.spec, successes, waited=0) < 5_000
