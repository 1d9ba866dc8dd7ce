"""How reports affect a monitor."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, cron, every
from tests.support.monitors.monitors import Watching
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.signal import SignalKind
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.state import ReportStatus

NIGHTLY = cron("0 2 * * *")
DUE = NOW + 2 * HOUR


def test_the_first_report_ends_the_new_state() -> None:
    for said in (ReportStatus.STARTED, ReportStatus.SUCCEEDED, ReportStatus.HEARTBEAT):
        assert Watching(NIGHTLY).hear(said, NOW + HOUR).health is Health.UP
    assert Watching(NIGHTLY).fail(NOW + HOUR).health is Health.DOWN


def test_a_failure_and_the_following_success_are_both_signalled() -> None:
    one = Watching(NIGHTLY).fail(DUE, exit_status=3)
    assert (one.health, one.state.trouble, one.state.error) == (
        Health.DOWN,
        AlertType.FAILED,
        "exit status 3",
    )
    assert one.fail(DUE + DAY).signals[-1].count == 2
    one.succeed(DUE + 2 * DAY)
    assert (one.health, one.state.failures) == (Health.UP, 0)
    assert one.signs == [SignalKind.DOWN, SignalKind.DOWN, SignalKind.UP]


def test_a_monitor_is_down_at_its_threshold_of_consecutive_failures() -> None:
    one = Watching(failures=3).fail(NOW + 1).fail(NOW + 2)
    assert (one.health, one.signs) == (Health.UP, [])
    one.succeed(NOW + 3).fail(NOW + 4).fail(NOW + 5).fail(NOW + 6)
    assert (one.health, one.signals[0].count) == (Health.DOWN, 3)


def test_tonights_start_does_not_hide_yesterdays_failure() -> None:
    one = Watching(NIGHTLY).fail(DUE).start(DUE + DAY)
    assert (one.health, one.state.trouble) == (Health.DOWN, AlertType.FAILED)
    assert len(one.state.runs) == 1
    assert one.succeed(DUE + DAY + HOUR).health is Health.UP


def test_only_a_run_that_began_after_the_failure_recovers_the_monitor() -> None:
    one = Watching().start(NOW + 1, "a").start(NOW + 2, "b").fail(NOW + 3, "b")
    assert one.succeed(NOW + 4, "a").health is Health.DOWN
    assert one.start(NOW + 5, "c").succeed(NOW + 6, "c").health is Health.UP


@pytest.mark.parametrize("said", [ReportStatus.STARTED, ReportStatus.SUCCEEDED])
def test_a_late_report_returns_a_late_monitor_to_up(said: ReportStatus) -> None:
    one = Watching(NIGHTLY).succeed(NOW)
    assert one.state.health_at(DUE + 1) is Health.LATE
    one.hear(said, DUE + 10 * MINUTE)
    assert one.state.health_at(DUE + 10 * MINUTE) is Health.UP
    assert one.changes == [Health.UP, Health.LATE, Health.UP]
    assert one.state.due_at == DUE + DAY


@pytest.mark.parametrize(
    ("schedule", "early", "counts"),
    [
        (NIGHTLY, 5 * MINUTE, True),  # 10 % of a day is more than 5 min.
        (NIGHTLY, 5 * MINUTE + 1, False),
        (cron("*/10 * * * *"), MINUTE, True),
        (cron("*/10 * * * *"), MINUTE + 1, False),
    ],
)
def test_a_success_may_come_a_little_early(schedule: object, early: int, counts: bool) -> None:
    one = Watching(schedule)  # type: ignore[arg-type]
    due = one.state.due_at
    assert due is not None
    one.succeed(due - early)
    assert (one.state.due_at != due) is counts


def test_an_interval_counts_from_the_last_report() -> None:
    one = Watching(every(HOUR)).succeed(NOW + 7 * MINUTE)
    assert one.state.due_at == NOW + HOUR + 7 * MINUTE


def test_nothing_is_due_before_the_schedule_begins() -> None:
    one = Watching(every(HOUR, starts_at=NOW + DAY)).succeed(NOW + MINUTE)
    assert one.state.due_at == NOW + DAY + HOUR


# --- what changes nothing


def test_a_log_report_changes_nothing() -> None:
    one = Watching(NIGHTLY).fail(DUE)
    before = one.state
    assert one.hear(ReportStatus.LOG, DUE + MINUTE).state is before


def test_a_quick_failure_keeps_its_own_error():
    assert (
        Watching(shortest_run=MINUTE).fail(NOW, duration=5, error="disk full").state.error
        == "disk full"
    )


def test_a_success_code_does_not_turn_a_log_into_a_success():
    assert Watching(success_codes=(3,)).hear(ReportStatus.LOG, NOW, exit_status=3).health == "new"


def test_a_run_that_began_during_the_recovering_one_keeps_its_deadline():
    watching = Watching(longest_run=HOUR).fail(NOW).start(NOW + 5, "a").start(NOW + 6, "b")
    assert watching.succeed(NOW + 9, "a").look(NOW + DAY).signs == ["down", "up", "down"]


@pytest.mark.parametrize(
    ("duration", "health"), [(0, "down"), (MINUTE - 1, "down"), (MINUTE, "up"), (None, "up")]
)
def test_a_run_of_exactly_the_shortest_duration_succeeds(duration, health):
    assert Watching(shortest_run=MINUTE).succeed(NOW, duration=duration).health == health


def test_a_further_failure_keeps_the_start_of_the_downtime():
    signal = Watching().fail(NOW + HOUR).fail(NOW + 2 * HOUR).signals[-1]
    assert (signal.since, signal.count) == (NOW + HOUR, 2)


@pytest.mark.parametrize(("result", "due"), [("succeed", 3), ("fail", 1)])
def test_only_a_manual_success_makes_up_for_a_missed_run(result, due):
    watching = Watching(every(HOUR)).succeed(NOW).look(NOW + 2 * HOUR)
    assert getattr(watching, result)(NOW + 2 * HOUR, manual=True).state.due_at == NOW + due * HOUR


def test_a_run_that_waits_for_its_retry_needs_no_heartbeats():
    watching = (
        Watching(stale_after=MINUTE)
        .start(NOW, "a")
        .hear(ReportStatus.LOG, NOW + 1, run="a", will_retry=True)
    )
    assert watching.look(NOW + HOUR).health == "up"
    assert watching.start(NOW + HOUR, "a").look(NOW + HOUR + MINUTE).state.trouble == "stale"
