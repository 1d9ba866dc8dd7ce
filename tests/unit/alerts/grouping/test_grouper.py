"""Which incidents a sequence of signals about one subject leaves behind."""

from dataclasses import replace

import pytest

from tests.support.alerts.states import POLICY, failing, incident_state, signal_of, subject_info
from tests.support.build import NOW
from tests.support.fields import assert_fields
from tests.support.monitors.states import HOURLY, minute
from tests.support.tables import table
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


@table(
    ("signals", "rule", "info", "expected"),
    {
        "a failure opens an incident": ([FAILED], {}, {}, ["failed"]),
        "a deleted subject opens none": ([replace(FAILED, id="deleted")], {}, {}, []),
        "a signal without a problem opens none": ([signal_of(None)], {}, {}, []),
        "a rule tolerates a single failure": ([FAILED], {"failures": 2}, {}, []),
        "a stopped job opens none": ([FAILED], {}, {"stopped_at": NOW}, []),
        "a success closes it": ([FAILED, UP], {}, {}, ["failed, recovered"]),
        "a relapse reopens it": ([FAILED, UP, FAILED], {}, {}, ["failed"]),
        "a failure after a pause opens a new incident": (
            [FAILED, PAUSED, FAILED],
            {},
            {},
            ["failed, paused", "failed"],
        ),
        "a signal that only joins leaves a member's problem as it is": (
            [LATE, replace(FAILED, joins_only=True)],
            {},
            {},
            ["late"],
        ),
        "a delay after a success replaces the failure": (
            [FAILED, replace(LATE, after_success=True)],
            {},
            {},
            ["late"],
        ),
        "a slow success becomes an overrun": (
            [FAILED, replace(LATE, lasted=9)],
            {"longest": 8},
            {},
            ["overrun"],
        ),
        "a success within its limit is a recovery": (
            [FAILED, replace(LATE, lasted=9)],
            {"longest": 9},
            {},
            ["failed, recovered"],
        ),
        "missing proof warns": ([UNPROVEN], {}, {}, ["unproven"]),
        "a rule tolerates more unproven runs": ([UNPROVEN], {"failures": 4}, {}, []),
        "a repeated warning stays one": ([UNPROVEN, UNPROVEN], {}, {}, ["unproven"]),
        "a subject in an incident gets no warning": ([LATE, UNPROVEN], {}, {}, ["late"]),
        "alerts replace warnings": ([UNPROVEN, FAILED], {}, {}, ["unproven, superseded", "failed"]),
        "a tolerated failure leaves the warning": (
            [UNPROVEN, FAILED],
            {"failures": 2},
            {},
            ["unproven"],
        ),
        "a second chance leaves the warning": ([UNPROVEN, IN_ITS_CHANCE], {}, {}, ["unproven"]),
        "a signal that only joins leaves the warning": (
            [UNPROVEN, replace(LATE, joins_only=True)],
            {},
            {},
            ["unproven"],
        ),
        "a warning replaces an unannounced failure": (
            [IN_ITS_CHANCE, UNPROVEN],
            {},
            {},
            ["failed, superseded", "unproven"],
        ),
        "a warning does not reopen an alert": (
            [FAILED, UP, UNPROVEN],
            {},
            {},
            ["failed, recovered", "unproven"],
        ),
        "where each failure alerts no share warns": ([share(9)], {}, {}, []),
        "tolerated failures warn by their share": ([share(9)], {"failures": 2}, {}, ["degraded"]),
        "exactly the allowed share is tolerated": ([share(8)], {"failures": 2}, {}, []),
        "a subject's own tolerance counts too": ([share(9)], {}, {"failures": 2}, ["degraded"]),
        "one success does not end the warning": ([share(9), UP], {"failures": 2}, {}, ["degraded"]),
        "the warning lasts above half the limit": (
            [share(9), share(5, UP)],
            {"failures": 2},
            {},
            ["degraded"],
        ),
        "the warning ends at half the limit": (
            [share(9), share(4, UP)],
            {"failures": 2},
            {},
            ["degraded, recovered"],
        ),
        "a pause ends the warning": ([share(9), PAUSED], {"failures": 2}, {}, ["degraded, paused"]),
        "a job whose failures were announced anyway needs no warning": (
            [IN_ITS_CHANCE, share(9, follows_alert=True)],
            {},
            {"failures": 2},
            ["failed"],
        ),
        "a rule's own share warns despite the alerts": (
            [IN_ITS_CHANCE, share(9, follows_alert=True)],
            {"failed_percent": 10},
            {},
            ["failed, superseded", "degraded"],
        ),
    },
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
