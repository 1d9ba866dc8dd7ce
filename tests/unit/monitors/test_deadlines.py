"""How missing reports affect a monitor."""

from dataclasses import replace

import pytest

from tests.support import build
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, at, cron, every
from tests.support.monitors.monitors import Watching, outage
from tests.support.monitors.states import (
    ADAPTER,
    CHECK_IN,
    assert_update,
    down_with,
    hourly,
    minute,
    monitor_state,
    open_run,
    unproven,
)
from tests.support.tables import table
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.signal import SignalKind
from tocsin.domain.instant import parse_instant
from tocsin.domain.monitors.deadlines import check_deadlines, check_unless_queued, miss_deadline
from tocsin.domain.monitors.due_times import report_deadline
from tocsin.domain.monitors.model import Health, MonitorSpec
from tocsin.domain.monitors.state import Outage
from tocsin.domain.schedule import Schedule

NIGHTLY = cron("0 2 * * *")
DUE = NOW + 2 * HOUR


@pytest.mark.parametrize(
    ("schedule", "grace"),
    [
        (every(5 * MINUTE), MINUTE),
        (every(3 * HOUR), 18 * MINUTE),
        (NIGHTLY, HOUR),
        (cron("*/30 * * * *"), 3 * MINUTE),
        (cron("0 2 * * *", jitter=5 * MINUTE), HOUR + 5 * MINUTE),
        (at(DUE), 10 * MINUTE),
    ],
)
def test_the_grace_is_a_tenth_of_the_interval(schedule: Schedule, grace: int) -> None:
    assert report_deadline(MonitorSpec(schedule=schedule), DUE) == DUE + grace
    assert report_deadline(MonitorSpec(schedule=schedule, grace=0), DUE) == DUE + schedule.jitter


@pytest.mark.parametrize(
    ("due", "more"),
    [
        ("2026-03-29T01:00:00Z", HOUR),  # 02:30 is skipped: some run it at 03:00, some at 03:30.
        ("2026-10-25T00:30:00Z", HOUR),  # 02:30 comes twice: some run it at the second one.
        ("2026-10-26T01:30:00Z", 0),
    ],
)
def test_the_grace_is_an_hour_longer_across_a_clock_change(due: str, more: int) -> None:
    spec = MonitorSpec(schedule=cron("30 2 * * *", "Europe/Berlin"), grace=MINUTE)
    instant = parse_instant(due)
    assert spec.schedule is not None
    assert spec.schedule.next_after(instant - 1) == instant
    assert report_deadline(spec, instant) == instant + MINUTE + more


def test_a_monitor_silent_past_its_grace_is_down() -> None:
    one = Watching(NIGHTLY).succeed(NOW)
    assert one.look(DUE + HOUR - 1).health is Health.UP
    one.look(DUE + HOUR + 700)
    assert (one.health, one.state.trouble, one.state.since) == (
        Health.DOWN,
        AlertType.MISSED,
        DUE + HOUR,
    )
    assert one.changes == [Health.UP, Health.LATE, Health.DOWN]
    assert (one.signals[0].since, one.signals[0].count) == (DUE, 1)


@pytest.mark.parametrize(
    ("schedule", "missed"), [(NIGHTLY, 3), (every(HOUR), 71), (every(MINUTE), 71 * 60 + 59)]
)
def test_misses_keep_counting_while_a_monitor_is_down(schedule: Schedule, missed: int) -> None:
    one = Watching(schedule).succeed(NOW)
    for hour in range(1, 73):
        one.look(NOW + hour * HOUR)
    assert (one.signals[-1].count, one.signals[-1].since) == (missed, one.signals[0].since)
    assert one.changes.count(Health.DOWN) == 1
    assert one.state.check_at is not None
    assert one.state.check_at > NOW + 72 * HOUR + 5 * MINUTE, "not at each of its minutes"


def test_a_down_monitor_misses_nothing_in_an_outage_of_tocsin() -> None:
    one = Watching(NIGHTLY).fail(NOW).look(DUE + 2 * HOUR, outage(DUE - HOUR, DUE + 2 * HOUR))
    assert (one.health, one.state.trouble, one.signs) == (
        Health.DOWN,
        AlertType.FAILED,
        [SignalKind.DOWN],
    )


