"""How the monitor of an entry follows its scheduler's records, pauses and silences."""

from dataclasses import replace

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, every
from tests.support.monitors.monitors import Watching, monitor
from tests.support.tables import table
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.monitors.deadlines import check_deadlines
from tocsin.domain.monitors.model import Health, SourceEntry
from tocsin.domain.monitors.state import MonitorState
from tocsin.domain.sources.deadlines import check_released_deadlines, mark_unknown, restore_health
from tocsin.domain.sources.discovery import LastRun, apply_last_run
from tocsin.domain.sources.entries import apply_entry, is_settled_by_user, list_removals
from tocsin.domain.sources.model import Source

ENTRY = SourceEntry(source="shop", key="load", fields=("schedule",), tags=())
DISABLED = replace(ENTRY, enabled=False)


def hourly(**fields):
    return Watching(every(HOUR), grace=10 * MINUTE, **fields)


def discover(watching, status, minutes_ago):
    last = LastRun(status=status, at=NOW - minutes_ago * MINUTE)
    update = apply_last_run(replace(watching.monitor, name="shop.load"), watching.state, last, NOW)
    return watching.take(update) if update else watching


@table(
    ("status", "age", "fields", "trouble", "minutes_down"),
    {
        "a failure counts from its run": ("failed", 5, {}, "failed", 5),
        "an overrun counts from its limit": ("started", 71, {}, "overrun", 1),
        "a waiting run is missed after the grace period": ("waiting", 10, {}, "missed", 10),
        "an idle job has missed its next run": ("idle", 70, {}, "missed", 10),
        "the misses count from the first": ("idle", 130, {"misses": 2}, "missed", 70),
    },
)
def test_a_broken_entry_alerts_at_discovery_with_its_source_as_the_cause(
    status, age, fields, trouble, minutes_down
):
    [signal] = discover(hourly(**fields), status, age).signals
    assert (signal.trouble, signal.since, signal.cause) == (
        trouble,
        NOW - minutes_down * MINUTE,
        "source:shop",
    )


@table(
    ("status", "age", "fields", "due_in"),
    {
        "a run at its time limit is not overdue": ("started", 70, {}, 60),
        "a waiting run keeps its due time": ("waiting", 9, {}, -9),
        "a run that is not due changes nothing": ("idle", 59, {}, 60),
        "a run that is just due is kept": ("idle", 60, {}, 0),
        "a tolerated miss leaves the next run due": ("idle", 129, {"misses": 2}, -9),
    },
)
def test_an_entry_within_its_limits_only_keeps_an_overdue_run_due(status, age, fields, due_in):
    watching = discover(hourly(**fields), status, age)
    assert (watching.signals, watching.state.due_at) == ([], NOW + due_in * MINUTE)


def test_a_discovered_failure_counts_towards_the_threshold():
    watching = discover(hourly(failures=2), "failed", 5)
    assert watching.signals == []
    assert watching.fail(NOW + HOUR).health == "down"


def test_the_schedulers_records_override_nothing_that_is_known():
    for watching, status in (
        (hourly().succeed(NOW), "failed"),
        (hourly().pause(NOW), "failed"),
        (hourly(at=NOW - DAY).look(NOW), "failed"),
        (hourly(entry=ENTRY).start(NOW, "a"), "idle"),
    ):
        before = watching.state
        assert discover(watching, status, 999).state == before


@pytest.mark.parametrize(
    ("until", "health", "resumes_at"),
    [(None, "paused", None), (NOW + DAY, "paused", NOW + DAY), (NOW + HOUR, "unknown", None)],
)
def test_a_users_pause_outlasts_that_of_the_source_until_its_own_end(until, health, resumes_at):
    watching = hourly(entry=ENTRY).pause(NOW, until)
    for enabled, now in ((False, NOW), (False, NOW + 9), (True, NOW + HOUR)):
        before = watching.monitor
        after = replace(before, entry=replace(before.entry, enabled=enabled))
        watching.monitor, update = apply_entry(before, after, watching.state, now)
        watching.take(update)
    assert (watching.health, watching.state.wait_until) == (health, resumes_at)


@table(
    ("entry", "schedule", "health", "settled"),
    {
        "a user has paused it": (ENTRY, None, Health.PAUSED, True),
        "the source's own pause settles nothing": (DISABLED, None, Health.PAUSED, False),
        "a user's pause counts even if the source has disabled it too": (
            replace(DISABLED, user_pause=NOW),
            None,
            Health.PAUSED,
            True,
        ),
        "the source's old schedule settles nothing": (ENTRY, every(HOUR), Health.UP, False),
        "a user has given it a schedule": (replace(ENTRY, fields=()), every(HOUR), Health.UP, True),
        "no schedule leaves it unsettled": (replace(ENTRY, fields=()), None, Health.UP, False),
        "a monitor without an entry has its own schedule": (None, every(HOUR), Health.UP, True),
    },
)
def test_only_a_users_pause_or_schedule_settles_an_untranslatable_entry(
    entry, schedule, health, settled
):
    assert (
        is_settled_by_user(
            monitor("load", schedule, entry=entry), MonitorState(health=health, since=NOW)
        )
        is settled
    )


@pytest.mark.parametrize(
    ("changes", "health"),
    [({}, "up"), ({"since": NOW + HOUR}, "unknown"), ({"trouble": AlertType.SILENT}, "unknown")],
)
def test_a_returning_source_restores_only_the_health_that_its_silence_took(changes, health):
    watching = hourly().succeed(NOW)
    held = mark_unknown(watching.monitor, watching.state, NOW + MINUTE).state
    assert (
        restore_health(watching.monitor, replace(held, **changes), NOW + HOUR).state.health
        == health
    )


def test_a_silent_source_does_not_prolong_a_pause():
    source = Source(namespace="default", name="shop", kind="celery", owner="a", created_at=NOW)
    paused = hourly().pause(NOW, NOW + HOUR)
    update = check_released_deadlines(
        check_deadlines, source, paused.monitor, paused.state, now=NOW + HOUR, outages=()
    )
    assert update.state.health == "unknown"


@pytest.mark.parametrize(
    ("ages", "listed"),
    [([HOUR - 1, HOUR], [HOUR]), (range(DAY, DAY + 21), range(DAY + 1, DAY + 21))],
)
def test_the_newest_twenty_removals_of_established_entries_are_listed(ages, listed):
    monitors = [monitor(entry=replace(ENTRY, removed_at=NOW + age)) for age in ages]
    assert [removal.at - NOW for removal in list_removals(monitors, 15 * SECOND)] == list(listed)
