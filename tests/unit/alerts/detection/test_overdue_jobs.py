"""What a check reports about a job, given its runs."""

from dataclasses import replace

import pytest

from tests.support import build
from tests.support.alerts.activity import JOB, activity, deferred_attempt, ended
from tests.support.alerts.alerts import subject
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND
from tests.support.fields import assert_fields
from tests.support.tables import table
from tocsin.domain.alerts.detection.job_deadlines import LostPeriods, TimeBudget
from tocsin.domain.alerts.detection.overdue_jobs import check_job, prevents_recovery
from tocsin.domain.alerts.detection.unproven_jobs import ProofHistory, check_proof
from tocsin.domain.alerts.incident import AlertType, SubjectKind
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.deferred.attempts import DeferredAttempt, Phase
from tocsin.domain.deferred.settings import Deferral
from tocsin.domain.dependencies.model import ParentWait
from tocsin.domain.executions.model import ErrorKind, Reason, State
from tocsin.domain.executions.run_context import RunContext
from tocsin.domain.pools.model import WaitReason, describe_wait

LATER = NOW + DAY
DOWN = subject(kind=SubjectKind.JOB, last_at=NOW)


def check(now=LATER, **facts):
    return check_job(activity(**facts), now)


def succeeded(minute):
    return ended(
        minute,
        State.SUCCEEDED,
        attempts=(build.attempt(started_at=NOW + minute * MINUTE, duration_ms=900),),
    )


def cancelled(minute):
    return ended(minute, State.CANCELLED, reason=Reason.REQUESTED)


