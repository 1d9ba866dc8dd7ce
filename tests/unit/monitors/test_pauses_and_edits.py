"""How edits, pauses and clock changes affect a monitor."""

from dataclasses import replace

import pytest

from tests.support import build
from tests.support.build import DAY, HOUR, MINUTE, NOW, cron, every
from tests.support.fields import assert_fields
from tests.support.monitors.monitors import Watching
from tests.support.monitors.states import (
    assert_update,
    down_with,
    hourly,
    minute,
    monitor_state,
    open_run,
    unproven,
    unresolved,
)
from tests.support.tables import table
from tocsin.domain.alerts.signal import SignalKind
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.pauses_and_edits import (
    apply_clock_reset,
    apply_edit,
    apply_moved_due_time,
    cancel_runs,
    pause,
)
from tocsin.domain.monitors.state import Overdue

NIGHTLY = cron("0 2 * * *")
DUE = NOW + 2 * HOUR


def test_a_paused_monitor_ignores_reports_and_misses_nothing() -> None:
    one = Watching(NIGHTLY).fail(NOW).pause(NOW + HOUR)
    assert (one.health, one.signs) == (Health.PAUSED, [SignalKind.DOWN, SignalKind.SET_ASIDE])
    assert one.look(DUE + 9 * DAY).fail(DUE + 9 * DAY).health is Health.PAUSED


def test_a_pause_may_end_by_itself() -> None:
    one = Watching(NIGHTLY).succeed(NOW).pause(NOW, until=DUE + DAY - HOUR)
    one.look(DUE + DAY - HOUR)
    assert (one.health, one.state.due_at) == (Health.UNKNOWN, DUE + DAY)
    assert one.look(DUE + DAY + HOUR).health is Health.DOWN


def test_a_resumed_monitor_is_unknown_until_it_reports() -> None:
    one = Watching(every(HOUR)).succeed(NOW).pause(NOW).resume(NOW + DAY)
    assert (one.health, one.state.due_at, one.signs) == (Health.UNKNOWN, NOW + DAY + HOUR, [])
    assert one.succeed(NOW + DAY + 1).health is Health.UP


def test_a_schedule_that_is_corrected_after_a_miss_clears_the_miss() -> None:
    one = (
        Watching(NIGHTLY)
        .succeed(NOW)
        .look(DUE + HOUR)
        .revise(DUE + HOUR, schedule=cron("0 9 * * *"))
    )
    assert (one.health, one.signs) == (Health.UNKNOWN, [SignalKind.DOWN, SignalKind.SET_ASIDE])
    assert one.look(NOW + 10 * HOUR).health is Health.DOWN


def test_a_schedule_that_is_corrected_before_the_first_report_alerts_again() -> None:
    one = Watching(NIGHTLY).look(DUE + HOUR).revise(DUE + HOUR, schedule=cron("0 9 * * *"))
    assert one.signs == [SignalKind.DOWN, SignalKind.SET_ASIDE]
    assert one.look(NOW + 10 * HOUR).signs == [
        SignalKind.DOWN,
        SignalKind.SET_ASIDE,
        SignalKind.DOWN,
    ]


def test_an_edit_keeps_the_miss_and_the_resume_that_version_0_3_stored() -> None:
    missed = Watching(every(HOUR)).succeed(NOW).look(NOW + 5 * HOUR)
    resumed = Watching(every(HOUR)).succeed(NOW).pause(NOW).resume(NOW + 4 * HOUR + MINUTE)
    for watched in (missed, resumed):
        watched.state = replace(watched.state, overdue=None, counted_from=None)
        watched.revise(NOW + 5 * HOUR, schedule=every(2 * HOUR))
    assert (missed.health, missed.state.misses) == (Health.DOWN, 2)
    assert resumed.state.due_at == NOW + 6 * HOUR + MINUTE


def test_another_schedule_does_not_excuse_a_failure() -> None:
    one = Watching(NIGHTLY).fail(DUE).revise(DUE + 1, schedule=cron("0 9 * * *"))
    assert (one.health, one.signs) == (Health.DOWN, [SignalKind.DOWN])


def test_another_description_changes_nothing_but_the_description() -> None:
    one = Watching(NIGHTLY).succeed(NOW).look(DUE + HOUR)
    before = one.state
    assert one.revise(DUE + HOUR, description="Imports").state == before


