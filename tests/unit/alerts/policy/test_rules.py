"""What a rule tolerates, whom it pauses, and how rules and silences are stored."""

import pytest

from tests.support.alerts.states import failing, signal_of, subject_info
from tests.support.build import DAY, HOUR, MINUTE, NOW
from tests.support.fields import assert_fields
from tests.support.monitors.states import HOURLY, minute
from tests.support.tables import table
from tocsin.domain.access.audit import SYSTEM, Actor
from tocsin.domain.alerts.incident import AlertType, Severity, SubjectKind
from tocsin.domain.alerts.policy.codec import (
    rule_from_json,
    rule_to_json,
    silence_definition,
    silence_from_json,
    silence_to_json,
)
from tocsin.domain.alerts.policy.rule_pauses import mark_as_paused, pausing_rule, request_pause
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.alerts.policy.selectors import SubjectSelector
from tocsin.domain.alerts.policy.silences import Silence


@pytest.mark.parametrize(
    ("fields", "may_ignore", "tolerates"),
    [
        ({}, False, False),
        ({"failures": 2}, True, True),
        ({"alert_types": (AlertType.FAILED,)}, True, False),
        ({"alert_types": (AlertType.MISSED,)}, True, True),
    ],
)
def test_a_threshold_or_a_choice_of_types_can_let_a_failure_pass(fields, may_ignore, tolerates):
    assert_fields(
        Rule(**fields), {"may_ignore_failures": may_ignore, "tolerates_a_failure": tolerates}
    )


@pytest.mark.parametrize(
    ("subject", "expected"),
    [
        (failing("unavailable", "component"), True),
        (failing("degraded"), True),
        (failing("late"), False),
        (failing(count=2), True),
        (failing(count=3), True),
        (failing(), False),
    ],
)
def test_a_rule_for_failures_also_covers_their_share_and_components(subject, expected):
    assert Rule(alert_types=(AlertType.FAILED,), failures=2).covers(subject) is expected


def test_a_one_off_alerts_at_its_first_failure():
    assert Rule(failures=5).for_one_off().failures == 1


@table(
    ("info", "trouble", "count", "is_paused"),
    {
        "the rule's count pauses it": ({}, "failed", 2, True),
        "a higher count pauses it too": ({}, "failed", 3, True),
        "fewer failures are tolerated": ({}, "failed", 1, False),
        "missed runs are no failures": ({}, "missed", 2, False),
        "a monitor is never paused": ({"kind": "monitor"}, "failed", 2, False),
        "a stopped job needs no pause": ({"stopped_at": NOW}, "failed", 2, False),
    },
)
def test_a_rule_pauses_only_an_active_job_that_has_failed_often_enough(
    info, trouble, count, is_paused
):
    request = request_pause(
        signal_of(count=count),
        subject_info(**info),
        failing(trouble),
        Rule(name="own", pause_after=2),
    )
    assert (request and pausing_rule(request.actor)) == ("own" if is_paused else None)


@pytest.mark.parametrize(
    "actor",
    [
        Actor(type="key", name="rule own"),
        Actor(type="user", name="rule own"),
        SYSTEM,
    ],
)
def test_no_other_actor_stands_for_a_rule(actor):
    assert pausing_rule(actor) is None


def test_a_pause_after_one_failure_is_described_in_the_singular():
    assert mark_as_paused(failing(), "own").changed == "paused by the rule own, after 1 failure"


SCOPE = SubjectSelector(kinds=(SubjectKind.JOB,), names=("db-*",), tags=("prod",))


@pytest.mark.parametrize(
    "rule",
    [
        Rule(name="own"),
        Rule(
            name="own",
            scope=SCOPE,
            alert_types=(AlertType.LATE,),
            failures=2,
            late=MINUTE,
            longest=HOUR,
            skipped_percent=10,
            failed_percent=20,
            severity=Severity.INFO,
            channels=("chat",),
            recovered=False,
            remind=DAY,
            escalate_after=HOUR,
            escalate_to=("pager",),
            pause_after=3,
            position=4,
        ),
    ],
)
def test_a_rule_is_read_as_it_was_stored(rule):
    stored = rule_to_json(rule)
    assert rule_from_json("own", stored) == rule
    assert ("failed_percent" in stored) is (rule.failed_percent is not None)


@pytest.mark.parametrize(
    "silence",
    [
        Silence(name="own"),
        Silence(
            name="own",
            scope=SCOPE,
            starts_at=NOW,
            ends_at=minute(9),
            recurring=HOURLY,
            duration=MINUTE,
            passes=Severity.CRITICAL,
            reason="work",
            is_quick_silence=True,
        ),
    ],
)
def test_a_silence_is_read_as_it_was_stored(silence):
    assert silence_from_json("own", silence_to_json(silence)) == silence
    assert silence_definition(silence)["recurring"] == (silence.recurring and HOURLY.to_json())
