"""What a job's changes do to its waiting executions."""

from dataclasses import replace

import pytest

from tests.support.build import (
    HOUR,
    MINUTE,
    NOW,
    SECOND,
    at,
    attempt,
    changed,
    every,
    execution,
    failed_attempt,
    job,
    spec,
)
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.claims.misfire_and_overlap import LiveCounts
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.executions.after_attempt import (
    cancellation_reason,
    rescue_execution,
    was_rescheduled,
)
from tocsin.domain.executions.job_changes import Revision, plan_revision, revise_waiting
from tocsin.domain.executions.missed_runs import count_missed
from tocsin.domain.executions.model import ErrorKind, Reason, State, TriggerKind, close_execution
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.jobs.model import DeliveryMode, JobStatus, Misfire, MisfirePolicy, Overlap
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
    counted.add("parent_skipped")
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


def apply_new_overlap(overlap, runs, running, **spec):
    """What becomes of waiting runs with the given fields."""
    old = job(overlap=Overlap.QUEUE if overlap == "allow" else Overlap.ALLOW, **spec)
    new = changed(old, now=NOW, overlap=Overlap(overlap))
    waiting = [execution(old, NOW + index * MINUTE, **fields) for index, fields in enumerate(runs)]
    revision = replace(plan_revision(old.spec, new), ahead=LiveCounts(running=running))
    revised, _ = revise_waiting(revision, new, waiting, NOW)
    latest = {run.id: run for run in waiting + revised}
    return [run.reason or ("waits" if run.queued else "runs") for run in latest.values()]


@pytest.mark.parametrize(
    ("overlap", "running", "fates"),
    [
        ("skip", 0, "runs overlap overlap"),
        ("skip", 1, "overlap overlap overlap"),
        ("queue", 0, "runs waits waits"),
        ("replace", 0, "replaced replaced runs"),
        ("replace", 1, "replaced replaced waits"),
        ("allow", 1, "runs runs runs"),
    ],
)
def test_a_new_overlap_policy_treats_waiting_runs_as_if_they_arrived_now(overlap, running, fates):
    assert (
        apply_new_overlap(overlap, [{"queued": overlap == "allow"}] * 3, running) == fates.split()
    )


@pytest.mark.parametrize("overlap", ["skip", "replace"])
def test_a_new_overlap_policy_drops_no_retry_or_backfill(overlap):
    runs = [
        {"trigger": TriggerKind.RETRY},
        {"trigger": TriggerKind.BACKFILL},
        {"attempts": (failed_attempt(),)},
        {},
    ]
    assert apply_new_overlap(overlap, runs, 1)[:3] == ["waits"] * 3


def test_a_run_that_waits_for_parents_does_not_count_for_a_new_overlap_policy():
    assert apply_new_overlap("skip", [{"reason": Reason.UPSTREAM}, {}], 0) == ["upstream", "runs"]


def test_a_new_queue_keeps_ten_scheduled_runs_and_all_triggers():
    trigger = {"trigger": TriggerKind.MANUAL}
    fates = apply_new_overlap("queue", [trigger, *[{}] * 11, trigger], 1)
    assert fates == [*["waits"] * 11, "queue_full", "waits"]


def test_a_new_queue_keeps_all_runs_of_a_job_that_catches_up_on_all():
    misfire = Misfire(policy=MisfirePolicy.ALL)
    assert apply_new_overlap("queue", [{}] * 24, 1, misfire=misfire) == ["waits"] * 24


@pytest.mark.parametrize(
    ("delivery", "errors"), [("at_least_once", []), ("at_most_once", ["lost", "connection"])]
)
def test_an_edit_keeps_a_run_that_may_still_make_an_attempt(delivery, errors):
    old = job(delivery=DeliveryMode(delivery))
    new = changed(
        old, now=NOW, delivery=DeliveryMode.AT_MOST_ONCE, retry=RetryPolicy(max_attempts=2)
    )
    run = execution(old, attempts=tuple(attempt(error_kind=ErrorKind(error)) for error in errors))
    assert revise_waiting(plan_revision(old.spec, new), new, [run], NOW)[0] == []


@pytest.mark.parametrize(("schedule", "dropped"), [(every(HOUR), False), (at(NOW + HOUR), True)])
def test_a_new_schedule_ends_a_retry_only_if_it_moves_the_only_run(schedule, dropped):
    old = job(schedule=at(NOW + MINUTE))
    retry = execution(old, NOW + MINUTE, attempts=(failed_attempt(),))
    assert was_rescheduled(retry, changed(old, now=NOW, schedule=schedule)) is dropped


@pytest.mark.parametrize(("until", "dropped"), [(NOW + HOUR, False), (NOW + 59 * MINUTE, True)])
def test_a_skipped_range_stays_if_the_new_schedule_has_a_time_in_it(until, dropped):
    old = job()
    skipped = execution(old, NOW + MINUTE, state=State.SKIPPED, skipped_until=until)
    assert was_rescheduled(skipped, changed(old, now=NOW, schedule=every(HOUR))) is dropped


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ({"status": JobStatus.PAUSED}, "lost"),
        ({"schedule": at(NOW + HOUR)}, "lost"),
        ({"status": JobStatus.DELETED}, "deleted"),
        ({"status": JobStatus.CANCELLED}, "requested"),
    ],
)
def test_no_pause_or_edit_hides_a_lost_at_most_once_call(change, reason):
    old = job(delivery=DeliveryMode.AT_MOST_ONCE)
    new = changed(old, now=NOW, **change)
    assert rescue_execution(execution(old), new, node="a", now=NOW).reason == reason
