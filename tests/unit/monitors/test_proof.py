"""Which of a monitor's scheduled times lack proof, and when the safety net warns of them."""

import pytest

from tests.support.build import DAY, NOW, every
from tests.support.fields import assert_fields
from tests.support.monitors.states import (
    ADAPTER,
    HOURLY,
    assert_update,
    hourly,
    minute,
    monitor_state,
    open_run,
    sent,
    unproven,
)
from tests.support.tables import table
from tocsin.domain.alerts.detection.safety_net import Outcome
from tocsin.domain.monitors.model import MonitorSpec
from tocsin.domain.monitors.proof import (
    apply_marked_time,
    count_run_without_result,
    count_unproven_run,
    count_unproven_times,
    find_offer,
    find_outcome,
    find_waiver,
    warn,
    warn_if_alerting,
)
from tocsin.domain.monitors.state import MonitorUpdate, SkipReason


@pytest.mark.parametrize(
    ("fields", "report", "outcome"),
    [
        ({}, sent("ended"), "unknown"),
        ({"accept_unproven": True}, sent("ended"), None),
        ({"accept_unproven": True}, sent("ended", guarded=True), "guarded"),
        ({}, sent("skipped"), None),
        (ADAPTER, sent("skipped"), "skipped"),
        (ADAPTER, sent("skipped", skip_reason=SkipReason.NOTHING_TO_DO), None),
        ({}, sent("skipped", skip_reason=SkipReason.LOCKED), "locked"),
    ],
)
def test_only_an_accepted_run_or_one_with_nothing_to_do_is_proof(fields, report, outcome):
    assert find_outcome(hourly(**fields), report) == outcome


@pytest.mark.parametrize(
    ("last", "waiver"),
    [
        (None, None),
        (unproven("guarded"), "accept_status_1"),
        (unproven(), "accept_unproven"),
        (unproven("locked"), "accept_unproven"),
        (unproven("failed"), None),
    ],
)
def test_the_waiver_fits_how_the_last_run_lacks_proof(last, waiver):
    assert find_waiver(monitor_state(unproven=last)) == waiver


@pytest.mark.parametrize(
    ("cause", "waiver"),
    [
        ("unproven:monitor:guarded:1f", "accept_status_1"),
        ("unproven:monitor:unknown", "accept_unproven"),
        (None, "accept_unproven"),
    ],
)
def test_an_incident_offers_the_waiver_of_its_cause(cause, waiver):
    assert find_offer(cause) == waiver


@table(
    ("schedule", "state", "hint", "outcome", "expected"),
    {
        "a scheduled run counts and keeps its hint": (
            HOURLY,
            {},
            "wrap it",
            "unknown",
            {"count": 1, "hint": "wrap it", "warn_at": None},
        ),
        "a time that a success has proved does not count": (
            HOURLY,
            {"succeeded_at": NOW, "unproven": unproven()},
            "wrap it",
            "unknown",
            {"count": 1, "hint": None},
        ),
        "an open warning about status 1 stays as it is": (
            HOURLY,
            {"unproven": unproven("guarded", has_warned=True)},
            None,
            "unknown",
            {"count": 1, "outcome": "guarded"},
        ),
        "until status 1 has warned, a later outcome replaces it": (
            HOURLY,
            {"unproven": unproven("guarded")},
            None,
            "unknown",
            {"count": 2, "outcome": "unknown"},
        ),
        "any other warning takes the last outcome": (
            HOURLY,
            {"unproven": unproven(has_warned=True)},
            None,
            "locked",
            {"count": 2, "outcome": "locked"},
        ),
        "without a schedule, a cure warns at once": (
            None,
            {},
            "wrap it",
            "unknown",
            {"count": 1, "warn_at": NOW, "hint": "wrap it"},
        ),
        "further such runs are added to the first": (
            None,
            {"unproven": unproven()},
            "wrap it",
            "unknown",
            {"count": 2, "since": minute(-60)},
        ),
        "without a schedule or a cure nothing counts": (None, {}, None, "unknown", None),
        "without a schedule a taken lock does not count": (None, {}, "wrap it", "locked", None),
    },
)
def test_a_run_without_a_result_counts_by_schedule_or_if_it_names_a_cure(
    schedule, state, hint, outcome, expected
):
    after = count_run_without_result(
        MonitorSpec(schedule=schedule),
        monitor_state(**state),
        sent("ended", hint=hint),
        NOW,
        Outcome(outcome),
    )
    assert_fields(after.unproven, expected)


