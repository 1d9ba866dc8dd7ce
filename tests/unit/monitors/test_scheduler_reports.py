"""The limits, delays and runs without a result that another scheduler reports."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, cron
from tests.support.monitors.monitors import Watching, report
from tocsin.domain.monitors.model import MonitorSpec, SourceEntry
from tocsin.domain.monitors.report_filters import classify_report
from tocsin.domain.monitors.state import ReportStatus

HOURLY, DUE = cron("0 * * * *"), NOW + HOUR
ENTRY = SourceEntry(source="shop", key="load", fields=(), tags=())
LOG, ENDED, SKIPPED = ReportStatus.LOG, ReportStatus.ENDED, ReportStatus.SKIPPED


def healthy(**fields):
    """Return an hourly monitor, whose default grace is six minutes."""
    return Watching(HOURLY, entry=ENTRY, **fields).succeed(NOW)


@pytest.mark.parametrize(("fields", "grace"), [({}, 26 * MINUTE), ({"grace": MINUTE}, MINUTE)])
def test_the_schedulers_wait_extends_only_the_default_grace(fields, grace):
    assert healthy(max_wait=20 * MINUTE, **fields).state.check_at == DUE + grace


@pytest.mark.parametrize(
    ("fields", "limit"),
    [
        ({"max_duration": MINUTE}, 66 * MINUTE),
        ({"max_duration": 3 * HOUR}, 181 * MINUTE),
        ({"max_duration": 3 * HOUR, "longest_run": MINUTE}, MINUTE),
    ],
)
def test_the_schedulers_duration_extends_only_the_default_time_limit(fields, limit):
    [signal] = healthy(**fields).start(DUE, "a").look(DUE + limit - 1).look(DUE + limit).signals
    assert (signal.trouble, signal.at) == ("overrun", DUE + limit)


@pytest.mark.parametrize(("delays", "total"), [((DAY, HOUR), DAY), ((HOUR, 30 * DAY), 7 * DAY)])
def test_the_longest_delay_postpones_a_run_by_a_week_at_most(delays, total):
    watching = Watching()
    for delay in delays:
        watching.hear(LOG, NOW, run="a", will_retry=True, resumes_in=delay)
    assert watching.state.check_at == NOW + total + DAY


def test_a_redelivered_run_needs_no_heartbeats():
    watching = healthy().start(DUE, "a").start(DUE + 3 * MINUTE, "a").look(DUE + HOUR)
    assert (watching.succeed(DUE + HOUR, "a").health, watching.signals) == ("up", [])


def blocked():
    watching = Watching(HOURLY, grace=6 * MINUTE).start(DUE, "a")
    for minute in (1, 2):
        watching.hear(LOG, DUE + minute * MINUTE, run="a", error="no image", blocked=True)
    return watching


@pytest.mark.parametrize("minute", [0, 30, 55])
def test_the_default_grace_does_not_depend_on_when_a_run_is_blocked(minute):
    watching, at = Watching(HOURLY).start(DUE, "a"), DUE + minute * MINUTE
    watching.hear(LOG, at, run="a", error="no image", blocked=True)
    assert watching.state.check_at == at + 6 * MINUTE


def test_a_run_fails_if_it_stays_blocked_for_the_grace():
    [signal] = blocked().look(DUE + HOUR).signals
    assert (signal.trouble, signal.error, signal.at) == ("failed", "no image", DUE + 7 * MINUTE)


def test_a_blocked_run_that_starts_again_goes_on():
    watching = blocked().start(DUE + 5 * MINUTE, "a").look(DUE + HOUR)
    assert (watching.signals, watching.state.obstacle) == ([], None)


@pytest.mark.parametrize(("status", "health"), [(ENDED, "unknown"), (SKIPPED, "new")])
def test_a_run_without_a_result_satisfies_its_due_time(status, health):
    watching = Watching(HOURLY, entry=ENTRY).hear(status, DUE, run="a").look(DUE + HOUR)
    assert (watching.health, watching.signals) == (health, [])


@pytest.mark.parametrize(("status", "text"), [(ENDED, "ran, result unknown"), (SKIPPED, "skipped")])
def test_a_run_without_a_result_ends_a_miss_but_no_failure(status, text):
    watching = healthy().look(DUE + HOUR).hear(status, DUE + HOUR, run="a")
    assert (watching.health, watching.signs, watching.state.no_result) == (
        "unknown",
        ["down", "up"],
        text,
    )
    assert watching.fail(DUE + 2 * HOUR, "b").hear(status, DUE + 3 * HOUR, run="c").health == "down"


def test_a_skip_behind_an_overlong_run_does_not_end_its_alert():
    watching = healthy(longest_run=MINUTE).start(DUE, "a").look(DUE + HOUR)
    assert watching.hear(SKIPPED, DUE + HOUR, run="b").signs == ["down"]


def test_only_the_first_miss_behind_an_overlong_run_is_excused():
    watching = healthy(longest_run=MINUTE).start(DUE, "a").look(DUE + 66 * MINUTE)
    assert [signal.trouble for signal in watching.signals] == ["overrun"]
    assert watching.look(DUE + 3 * HOUR).signals[-1].trouble == "missed"


def test_no_miss_is_excused_behind_a_run_that_has_an_obstacle():
    watching = healthy(longest_run=MINUTE).start(DUE, "a").hear(LOG, DUE, run="a", error="no node")
    assert watching.look(DUE + 66 * MINUTE).signals[-1].trouble == "missed"


@pytest.mark.parametrize("fields", [{"will_retry": True}, {"pending": True}, {"error": "no image"}])
def test_a_log_changes_nothing_in_a_paused_monitor(fields):
    watching = healthy().pause(NOW)
    paused = watching.state
    assert watching.hear(LOG, DUE, run="a", **fields).state == paused


def test_a_failed_attempt_that_arrives_after_the_result_begins_no_run():
    assert healthy().succeed(DUE, "a").hear(LOG, DUE + 1, run="a", will_retry=True).state.runs == ()


@pytest.mark.parametrize(
    ("status", "fields"), [(LOG, {"will_retry": True}), (SKIPPED, {}), (ENDED, {})]
)
def test_a_keyword_does_not_fail_a_run_that_has_no_result(status, fields):
    sent = report(status, DUE, run="a", body=b"ERROR", **fields)
    assert classify_report(MonitorSpec(failure_keywords=("ERROR",)), sent) == sent


def test_a_manual_success_ends_a_failure_but_leaves_a_late_run_due():
    watching = healthy().fail(NOW + MINUTE).succeed(DUE + MINUTE, manual=True)
    assert (watching.signs, watching.state.due_at) == (["down", "up"], DUE)