def test_a_run_that_died_while_the_monitor_was_down_does_not_spoil_the_recovery() -> None:
    one = Watching(NIGHTLY, longest_run=HOUR).fail(NOW).start(DUE, "killed").look(DUE + HOUR)
    assert one.state.trouble is AlertType.FAILED
    one.start(DUE + DAY, "good").succeed(DUE + DAY + MINUTE, "good")
    assert one.look(DUE + DAY + HOUR).health is Health.UP


def test_recovery_needs_a_heartbeat_from_every_stale_run() -> None:
    one = Watching().beat(NOW, "a").beat(NOW + MINUTE, "b").look(NOW + HOUR)
    assert one.beat(NOW + HOUR, "a").health is Health.DOWN
    assert one.beat(NOW + HOUR + 1, "b").health is Health.UP


def test_a_monitor_is_down_at_its_threshold_of_consecutive_misses() -> None:
    one = Watching(every(HOUR), misses=3).succeed(NOW).look(NOW + 3 * HOUR)
    assert (one.health, one.state.misses) == (Health.UP, 2)
    assert one.succeed(NOW + 3 * HOUR).look(NOW + 6 * HOUR).health is Health.UP
    assert one.look(NOW + 7 * HOUR).signals[0].count == 3


def test_a_monitor_that_never_reported_alerts_once() -> None:
    one = Watching(NIGHTLY).look(DUE + HOUR)
    assert (one.health, one.signals[0].trouble) == (Health.NEW, AlertType.NEVER_REPORTED)
    assert one.look(DUE + 30 * DAY).signs == [SignalKind.DOWN]
    assert one.start(DUE + 30 * DAY).signs == [SignalKind.DOWN]
    assert one.succeed(DUE + 30 * DAY).signs == [SignalKind.DOWN, SignalKind.UP]


def test_nothing_is_missed_without_a_schedule() -> None:
    assert Watching().succeed(NOW).look(NOW + 400 * DAY).health is Health.UP


# --- runs


@pytest.mark.parametrize(
    ("schedule", "longest", "limit"),
    [
        (cron("0 * * * *"), None, HOUR + 6 * MINUTE),
        (cron("0 3 * * SUN"), None, 24 * HOUR),
        (None, None, 24 * HOUR),
        (None, 7 * MINUTE, 7 * MINUTE),
    ],
)
def test_a_run_that_never_ends_is_an_overrun(
    schedule: Schedule | None, longest: int | None, limit: int
) -> None:
    one = Watching(schedule, longest_run=longest).start(NOW)
    assert one.look(NOW + limit - 1).health is Health.UP
    one.look(NOW + limit)
    assert (one.health, one.state.trouble) == (Health.DOWN, AlertType.OVERRUN)


def test_the_success_of_an_overrun_recovers_the_monitor() -> None:
    one = Watching(longest_run=HOUR).start(NOW, "a").look(NOW + HOUR)
    assert one.beat(NOW + 2 * HOUR, "a").health is Health.DOWN
    assert one.succeed(NOW + 3 * HOUR, "a").health is Health.UP


def test_an_overrun_alerts_once() -> None:
    one = Watching(longest_run=HOUR).start(NOW, "a").look(NOW + HOUR)
    one.beat(NOW + 2 * HOUR, "a").succeed(NOW + 3 * HOUR, "b").look(NOW + 4 * HOUR)
    assert (one.health, one.signs) == (Health.UP, [SignalKind.DOWN, SignalKind.UP])


def test_a_run_within_longest_run_may_outlast_the_next_due_time() -> None:
    """``flock -n`` skips a fire while the one before runs."""
    hourly = cron("0 * * * *")
    one = Watching(hourly, longest_run=3 * HOUR).start(NOW).look(NOW + 2 * HOUR + 30 * MINUTE)
    assert one.health is Health.UP
    one.succeed(NOW + 2 * HOUR + 31 * MINUTE)
    assert one.state.due_at == NOW + 3 * HOUR
    dead = Watching(hourly, longest_run=3 * HOUR).start(NOW).look(NOW + 3 * HOUR)
    assert dead.health is Health.DOWN


