"""The state of an execution after an attempt ends or is lost."""

from dataclasses import replace
from typing import Any

import pytest

from tests.support.build import NOW, attempt, execution, failed_attempt, job, triggered
from tocsin.domain.executions.after_attempt import (
    cancellation_reason,
    mark_pending,
    rescue_execution,
    settle_attempt,
)
from tocsin.domain.executions.model import (
    MAX_LOST_IN_A_ROW,
    Attempt,
    ErrorKind,
    Execution,
    Reason,
    ResponseExcerpt,
    State,
    TriggerKind,
)
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.jobs.model import DeliveryMode, Job, JobStatus

RETRIES = RetryPolicy(max_attempts=3, initial=1_000, factor=2, jitter=0)
AT_MOST_ONCE = DeliveryMode.AT_MOST_ONCE

LATER = NOW + 40


def claimed(of: Job, *attempts: Attempt, **fields: Any) -> Execution:
    return execution(
        of, **{"state": State.CLAIMED, "owner": "inc-a", "attempts": attempts, **fields}
    )


def lost(number: int) -> Attempt:
    return failed_attempt(number, http_status=None, error_kind=ErrorKind.LOST)


# --- settle -------------------------------------------------------------------------------------


@pytest.mark.parametrize(("count", "short"), [(10, 0), (11, 1), (100, 90)])
def test_the_first_and_the_last_nine_responses_stay_whole(count, short):
    of, response = job(), ResponseExcerpt(excerpt="x" * 4_096, truncated=False)
    run = claimed(of)
    for number in range(1, count + 1):
        failed = failed_attempt(number, response=response)
        run = settle_attempt(run, failed, of.spec, now=LATER, request_written=True)
    kept = [(len(each.response.excerpt), each.response.truncated) for each in run.attempts]
    assert kept == [(4_096, False), *[(200, True)] * short, *[(4_096, False)] * 9]


def test_a_successful_call_ends_the_execution() -> None:
    of = job()
    done = settle_attempt(claimed(of), attempt(), of.spec, now=LATER, request_written=True)
    assert (done.state, done.reason, done.finished_at) == (State.SUCCEEDED, None, LATER)
    assert done.attempts == (attempt(),)
    assert done.available_at is None
    assert done.owner == "inc-a"


def test_a_failed_call_waits_for_its_retry_and_has_no_owner() -> None:
    of = job(retry=RETRIES)
    again = settle_attempt(claimed(of), failed_attempt(), of.spec, now=LATER, request_written=True)
    assert (again.state, again.available_at) == (State.PENDING, LATER + 1_000)
    assert (again.owner, again.finished_at) == (None, None)
    assert again.attempts == (failed_attempt(),)


def test_each_retry_waits_longer_by_the_factor() -> None:
    of = job(retry=RETRIES)
    before = claimed(of, failed_attempt(1))
    again = settle_attempt(before, failed_attempt(2), of.spec, now=LATER, request_written=True)
    assert again.available_at == LATER + 2_000


def test_the_last_attempt_ends_as_failed() -> None:
    of = job(retry=RETRIES)
    before = claimed(of, failed_attempt(1), failed_attempt(2))
    done = settle_attempt(before, failed_attempt(3), of.spec, now=LATER, request_written=True)
    assert (done.state, done.reason, done.finished_at) == (State.FAILED, None, LATER)
    assert len(done.attempts) == 3


def test_a_single_attempt_is_never_retried() -> None:
    of = job(retry=RetryPolicy(max_attempts=1))
    done = settle_attempt(claimed(of), failed_attempt(), of.spec, now=LATER, request_written=False)
    assert done.state is State.FAILED


def test_lost_attempts_do_not_count_towards_the_maximum() -> None:
    of = job(retry=RETRIES)
    before = claimed(of, lost(1), lost(2), failed_attempt(3))
    again = settle_attempt(before, failed_attempt(4), of.spec, now=LATER, request_written=True)
    assert again.state is State.PENDING
    assert again.available_at == LATER + 2_000, "it is the second retry of those that count"


