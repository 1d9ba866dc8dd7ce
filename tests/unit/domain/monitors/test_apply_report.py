"""How reports affect a monitor."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, cron, every
from tests.support.monitors import Watching
from tocsin.domain.alerts.incident import Trouble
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
        Trouble.FAILED,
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
    assert (one.health, one.state.trouble) == (Health.DOWN, Trouble.FAILED)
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


def test_a_resent_or_overtaken_report_of_an_ended_run_changes_nothing() -> None:
    one = Watching(NIGHTLY).start(DUE, "a").succeed(DUE + 1, "a").fail(DUE + 2, "b")
    before, later = one.state, DUE + 10 * SECOND
    assert one.start(later, "a").succeed(later, "a").fail(later, "b").state is before
    assert one.beat(DUE + HOUR, "a").state is before


def test_a_report_older_than_the_newest_changes_nothing() -> None:
    one = Watching(NIGHTLY).fail(DUE + HOUR, client_time=DUE + MINUTE)
    one.succeed(DUE + HOUR, client_time=DUE)
    assert one.health is Health.DOWN
    assert one.state.due_at == DUE + DAY


def test_an_end_that_was_overtaken_still_ends_its_run() -> None:
    one = Watching().start(NOW + 1, "a").succeed(NOW + 9, "b")
    one.succeed(NOW + 10, "a", client_time=NOW + 5)
    assert one.state.runs == ()
    assert one.state.check_at is None


def test_a_clock_that_is_ahead_does_not_silence_its_monitor() -> None:
    one = Watching(NIGHTLY).succeed(DUE, client_time=DUE + 400 * DAY)
    assert one.state.due_at == DUE + DAY
    assert one.fail(DUE + MINUTE).health is Health.DOWN


def test_clocks_of_nodes_may_differ_a_little() -> None:
    """A report without a time of its own is never older than another one."""
    one = Watching(NIGHTLY).fail(NOW).start(NOW + 100).succeed(NOW + 95)
    assert one.health is Health.UP


def test_a_start_that_is_sent_twice_requires_no_heartbeats() -> None:
    """``curl --retry`` sends it again where the answer was lost."""
    one = Watching(longest_run=10 * HOUR).start(NOW, "a").start(NOW + 20 * SECOND, "a")
    assert one.look(NOW + HOUR).health is Health.UP


def test_a_program_whose_clock_is_behind_still_ends_its_run() -> None:
    one = Watching(longest_run=HOUR).fail(NOW).start(NOW + MINUTE).beat(NOW + 2 * MINUTE)
    one.succeed(NOW + 3 * MINUTE, client_time=NOW + 5 * SECOND)
    assert (one.health, one.state.runs, one.state.duration) == (Health.UP, (), 2 * MINUTE)


# --- runs


def test_overlapping_runs_are_tracked_separately() -> None:
    one = Watching(longest_run=HOUR).start(NOW, "a").start(NOW + MINUTE, "b")
    one.succeed(NOW + 2 * MINUTE, "b")
    assert [run.id for run in one.state.runs] == ["a"]
    assert one.look(NOW + HOUR).state.trouble is Trouble.OVERRUN


def test_an_older_run_that_ends_last_makes_nothing_due_earlier() -> None:
    one = Watching(every(HOUR)).start(NOW, "a").start(NOW + 50 * MINUTE, "b")
    one.succeed(NOW + 51 * MINUTE, "b").succeed(NOW + 55 * MINUTE, "a")
    assert one.state.due_at == NOW + 115 * MINUTE


def test_a_heartbeat_replaces_a_lost_start() -> None:
    one = Watching(NIGHTLY).succeed(NOW).beat(DUE + MINUTE, "a")
    assert one.state.due_at == DUE + DAY
    assert [run.id for run in one.state.runs] == ["a"]


def test_a_heartbeat_of_a_program_that_does_not_run_its_job_is_no_run() -> None:
    one = Watching(NIGHTLY).beat(DUE - MINUTE)
    assert (one.state.runs, one.state.due_at) == ((), DUE)
    assert one.look(DUE + HOUR).state.trouble is Trouble.MISSED
