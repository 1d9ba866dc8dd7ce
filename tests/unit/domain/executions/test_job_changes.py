"""What a job's changes do to its waiting executions."""

from dataclasses import replace

import pytest

from tests.support.build import (
    HOUR,
    MINUTE,
    NOW,
    SECOND,
    attempt,
    changed,
    every,
    execution,
    failed_attempt,
    job,
    spec,
)
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.executions.after_attempt import cancellation_reason, was_rescheduled
from tocsin.domain.executions.job_changes import Revision, plan_revision, revise_waiting
from tocsin.domain.executions.missed_runs import count_missed
from tocsin.domain.executions.model import ErrorKind, Reason, State, TriggerKind, close_execution
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.jobs.model import DeliveryMode, JobStatus
from tocsin.domain.jobs.parameters import Parameter


@pytest.mark.parametrize(
    "effect", ["edited", "new_overlap", "new_pool", "new_target_kind", "now_at_most_once"]
)
def test_two_changes_in_a_row_have_the_effects_of_both(effect):
    both = Revision(version=3, **{effect: True})
    assert both.combine(Revision(version=2, after="halfway")) == both
    assert Revision(version=3).combine(replace(both, version=2)) == both


@pytest.mark.parametrize(
    ("later", "cancels"), [(None, (Reason.PAUSED, 2)), (Reason.DELETED, (Reason.DELETED, 3))]
)
def test_the_latest_cancellation_of_two_changes_applies(later, cancels):
    pause = plan_revision(spec(), job(version=2), Reason.PAUSED)
    both = plan_revision(spec(), job(version=3), later).combine(pause)
    assert (both.cancel, both.cancel_before) == cancels


def test_replacing_an_unreadable_definition_may_have_changed_the_pool():
    assert plan_revision(None, job()).new_pool


def test_a_schedule_that_now_ends_earlier_cancels_the_runs_after_its_end():
    old = job()
    new = changed(old, now=NOW, schedule=every(MINUTE, ends_at=NOW + SECOND))
    waiting = [execution(old), execution(old, NOW + MINUTE)]
    ended, _ = revise_waiting(plan_revision(old.spec, new), new, waiting, NOW)
    assert [(run.fire_time, run.reason) for run in ended] == [(NOW + MINUTE, Reason.CHANGED)]


@pytest.mark.parametrize(("standby", "dropped"), [("first", True), ("second", False)])
def test_a_child_keeps_its_old_periods_unless_it_stands_by_for_its_first_parent(standby, dropped):
    after = tuple(
        Parent(kind=SubjectKind.MONITOR, name=name, standby=name == standby)
        for name in ("first", "second")
    )
    old = job(after=after, inherits_schedule=True)
    new = changed(old, now=NOW, schedule=every(HOUR))
    assert was_rescheduled(execution(old, NOW + MINUTE), new) is dropped


@pytest.mark.parametrize(
    ("errors", "missed"), [([], 1), (["cancelled"], 0), (["timeout", "cancelled"], 1)]
)
def test_a_late_cancellation_excuses_only_a_run_in_its_first_attempt(errors, missed):
    attempts = tuple(attempt(error_kind=ErrorKind(error)) for error in errors)
    run = execution(job(), attempts=attempts)
    assert (
        count_missed(close_execution(run, State.CANCELLED, Reason.REQUESTED, NOW + HOUR)) == missed
    )


@pytest.mark.parametrize(
    ("fields", "state"),
    [
        ({"retry": RetryPolicy(max_attempts=1)}, "failed"),
        ({"delivery": DeliveryMode.AT_MOST_ONCE}, "failed"),
        ({"params": {"region": Parameter(default="eu"), "day": Parameter()}}, "cancelled"),
    ],
)
def test_an_edit_ends_a_retry_that_it_no_longer_allows(fields, state):
    old = job()
    new = changed(old, now=NOW, **fields)
    revision = plan_revision(old.spec, new)
    [ended], _ = revise_waiting(revision, new, [execution(old, attempts=(failed_attempt(),))], NOW)
    assert (revision.has_effect, ended.state) == (True, state)


@pytest.mark.parametrize("trigger", TriggerKind)
def test_a_pause_spares_only_runs_that_were_requested_during_it(trigger):
    paused = replace(job(status=JobStatus.PAUSED, version=3), paused_version=2)
    before, during = (execution(paused, trigger=trigger, job_version=version) for version in (1, 2))
    assert cancellation_reason(before, paused) == "paused"
    assert cancellation_reason(during, paused) == ("paused" if trigger == "schedule" else None)


@pytest.mark.parametrize("reason", Reason)
def test_skipped_periods_count_as_missed_unless_a_user_decided(reason):
    counted = {"misfire", "overlap", "queue_full", "replaced", "expired", "upstream", "lost"}
    run = close_execution(execution(job(), skipped_count=3), State.SKIPPED, reason, NOW + HOUR)
    assert count_missed(run) == (3 if reason in counted else 0)
    assert count_missed(replace(run, trigger=TriggerKind.MANUAL)) == 0


@pytest.mark.parametrize(
    ("reason", "delay", "missed"),
    [
        ("paused", MINUTE, 0),
        ("paused", MINUTE + 1, 1),
        ("requested", HOUR, 0),
        ("superseded", HOUR, 0),
    ],
)
def test_a_cancelled_claim_is_missed_if_it_was_overdue_and_had_not_started(reason, delay, missed):
    run = execution(job(), owner="inc-a")
    assert (
        count_missed(close_execution(run, State.CANCELLED, Reason(reason), NOW + delay)) == missed
    )