def test_an_older_run_that_hangs_hides_no_miss() -> None:
    one = Watching(cron("0 * * * *"), longest_run=20 * HOUR).start(NOW, "hangs")
    one.start(NOW + HOUR, "b").succeed(NOW + HOUR + MINUTE, "b")
    assert one.look(NOW + 2 * HOUR + 6 * MINUTE).state.trouble is AlertType.MISSED


def test_a_run_whose_heartbeats_stop_is_stale_until_the_next_one() -> None:
    one = Watching().start(NOW, "a").beat(NOW + MINUTE, "a")
    assert one.look(NOW + 11 * MINUTE - 1).health is Health.UP
    one.look(NOW + 11 * MINUTE)
    assert (one.health, one.state.trouble) == (Health.DOWN, AlertType.STALE)
    assert one.beat(NOW + 12 * MINUTE, "a").health is Health.UP


def test_heartbeats_of_one_run_say_nothing_about_another() -> None:
    one = Watching().start(NOW, "a").start(NOW, "b").beat(NOW + 1, "a").beat(NOW + 2, "b")
    one.beat(NOW + 9 * MINUTE, "b").look(NOW + 11 * MINUTE).beat(NOW + 12 * MINUTE, "b")
    assert (one.health, one.state.trouble) == (Health.DOWN, AlertType.STALE)


def test_a_heartbeat_does_not_end_a_failure() -> None:
    assert Watching().fail(NOW).start(NOW + 1, "a").beat(NOW + 2, "a").health is Health.DOWN


# --- outages of Tocsin


def test_monitors_due_in_an_outage_get_extra_time_and_then_alert_together() -> None:
    one = Watching(NIGHTLY).succeed(NOW)
    out = outage(DUE - HOUR, DUE + 3 * HOUR)
    one.look(DUE + 3 * HOUR, out)
    assert (one.health, one.signs) == (Health.UNKNOWN, [])
    assert one.look(DUE + 4 * HOUR - 1, out).signs == []
    one.look(DUE + 4 * HOUR, out)
    assert (one.signals[0].trouble, one.signals[0].cause) == (AlertType.SILENT, "monitor:silent")
    assert one.look(DUE + DAY + HOUR, out).state.trouble is AlertType.MISSED
    assert one.succeed(DUE + DAY + 2 * HOUR).signs == [
        SignalKind.DOWN,
        SignalKind.DOWN,
        SignalKind.UP,
    ]


def test_the_next_report_ends_the_unknown_state_after_an_outage() -> None:
    out = outage(DUE - 10 * SECOND, DUE + 30 * SECOND)
    one = Watching(NIGHTLY).succeed(NOW).look(DUE + HOUR, out)
    assert one.health is Health.UNKNOWN
    assert (one.start(DUE + HOUR + MINUTE).health, one.signs) == (Health.UP, [])


def test_an_outage_just_before_the_due_time_makes_the_health_unknown() -> None:
    out = outage(DUE - MINUTE, DUE - 5 * SECOND)
    assert Watching(NIGHTLY).succeed(NOW).look(DUE + HOUR, out).health is Health.UNKNOWN


def test_an_outage_that_was_over_before_hides_nothing() -> None:
    out = outage(DUE - 8 * HOUR, DUE - HOUR)
    assert Watching(NIGHTLY).succeed(NOW).look(DUE + HOUR, out).health is Health.DOWN


def test_a_run_that_may_have_ended_in_an_outage_is_not_said_to_overrun() -> None:
    one = Watching(longest_run=HOUR).start(NOW, "a")
    assert one.look(NOW + HOUR, outage(NOW + MINUTE, NOW + 9 * MINUTE)).health is Health.UNKNOWN


def test_a_second_outage_does_not_lose_the_recovery_signal() -> None:
    first, second = outage(DUE - HOUR, DUE + HOUR), outage(DUE + DAY, DUE + DAY + HOUR)
    one = Watching(NIGHTLY).succeed(NOW).look(DUE + HOUR, first).look(DUE + 2 * HOUR, first)
    assert one.signs == [SignalKind.DOWN]
    one.look(DUE + DAY + HOUR, first, second).succeed(DUE + DAY + 2 * HOUR)
    assert one.signs == [SignalKind.DOWN, SignalKind.UP]