def test_a_result_that_the_policy_does_not_name_is_not_retried() -> None:
    of = job(retry=replace(RETRIES, on=("5xx",)))
    refused = failed_attempt(http_status=404)
    assert (
        settle_attempt(claimed(of), refused, of.spec, now=LATER, request_written=True).state
        is State.FAILED
    )


def test_retry_after_lengthens_the_wait() -> None:
    of = job(retry=RETRIES)
    again = settle_attempt(
        claimed(of),
        failed_attempt(http_status=429),
        of.spec,
        now=LATER,
        request_written=True,
        retry_after=60_000,
    )
    assert again.available_at == LATER + 60_000


def test_at_most_once_gives_up_where_a_byte_of_the_request_may_have_left() -> None:
    of = job(retry=RETRIES, delivery=AT_MOST_ONCE)
    cut = failed_attempt(http_status=None, error_kind=ErrorKind.CONNECTION)
    done = settle_attempt(claimed(of), cut, of.spec, now=LATER, request_written=True)
    assert done.state is State.FAILED


def test_at_most_once_tries_again_where_nothing_was_written() -> None:
    of = job(retry=RETRIES, delivery=AT_MOST_ONCE)
    refused = failed_attempt(http_status=None, error_kind=ErrorKind.CONNECTION)
    again = settle_attempt(claimed(of), refused, of.spec, now=LATER, request_written=False)
    assert again.state is State.PENDING


def test_an_aborted_call_ends_as_cancelled() -> None:
    of = job(retry=RETRIES)
    aborted = failed_attempt(http_status=None, error_kind=ErrorKind.CANCELLED)
    done = settle_attempt(claimed(of), aborted, of.spec, now=LATER, request_written=True)
    assert (done.state, done.reason) == (State.CANCELLED, Reason.REQUESTED)


# --- rescue -------------------------------------------------------------------------------------


def rescued(of: Job, before: Execution, *, now: int = LATER) -> Execution:
    return rescue_execution(before, of, node="node-b", now=now)


def test_a_rescued_claim_that_was_not_due_returns_to_pending() -> None:
    of = job()
    after = rescued(of, claimed(of), now=NOW - 1)
    assert (after.state, after.available_at, after.owner) == (State.PENDING, NOW, None)
    assert after.attempts == ()


def test_a_rescued_claim_that_was_due_counts_as_a_lost_attempt() -> None:
    of = job()
    after = rescued(of, claimed(of))
    assert (after.state, after.available_at, after.owner) == (State.PENDING, LATER, None)
    (attempt_,) = after.attempts
    assert (attempt_.number, attempt_.error_kind, attempt_.node) == (1, ErrorKind.LOST, "node-b")
    assert (attempt_.started_at, attempt_.duration_ms) == (NOW, 40.0)


def test_a_retry_that_was_not_due_yet_returns_to_pending() -> None:
    of = job()
    before = claimed(of, failed_attempt(), available_at=LATER + 1)
    after = rescued(of, before)
    assert after.available_at == LATER + 1
    assert after.attempts == before.attempts


def test_at_most_once_is_not_tried_again_after_a_loss() -> None:
    of = job(delivery=AT_MOST_ONCE)
    after = rescued(of, claimed(of))
    assert (after.state, after.reason, after.finished_at) == (State.FAILED, Reason.LOST, LATER)
    assert [a.error_kind for a in after.attempts] == [ErrorKind.LOST]


def test_at_most_once_may_have_started_whatever_the_clock_says_now() -> None:
    """It was claimed at its instant, so the clock of whoever rescues it has been set back."""
    of = job(delivery=AT_MOST_ONCE)
    assert rescued(of, claimed(of), now=NOW - 1).state is State.FAILED