def test_a_clock_rewind_undoes_premature_state_changes() -> None:
    one = Watching(NIGHTLY).succeed(NOW).look(NOW + 9 * DAY).set_back(NOW + HOUR)
    assert (one.health, one.signs[-2:]) == (Health.UNKNOWN, [SignalKind.DOWN, SignalKind.SET_ASIDE])
    assert one.state.due_at == DUE


def test_a_report_counts_whatever_the_clock_said_before() -> None:
    """Nobody need have noticed yet that it was set back."""
    one = Watching(NIGHTLY).succeed(NOW + 9 * DAY).fail(DUE)
    assert one.health is Health.DOWN


def test_a_clock_rewind_clears_misses_below_the_threshold() -> None:
    one = Watching(every(DAY), misses=3).succeed(NOW).look(NOW + 2 * DAY + HOUR)
    assert one.state.misses == 2
    assert one.set_back(NOW + MINUTE).state.due_at == NOW + DAY + MINUTE
    assert one.state.misses == 0


@pytest.mark.parametrize(("run", "due"), [("dead", DUE), (None, DUE + DAY)])
def test_a_cancellation_excuses_a_due_time_only_if_a_live_run_outlasted_it(run, due):
    watching = Watching(NIGHTLY, longest_run=HOUR).start(NOW, "dead").look(NOW + HOUR)
    watching.start(DUE - 30 * MINUTE, "live")
    assert watching.cancel(DUE, run).state.due_at == due


def test_an_edit_keeps_the_alert_about_a_last_run_whatever_the_threshold():
    watching = Watching(NIGHTLY, misses=2).succeed(NOW).look(NOW + 2 * DAY)
    assert watching.revise(NOW + 2 * DAY, schedule=build.at(DUE)).health is Health.DOWN


def test_a_clock_rewind_withdraws_the_alert_about_a_first_run_that_is_not_due():
    watching = Watching(NIGHTLY).look(NOW + DAY).set_back(NOW + HOUR)
    assert (watching.health, watching.signals[-1].dismissal) == (Health.NEW, "clock_reset")


def test_a_clock_rewind_keeps_a_failure_and_an_earlier_miss():
    failed = Watching(NIGHTLY).fail(NOW + 9 * DAY)
    missed = Watching(NIGHTLY).succeed(NOW).look(NOW + 9 * DAY)
    assert failed.set_back(NOW + DAY).health is missed.set_back(NOW + DAY).health is Health.DOWN


def test_a_clock_rewind_makes_nothing_due_during_a_pause():
    watching = Watching(NIGHTLY).pause(NOW + DAY).set_back(NOW + HOUR)
    assert (watching.health, watching.state.due_at) == (Health.PAUSED, None)


@pytest.mark.parametrize(("ran_at", "due"), [(NOW + MINUTE, DUE + HOUR), (DUE, DUE + HOUR + DAY)])
def test_a_delayed_run_is_judged_by_the_schedules_of_its_time(ran_at, due):
    now = DUE + 5 * HOUR
    watching = Watching(NIGHTLY).succeed(NOW).revise(DUE + MINUTE, schedule=None)
    watching.revise(now, schedule=cron("0 3 * * *"))
    assert watching.succeed(now, delay=now - ran_at).state.due_at == due


@pytest.mark.parametrize("end", ["resume", "succeed"])
def test_a_resume_or_a_success_restarts_both_counts(end):
    watching = Watching(every(HOUR), failures=2, misses=2).fail(NOW).look(NOW + 2 * HOUR)
    assert (watching.state.failures, watching.state.misses) == (1, 1)
    if end == "resume":
        watching.pause(NOW + 2 * HOUR)
    state = getattr(watching, end)(NOW + 2 * HOUR).state
    assert (state.failures, state.misses, state.failed_at) == (0, 0, None)


def test_a_run_from_before_a_pause_does_not_overrun_after_it():
    watching = Watching(longest_run=HOUR).start(NOW, "a").pause(NOW + 1).resume(NOW + 2)
    assert watching.look(NOW + DAY).signals == []


@pytest.mark.parametrize(
    ("fields", "troubles"),
    [
        ({"failures": 2, "misses": 2}, []),
        ({"failures": 1}, ["failed"]),
        ({"misses": 1}, ["missed"]),
    ],
)
def test_a_lowered_threshold_that_is_reached_alerts_at_once(fields, troubles):
    watching = Watching(every(HOUR), failures=3, misses=3).fail(NOW).look(NOW + 2 * HOUR)
    assert [
        signal.trouble for signal in watching.revise(NOW + 2 * HOUR, **fields).signals
    ] == troubles