def test_a_monitor_has_its_own_times_instead_of_the_defaults() -> None:
    assert Watching(NIGHTLY, early=HOUR).succeed(DUE - HOUR).state.due_at == DUE + DAY
    spec = MonitorSpec(schedule=cron("30 2 * * *", "Europe/Berlin"), grace=0, clock_change_grace=7)
    repeated = parse_instant("2026-10-25T00:30:00Z")
    assert report_deadline(spec, repeated) == repeated + 7
    out = outage(DUE - HOUR, DUE + HOUR)
    one = Watching(NIGHTLY, outage_wait=3 * HOUR).succeed(NOW).look(DUE + HOUR, out)
    assert one.look(DUE + 4 * HOUR - 1, out).signs == []
    assert one.look(DUE + 4 * HOUR, out).signs == [SignalKind.DOWN]


@pytest.mark.parametrize(
    ("own", "seconds", "health"),
    [
        (None, 30, Health.DOWN),
        (None, 31, Health.UNKNOWN),
        (10_000, 11, Health.UNKNOWN),
        (5 * MINUTE, 299, Health.DOWN),
    ],
)
def test_a_monitor_sets_its_own_outage_threshold(
    own: int | None, seconds: int, health: Health
) -> None:
    one = Watching(NIGHTLY, outage_after=own).succeed(NOW)
    assert one.look(DUE + HOUR, outage(DUE, DUE + seconds * 1_000)).health is health


def test_a_cancelled_run_raises_no_alarm_and_the_next_is_still_expected() -> None:
    one = Watching(NIGHTLY, longest_run=HOUR).start(DUE, "a").cancel(DUE + MINUTE)
    one.beat(DUE + 2 * MINUTE, "a").fail(DUE + 3 * MINUTE, "a").look(DUE + DAY)
    assert (one.state.runs, one.signs) == ((), [])
    assert one.look(DUE + DAY + HOUR).state.trouble is AlertType.MISSED


def test_a_cancelled_run_is_forgiven_the_fire_time_that_it_outlasted() -> None:
    one = Watching(NIGHTLY, longest_run=2 * DAY).start(DUE).cancel(DUE + DAY + MINUTE)
    assert one.look(DUE + 2 * DAY).signs == []


def test_cancelling_a_run_hides_neither_another_nor_a_failure() -> None:
    one = Watching(longest_run=HOUR).start(NOW, "a").start(NOW, "b").cancel(NOW + 1, "a")
    assert one.look(NOW + HOUR).cancel(NOW + HOUR).health is Health.DOWN


@pytest.mark.parametrize(("failing", "health"), [({"reports"}, "up"), ({"other"}, "down")])
def test_a_deadline_waits_only_for_the_monitors_own_queue(failing, health):
    watching = Watching(every(HOUR)).succeed(NOW, queued=True, source="reports")
    state = check_unless_queued(failing, watching.monitor, watching.state, NOW + DAY, ()).state
    assert (state.health, state.check_at > NOW + DAY) == (health, True)


def test_a_failing_queue_does_not_prolong_a_pause():
    watching = Watching().succeed(NOW, queued=True, source="reports").pause(NOW, NOW + DAY)
    assert (
        check_unless_queued(
            {"reports"}, watching.monitor, watching.state, NOW + DAY, ()
        ).state.health
        == "unknown"
    )


def test_a_check_ahead_of_the_deadline_counts_no_miss():
    watching = Watching(every(HOUR)).succeed(NOW)
    watching.state = replace(watching.state, check_at=NOW)
    assert watching.look(NOW + HOUR).signals == []


@pytest.mark.parametrize(
    ("start", "end", "deadline"),
    [(0, 30, 60), (0, 31, 331), (-99, 0, 300), (-99, -1, 60), (60, 100, 400), (61, 100, 60)],
)
def test_only_a_long_outage_while_a_report_is_expected_moves_its_deadline(start, end, deadline):
    spec = MonitorSpec(schedule=every(HOUR), grace=MINUTE, early=0)
    assert (
        miss_deadline(spec, NOW, [outage(NOW + start * SECOND, NOW + end * SECOND)])
        == NOW + deadline * SECOND
    )


def test_an_outage_during_a_run_leaves_a_failed_monitor_down():
    watching = Watching(longest_run=HOUR).fail(NOW).start(NOW + MINUTE)
    assert watching.look(NOW + DAY, outage(NOW + HOUR, NOW + DAY)).changes == ["down"]


