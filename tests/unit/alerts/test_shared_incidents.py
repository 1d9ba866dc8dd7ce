"""Which subjects share an incident, and how it combines their rules and silences."""

from dataclasses import replace
from functools import partial

import pytest

from tests.support.alerts.alerts import subject
from tests.support.build import DAY, HOUR, MINUTE, NOW
from tocsin.domain.alerts.announcements.decision import IncidentFacts
from tocsin.domain.alerts.grouping.grouper import GroupingInput, apply_signals
from tocsin.domain.alerts.grouping.incident_choice import MAX_SUBJECTS
from tocsin.domain.alerts.grouping.membership import record_relapse
from tocsin.domain.alerts.incident import (
    AlertType,
    Closing,
    Severity,
    SubjectKind,
    measure_downtime,
)
from tocsin.domain.alerts.incident_lifecycle import apply_rules
from tocsin.domain.alerts.incident_review import review_incident
from tocsin.domain.alerts.incident_state import IncidentMembership, IncidentState
from tocsin.domain.alerts.policy.routing import AlertPolicy, RoutableChannel
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.alerts.policy.selectors import SubjectSelector
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.alerts.subject_order import worst_first
from tocsin.domain.alerts.subjects import SubjectInfo

OPS = (RoutableChannel(name="ops", default=True),)
INCIDENT = IncidentState(
    id="1",
    namespace="default",
    number=1,
    severity=Severity.CRITICAL,
    cause=None,
    opened_at=NOW,
    updated_at=NOW,
    joined_at=NOW,
    route=("ops",),
)


def only(name):
    return SubjectSelector(names=(name,))


def down(name, trouble=AlertType.FAILED, **fields):
    return Signal(
        kind=SubjectKind.JOB, id=name, sign=SignalKind.DOWN, at=NOW, trouble=trouble, **fields
    )


def end(name, sign=SignalKind.UP, at=NOW, **fields):
    return Signal(kind=SubjectKind.JOB, id=name, sign=sign, at=at, **fields)


def group(*signals, rules=(), **of_b):
    """Apply signals about the jobs a and b; incidents get the ids "1" and "2"."""
    info = partial(SubjectInfo, kind=SubjectKind.JOB, namespace="default")
    stored = GroupingInput(
        subjects={"a": info(id="a", name="a"), "b": info(id="b", name="b", **of_b)},
        memberships=(),
        incidents=(),
        policies={"default": AlertPolicy(rules=rules, channels=OPS)},
    )
    return apply_signals(signals, stored, NOW, ids=iter([("1", 1), ("2", 2)]))


def review(state, alerts, now):
    subjects = {own.id: own for own in (subject(), *(alert.subject for alert in alerts))}
    facts = IncidentFacts(
        state=state, subjects=subjects, find_block_end={}.get, policy=AlertPolicy(), now=now
    )
    return review_incident(facts, alerts)


def alert(**changes):
    return replace(AlertPolicy(channels=OPS).evaluate(subject(), None, NOW), **changes)


@pytest.mark.parametrize(
    ("parent", "child", "incidents"),
    [
        pytest.param({"remind": HOUR}, {"remind": HOUR}, 1, id="the same rule"),
        pytest.param({"remind": HOUR}, {}, 2, id="only the parent reminds"),
        pytest.param({"remind": DAY}, {"remind": HOUR}, 2, id="the child reminds sooner"),
        pytest.param({}, {"recovered": False}, 2, id="the child wants no recovery"),
        pytest.param({"recovered": False}, {}, 2, id="only the child wants one"),
        pytest.param({"channels": ()}, {}, 2, id="the parent is muted"),
    ],
)
def test_a_child_joins_its_parents_incident_only_if_it_has_its_rule(parent, child, incidents):
    rules = Rule(scope=only("a"), **parent), Rule(**child)
    assert len(group(down("a"), down("b", blocked_by=("a",)), rules=rules).incidents) == incidents


def test_a_run_that_only_waits_for_a_healthy_parent_opens_no_incident():
    assert group(down("b", AlertType.LATE, blocked_by=("a",), joins_only=True)).incidents == {}


def test_the_child_of_a_healthy_parent_is_grouped_by_its_own_cause():
    assert group(down("b", cause="disk"), parent="a").incidents["1"].cause == "disk"


def test_a_one_off_child_does_not_make_its_parents_incident_expire():
    [state] = group(down("a"), down("b", blocked_by=("a",)), one_off=True).incidents.values()
    assert (state.down, state.expires_at) == (2, None)


def test_a_success_that_is_slow_only_by_another_rule_is_a_recovery():
    result = group(
        down("a"), down("a", AlertType.OVERRUN, lasted=HOUR), rules=(Rule(longest=HOUR),)
    )
    assert result.incidents["1"].closing is Closing.RECOVERED


@pytest.mark.parametrize(
    ("fields", "shown"),
    [({}, "failed"), ({"lasted": DAY}, "overrun"), ({"after_success": True}, "overrun")],
)
def test_a_lesser_problem_replaces_a_failure_only_after_a_success(fields, shown):
    result = group(down("a"), down("a", AlertType.OVERRUN, **fields), rules=(Rule(longest=HOUR),))
    assert result.memberships["1", "a"].subject.trouble == shown


@pytest.mark.parametrize(("count", "severity"), [(2, "warning"), (3, "critical")])
def test_failures_raise_the_severity_only_at_the_threshold(count, severity):
    result = group(down("a", AlertType.LATE), down("a", count=count), rules=(Rule(failures=3),))
    assert result.incidents["1"].severity == severity