@pytest.mark.parametrize(
    ("state", "expected"),
    [
        ({}, {"unresolved": None, "signs": [], "warning_signs": []}),
        (
            {"health": "paused", "failures": 2, "unresolved": unresolved("missed")},
            {"unresolved": unresolved("missed")},
        ),
        (
            {"health": "unknown", "trouble": "silent", "unresolved": unresolved()},
            {"unresolved": unresolved()},
        ),
        (
            down_with(
                "failed", since=minute(-60), failures=2, error="crash", overdue=Overdue(since=NOW)
            ),
            {
                "unresolved": unresolved(count=2, error="crash"),
                "signs": ["set_aside"],
                "alerting": False,
            },
        ),
        (
            down_with(
                "missed",
                since=minute(-60),
                misses=3,
                obstacle="no quota",
                overdue=Overdue(since=minute(-66)),
            ),
            {"unresolved": unresolved("missed", count=3, error="no quota", due_at=minute(-66))},
        ),
        (down_with("missed"), {"unresolved.due_at": None}),
        (
            {"failures": 1, "failed_at": minute(-60), "failed_runs": 3, "forgiven_runs": 2},
            {
                "unresolved": unresolved(),
                "failed_runs": 0,
                "forgiven_runs": 0,
                "warning_signs": ["set_aside"],
            },
        ),
        (
            {"unproven": unproven(has_warned=True)},
            {"unproven": None, "warning_signs": ["set_aside"]},
        ),
    ],
)
def test_a_pause_ends_alerts_and_warnings_but_remembers_the_problem(state, expected):
    assert_update(pause(hourly(), monitor_state(**state), NOW, until=None), expected)


@pytest.mark.parametrize(
    ("by", "expected"),
    [
        ("ana", {"by": "ana", "detail": "paused by ana"}),
        ("", {"by": None, "detail": None}),
    ],
)
def test_the_history_names_who_has_paused_a_monitor(by, expected):
    assert_fields(pause(hourly(), monitor_state(), NOW, until=None, by=by).transitions[0], expected)


@pytest.mark.parametrize(
    ("run_id", "due_at", "expected"),
    [
        ("other", NOW, None),
        ("a", NOW, {"due_at": minute(60), "ended": ("a",)}),
        ("a", NOW - 1, {"due_at": minute(60)}),
        ("a", NOW + 1, {"due_at": NOW + 1}),
        ("dead", NOW, {"due_at": NOW}),
        (None, None, {"runs": (), "ended": ("dead", "a")}),
    ],
)
def test_a_cancellation_ends_the_chosen_runs(run_id, due_at, expected):
    state = monitor_state(
        due_at=due_at, runs=(open_run(minute(-90), id="dead", expired=True), open_run(minute(-9)))
    )
    assert_update(cancel_runs(hourly(), state, NOW, run_id), expected)


def edit(old, new, state, now=NOW):
    return apply_edit(hourly(**new), hourly(**old).spec, monitor_state(**state), now)


@pytest.mark.parametrize(
    ("count", "threshold", "is_reached"),
    [
        (1, 2, False),
        (2, 2, True),
        (2, 1, True),
        (3, 2, False),
        (4, 2, False),
    ],
)
def test_an_edit_alerts_only_if_it_lowers_a_threshold_to_the_count(count, threshold, is_reached):
    for field, trouble in (("failures", "failed"), ("misses", "missed")):
        update = edit({field: 3}, {field: threshold}, {field: count})
        assert update.state.trouble == (trouble if is_reached else None)


@table(
    ("old", "new", "last", "expected"),
    {
        "removing the schedule ends the warning": (
            {},
            {"schedule": None},
            unproven(has_warned=True),
            {"unproven": None, "warnings.0.dismissal": "rescheduled", "no_result": None},
        ),
        "a monitor that had no schedule keeps it": (
            {"schedule": None},
            {"schedule": None},
            unproven(),
            {"unproven": unproven()},
        ),
        "another edit keeps it": ({}, {}, unproven(), {"unproven": unproven()}),
        "accepting unproven runs ends the warning": (
            {},
            {"accept_unproven": True},
            unproven(has_warned=True),
            {"warnings.0.dismissal": "accepted", "no_result": "unproven runs are accepted"},
        ),
        "without a warning it is dropped quietly": (
            {},
            {"accept_unproven": True},
            unproven(),
            {"unproven": None, "no_result": None, "warning_signs": []},
        ),
        "status 1 needs its own setting": (
            {},
            {"accept_unproven": True},
            unproven("guarded"),
            {"unproven": unproven("guarded")},
        ),
        "accepting status 1 ends its warning": (
            {},
            {"accept_status_1": True},
            unproven("guarded", has_warned=True),
            {"no_result": "status 1 is accepted"},
        ),
    },
)
def test_an_edit_drops_missing_proof_that_the_monitor_no_longer_needs(old, new, last, expected):
    assert_update(edit(old, new, {"health": "unknown", "unproven": last}), expected)