@pytest.mark.parametrize(
    ("state", "began", "is_counted"),
    [
        ({}, NOW, True),
        ({"runs": (open_run(NOW - 1),)}, NOW, False),
        ({"runs": (open_run(),)}, NOW, True),
        ({"runs": (open_run(NOW + 1),)}, NOW, True),
        ({"runs": (open_run(NOW - 1, expired=True),)}, NOW, True),
        ({"succeeded_at": minute(-60)}, minute(-5), True),
        ({"succeeded_at": minute(-60)}, minute(-5) - 1, False),
        ({"excused_run_at": NOW}, minute(1), False),
    ],
)
def test_a_scheduled_time_counts_once_and_not_behind_an_earlier_run(state, began, is_counted):
    after = count_unproven_run(hourly().spec, monitor_state(**state), began, Outcome.FAILED, None)
    assert (after.unproven is not None) is is_counted


@pytest.mark.parametrize(
    ("fields", "before", "warn_at"),
    [
        ({}, unproven(), None),
        ({}, unproven(count=2), minute(6)),
        ({}, unproven(count=3, warn_at=minute(-54)), minute(-54)),
        ({"failures": 4}, unproven(count=2), None),
        ({"misses": 4}, unproven(count=2), None),
        ({"schedule": every(6 * DAY)}, None, minute(60)),
        ({"schedule": every(6 * DAY - 1)}, None, None),
    ],
)
def test_the_warning_is_due_after_three_times_or_after_one_rare_run(fields, before, warn_at):
    after = count_unproven_times(
        hourly(**fields).spec, monitor_state(unproven=before), NOW, Outcome.MISSED
    )
    assert after.unproven.warn_at == warn_at


@pytest.mark.parametrize(
    ("state", "health"),
    [
        ({}, "unknown"),
        ({"health": "new"}, "unknown"),
        ({"health": "new", "alerting": True}, "new"),
        ({"health": "down"}, "down"),
    ],
)
def test_a_warning_makes_a_monitor_without_an_alert_unknown(state, health):
    update = warn(hourly(), monitor_state(unproven=unproven(warn_at=NOW), **state), NOW)
    assert_update(
        update,
        {"health": health, "has_warned": True, "unproven.warn_at": None, "warning_signs": ["down"]},
    )


@table(
    ("outcome", "is_shared"),
    {
        "status 1 may be normal for one line and a failure for the next": ("guarded", False),
        "unknown results share one warning": ("unknown", True),
    },
)
def test_two_lines_share_a_warning_unless_it_is_about_status_1(outcome, is_shared):
    state = monitor_state(unproven=unproven(outcome))
    first, second = (warn(hourly(name=name), state, NOW).warnings[0].cause for name in "ab")
    assert (first == second) is is_shared


@pytest.mark.parametrize(
    ("alerting", "warn_at", "signs"),
    [
        (True, minute(6), ["down"]),
        (False, minute(6), []),
        (True, None, []),
    ],
)
def test_a_scheduled_warning_comes_at_once_during_an_alert(alerting, warn_at, signs):
    update = MonitorUpdate(
        state=monitor_state(alerting=alerting, unproven=unproven(warn_at=warn_at))
    )
    assert_update(warn_if_alerting(hourly(), update, NOW), {"warning_signs": signs})


@pytest.mark.parametrize(
    ("before", "time", "expected"),
    [
        (None, NOW, {"unproven": None, "excused_run_at": 0}),
        (
            unproven(),
            minute(-60),
            {"unproven": None, "excused_run_at": minute(-60), "warning_signs": []},
        ),
        (unproven(has_warned=True), minute(-60), {"warnings.0.dismissal": "accepted"}),
        (unproven(), minute(-120), {"unproven": unproven()}),
        (unproven(), minute(-180), {"unproven": unproven()}),
    ],
)
def test_a_mark_is_proof_unless_a_later_time_lacks_it(before, time, expected):
    assert_update(apply_marked_time(hourly(), monitor_state(unproven=before), time, NOW), expected)
