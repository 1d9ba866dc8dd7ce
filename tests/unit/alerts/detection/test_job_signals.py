"""What a finished or running execution reports under the limits of an alert rule."""

from dataclasses import replace

import pytest

from tests.support import build
from tests.support.build import HOUR, MINUTE, NOW, SECOND
from tocsin.domain.alerts.detection.job_signals import (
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
from tocsin.domain.executions.model import Reason, TriggerKind
from tocsin.domain.executions.run_context import RunContext
from tocsin.domain.jobs.model import JobStatus, Overlap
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


@pytest.mark.parametrize(
    ("trouble", "count", "unfinished", "paused"),
    [
        ("failed", 3, 0, True),
        ("failed", 4, 1, True),
        ("failed", 3, 1, False),
        ("missed", 3, 0, False),
    ],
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
