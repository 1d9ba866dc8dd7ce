"""How reports affect a monitor."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, cron, every
from tests.support.monitors.monitors import Watching
from tests.support.monitors.states import (
    ADAPTER,
    CHECK_IN,
    assert_update,
    down_with,
    hourly,
    minute,
    monitor_state,
    open_run,
    sent,
    unproven,
    unresolved,
)
from tests.support.tables import table
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.signal import SignalKind
from tocsin.domain.monitors.apply_report import apply_report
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


def apply_to(state, report, **fields):
    return apply_report(hourly(**fields), monitor_state(**state), report)


@pytest.mark.parametrize(
    ("earlier", "report", "expected"),
    [
        (None, sent("failed", error="crash"), unresolved(since=NOW, error="crash")),
        (unresolved(), sent("failed"), unresolved(count=2)),
        (unresolved("missed", count=4), sent("failed"), unresolved(since=NOW)),
        (unresolved(), sent("succeeded"), None),
        (unresolved(), sent("started"), unresolved()),
        (unresolved(), sent("ended"), unresolved()),
        (unresolved("missed"), sent("ended"), None),
        (unresolved("missed"), sent("started"), unresolved("missed")),
    ],
)
def test_a_paused_monitor_remembers_only_whether_its_problem_lasts(earlier, report, expected):
    assert_update(
        apply_to({"health": "paused", "unresolved": earlier}, report),
        {"health": "paused", "unresolved": expected, "report.ignored": True},
    )


@table(
    ("fields", "state", "report", "expected"),
    {
        "a report can end a pause": (
            {"resume_on_report": True},
            {"health": "paused"},
            sent("succeeded"),
            {"changes": ["unknown", "up"], "due_at": minute(60)},
        ),
        "a check-in's hint becomes the advice": (
            CHECK_IN,
            {},
            sent("succeeded", hint="bad zone"),
            {"advice": "bad zone"},
        ),
        "an empty hint clears it": (
            CHECK_IN,
            {"advice": "old"},
            sent("succeeded", hint=""),
            {"advice": None},
        ),
        "a check-in without a hint keeps it": (
            CHECK_IN,
            {"advice": "old"},
            sent("succeeded"),
            {"advice": "old"},
        ),
        "the hint of a success is no advice unless it is a check-in": (
            {},
            {},
            sent("succeeded", hint="bad zone"),
            {"advice": None, "report": None},
        ),
        "a start's hint is advice": ({}, {}, sent("started", hint="a pipe"), {"advice": "a pipe"}),
        "a GET is ignored if only POST counts": (
            {"post_only": True},
            {},
            sent("failed", method="GET"),
            {"health": "up", "report.ignored": True},
        ),
        "a success code does not excuse a short run": (
            {"success_codes": (3,), "shortest_run": HOUR},
            {},
            sent("failed", exit_status=3, duration=1),
            {"report.status": "failed"},
        ),
        "a success's numbers are measured": (
            {"expect": ("rows>=1",)},
            {},
            sent("succeeded", body=b"rows=1"),
            {"measurement.succeeded": True},
        ),
        "a pending run keeps the old details": (
            {},
            {"details": "old"},
            sent("log", pending=True),
            {"pending_at": NOW, "details": "old"},
        ),
        "a pending run has the client's time and details": (
            {},
            {"details": "old"},
            sent("log", pending=True, client_time=minute(-1), details="new"),
            {"pending_at": minute(-1), "details": "new"},
        ),
        "a plain log announces no run": ({}, {}, sent("log"), {"pending_at": None}),
        "a pause ignores a pending run": (
            {},
            {"health": "paused"},
            sent("log", pending=True),
            {"pending_at": None},
        ),
        "an outdated queued log announces no run": (
            {},
            {"seen_at": NOW},
            sent("log", pending=True, queued=True, delay=1),
            {"pending_at": None},
        ),
        "a first start brings it up": ({}, {"health": "new"}, sent("started"), {"health": "up"}),
        "a source's monitor waits for the result": (
            ADAPTER,
            {"health": "new"},
            sent("started"),
            {"health": "new"},
        ),
        "a start ends no problem from before a pause": (
            {},
            {"health": "unknown", "unresolved": unresolved(), "wait_until": minute(9)},
            sent("started"),
            {"health": "unknown", "wait_until": None},
        ),
        "an attempt that will be retried is no failure": (
            {},
            {},
            sent("log", run="a", will_retry=True),
            {"runs.0.awaits_retry": True, "runs.0.has_heartbeat": False, "failures": 0},
        ),
        "a later part's attempt adds no run, which may have ended long ago": (
            {},
            {},
            sent("log", run="a", part="b", will_retry=True),
            {"runs": ()},
        ),
        "a success ends the warning about proof": (
            {},
            {"health": "unknown", "unproven": unproven(has_warned=True)},
            sent("succeeded"),
            {"health": "up", "warning_signs": ["up"]},
        ),
    },
)
def test_a_report_changes_only_what_it_is_about(fields, state, report, expected):
    assert_update(apply_to(state, report, **fields), expected)


@table(
    ("fields", "run", "report", "expected"),
    {
        "within two minutes it is a resend": (
            {},
            {},
            sent("started", minute(2) - 1, run="a"),
            {"runs.0.has_heartbeat": False, "runs.0.seen_at": minute(2) - 1},
        ),
        "from two minutes on it is a heartbeat": (
            {},
            {},
            sent("started", minute(2), run="a"),
            {"runs.0.has_heartbeat": True},
        ),
        "a heartbeat keeps the first start": (
            {},
            {},
            sent("started", minute(3), run="a"),
            {"runs.0.has_heartbeat": True, "runs.0.started_at": NOW},
        ),
        "after a heartbeat it is no resend": (
            {},
            {"has_heartbeat": True},
            sent("started", minute(1), run="a"),
            {"beat_at": minute(1)},
        ),
        "it revives a stale run": (
            {},
            {"expired": True},
            sent("started", minute(1), run="a"),
            {"beat_at": minute(1), "runs.0.expired": False},
        ),
        "a source's second start is a redelivery and no heartbeat": (
            ADAPTER,
            {},
            sent("started", minute(3), run="a"),
            {"beat_at": None, "obstacle": "no quota"},
        ),
        "an awaited retry is an attempt": (
            {},
            {"awaits_retry": True},
            sent("started", minute(3), run="a"),
            {"beat_at": None, "runs.0.awaits_retry": False},
        ),
        "a blocked run's start clears the obstacle": (
            {},
            {"blocked_at": minute(1)},
            sent("started", minute(3), run="a"),
            {"beat_at": None, "obstacle": None},
        ),
        "without a run id it is a restart": (
            {},
            {"id": ""},
            sent("started", minute(3)),
            {"runs.0.restarted_at": minute(3), "began_at": minute(3)},
        ),
        "a source's start without an id is a restart": (
            ADAPTER,
            {"id": ""},
            sent("started", minute(3)),
            {"runs.0.restarted_at": minute(3)},
        ),
        "a start that continues is a heartbeat": (
            {},
            {"id": ""},
            sent("started", minute(3), continues=True),
            {"beat_at": minute(3)},
        ),
        "with stale_after, a start needs no run id to be a heartbeat": (
            {"stale_after": HOUR},
            {"id": ""},
            sent("started", minute(3)),
            {"beat_at": minute(3)},
        ),
        "a heartbeat revives a run within its limit": (
            {},
            {"expired": True},
            sent("heartbeat", minute(66) - 1, run="a"),
            {"runs.0.expired": False},
        ),
        "none revives a run at its limit": (
            {},
            {"expired": True},
            sent("heartbeat", minute(66), run="a"),
            {"runs.0.expired": True},
        ),
        "none revives a run past its limit": (
            {},
            {"expired": True},
            sent("heartbeat", minute(67), run="a"),
            {"runs.0.expired": True},
        ),
        "a heartbeat ends the wait for a retry": (
            {},
            {"awaits_retry": True},
            sent("heartbeat", minute(67), run="a"),
            {"runs.0.expired": False, "runs.0.awaits_retry": False},
        ),
    },
)
def test_a_second_start_is_a_resend_an_attempt_a_restart_or_a_heartbeat(
    fields, run, report, expected
):
    assert_update(
        apply_to({"runs": (open_run(**run),), "obstacle": "no quota"}, report, **fields), expected
    )


@pytest.mark.parametrize(
    ("trouble", "other_seen_at", "health"),
    [
        ("stale", minute(-1), "up"),
        ("stale", NOW, "down"),
        ("stale", minute(1), "down"),
        ("silent", minute(-1), "up"),
        ("overrun", minute(-1), "down"),
    ],
)
def test_a_heartbeat_recovers_unless_another_run_of_the_alert_is_stale(
    trouble, other_seen_at, health
):
    runs = tuple(
        open_run(at, id=name, expired=True, has_heartbeat=True)
        for name, at in (("b", other_seen_at), ("a", NOW))
    )
    assert (
        apply_to(
            down_with(trouble, since=minute(10), runs=runs), sent("heartbeat", minute(20), run="a")
        ).state.health
        == health
    )


@pytest.mark.parametrize(
    ("state", "report", "expected"),
    [
        (
            {},
            sent("succeeded", duration=MINUTE),
            {
                "began_at": minute(-1),
                "duration": MINUTE,
                "durations.longest": MINUTE,
                "warning_signs": [],
            },
        ),
        ({"duration": 9}, sent("succeeded"), {"began_at": NOW, "duration": 9, "durations": None}),
        (
            {},
            sent("failed", duration=MINUTE),
            {"durations": None, "failed_runs": 1, "warning_signs": ["down"]},
        ),
        ({"failed_runs": 1}, sent("succeeded"), {"failed_runs": 2}),
        ({"succeeded_at": minute(9)}, sent("succeeded"), {"succeeded_at": NOW}),
        ({"succeeded_at": minute(-1)}, sent("succeeded", delay=HOUR), {"succeeded_at": minute(-1)}),
        ({"failed_at": minute(9)}, sent("failed"), {"failed_at": NOW}),
        ({}, sent("failed", manual=True), {"unproven": None, "began_at": None}),
        (
            {"due_at": NOW},
            sent("failed", host="web1"),
            {"unproven.count": 1, "hosts.failed": ("web1",)},
        ),
        (
            down_with("failed", failed_at=NOW, failures=2, misses=2),
            sent("succeeded"),
            {"health": "up", "failures": 0, "misses": 0, "alerting": False},
        ),
        (
            down_with("failed", failed_at=minute(-1)),
            sent("succeeded", duration=MINUTE + 1),
            {"health": "down"},
        ),
        (
            down_with("missed", due_at=minute(-60)),
            sent("succeeded", minute(6), delay=HOUR),
            {"health": "up"},
        ),
        (
            down_with("missed", due_at=minute(-60)),
            sent("succeeded", minute(6) + 1, delay=HOUR),
            {"health": "down"},
        ),
        (
            down_with("overrun", runs=(open_run(minute(-90), expired=True, named_at=NOW),)),
            sent("succeeded", run="b"),
            {"health": "down"},
        ),
        (
            down_with("failed", runs=(open_run(minute(-1)),)),
            sent("succeeded", run="b"),
            {"runs.0.expired": True, "runs.0.is_overtaken": True},
        ),
        (
            down_with("failed", runs=(open_run(),)),
            sent("succeeded", run="b"),
            {"runs.0.expired": False, "runs.0.is_overtaken": False},
        ),
        (
            down_with("failed", runs=(open_run(minute(-1), has_heartbeat=True),)),
            sent("succeeded", run="b"),
            {"runs.0.expired": False},
        ),
        (
            {"runs": (open_run(),)},
            sent("succeeded", run="b", duration=1),
            {"runs.0.is_overtaken": False},
        ),
    ],
)
def test_a_result_records_its_run_and_recovers_only_if_nothing_else_is_wrong(
    state, report, expected
):
    assert_update(apply_to(state, report), expected)


@pytest.mark.parametrize(
    ("state", "offsets"),
    [
        ({}, ()),
        ({"succeeded_at": None}, (2,)),
        ({"misses": 1}, (2,)),
        ({"offsets": (2,)}, (2, 2)),
        (down_with("missed"), (2,)),
    ],
)
def test_a_success_is_compared_with_whole_hours_only_after_a_sign_of_trouble(state, offsets):
    assert (
        apply_to(
            {"succeeded_at": NOW - DAY} | state,
            sent("succeeded", minute(120)),
            schedule=cron("0 0 * * *"),
        ).state.offsets
        == offsets
    )