def test_an_interval_is_neither_due_nor_missed_after_its_end():
    watching = Watching(every(HOUR, ends_at=NOW + 3 * HOUR)).succeed(NOW).look(NOW + DAY)
    assert (watching.state.misses, watching.state.check_at) == (3, None)


def test_an_outage_excuses_a_run_again_after_any_result():
    watching = Watching(longest_run=HOUR, failures=9)
    for began in (NOW, NOW + DAY):
        watching.start(began).look(began + 2 * HOUR, outage(began + 1, began + 2 * HOUR))
        assert (watching.health, watching.signals) == ("unknown", [])
        watching.fail(began + 2 * HOUR + MINUTE)


def test_a_miss_does_not_wait_for_the_end_of_the_wait_after_an_outage():
    watching = Watching(every(HOUR), outage_wait=DAY).succeed(NOW)
    watching.look(NOW + 2 * HOUR, outage(NOW, NOW + 2 * HOUR)).look(NOW + 4 * HOUR)
    assert [signal.trouble for signal in watching.signals] == ["missed"]


def check_at(now, fields, state, *outages):
    before = monitor_state(**{"check_at": now} | state)
    return check_deadlines(
        hourly(**fields),
        before,
        now,
        [Outage(start=minute(start), end=minute(end)) for start, end in outages],
    )


@table(
    ("now", "fields", "state", "expected"),
    {
        "nothing is missed within the grace period": (
            minute(6) - 1,
            {},
            {},
            {"health": "up", "check_at": minute(6)},
        ),
        "the run is missed when the grace period ends": (
            minute(6),
            {},
            {},
            {
                "health": "down",
                "misses": 1,
                "missed_at": NOW,
                "signals.0.since": NOW,
                "overdue.since": NOW,
            },
        ),
        "a miss below the threshold is tolerated": (
            minute(6),
            {"misses": 2},
            {},
            {"health": "up", "misses": 1, "due_at": minute(60), "warning_signs": ["down"]},
        ),
        "a miss beyond the threshold alerts too": (
            minute(6),
            {"misses": 2},
            {"misses": 2},
            {"health": "down"},
        ),
        "a miss of the final run always alerts": (
            minute(10),
            {"misses": 2, "schedule": build.at(NOW)},
            {},
            {"health": "down"},
        ),
        "a monitor that never reported stays new": (
            minute(6),
            {},
            {"health": "new"},
            {"health": "new", "alerting": True, "signals.0.trouble": "never_reported"},
        ),
        "a new monitor warns only once": (
            minute(6),
            {},
            {"health": "new", "alerting": True},
            {"signs": []},
        ),
        "a miss turns a warning into an alert": (
            minute(6),
            {},
            {"health": "unknown", "alerting": True},
            {"health": "down"},
        ),
        "no run is expected while one is going": (
            minute(6),
            {"longest_run": DAY},
            {"began_at": minute(-60), "runs": (open_run(minute(-60)),)},
            {"health": "up", "due_at": minute(60)},
        ),
        "misses after a failure are counted and signalled": (
            minute(126),
            {},
            down_with("failed"),
            {
                "misses": 3,
                "missed_at": minute(120),
                "signals.0.trouble": "missed",
                "signals.0.since": NOW,
            },
        ),
        "a counted miss is not counted again": (
            minute(126) - 1,
            {},
            down_with("missed", misses=1, missed_at=NOW),
            {"misses": 2, "signals.0.since": NOW},
        ),
        "the threshold also applies while it is down": (
            minute(6),
            {"misses": 2},
            down_with("failed"),
            {"misses": 1, "signs": []},
        ),
        "a failure hides no miss": (minute(6), {}, down_with("failed"), {"signs": ["down"]}),
        "a source's overrun explains the first misses": (
            minute(6),
            ADAPTER,
            down_with("overrun", began_at=minute(-60)),
            {"signs": []},
        ),
        "a source's overrun explains no later misses": (
            minute(6),
            ADAPTER,
            down_with("overrun", began_at=minute(-60), missed_at=minute(-60)),
            {"signs": ["down"]},
        ),
        "a source's failure explains no miss": (
            minute(6),
            ADAPTER,
            down_with("failed", began_at=minute(-60)),
            {"signs": ["down"]},
        ),
        "without a source, an overrun explains no miss": (
            minute(6),
            {},
            down_with("overrun", began_at=minute(-60)),
            {"signs": ["down"]},
        ),
        "it warns when the wait after an outage ends": (
            minute(2),
            {},
            {"health": "unknown", "wait_until": minute(2)},
            {"alerting": True, "signs": ["down"], "health": "unknown"},
        ),
        "it warns if that wait has ended": (
            minute(2),
            {},
            {"health": "unknown", "wait_until": minute(1)},
            {"signs": ["down"]},
        ),
        "it is quiet during that wait": (
            minute(2),
            {},
            {"health": "unknown", "wait_until": minute(3)},
            {"signs": []},
        ),
        "that warning is not repeated": (
            minute(2),
            {},
            {"health": "unknown", "wait_until": minute(2), "alerting": True},
            {"signs": []},
        ),
        "a miss of the awaited run replaces that warning": (
            minute(6),
            {},
            {"health": "unknown", "wait_until": minute(6)},
            {"health": "down", "signs": ["down"]},
        ),
        "a late check signals both the wait's end and an earlier miss": (
            minute(7),
            {},
            {"health": "unknown", "wait_until": minute(7)},
            {"signs": ["down", "down"]},
        ),
        "missing proof warns at its time": (
            minute(2),
            {},
            {"unproven": unproven(warn_at=minute(2))},
            {"has_warned": True},
        ),
        "a late check still warns of it": (
            minute(2),
            {},
            {"unproven": unproven(warn_at=minute(1))},
            {"has_warned": True},
        ),
        "it does not warn before its time": (
            minute(2),
            {},
            {"unproven": unproven(warn_at=minute(3))},
            {"has_warned": False},
        ),
        "too few unproven runs give no warning": (
            minute(2),
            {},
            {"unproven": unproven()},
            {"has_warned": False},
        ),
    },
)
def test_each_deadline_applies_from_its_very_instant(now, fields, state, expected):
    assert_update(check_at(now, fields, {"due_at": NOW} | state), expected)


