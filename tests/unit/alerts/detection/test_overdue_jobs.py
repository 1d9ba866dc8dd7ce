"""What a check reports about a job, given its runs."""

from dataclasses import replace

import pytest

from tests.support import build
from tests.support.alerts.alerts import subject
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND
from tocsin.domain.alerts.detection.job_deadlines import LostPeriods, TimeBudget
from tocsin.domain.alerts.detection.overdue_jobs import JobActivity, check_job
from tocsin.domain.alerts.detection.unproven_jobs import ProofHistory, check_proof
from tocsin.domain.alerts.incident import AlertType, SubjectKind
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.deferred.attempts import DeferredAttempt, Phase
from tocsin.domain.deferred.settings import Deferral
from tocsin.domain.dependencies.model import ParentWait
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.executions.run_context import RunContext

JOB = build.job("sync")
LATER = NOW + DAY
DOWN = subject(kind=SubjectKind.JOB, last_at=NOW)


def activity(**facts):
    healthy = JobActivity(
        job_id=JOB.id,
        job=JOB,
        rule=Rule(),
        time_budget=TimeBudget(spec=JOB.spec),
        subject=None,
        dismissed_at=0,
        failures=0,
        lost=None,
        replaced=0,
        unclaimed_due=None,
        unfinished=(),
        recent=(),
    )
    return replace(healthy, **facts)


def check(now=LATER, **facts):
    return check_job(activity(**facts), now)


def ended(minute, state, **fields):
    due = NOW + minute * MINUTE
    return build.execution(JOB, due, state=state, finished_at=due + SECOND, **fields)


def succeeded(minute):
    return ended(
        minute,
        State.SUCCEEDED,
        attempts=(build.attempt(started_at=NOW + minute * MINUTE, duration_ms=900),),
    )


def cancelled(minute):
    return ended(minute, State.CANCELLED, reason=Reason.REQUESTED)


@pytest.mark.parametrize(
    ("reason", "count", "successes", "counted"),
    [
        (Reason.OVERLAP, 6, 0, None),
        (Reason.OVERLAP, 7, 13, 7),
        (Reason.OVERLAP, 7, 14, None),
        (Reason.QUEUE_FULL, 99, 5, 15),
        (Reason.REPLACED, 7, 0, 7),
        (Reason.REQUESTED, 7, 0, None),
    ],
)
def test_skips_alert_above_a_rules_share_of_the_last_twenty_fire_times(
    reason, count, successes, counted
):
    runs = [succeeded(200 - number) for number in range(successes)]
    runs.append(ended(0, State.SKIPPED, reason=reason, skipped_count=count))
    signal = check(rule=Rule(name="busy", skipped_percent=30), scheduled=runs).signal
    error = f"{counted} of the last 20 runs were skipped or replaced; the rule busy allows 30%"
    assert (signal and signal.error) == (counted and error)


def test_an_alert_about_skips_spans_from_the_oldest_to_the_newest():
    runs = [ended(minute, State.SKIPPED, reason=Reason.OVERLAP) for minute in (2, 1)]
    signal = check(rule=Rule(skipped_percent=5), scheduled=runs).signal
    assert (signal.trouble, signal.since) == ("missed", NOW + MINUTE)
    assert (signal.at, signal.execution_id) == (runs[0].finished_at, runs[0].id)


@pytest.mark.parametrize(
    ("facts", "expected"),
    [
        ({}, ("up", None)),
        ({"failures": 1}, None),
        ({"subject": replace(DOWN, last_at=NOW + HOUR)}, None),
        ({"rule": Rule(longest=800)}, ("down", "overrun")),
    ],
)
def test_a_recovery_needs_a_flawless_success_after_the_problem(facts, expected):
    signal = check(**{"subject": DOWN, "recent": [succeeded(1)], **facts}).signal
    assert (signal and (signal.sign, signal.trouble)) == expected


def test_a_recovery_waits_for_the_run_that_the_alert_is_about():
    run = build.execution(JOB)
    down = replace(DOWN, execution_id=run.id)
    assert (
        check(NOW + 2 * MINUTE, subject=down, recent=[succeeded(1)], unfinished=[run]).signal
        is None
    )


@pytest.mark.parametrize(
    ("recent", "dismissed_at", "remains"),
    [
        ([succeeded(2), cancelled(1), cancelled(0)], 0, False),
        ([cancelled(2), succeeded(1), cancelled(0)], 0, True),
        ([cancelled(0)], NOW + MINUTE, True),
        ([cancelled(0)], LATER, False),
    ],
)
def test_lost_periods_remain_until_all_are_made_up_for_or_dismissed(recent, dismissed_at, remains):
    verdict = check(
        lost=LostPeriods(due=NOW, ended_at=NOW), recent=recent, dismissed_at=dismissed_at
    )
    assert (verdict.lost is not None, verdict.signal is not None) == (remains, remains)


def test_one_running_run_gives_a_lost_period_the_longest_run_of_the_rule():
    now = NOW + HOUR
    runs = [build.execution(JOB, now, state=State.CLAIMED), build.triggered(JOB, now)]
    facts = {
        "lost": LostPeriods(due=NOW, ended_at=NOW),
        "time_budget": TimeBudget(spec=JOB.spec, longest_run=DAY),
    }
    assert check(now, unfinished=runs, **facts).signal is None
    assert check(now, unfinished=runs[1:], **facts).signal.trouble == "missed"


