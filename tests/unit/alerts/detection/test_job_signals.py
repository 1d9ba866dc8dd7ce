"""What a finished or running execution reports under the limits of an alert rule."""

from dataclasses import replace

import pytest

from tests.support import build
from tests.support.alerts.states import POLICY, signal_of
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, every
from tests.support.fields import assert_fields
from tests.support.monitors.states import minute
from tests.support.tables import table
from tocsin.domain.alerts.detection.job_signals import (
    describe_signal,
    failure_signal,
    is_miss,
    late_or_slow_signal,
    miss_signal,
    overrun_signal,
)
from tocsin.domain.alerts.grouping.grouper import GroupingInput, apply_signals
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.policy.rules import Rule, RunLimits
from tocsin.domain.alerts.subjects import job_info
from tocsin.domain.dependencies.model import ParentWait
from tocsin.domain.executions.model import ErrorKind, Reason, State, Timings, TriggerKind
from tocsin.domain.executions.run_context import RunContext
from tocsin.domain.jobs.model import JobStatus, Overlap
from tocsin.domain.targets.description import AttemptDescription
from tocsin.domain.targets.http import HttpTarget

JOB = build.job("sync")
LIMITS = RunLimits(late=MINUTE, longest=10 * SECOND)


@pytest.mark.parametrize(
    ("first", "last", "error"), [(60_000, 10_000, None), (5, 11_000, "it took 11s")]
)
def test_the_longest_run_is_judged_on_the_last_attempt(first, last, error):
    attempts = (
        build.failed_attempt(duration_ms=first),
        build.attempt(2, started_at=NOW + HOUR, duration_ms=last),
    )
    signal = late_or_slow_signal(build.execution(JOB, attempts=attempts), LIMITS)
    assert (signal and signal.error) == error


@pytest.mark.parametrize(
    ("delay", "took", "trouble"),
    [(MINUTE, 5, None), (MINUTE + 1, 5, "late"), (HOUR, 10_001, "overrun")],
)
def test_a_success_is_late_beyond_the_limit_unless_it_was_also_too_slow(delay, took, trouble):
    run = build.execution(JOB, attempts=(build.attempt(started_at=NOW + delay, duration_ms=took),))
    signal = late_or_slow_signal(run, LIMITS)
    assert (signal and signal.trouble) == trouble


def test_a_failure_shows_its_last_attempt():
    attempts = build.failed_attempt(error="busy"), build.failed_attempt(2, error="gone")
    signal = failure_signal(
        build.execution(JOB, attempts=attempts, finished_at=NOW + 9), count=1, since=NOW
    )
    assert (signal.error, signal.attempt, signal.at) == ("gone", 2, NOW + 9)


def test_a_running_call_overruns_only_after_the_limit_of_its_rule():
    policy = AlertPolicy(rules=(Rule(longest=HOUR),))
    assert overrun_signal(JOB, NOW, policy, NOW + HOUR) is None
    assert overrun_signal(JOB, NOW, policy, NOW + HOUR + 1).since == NOW + HOUR


def test_the_limits_of_several_rules_are_the_strictest_of_each():
    rules = Rule(late=1, longest=9), Rule(late=5, longest=2, skipped_percent=0), Rule()
    assert RunLimits.from_rules(rules) == RunLimits(late=1, longest=2, has_skip_limit=True)


@pytest.mark.parametrize(
    ("overlap", "limit"), [("allow", 2), ("replace", 2), ("skip", 11), ("queue", 11)]
)
def test_only_a_job_that_skips_or_queues_may_outlast_its_next_fire_time(overlap, limit):
    slow = build.job(
        overlap=Overlap(overlap), target=HttpTarget(url=build.URL, timeout=10 * MINUTE)
    )
    assert overrun_signal(slow, NOW, AlertPolicy(), NOW + HOUR).since == NOW + limit * MINUTE


@pytest.mark.parametrize(
    ("trigger", "further"), [(TriggerKind.SCHEDULE, set()), (TriggerKind.MANUAL, {"queue_full"})]
)
def test_a_run_that_could_not_start_in_time_is_a_miss(trigger, further):
    misses = {
        reason for reason in Reason if is_miss(build.execution(JOB, trigger=trigger, reason=reason))
    }
    assert misses == {"misfire", "expired", "upstream"} | further


@pytest.mark.parametrize(
    ("trouble", "shared"), [("missed", True), ("late", True), ("failed", False), ("overrun", False)]
)
def test_only_missed_and_late_runs_are_grouped_across_hosts(trouble, shared):
    signal = replace(miss_signal(build.execution(JOB)), trouble=AlertType(trouble))
    first, second = (job_info(JOB).grouping_key(replace(signal, host=host)) for host in "ab")
    assert (first == second) is shared


@pytest.mark.parametrize("status", [JobStatus.PAUSED, JobStatus.CANCELLED])
def test_a_stopped_job_alerts_only_for_runs_that_were_requested_later(status):
    info = job_info(replace(JOB, status=status))
    assert not info.is_expected(miss_signal(build.triggered(JOB, NOW)))
    assert info.is_expected(miss_signal(build.triggered(JOB, NOW + 1)))