@pytest.mark.parametrize(
    ("sign", "closing"),
    [(SignalKind.UP, None), (SignalKind.SET_ASIDE, "paused"), (SignalKind.DELETED, "deleted")],
)
def test_no_result_ends_the_incident_of_a_job_that_a_rule_has_paused(sign, closing):
    result = group(down("b", paused_by="strict"), down("b"), end("b", sign), stopped_at=NOW)
    assert result.incidents["1"].closing == closing


def test_a_stopped_job_misses_nothing():
    assert group(down("b", AlertType.MISSED), stopped_at=NOW).incidents == {}


@pytest.mark.parametrize(("run", "is_open"), [("late", False), ("other", True), (None, False)])
def test_the_end_of_a_wait_ends_only_the_alert_about_that_run(run, is_open):
    result = group(
        down("a", AlertType.LATE, execution_id="late"),
        end("a", ends=(AlertType.LATE,), execution_id=run),
    )
    assert result.incidents["1"].open is is_open


@pytest.mark.parametrize(("at", "recovered_at"), [(NOW - 5, NOW - 5), (NOW + HOUR, NOW)])
def test_a_recovery_has_its_own_time_unless_that_is_in_the_future(at, recovered_at):
    assert (
        group(down("a"), end("a", at=at)).memberships["1", "a"].subject.recovered_at == recovered_at
    )


def test_several_rules_give_the_shortest_delays_and_every_message():
    rules = (
        Rule(recovered=False, remind=HOUR, escalate_after=DAY, escalate_to=("boss",)),
        Rule(remind=DAY, escalate_after=MINUTE, escalate_to=("lead",)),
    )
    state = apply_rules(INCIDENT, rules)
    assert (state.notify_recovery, state.remind) == (True, HOUR)
    assert (state.escalate_after, state.escalate_to) == (MINUTE, ("boss", "lead"))


@pytest.mark.parametrize("other", [False, True])
def test_an_incident_is_muted_only_if_all_its_subjects_are(other):
    assert review(INCIDENT, [alert(muted=True), alert(muted=other)], NOW).muted is other


@pytest.mark.parametrize("other", [None, NOW + HOUR])
def test_an_incident_is_silenced_only_while_all_its_subjects_are(other):
    alerts = [alert(silenced_until=NOW + DAY), alert(silenced_until=other)]
    assert review(INCIDENT, alerts, NOW).silenced_until == other


@pytest.mark.parametrize(
    ("fields", "is_paused", "is_open"),
    [
        ({}, False, False),
        ({}, True, True),
        ({"undeliverable": True, "channels": ("ops",)}, False, True),
        ({"undeliverable": True}, False, False),
    ],
)
def test_a_paused_job_or_a_failing_channel_keeps_an_incident_from_expiring(
    fields, is_paused, is_open
):
    alerts = [alert(), alert(subject=subject(is_paused=is_paused))]
    assert review(replace(INCIDENT, expires_at=NOW, **fields), alerts, NOW).open is is_open


def test_no_reminder_precedes_the_first_message():
    assert review(INCIDENT, [alert(rule=Rule(remind=HOUR))], NOW + DAY).reminded_at == 0


@pytest.mark.parametrize(("again", "downtime"), [(30, 90), (5, 110), (-20, 120)])
def test_the_downtime_of_a_relapse_counts_each_moment_once(again, downtime):
    before, after = subject(since=NOW - 10, recovered_at=NOW + 10), subject(since=NOW + again)
    state = record_relapse(replace(INCIDENT, subjects=1), before, after)
    assert measure_downtime([after], NOW, NOW + 100, state.relapse_offset) == downtime


def test_subjects_that_cause_each_other_are_still_listed():
    subjects = subject("a", caused_by=("id-b",)), subject("b", caused_by=("id-a",)), subject("c")
    assert [listed.name for listed in worst_first(subjects)] == ["c", "a", "b"]


def apply_to(state, signal, silences=()):
    """Apply a signal while the job a is down in an incident."""
    stored = GroupingInput(
        subjects={
            name: SubjectInfo(kind=SubjectKind.JOB, namespace="default", id=name, name=name)
            for name in "ab"
        },
        memberships=[IncidentMembership(incident_id="1", subject=subject("a", id="a"))],
        incidents=[state],
        policies={"default": AlertPolicy(channels=OPS, silences=silences)},
    )
    return apply_signals([signal], stored, NOW, ids=iter([("2", 2)])).incidents


@pytest.mark.parametrize(("subjects", "joined"), [(MAX_SUBJECTS - 1, "1"), (MAX_SUBJECTS, "2")])
def test_a_child_does_not_join_a_full_incident(subjects, joined):
    assert list(apply_to(replace(INCIDENT, subjects=subjects), down("b", blocked_by=("a",)))) == [
        joined
    ]


@pytest.mark.parametrize(("silenced_until", "reminded_at"), [(None, 0), (NOW + HOUR, NOW)])
def test_the_pause_of_a_silenced_job_is_announced_only_where_the_silence_holds_it_back(
    silenced_until, reminded_at
):
    state = replace(INCIDENT, silenced_until=silenced_until)
    after = apply_to(state, down("a", paused_by="strict"), (Silence(name="quiet"),))["1"]
    assert (after.reminded_at, after.silenced_until) == (reminded_at, silenced_until)