def test_a_deadline_that_passed_before_a_manual_close_is_not_reported_again():
    runs = [build.execution(JOB)]
    deadline = check(unfinished=runs).signal.at
    assert check(unfinished=runs, dismissed_at=deadline).signal is None
    assert check(unfinished=runs, dismissed_at=deadline - 1).signal.trouble == "missed"


@pytest.mark.parametrize(
    ("fields", "error"),
    [
        ({}, "no node has started the run"),
        ({"state": State.CLAIMED, "owner": "inc-a"}, None),
        ({"attempts": (build.failed_attempt(started_at=NOW + 10 * SECOND),)}, None),
        (
            {"attempts": (build.failed_attempt(started_at=NOW + 11 * SECOND),)},
            "it started 11s late",
        ),
    ],
)
def test_an_unfinished_run_is_late_by_its_first_start(fields, error):
    signal = check(
        NOW + MINUTE, rule=Rule(late=10 * SECOND), unfinished=[build.execution(JOB, **fields)]
    ).signal
    assert (signal and signal.error) == error


@pytest.mark.parametrize(
    ("phase", "error"),
    [(Phase.WAITING, "waiting for a worker"), (Phase.RUNNING, "it started 20s late")],
)
def test_a_deferred_run_starts_when_its_worker_does(phase, error):
    run = build.execution(JOB)
    attempt = DeferredAttempt(
        execution_id=run.id,
        number=1,
        namespace="default",
        job_id=JOB.id,
        deferral=Deferral(),
        phase=phase,
        node="a",
        started_at=NOW + 20 * SECOND,
        start_by=LATER,
        review_at=LATER,
    )
    verdict = check(
        NOW + MINUTE, rule=Rule(late=10 * SECOND), unfinished=[run], attempts={run.id: attempt}
    )
    assert (verdict.signal.trouble, verdict.signal.error) == ("late", error)


def test_a_job_with_an_unreadable_definition_still_misses_its_lost_period():
    signal = check(
        job=None,
        time_budget=TimeBudget(spec=None),
        lost=LostPeriods(due=NOW, ended_at=NOW),
        recent=[cancelled(0)],
    ).signal
    assert (signal.trouble, signal.at) == ("missed", NOW + MINUTE)


@pytest.mark.parametrize(
    ("wait", "until"), [(None, NOW), (ParentWait(since=NOW, until=NOW + HOUR), NOW + HOUR)]
)
def test_a_wait_for_parents_is_a_miss_five_minutes_after_its_end(wait, until):
    signal = check(awaiting_parents=[build.execution(JOB, context=RunContext(wait=wait))]).signal
    assert (signal.trouble, signal.at) == ("missed", until + 5 * MINUTE)


@pytest.mark.parametrize(
    ("troubles", "reported"),
    [
        ((), "failed"),
        ((AlertType.LATE, AlertType.MISSED), "missed"),
        ((AlertType.LATE,), "late"),
        ((AlertType.STALE,), "failed"),
    ],
)
def test_the_worst_problem_that_the_rule_covers_is_reported(troubles, reported):
    runs = [build.triggered(JOB), build.execution(JOB, attempts=(build.failed_attempt(),))]
    assert (
        check(rule=Rule(late=MINUTE, alert_types=troubles), unfinished=runs).signal.trouble
        == reported
    )


def test_replaced_runs_and_overdue_retries_count_as_failures():
    runs = [
        build.execution(JOB, due, attempts=(build.failed_attempt(),))
        for due in (NOW, NOW + HOUR, LATER)
    ]
    signal = check(unfinished=runs, failures=3, replaced=4).signal
    assert (signal.count, signal.unfinished) == (9, 2)


def test_a_job_is_checked_again_at_its_first_deadline():
    assert check(NOW, rule=Rule(late=MINUTE), unclaimed_due=NOW).check_at == NOW + MINUTE


def test_after_a_manual_close_the_next_unclaimed_time_alerts():
    assert check(unclaimed_due=NOW, dismissed_at=NOW + 5 * MINUTE).signal.since == NOW + MINUTE


@pytest.mark.parametrize(
    ("facts", "sign"), [({}, "up"), ({"awaiting_parents": [build.execution(JOB)]}, None)]
)
def test_a_marked_period_recovers_a_job_unless_the_reported_run_awaits_parents(facts, sign):
    down = replace(DOWN, execution_id=build.execution(JOB).id)
    signal = check(NOW + 2 * MINUTE, subject=down, marked=[succeeded(1)], **facts).signal
    assert (signal and signal.sign) == sign


def test_the_safety_net_checks_again_when_the_last_time_that_a_rule_tolerates_has_passed():
    tolerant = activity(rule=Rule(failures=4))
    history = ProofHistory(
        runs=[cancelled(3), *(ended(minute, State.FAILED) for minute in (2, 1, 0))], outages=()
    )
    early, check_at = check_proof(JOB, tolerant, history, NOW + 3 * MINUTE + SECOND)
    assert early is None
    warning, _ = check_proof(JOB, tolerant, history, check_at)
    assert (warning.trouble, warning.count) == (AlertType.UNPROVEN, 4)