@table(
    ("trouble", "count", "unfinished", "paused"),
    {
        "enough failures pause it": ("failed", 3, 0, True),
        "an unfinished run does not matter if enough others have failed": ("failed", 4, 1, True),
        "a run that may yet succeed does not count": ("failed", 3, 1, False),
        "missed runs are no failures": ("missed", 3, 0, False),
    },
)
def test_only_finished_failures_make_a_rule_pause_a_job(trouble, count, unfinished, paused):
    signal = replace(
        failure_signal(build.execution(JOB), count=count, since=NOW),
        trouble=AlertType(trouble),
        unfinished=unfinished,
    )
    stored = GroupingInput(
        subjects={JOB.id: job_info(JOB)},
        memberships=(),
        incidents=(),
        policies={"default": AlertPolicy(rules=(Rule(pause_after=3),))},
    )
    assert bool(apply_signals([signal], stored, NOW, ids=iter([("id", 1)])).pauses) is paused


def test_a_run_that_gave_up_is_grouped_by_its_remotest_cause():
    wait = ParentWait(since=NOW, causes=("parent", "grandparent"))
    signal = miss_signal(
        build.execution(JOB, reason=Reason.UPSTREAM, context=RunContext(wait=wait))
    )
    assert (signal.cause, signal.blocked_by) == ("upstream:grandparent", wait.causes)


def call(kind=None, status=None, **fields):
    return build.failed_attempt(
        **{"error_kind": kind or ErrorKind.HTTP_STATUS, "http_status": status, "timings": Timings()}
        | fields
    )


TIMED_OUT = call(ErrorKind.TIMEOUT)
ONCE = "The target was called once, and that call may have worked."


@pytest.mark.parametrize(
    ("attempts", "hint"),
    [
        ([call(status=500)], "Look."),
        ([TIMED_OUT], f"{ONCE} If it needs longer, raise the job's timeout."),
        ([call(status=504)], f"{ONCE} If it needs longer, raise the proxy's timeout."),
        ([call(ErrorKind.KEYWORD, 200)], f"{ONCE} Look."),
        ([call(ErrorKind.TIMEOUT, 202)], f"{ONCE} Look."),
        ([call(ErrorKind.TIMEOUT, timings=None)], f"{ONCE} Look."),
        ([call(sent=False), call(ErrorKind.KEYWORD)], f"{ONCE} Look."),
        (
            [call(ErrorKind.KEYWORD)] * 2,
            "The target was called 2 times, and each call may have worked. Look.",
        ),
        (
            [call(status=500), TIMED_OUT],
            "The target was called 2 times, and 1 of them may have worked. If it needs longer, "
            "raise the job's timeout. If a repeat is not safe, remove timeout from the job's "
            "retry conditions (retry.on).",
        ),
    ],
)
def test_the_hint_says_which_calls_may_have_worked_and_whose_timeout_to_raise(attempts, hint):
    run = build.execution(JOB, attempts=tuple(attempts))
    assert (
        describe_signal(
            signal_of(hint="Look."), run, attempts[-1], JOB.spec.target.describe(attempts[-1])
        ).hint
        == hint
    )


@table(
    ("signal", "described", "kind", "expected"),
    {
        "the reason for the wait is kept": (
            {"attempt": 1},
            {"cause": "disk full", "grouping_key": "exit"},
            None,
            {"error": "disk full; still waiting", "cause": "exit", "lacks_worker": False},
        ),
        "an error about no attempt is kept": (
            {},
            {"cause": "disk full"},
            None,
            {"error": "answered 503; still waiting", "cause": "failed"},
        ),
        "without a description the error is kept": (
            {"attempt": 1},
            {},
            None,
            {"error": "answered 503; still waiting"},
        ),
        "a stale run lacks its worker": ({"trouble": "stale"}, {}, None, {"lacks_worker": True}),
        "a run that waits for a runner lacks its worker": (
            {},
            {"waiting_for": "a runner"},
            None,
            {"lacks_worker": True},
        ),
        "a run that nothing has started lacks its worker": (
            {},
            {},
            ErrorKind.NOT_STARTED,
            {"lacks_worker": True},
        ),
    },
)
def test_a_targets_description_replaces_only_the_attempts_own_error(
    signal, described, kind, expected
):
    given = signal_of(error="answered 503; still waiting", cause="failed", **signal)
    assert_fields(
        describe_signal(
            given,
            build.execution(JOB),
            call(kind),
            AttemptDescription(kind="http", host=None, started_at=NOW, **described),
        ),
        expected,
    )


@table(
    ("fields", "expected"),
    {
        "a single skipped run is one miss": ({}, {"count": 1, "at": NOW}),
        "a skipped range counts each of its times, as of its end": (
            {"skipped_count": 4, "finished_at": minute(9)},
            {"count": 4, "at": minute(9)},
        ),
        "a run that gave up blames its parents": (
            {"reason": Reason.UPSTREAM},
            {"error": "skipped after waiting for its parents"},
        ),
    },
)
def test_a_miss_says_how_many_times_were_missed_and_why(fields, expected):
    assert_fields(miss_signal(build.execution(JOB, state=State.SKIPPED, **fields)), expected)


@pytest.mark.parametrize(
    ("now", "expected"),
    [
        (NOW + 90_000, None),
        (NOW + 90_001, {"since": NOW + 90_000, "error": "it has been running for more than 1m30s"}),
    ],
)
def test_a_call_overruns_a_minute_after_its_timeout(now, expected):
    assert_fields(overrun_signal(build.job("sync", every(DAY)), NOW, POLICY, now), expected)


def test_a_success_without_an_attempt_is_neither_late_nor_slow():
    assert late_or_slow_signal(build.execution(JOB), LIMITS) is None