def test_five_losses_in_a_row_end_the_execution() -> None:
    of = job()
    before = claimed(of, *(lost(n) for n in range(1, MAX_LOST_IN_A_ROW)))
    after = rescued(of, before)
    assert (after.state, after.reason) == (State.FAILED, Reason.LOST)
    assert len(after.attempts) == MAX_LOST_IN_A_ROW == 5


def test_losses_with_a_response_in_between_are_not_in_a_row() -> None:
    of = job()
    before = claimed(of, lost(1), lost(2), lost(3), failed_attempt(4), lost(5))
    assert rescued(of, before).state is State.PENDING


@pytest.mark.parametrize(
    ("status", "reason"),
    [
        (JobStatus.PAUSED, Reason.PAUSED),
        (JobStatus.CANCELLED, Reason.REQUESTED),
        (JobStatus.DELETED, Reason.DELETED),
    ],
)
@pytest.mark.parametrize(("now", "attempts"), [(NOW - 1, 0), (LATER, 1)])
def test_a_rescue_ends_an_execution_that_its_job_no_longer_wants(
    status: JobStatus, reason: Reason, now: int, attempts: int
) -> None:
    of = job(status=status)
    after = rescued(of, claimed(of), now=now)
    assert (after.state, after.reason, after.finished_at) == (State.CANCELLED, reason, now)
    assert len(after.attempts) == attempts


def test_a_rescue_ends_an_execution_without_a_job() -> None:
    after = rescue_execution(claimed(job()), None, node="node-b", now=LATER)
    assert (after.state, after.reason) == (State.CANCELLED, Reason.DELETED)


# --- void and waiting ---------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("status", "by_schedule", "by_hand"),
    [
        (JobStatus.ACTIVE, None, None),
        (JobStatus.COMPLETED, None, None),
        (JobStatus.PAUSED, Reason.PAUSED, None),
        (JobStatus.CANCELLED, Reason.REQUESTED, Reason.REQUESTED),
        (JobStatus.DELETED, Reason.DELETED, Reason.DELETED),
    ],
)
def test_the_job_status_decides_which_executions_must_not_start(
    status: JobStatus, by_schedule: Reason | None, by_hand: Reason | None
) -> None:
    of = job(status=status)
    assert cancellation_reason(execution(of), of) is by_schedule
    assert cancellation_reason(triggered(of), of) is by_hand
    retry = replace(triggered(of), trigger=TriggerKind.RETRY)
    assert cancellation_reason(retry, of) is by_hand


def test_nothing_starts_without_a_job() -> None:
    assert cancellation_reason(triggered(job()), None) is Reason.DELETED


def test_mark_pending_clears_the_owner_and_keeps_other_fields() -> None:
    before = claimed(job(), failed_attempt())
    after = mark_pending(before, LATER)
    assert after == replace(before, state=State.PENDING, owner=None, available_at=LATER)


REJECTED_TOKEN = failed_attempt(http_status=401, token_rejected=True)


@pytest.mark.parametrize(
    ("earlier", "last", "state"),
    [
        ([failed_attempt()], REJECTED_TOKEN, State.PENDING),
        ([failed_attempt(), REJECTED_TOKEN], REJECTED_TOKEN, State.FAILED),
        ([], failed_attempt(http_status=401), State.FAILED),
        ([], replace(REJECTED_TOKEN, http_status=403), State.FAILED),
    ],
)
def test_a_rejected_access_token_gets_one_retry(earlier, last, state):
    sync = job(retry=RetryPolicy(max_attempts=5))
    after = settle_attempt(
        claimed(sync, *earlier), last, sync.spec, now=LATER, request_written=True
    )
    assert after.state is state


def test_many_attempts_without_a_response_are_kept_whole():
    sync, attempts = job(), tuple(failed_attempt(number) for number in range(1, 13))
    after = settle_attempt(
        claimed(sync, *attempts[:-1]), attempts[-1], sync.spec, now=LATER, request_written=True
    )
    assert after.attempts == attempts
