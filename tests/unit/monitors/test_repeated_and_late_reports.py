"""Reports that are repeated, out of order, or dated by a wrong clock."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, cron, every
from tests.support.monitors.monitors import Watching
from tests.support.monitors.states import hourly, minute, monitor_state, open_run, sent
from tests.support.tables import table
from tocsin.domain.alerts.signal import SignalKind
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.repeated_and_late_reports import (
    is_duplicate,
    is_superseded,
    update_client_times,
)
from tocsin.domain.monitors.state import ReportStatus, RunEnd

HOURLY = cron("0 * * * *")
NIGHTLY = cron("0 2 * * *")
DUE = NOW + 2 * HOUR


def test_a_resent_or_overtaken_report_of_an_ended_run_changes_nothing() -> None:
    one = Watching(NIGHTLY).start(DUE, "a").succeed(DUE + 1, "a").fail(DUE + 2, "b")
    before, later = one.state, DUE + 10 * SECOND
    assert one.start(later, "a").succeed(later, "a").fail(later, "b").state is before
    assert one.beat(DUE + HOUR, "a").state is before


@pytest.mark.parametrize(
    "began",
    [
        pytest.param(DUE - HOUR, id="an earlier run that has died"),
        pytest.param(DUE + 2 * SECOND, id="the retry that has begun since"),
    ],
)
def test_a_resent_result_does_not_end_another_run_with_its_id(began) -> None:
    one = Watching(HOURLY).succeed(NOW, "a", client_time=NOW)
    starts, result = (ReportStatus.STARTED, began), (ReportStatus.FAILED, DUE + SECOND)
    for status, time in sorted(
        [starts, (ReportStatus.STARTED, DUE), result], key=lambda report: report[1]
    ):
        one.hear(status, time, run="a", client_time=time)
    one.fail(DUE + 7 * SECOND, "a", client_time=DUE + SECOND)
    assert [run.started_at for run in one.state.runs] == [began]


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


def test_the_last_result_with_an_id_counts():
    one = Watching().start(NOW, "a").fail(NOW + SECOND, "a")
    assert one.succeed(NOW + 9 * SECOND, "a", duration=9 * SECOND).health is Health.UP
    assert one.fail(NOW + 10 * SECOND, "a").health is Health.DOWN


@pytest.mark.parametrize(("host", "behind"), [("a", 20 * SECOND), ("b", 3 * HOUR)])
def test_a_failure_from_a_clock_that_is_behind_counts(host, behind):
    one = Watching().succeed(NOW, client_time=NOW, host="a")
    assert one.fail(NOW + 1, client_time=NOW - behind, host=host).health is Health.DOWN


@pytest.mark.parametrize("delay", [None, DAY])
def test_a_failure_from_before_the_last_success_is_only_history(delay):
    one = Watching().succeed(NOW, client_time=NOW)
    assert one.fail(NOW + 1, "old", client_time=NOW - DAY, delay=delay).signs == []


def test_a_timestamp_rounded_down_does_not_reorder_reports():
    one = Watching().succeed(NOW + 100).start(NOW + 200).fail(NOW + 900, client_time=NOW, delay=900)
    assert (one.health, one.state.runs) == (Health.DOWN, ())


def test_a_delayed_success_counts_for_its_own_time():
    one = Watching(HOURLY).succeed(NOW).look(NOW + DAY)
    one.succeed(NOW + DAY, "old", client_time=5, delay=20 * HOUR)
    assert one.health is Health.DOWN


def test_a_delayed_start_leaves_time_for_its_end_to_arrive():
    one = Watching(longest_run=HOUR).start(NOW + DAY, "a", client_time=NOW, delay=DAY)
    assert one.look(NOW + DAY + SECOND).signs == []
    assert one.look(NOW + DAY + MINUTE).signs == [SignalKind.DOWN]


def test_an_older_failure_does_not_let_a_run_from_before_the_newest_one_recover():
    watching = Watching().start(NOW + HOUR, "a").fail(NOW + 2 * HOUR, "b")
    watching.fail(NOW + 3 * HOUR, "c", delay=3 * HOUR)
    assert watching.succeed(NOW + 4 * HOUR, "a").health == "down"


def test_a_start_that_its_result_has_overtaken_begins_no_run():
    assert (
        Watching().succeed(NOW, client_time=NOW).start(NOW + 1, client_time=NOW - SECOND).state.runs
        == ()
    )


def test_a_quickly_reused_run_id_counts_if_a_run_is_due():
    watching = Watching(every(10 * SECOND)).succeed(NOW, "a").succeed(NOW + 10 * SECOND, "a")
    assert watching.state.due_at == NOW + 20 * SECOND


@pytest.mark.parametrize(("behind", "health"), [(15 * MINUTE, "up"), (15 * MINUTE + 1, "down")])
def test_a_clock_may_lag_a_quarter_of_an_hour_behind_a_failure_without_a_time(behind, health):
    assert Watching().fail(NOW).succeed(NOW + SECOND, client_time=NOW - behind).health == health


@pytest.mark.parametrize(
    ("client_time", "duration"), [(None, MINUTE), (NOW - HOUR + 7, 7), (NOW - DAY, 0)]
)
def test_a_duration_mixes_no_clocks_and_is_never_negative(client_time, duration):
    watching = Watching().start(NOW, "a", client_time=NOW - HOUR)
    assert watching.succeed(NOW + MINUTE, "a", client_time=client_time).state.duration == duration


@pytest.mark.parametrize(("version", "due"), [(1, NOW - 4 * HOUR), (2, NOW)])
def test_a_run_from_before_the_creation_makes_nothing_due_before_an_edit(version, due):
    assert Watching(every(HOUR), version=version).succeed(NOW, delay=5 * HOUR).state.due_at == due


def test_an_old_failure_waits_a_minute_for_the_runs_that_followed_it():
    assert Watching(every(HOUR)).fail(NOW, delay=5 * HOUR).state.check_at == NOW + MINUTE


def ended_as(status, **fields):
    return {
        "ended": ("a",),
        "ends": {"a": RunEnd(status=status and ReportStatus(status), at=NOW, **fields)},
    }


STAMPED = {"seen_at": NOW, "client_times": {ReportStatus.SUCCEEDED: NOW}}


@table(
    ("state", "report", "expected"),
    {
        "the first result with an id is new": ({}, sent("failed", run="a"), False),
        "a result belongs to a run that has started again with its id": (
            ended_as("failed") | {"runs": (open_run(),)},
            sent("failed", run="a"),
            False,
        ),
        "a heartbeat of an ended run is outdated": (
            ended_as("failed"),
            sent("heartbeat", minute(9), run="a"),
            True,
        ),
        "without a record of the run's end a result counts": (
            {"ended": ("a",)},
            sent("failed", run="a"),
            False,
        ),
        "a cancelled run's reports are ignored": (
            ended_as(None),
            sent("failed", minute(9), run="a"),
            True,
        ),
        "the same result within thirty seconds is a resend": (
            ended_as("failed"),
            sent("failed", NOW + 30_000, run="a"),
            True,
        ),
        "the same result after that is a retry's": (
            ended_as("failed"),
            sent("failed", NOW + 30_001, run="a"),
            False,
        ),
        "a start after a failure is a retry": (ended_as("failed"), sent("started", run="a"), False),
        "a start just after the success has arrived out of order": (
            ended_as("succeeded"),
            sent("started", run="a"),
            True,
        ),
        "another result for the same run replaces the first": (
            ended_as("succeeded"),
            sent("failed", run="a"),
            False,
        ),
        "once the next run may report, the same result is that run's": (
            ended_as("failed") | {"due_at": minute(5)},
            sent("failed", run="a"),
            False,
        ),
        "while the next run may report, the same result is that run's": (
            ended_as("failed") | {"due_at": minute(4)},
            sent("failed", run="a"),
            False,
        ),
        "until the next run may report, it is a resend": (
            ended_as("failed") | {"due_at": minute(5) + 1},
            sent("failed", run="a"),
            True,
        ),
        "the same result and client time are a resend, however late": (
            ended_as("failed", client_time=NOW),
            sent("failed", minute(9), run="a", client_time=NOW),
            True,
        ),
        "a start that the client dates before the run's end is outdated": (
            ended_as("failed", client_time=NOW),
            sent("started", minute(9), run="a", client_time=NOW - 1),
            True,
        ),
        "a later client time shows a retry": (
            ended_as("failed", client_time=NOW),
            sent("failed", run="a", client_time=NOW + 1),
            False,
        ),
        "another result at the same client time is no resend": (
            ended_as("failed", client_time=NOW),
            sent("succeeded", run="a", client_time=NOW),
            False,
        ),
        "a result without a client time is judged by its arrival": (
            ended_as("failed", client_time=NOW),
            sent("failed", run="a"),
            True,
        ),
        "a queued start from before the last result is outdated": (
            {"failed_at": NOW},
            sent("started", queued=True, delay=1),
            True,
        ),
        "a queued start at the time of the last result counts": (
            {"failed_at": NOW},
            sent("started", queued=True),
            False,
        ),
        "only a queue is taken to reorder reports": (
            {"failed_at": NOW},
            sent("started", delay=1),
            False,
        ),
        "a queued result is no duplicate for being old": (
            {"failed_at": NOW},
            sent("failed", queued=True, delay=1),
            False,
        ),
        "without an id, the same status and client time are a resend": (
            STAMPED,
            sent("succeeded", client_time=NOW),
            True,
        ),
        "a result with an earlier client time is another one": (
            STAMPED,
            sent("succeeded", client_time=NOW - 1),
            False,
        ),
        "a result with a later client time is another one": (
            STAMPED,
            sent("succeeded", client_time=NOW + 1),
            False,
        ),
        "another host's clock is not compared": (
            STAMPED,
            sent("succeeded", client_time=NOW, host="other"),
            False,
        ),
        "a start dated before the last result is outdated for fifteen minutes": (
            STAMPED,
            sent("started", minute(15), client_time=NOW - 1),
            True,
        ),
        "a start dated before the last result is outdated soon after it": (
            STAMPED,
            sent("started", minute(1), client_time=NOW - 1),
            True,
        ),
        "after fifteen minutes the client's clock is taken to be wrong": (
            STAMPED,
            sent("started", minute(15) + 1, client_time=NOW - 1),
            False,
        ),
        "a start at the time of the last result is a new run": (
            STAMPED,
            sent("started", client_time=NOW),
            False,
        ),
        "a start after the last result is a new run": (
            STAMPED,
            sent("started", client_time=NOW + 1),
            False,
        ),
        "a start counts if a run is due, whatever its client time": (
            STAMPED | {"due_at": NOW},
            sent("started", client_time=NOW - 1),
            False,
        ),
    },
)
def test_a_report_is_a_duplicate_only_by_its_id_or_its_time(state, report, expected):
    assert is_duplicate(hourly().spec, monitor_state(**state), report) is expected


@pytest.mark.parametrize(
    ("state", "report", "expected"),
    [
        ({}, sent("failed", queued=True, delay=HOUR), False),
        ({"succeeded_at": NOW}, sent("failed", delay=HOUR), False),
        ({"succeeded_at": NOW}, sent("failed", queued=True, delay=1), True),
        ({"succeeded_at": NOW}, sent("failed", queued=True, delay=0), False),
        ({"succeeded_at": minute(9)}, sent("failed", queued=True, delay=0), False),
        ({"succeeded_at": minute(-9)}, sent("failed", queued=True, delay=1), False),
        ({"succeeded_at": NOW}, sent("failed", client_time=NOW, delay=1), False),
        ({"succeeded_at": NOW, "duration": 9}, sent("failed", queued=True, delay=9), False),
        ({"succeeded_at": NOW, "duration": 9}, sent("failed", queued=True, delay=10), True),
        ({"failed_at": NOW, "duration": 9}, sent("succeeded", queued=True, delay=1), True),
        ({"succeeded_at": NOW}, sent("failed", client_time=minute(-15)), False),
        ({"succeeded_at": NOW}, sent("failed", client_time=minute(-15) - 1), True),
        ({"succeeded_at": NOW}, sent("failed", client_time=minute(-60), host="other"), False),
        ({"succeeded_at": NOW}, sent("failed", queued=True), False),
        (STAMPED | {"succeeded_at": NOW}, sent("failed", client_time=minute(-9)), False),
        (
            {"failed_at": NOW, "client_times": {ReportStatus.FAILED: minute(-1)}},
            sent("succeeded", client_time=minute(-1)),
            False,
        ),
        (
            {"failed_at": NOW, "client_times": {ReportStatus.FAILED: minute(-1)}},
            sent("succeeded", client_time=minute(-1) - 1),
            True,
        ),
    ],
)
def test_a_result_is_superseded_only_by_a_certainly_newer_opposite_one(state, report, expected):
    assert is_superseded(monitor_state(**state), report, was_live=False) is expected


@pytest.mark.parametrize(
    ("report", "expected"),
    [
        (sent("failed", client_time=9), {"succeeded": NOW, "failed": 9}),
        (sent("failed"), {"succeeded": NOW}),
        (sent("succeeded"), {}),
    ],
)
def test_a_report_replaces_or_clears_the_client_time_of_its_status(report, expected):
    assert update_client_times(monitor_state(**STAMPED), report) == expected