@table(
    ("reason", "count", "successes", "counted"),
    {
        "exactly the allowed share is tolerated": (Reason.OVERLAP, 6, 0, None),
        "one skip more alerts": (Reason.OVERLAP, 7, 13, 7),
        "a skip before the last twenty does not count": (Reason.OVERLAP, 7, 14, None),
        "a long range counts only within the twenty": (Reason.QUEUE_FULL, 99, 5, 15),
        "replaced runs count too": (Reason.REPLACED, 7, 0, 7),
        "a person's skips do not count": (Reason.REQUESTED, 7, 0, None),
    },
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


WAITING = build.execution(JOB)
POOLED = TimeBudget(spec=replace(JOB.spec, pool="gpu"), max_wait=MINUTE)
FIRST_LOSS = LostPeriods(due=NOW, ended_at=NOW + SECOND)
LOSS_DEADLINE = NOW + 154 * SECOND
"""A second until the loss, 93 for three attempts, and a minute of grace."""


@pytest.mark.parametrize(
    ("run", "facts", "expected"),
    [
        (
            {},
            {},
            {
                "trouble": "missed",
                "error": "no node has started the run",
                "at": NOW + 5 * MINUTE,
                "unfinished": 1,
                "cause": "missed",
            },
        ),
        ({"state": State.CLAIMED}, {}, {"error": "the run has not finished"}),
        ({"queued": True}, {}, {"error": "waiting for the previous run to finish"}),
        (
            {"available_at": None},
            {"time_budget": POOLED},
            {"error": "waiting for the pool gpu", "cause": "pool:gpu"},
        ),
        (
            {"available_at": None},
            {"time_budget": POOLED, "pool_explanation": "it is full"},
            {"error": "waiting for the pool gpu: it is full"},
        ),
        (
            {"attempts": (build.failed_attempt(),), "available_at": NOW + 42_400},
            {"failures": 2},
            {
                "trouble": "failed",
                "count": 3,
                "unfinished": 1,
                "error": "answered 503; waiting for a retry, 42s after the run was due",
            },
        ),
        (
            {"attempts": (build.failed_attempt(error_kind=ErrorKind.CANCELLED),)},
            {},
            {"trouble": "missed", "error": "waiting for a retry, 0s after the run was due"},
        ),
        ({"attempts": (build.failed_attempt(), build.attempt(2))}, {}, {"trouble": "missed"}),
        (
            {},
            {
                "attempts": {
                    WAITING.id: deferred_attempt(
                        silent=True, deferral=Deferral(heartbeat_timeout=MINUTE)
                    )
                }
            },
            {"trouble": "stale", "at": NOW + MINUTE},
        ),
        (
            {},
            {"attempts": {WAITING.id: deferred_attempt(silent=True)}},
            {"trouble": "stale", "at": NOW},
        ),
        ({}, {"attempts": {WAITING.id: deferred_attempt()}}, {"trouble": "missed"}),
    ],
)
def test_an_overdue_run_says_what_it_waits_for(run, facts, expected):
    assert_fields(check(unfinished=[build.execution(JOB, **run)], **facts).signal, expected)


def test_a_long_wait_for_a_paused_pool_is_late_and_names_the_command_that_ends_it():
    paused = describe_wait(WaitReason.PAUSED, ())
    signal = check(
        NOW + 2 * MINUTE,
        unfinished=[replace(WAITING, available_at=None)],
        time_budget=POOLED,
        pool_waits={WAITING.id: NOW + MINUTE},
        pool_explanation=paused,
    ).signal
    assert_fields(signal, {"trouble": "late", "since": NOW + MINUTE, "at": NOW + 2 * MINUTE})
    assert signal.error.endswith("`tocsin pools resume gpu`")


@pytest.mark.parametrize(
    ("facts", "expected"),
    [
        (
            {"recent": [cancelled(0)]},
            {
                "trouble": "missed",
                "at": LOSS_DEADLINE,
                "error": "the run was cancelled",
                "execution_id": WAITING.id,
            },
        ),
        (
            {"recent": [cancelled(1), ended(0, State.SKIPPED, reason=Reason.OVERLAP)]},
            {"error": "the run was cancelled", "execution_id": cancelled(1).id},
        ),
        ({"recent": [ended(0, State.SKIPPED, reason=Reason.MISFIRE)]}, {"at": NOW + SECOND}),
        (
            {"recent": [ended(1, State.FAILED), ended(0, State.SKIPPED, reason=Reason.MISFIRE)]},
            {"at": LOSS_DEADLINE},
        ),
        (
            {"recent": [ended(1, State.FAILED), ended(0, State.SKIPPED, reason=Reason.UPSTREAM)]},
            {"at": NOW + SECOND},
        ),
        (
            {"recent": [ended(1, State.SKIPPED, reason=Reason.MISFIRE), cancelled(0)]},
            {"at": NOW + 61 * SECOND},
        ),
        (
            {"recent": [replace(cancelled(0), attempts=(build.failed_attempt(),))]},
            {"trouble": "failed", "count": 1, "error": "answered 503; the run was cancelled"},
        ),
        (
            {"replaced": 2, "failures": 1},
            {"trouble": "failed", "count": 3, "cause": "failed", "error": None},
        ),
        ({"replaced": 1, "time_budget": POOLED}, {"error": "waiting for the pool gpu"}),
        ({"time_budget": POOLED}, {"error": None}),
        (
            {"time_budget": POOLED, "pool_waits": {"other": NOW}},
            {"error": "waiting for the pool gpu"},
        ),
        (
            {"replaced": 1, "time_budget": POOLED, "recent": [replace(cancelled(0), owner="node")]},
            {"error": "the run was cancelled"},
        ),
        ({"dismissed_at": LOSS_DEADLINE}, None),
        ({"dismissed_at": LOSS_DEADLINE - 1}, {"at": LOSS_DEADLINE}),
        ({"recent": [replace(succeeded(-1), finished_at=NOW)]}, None),
        ({"recent": [replace(succeeded(-1), finished_at=NOW - 1)]}, {"trouble": "missed"}),
    ],
)
def test_a_lost_period_is_reported_with_its_latest_reason(facts, expected):
    assert_fields(check(lost=FIRST_LOSS, **facts).signal, expected)


@pytest.mark.parametrize(
    ("now", "facts", "expected"),
    [
        (NOW, {"unclaimed_due": NOW}, {"signal": None, "check_at": NOW + 5 * MINUTE}),
        (NOW - 1, {"unclaimed_due": NOW}, {"check_at": None}),
        (
            NOW + 5 * MINUTE,
            {"unclaimed_due": NOW},
            {"signal.after_success": False, "check_at": NOW + 10 * MINUTE},
        ),
        (
            NOW + MINUTE,
            {"unclaimed_due": NOW, "rule": Rule(late=MINUTE)},
            {"signal.trouble": "late"},
        ),
        (
            LATER,
            {"unclaimed_due": NOW, "subject": DOWN, "recent": [succeeded(1)]},
            {"signal.after_success": True},
        ),
        (NOW, {"lost": FIRST_LOSS}, {"check_at": LOSS_DEADLINE}),
        (
            LATER,
            {"subject": replace(DOWN, last_at=NOW + SECOND), "recent": [succeeded(0)]},
            {"signal": None},
        ),
        (
            LATER,
            {"unclaimed_due": NOW, "dismissed_at": NOW + 5 * MINUTE},
            {"signal.since": NOW + MINUTE},
        ),
    ],
)
def test_a_check_reports_what_is_overdue_and_returns_while_anything_can_become_so(
    now, facts, expected
):
    assert_fields(check(now, **facts), expected)


@pytest.mark.parametrize(
    ("wait", "expected"),
    [
        (None, {"trouble": "missed", "at": NOW + 5 * MINUTE}),
        (ParentWait(since=NOW, until=LATER), None),
        (
            ParentWait(since=NOW, until=LATER, blocked_at=NOW + 9),
            {"trouble": "late", "at": NOW + 9},
        ),
    ],
)
def test_a_run_that_awaits_its_parents_is_late_only_if_one_is_blocked(wait, expected):
    assert_fields(
        check(awaiting_parents=[replace(WAITING, context=RunContext(wait=wait))]).signal, expected
    )


@pytest.mark.parametrize(
    ("facts", "now", "expected"),
    [
        ({}, NOW + 5 * MINUTE, True),
        ({}, LATER, True),
        ({}, NOW + 5 * MINUTE - 1, False),
        ({"subject": replace(DOWN, execution_id=WAITING.id)}, NOW, True),
        ({"subject": replace(DOWN, execution_id="other")}, NOW, False),
        ({"subject": replace(DOWN, execution_id="0")}, NOW, False),
    ],
)
def test_an_overdue_or_reported_run_prevents_a_recovery(facts, now, expected):
    assert prevents_recovery(activity(unfinished=[WAITING], **facts), now) is expected