HALF_PAST = {"schedule": cron("30 * * * *")}
MISSED_AT_NOW = down_with("missed", due_at=NOW, missed_at=NOW, misses=1, succeeded_at=minute(-60))


@table(
    ("old", "new", "state", "now", "expected"),
    {
        "a first interval counts from the edit": (
            {"schedule": None},
            {"schedule": every(HOUR)},
            {},
            NOW,
            {"due_at": minute(60)},
        ),
        "a first interval counts from an earlier run": (
            {"schedule": None},
            {"schedule": every(HOUR)},
            {"began_at": minute(-20)},
            NOW,
            {"due_at": minute(40)},
        ),
        "an elapsed interval is due now": ({}, {"schedule": every(HOUR)}, {}, NOW, {"due_at": NOW}),
        "an interval counts from the last run's end": (
            {},
            {"schedule": every(HOUR)},
            {"began_at": minute(-30), "succeeded_at": minute(-20)},
            NOW,
            {"due_at": minute(40)},
        ),
        "an interval counts from a later resume": (
            {},
            {"schedule": every(HOUR)},
            {"failed_at": minute(-20), "counted_from": minute(-10)},
            NOW,
            {"due_at": minute(50)},
        ),
        "a resume before that run does not count": (
            {},
            {"schedule": every(HOUR)},
            {"failed_at": minute(-20), "counted_from": minute(-30)},
            NOW,
            {"due_at": minute(40)},
        ),
        "a run from before the creation counts too": (
            {},
            {"schedule": every(HOUR), "created_at": minute(-10)},
            {"succeeded_at": minute(-20)},
            NOW,
            {"due_at": minute(40)},
        ),
        "a state from before version 0.4 counts from when it became unknown": (
            {},
            {"schedule": every(HOUR)},
            {"health": "unknown", "since": minute(-10)},
            NOW,
            {"due_at": minute(50)},
        ),
        "nothing is due in a pause": ({}, HALF_PAST, {"health": "paused"}, NOW, {"due_at": None}),
        "another edit keeps the due time": (
            {},
            {"title": "Backup"},
            {"due_at": minute(7)},
            NOW,
            {"due_at": minute(7)},
        ),
        "the alert ends if the new time is not missed": (
            {},
            HALF_PAST,
            MISSED_AT_NOW,
            minute(36) - 1,
            {
                "health": "unknown",
                "signs": ["set_aside"],
                "signals.0.dismissal": "rescheduled",
                "misses": 0,
                "due_at": minute(30),
                "alerting": False,
            },
        ),
        "it stays if the new time is missed too": (
            {},
            HALF_PAST,
            MISSED_AT_NOW,
            minute(36),
            {"health": "down", "misses": 1, "missed_at": minute(30)},
        ),
        "each missed new time counts": ({}, HALF_PAST, MISSED_AT_NOW, minute(96), {"misses": 2}),
        "a time in its grace is no miss": ({}, HALF_PAST, MISSED_AT_NOW, minute(95), {"misses": 1}),
        "the alert ends below the new threshold": (
            {},
            HALF_PAST | {"misses": 2},
            MISSED_AT_NOW,
            minute(36),
            {"health": "unknown"},
        ),
        "without a schedule nothing is missed": (
            {},
            {"schedule": None},
            MISSED_AT_NOW,
            minute(36),
            {"health": "unknown", "due_at": None},
        ),
        "a failure's alert stays": (
            {},
            HALF_PAST,
            down_with("failed", due_at=NOW),
            minute(36),
            {"health": "down", "misses": 0},
        ),
        "the next check recounts tolerated misses": (
            {},
            HALF_PAST | {"misses": 3},
            {"due_at": minute(60), "misses": 1, "overdue": Overdue(since=NOW)},
            minute(36),
            {"misses": 0},
        ),
        "a new monitor's warning ends too": (
            {},
            HALF_PAST,
            {"health": "new", "alerting": True, "due_at": NOW},
            minute(10),
            {"health": "new", "signs": ["set_aside"]},
        ),
        "a new monitor's warning stays after one miss, whatever its threshold": (
            {},
            HALF_PAST | {"misses": 2},
            {"health": "new", "alerting": True, "due_at": NOW},
            minute(36),
            {"signs": []},
        ),
    },
)
def test_a_new_schedule_counts_from_the_last_run_and_recounts_the_misses(
    old, new, state, now, expected
):
    assert_update(edit(old, new, state, now), expected)


