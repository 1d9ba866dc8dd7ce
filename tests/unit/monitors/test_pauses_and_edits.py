"""How edits, pauses and clock changes affect a monitor."""

from dataclasses import replace

import pytest

from tests.support import build
from tests.support.build import DAY, HOUR, MINUTE, NOW, cron, every
from tests.support.monitors.monitors import Watching
from tocsin.domain.alerts.signal import SignalKind
from tocsin.domain.monitors.model import Health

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