@table(
    ("now", "fields", "run", "state", "expected"),
    {
        "a run may last into the next grace period": (minute(66) - 1, {}, {}, {}, {"health": "up"}),
        "an overrun counts as a failure from its start": (
            minute(66),
            {},
            {},
            {},
            {
                "trouble": "overrun",
                "error": "a run did not end within 1h6m",
                "failures": 1,
                "failed_at": NOW,
                "runs.0.is_counted": True,
                "signals.0.since": NOW,
                "is_estimate": False,
                "failed_runs": 0,
            },
        ),
        "after tolerated failures it counts only once it reports a failure": (
            minute(66),
            {"failures": 3},
            {},
            {"failures": 2, "failed_at": minute(5)},
            {"failures": 2, "failed_at": minute(5), "runs.0.is_counted": False},
        ),
        "a monitor that is down keeps its error": (
            minute(66),
            {},
            {},
            down_with("failed", error="crash"),
            {"error": "crash", "trouble": "failed", "signals.0.trouble": "overrun"},
        ),
        "a later start shows that it is lost": (
            minute(66),
            {},
            {},
            {"began_at": minute(5)},
            {
                "failed_runs": 1,
                "error": "a run did not end within 1h6m; "
                "another run has started, so it counts as lost",
            },
        ),
        "a live run's problem begins at its limit": (
            minute(66),
            {},
            {"named_at": minute(65)},
            {},
            {"signals.0.since": minute(66)},
        ),
        "the limit is shown in whole seconds": (
            minute(1),
            {"longest_run": 42_400},
            {},
            {},
            {"error": "a run did not end within 42s"},
        ),
        "a limit below a second is not shown as zero": (
            minute(1),
            {"longest_run": 400},
            {},
            {},
            {"error": "a run did not end within 400ms"},
        ),
        "a run whose heartbeats stop is stale": (
            minute(12),
            {},
            {"has_heartbeat": True, "seen_at": minute(2)},
            {},
            {"trouble": "stale", "error": "no heartbeat for 10m"},
        ),
        "a run that stays blocked fails with its obstacle": (
            minute(8),
            {},
            {"blocked_at": minute(2), "obstacle": "no quota", "is_overtaken": True},
            {},
            {"trouble": "failed", "error": "no quota"},
        ),
        "a learned limit is only an estimate": (
            minute(63),
            {},
            {"usual_limit": 63 * MINUTE},
            {},
            {"is_estimate": True, "signals.0.since": NOW},
        ),
        "the schedule's earlier limit is no estimate": (
            minute(66),
            {},
            {"usual_limit": 2 * HOUR},
            {},
            {"is_estimate": False, "error": "a run did not end within 1h6m"},
        ),
        "a limit that the user set is no estimate": (
            minute(63),
            {"longest_run": 63 * MINUTE},
            {"usual_limit": 63 * MINUTE},
            {},
            {"is_estimate": False},
        ),
        "a reported obstacle proves the problem, so it is no estimate": (
            minute(63),
            {},
            {"usual_limit": 63 * MINUTE},
            {"obstacle": "no quota"},
            {"is_estimate": False},
        ),
        "the scheduler's own limit is no estimate": (
            minute(121),
            {"max_duration": 2 * HOUR},
            {"usual_limit": HOUR},
            {},
            {"is_estimate": False},
        ),
        "a later success forgives a lost run": (
            minute(66),
            {},
            {"is_overtaken": True},
            {},
            {"health": "up", "forgiven_runs": 1, "runs.0.expired": True},
        ),
        "breaking longest_run is not forgiven": (
            minute(60),
            {"longest_run": HOUR},
            {"is_overtaken": True},
            {},
            {"health": "down"},
        ),
        "breaking the scheduler's limit is not forgiven": (
            minute(66),
            {"max_duration": HOUR},
            {"is_overtaken": True},
            {},
            {"health": "down"},
        ),
        "breaking stale_after is not forgiven": (
            minute(1),
            {"stale_after": MINUTE},
            {"is_overtaken": True},
            {},
            {"health": "down"},
        ),
        "a lost run that has not broken stale_after is forgiven": (
            minute(66),
            {"stale_after": DAY},
            {"is_overtaken": True},
            {},
            {"health": "up"},
        ),
        "the default heartbeat limit is forgiven": (
            minute(10),
            {},
            {"is_overtaken": True, "has_heartbeat": True},
            {},
            {"health": "up"},
        ),
        "a run that awaits a retry is not lost, so it is not forgiven": (
            minute(66),
            {},
            {"is_overtaken": True, "awaits_retry": True},
            {},
            {"health": "down"},
        ),
        "a lost check-in counts as a tolerated miss": (
            minute(66),
            CHECK_IN | {"misses": 2},
            {},
            {},
            {"health": "up", "misses": 1, "unproven.outcome": "unfinished", "forgiven_runs": 0},
        ),
        "lost check-ins alert at the threshold": (
            minute(66),
            CHECK_IN | {"misses": 2},
            {},
            {"misses": 1},
            {"health": "down", "misses": 2},
        ),
        "lost check-ins alert beyond the threshold": (
            minute(66),
            CHECK_IN | {"misses": 2},
            {},
            {"misses": 2},
            {"health": "down"},
        ),
        "during an alert, a lost check-in is no miss": (
            minute(66),
            CHECK_IN | {"misses": 2},
            {},
            down_with("failed"),
            {"misses": 0, "signs": ["down"]},
        ),
    },
)
def test_a_run_past_its_deadline_is_forgiven_tolerated_or_named_by_its_problem(
    now, fields, run, state, expected
):
    assert_update(check_at(now, fields, {"runs": (open_run(**run),)} | state), expected)