@table(
    ("new", "trouble", "now", "is_excused"),
    {
        "the new time is still in its grace period": (HALF_PAST, "missed", minute(36) - 1, True),
        "the new time is missed at its deadline": (HALF_PAST, "missed", minute(36), False),
        "a new time that was missed too excuses nothing": (HALF_PAST, "missed", minute(37), False),
        "a failure is not excused": (HALF_PAST, "failed", minute(1), False),
        "the same schedule excuses nothing": ({}, "missed", minute(1), False),
        "without a schedule nothing is missed": ({"schedule": None}, "missed", minute(99), True),
    },
)
def test_a_new_schedule_can_excuse_a_miss_from_before_a_pause(new, trouble, now, is_excused):
    update = edit({}, new, {"health": "paused", "unresolved": unresolved(trouble, due_at=NOW)}, now)
    assert (update.state.unresolved is None) is is_excused


@pytest.mark.parametrize(
    ("state", "due", "expected"),
    [
        (MISSED_AT_NOW, NOW, {"health": "down"}),
        (MISSED_AT_NOW, minute(10), {"health": "down", "due_at": minute(10)}),
        (MISSED_AT_NOW, minute(9), {"health": "down"}),
        (MISSED_AT_NOW, minute(11), {"health": "unknown", "misses": 0, "signs": ["set_aside"]}),
        (MISSED_AT_NOW, None, {"health": "unknown"}),
        (MISSED_AT_NOW | {"due_at": minute(60)}, minute(60), {"health": "down"}),
        (
            MISSED_AT_NOW | {"due_at": minute(60)},
            minute(30),
            {"health": "unknown", "due_at": minute(30)},
        ),
        (down_with("failed", due_at=NOW), minute(60), {"health": "down", "check_at": minute(66)}),
        ({"due_at": NOW, "overdue": Overdue(since=NOW)}, NOW, {"overdue": Overdue(since=NOW)}),
    ],
)
def test_a_calendar_edit_ends_an_alert_only_if_no_missed_run_is_still_expected(
    state, due, expected
):
    assert_update(apply_moved_due_time(hourly(), monitor_state(**state), due, minute(10)), expected)


@pytest.mark.parametrize(
    ("state", "expected"),
    [
        ({}, None),
        ({"seen_at": NOW}, None),
        ({"seen_at": NOW + 1, "misses": 0}, {"seen_at": NOW, "due_at": minute(60), "changes": []}),
        ({"misses": 1}, {"misses": 0}),
        (down_with("missed", misses=1), None),
        (
            down_with("missed", misses=2, since=NOW, missed_at=minute(9)),
            {"health": "down", "misses": 2, "missed_at": None, "changes": []},
        ),
        (
            down_with("missed", misses=2, since=minute(9)),
            {"health": "unknown", "misses": 0, "signals.0.dismissal": "clock_reset"},
        ),
        (
            down_with("failed", since=minute(9)),
            {"health": "down", "changes": ["down"], "since": NOW},
        ),
        ({"since": minute(9)}, {"health": "up", "changes": ["up"]}),
        ({"health": "new", "alerting": True, "due_at": minute(-6)}, None),
        ({"health": "new", "alerting": True, "due_at": minute(-7)}, None),
        ({"health": "new", "due_at": minute(9)}, None),
        (
            {"health": "new", "alerting": True, "due_at": minute(-5)},
            {"health": "new", "alerting": False},
        ),
        (down_with("failed", due_at=minute(9)), None),
        (
            {
                "seen_at": minute(9),
                "unproven": unproven(count=3, warn_at=minute(9)),
                "runs": (open_run(minute(9), wait_until=minute(9)),),
            },
            {"unproven": unproven(count=0, at=NOW), "runs": (open_run(),)},
        ),
    ],
)
def test_a_clock_reset_corrects_only_what_lies_in_the_future(state, expected):
    assert_update(
        apply_clock_reset(hourly(grace=6 * MINUTE), monitor_state(**state), NOW), expected
    )
