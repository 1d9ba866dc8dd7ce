"""Which incidents a sequence of signals about one subject leaves behind."""

from dataclasses import replace

import pytest

from tests.support.alerts.states import POLICY, failing, incident_state, signal_of, subject_info
from tests.support.build import NOW
from tests.support.fields import assert_fields
from tests.support.monitors.states import HOURLY, minute
from tocsin.domain.alerts.detection.failure_share import share_signal
from tocsin.domain.alerts.grouping.grouper import GroupingInput, apply_signals
from tocsin.domain.alerts.incident_state import IncidentMembership
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.monitors.model import MonitorSpec

FAILED, LATE, UNPROVEN = (
    signal_of(),
    signal_of("late"),
    signal_of("unproven", cause="unproven:job:failed", count=3),
)
UP, PAUSED = signal_of(None, sign="up"), signal_of(None, sign="set_aside")
IN_ITS_CHANCE = signal_of(waits_until=minute(9))


def share(failed_runs, result=FAILED, **fields):
    return replace(share_signal(result, failed_runs), **fields)


def group(signals, rule=None, info=None, *, incident=None, silences=()):
    policy = replace(POLICY, rules=(Rule(name="own", **rule or {}),), silences=silences)
    members = [IncidentMembership(incident_id="1", subject=failing())] if incident else []
    stored = GroupingInput(
        subjects={"sync": subject_info(**info or {})},
        memberships=members,
        incidents=[incident] if incident else [],
        policies={"default": policy},
    )
    return apply_signals(signals, stored, NOW, ids=iter([("a", 1), ("b", 2), ("c", 3)]))


@pytest.mark.parametrize(
    ("signals", "rule", "info", "expected"),
    [
        ([FAILED], {}, {}, ["failed"]),
        ([replace(FAILED, id="deleted")], {}, {}, []),
        ([signal_of(None)], {}, {}, []),
        ([FAILED], {"failures": 2}, {}, []),
        ([FAILED], {}, {"stopped_at": NOW}, []),
        ([FAILED, UP], {}, {}, ["failed, recovered"]),
        ([FAILED, UP, FAILED], {}, {}, ["failed"]),
        ([FAILED, PAUSED, FAILED], {}, {}, ["failed, paused", "failed"]),
        ([LATE, replace(FAILED, joins_only=True)], {}, {}, ["late"]),
        ([FAILED, replace(LATE, after_success=True)], {}, {}, ["late"]),
        ([FAILED, replace(LATE, lasted=9)], {"longest": 8}, {}, ["overrun"]),
        ([FAILED, replace(LATE, lasted=9)], {"longest": 9}, {}, ["failed, recovered"]),
        ([UNPROVEN], {}, {}, ["unproven"]),
        ([UNPROVEN], {"failures": 4}, {}, []),
        ([UNPROVEN, UNPROVEN], {}, {}, ["unproven"]),
        ([LATE, UNPROVEN], {}, {}, ["late"]),
        ([UNPROVEN, FAILED], {}, {}, ["unproven, superseded", "failed"]),
        ([UNPROVEN, FAILED], {"failures": 2}, {}, ["unproven"]),
        ([UNPROVEN, IN_ITS_CHANCE], {}, {}, ["unproven"]),
        ([UNPROVEN, replace(LATE, joins_only=True)], {}, {}, ["unproven"]),
        ([IN_ITS_CHANCE, UNPROVEN], {}, {}, ["failed, superseded", "unproven"]),
        ([FAILED, UP, UNPROVEN], {}, {}, ["failed, recovered", "unproven"]),
        ([share(9)], {}, {}, []),
        ([share(9)], {"failures": 2}, {}, ["degraded"]),
        ([share(8)], {"failures": 2}, {}, []),
        ([share(9)], {}, {"failures": 2}, ["degraded"]),
        ([share(9), UP], {"failures": 2}, {}, ["degraded"]),
        ([share(9), share(5, UP)], {"failures": 2}, {}, ["degraded"]),
        ([share(9), share(4, UP)], {"failures": 2}, {}, ["degraded, recovered"]),
        ([share(9), PAUSED], {"failures": 2}, {}, ["degraded, paused"]),
        ([IN_ITS_CHANCE, share(9, follows_alert=True)], {}, {"failures": 2}, ["failed"]),
        (
            [IN_ITS_CHANCE, share(9, follows_alert=True)],
            {"failed_percent": 10},
            {},
            ["failed, superseded", "degraded"],
        ),
    ],
)
def test_signals_leave_one_open_incident_in_which_alerts_outrank_warnings(
    signals, rule, info, expected
):
    result = group(signals, rule, info)
    assert [
        ", ".join(
            filter(None, [result.memberships[key, "sync"].subject.trouble, state.closing_reason])
        )
        for key, state in result.incidents.items()
    ] == expected


def test_a_new_incident_counts_its_one_subject():
    assert_fields(group([FAILED]).incidents["a"], {"subjects": 1, "down": 1, "revision": 1})


def test_a_repeated_warning_updates_its_entry():
    assert group([UNPROVEN, replace(UNPROVEN, count=4)]).memberships["a", "sync"].subject.count == 4


@pytest.mark.parametrize(
    ("signal", "down", "reviews"),
    [
        (PAUSED, 2, {"1"}),
        (UP, 2, set()),
        (PAUSED, 1, set()),
    ],
)
def test_an_incident_is_reviewed_if_it_stays_open_after_a_pause(signal, down, reviews):
    result = group([signal], incident=incident_state(down=down))
    assert result.reviews == reviews
    assert result.last_open == {}


def test_an_incident_that_opens_and_closes_at_once_keeps_its_open_state():
    assert group([FAILED, UP]).last_open["a"].open


@pytest.mark.parametrize(
    ("signal", "silences", "revision"),
    [
        (FAILED, (), None),
        (signal_of(count=2), (), 1),
        (signal_of(count=2), (Silence(name="quiet"),), 0),
    ],
)
def test_only_a_real_change_is_saved_and_only_an_unsilenced_one_is_shown(
    signal, silences, revision
):
    saved = group([signal], incident=incident_state(), silences=silences).incidents.get("1")
    assert (saved and saved.revision) == revision


def test_a_rules_pause_is_requested_and_then_announced_with_the_failure():
    result = group(
        [signal_of(count=2, error="crash"), signal_of(paused_by="own")], {"pause_after": 2}
    )
    assert result.pauses["sync"].rule == "own"
    assert result.incidents["a"].reminded_at == NOW
    assert_fields(
        result.memberships["a", "sync"].subject,
        {
            "error": "crash",
            "is_paused": True,
            "changed": "paused by the rule own, after 2 failures in a row",
        },
    )


@pytest.mark.parametrize(
    ("info", "is_tolerable"),
    [
        ({"kind": "monitor", "monitor_spec": MonitorSpec(schedule=HOURLY)}, True),
        ({}, False),
    ],
)
def test_a_quick_recovery_of_a_frequent_monitor_is_marked_as_tolerable(info, is_tolerable):
    assert (
        group([FAILED, UP], info=info).memberships["a", "sync"].subject.is_tolerable is is_tolerable
    )