@table(
    ("now", "fields", "state", "outages", "expected"),
    {
        "an earlier outage excuses nothing": (minute(6), {}, {}, [(-9, -6)], {"health": "down"}),
        "an outage that ends as reports may begin could have lost an early one": (
            minute(6),
            {},
            {},
            [(-9, -5)],
            {
                "health": "unknown",
                "trouble": "silent",
                "wait_until": minute(66),
                "due_at": minute(60),
            },
        ),
        "an outage at the deadline counts": (minute(9), {}, {}, [(6, 9)], {"health": "unknown"}),
        "a later outage excuses nothing": (minute(9), {}, {}, [(7, 9)], {"health": "down"}),
        "outage_wait counts from the last outage": (
            minute(6),
            {"outage_wait": 20 * MINUTE},
            {"duration": HOUR},
            [(0, 1), (2, 4)],
            {"wait_until": minute(24)},
        ),
        "the wait is at least the grace period": (
            minute(6),
            {"outage_wait": MINUTE},
            {},
            [(2, 4)],
            {"wait_until": minute(10)},
        ),
        "the default wait adds the last run's duration": (
            minute(6),
            {"schedule": every(DAY), "grace": MINUTE},
            {"duration": HOUR},
            [(0, 4)],
            {"wait_until": minute(69)},
        ),
        "the default wait is five minutes": (
            minute(6),
            {"schedule": every(DAY), "grace": MINUTE},
            {},
            [(0, 4)],
            {"wait_until": minute(9)},
        ),
        "a run that is due within an hour is awaited": (
            minute(6),
            {"schedule": every(HOUR), "grace": MINUTE},
            {},
            [(0, 4)],
            {"wait_until": minute(67)},
        ),
        "a later run is not awaited": (
            minute(6),
            {"schedule": every(HOUR + 1), "grace": MINUTE},
            {},
            [(0, 4)],
            {"wait_until": minute(9)},
        ),
        "a second outage does not extend the wait": (
            minute(6),
            {},
            {"health": "unknown", "wait_until": minute(20)},
            [(0, 4)],
            {"wait_until": minute(20)},
        ),
        "if the awaited run meets an outage too, it warns and stays unknown": (
            minute(6),
            {},
            {"health": "unknown", "wait_until": minute(6)},
            [(0, 4)],
            {"health": "unknown", "signs": ["down"]},
        ),
        "the warning about proof waits too": (
            minute(6),
            {},
            {"due_at": None, "unproven": unproven(at=NOW, warn_at=minute(6))},
            [(0, 4)],
            {"unproven.warn_at": minute(10), "unproven.has_waited": True, "has_warned": False},
        ),
        "the warning about proof waits only once": (
            minute(6),
            {},
            {"due_at": None, "unproven": unproven(at=NOW, warn_at=minute(6), has_waited=True)},
            [(0, 4)],
            {"has_warned": True},
        ),
    },
)
def test_an_outage_around_a_due_time_gives_the_report_more_time(
    now, fields, state, outages, expected
):
    assert_update(check_at(now, fields, {"due_at": NOW} | state, *outages), expected)


@table(
    ("state", "expected"),
    {
        "the result may have been lost, so the next run is awaited quietly": (
            {},
            {"health": "unknown", "excused_at": minute(9), "wait_until": minute(66), "signs": []},
        ),
        "the newest run's missing result makes the health unknown": (
            {"began_at": NOW},
            {"health": "unknown"},
        ),
        "the health stays if a later run has started": ({"began_at": minute(1)}, {"health": "up"}),
        "a monitor that is down stays down without a further alert": (
            down_with("failed"),
            {"health": "down", "signs": []},
        ),
        "a second missing result in a row warns at once": (
            {"excused_at": minute(-9)},
            {"excused_at": minute(-9), "signs": ["down"]},
        ),
        "a run that began as the excused outage ended is no second case": (
            {"excused_at": NOW},
            {"signs": []},
        ),
        "a run that began before the excused outage ended is no second case": (
            {"excused_at": minute(1)},
            {"signs": []},
        ),
        "after a success a missing result is excused again": (
            {"excused_at": minute(-9), "succeeded_at": minute(-9)},
            {"excused_at": minute(9), "signs": []},
        ),
        "after a reported failure a missing result is excused again": (
            {"excused_at": minute(-9), "failed_at": minute(-8)},
            {"excused_at": minute(9)},
        ),
        "a second missing result leaves a monitor down": (
            down_with("failed", excused_at=minute(-9)),
            {"health": "down"},
        ),
        "a run that restarted after the outage began has its limit from then": (
            {
                "runs": (open_run(minute(-5), restarted_at=minute(6), seen_at=minute(6)),),
                "began_at": minute(6),
            },
            {"health": "up", "runs.0.started_at": minute(6), "runs.0.expired": False},
        ),
    },
)
def test_an_outage_during_a_run_excuses_one_missing_result(state, expected):
    assert_update(
        check_at(minute(10), {"longest_run": 10 * MINUTE}, {"runs": (open_run(),)} | state, (2, 9)),
        expected,
    )
