"""An edit of a calendar reaches the runs that wait for a job or monitor which uses it."""

import pytest

from tests.api.dependencies.driver import site
from tocsin.domain.monitors.deadlines import check_deadlines

__all__ = ["site"]

OFFICE = "/api/v1/calendars/office"
NIGHTLY = {"cron": "0 1 * * *", "calendar": "office"}


async def close(site, day):
    await site.api.ask("PUT", OFFICE, json={"closed": [f"2027-01-{day}"]})


@pytest.fixture(autouse=True)
async def office(site):
    await site.api.ask("PUT", OFFICE, status=201, json={})


async def test_a_child_that_waits_on_a_closed_day_ends_without_an_alert(site):
    await site.monitor("feed", schedule=NIGHTLY)
    await site.job("report", after=[{"monitor": "feed"}], wait="4h")
    assert await site.go("12T01:00") == []
    await close(site, 12)
    assert await site.go("12T05:01") == []
    assert await site.outcomes("report") == [("cancelled", "changed")]
    assert await site.incidents() == []


@pytest.mark.parametrize("parent", ["load", {"monitor": "feed"}])
async def test_a_child_stops_waiting_for_a_day_that_its_parent_no_longer_runs(site, parent):
    await site.job("load", schedule=NIGHTLY, retry={"max_attempts": 1})
    await site.monitor("feed", schedule=NIGHTLY)
    await site.job("report", "30 8 * * *", after=[parent])
    await site.go("12T01:00")
    await site.end("load")
    await site.report("feed")
    assert await site.go("12T08:30") == ["report"]
    await site.end("report")
    await site.go("13T01:00")
    await site.end("load", ok=False)
    assert await site.go("13T08:30") == []
    await close(site, 13)
    assert await site.go("13T08:31") == ["report"]


async def test_a_child_keeps_waiting_for_a_monitors_run_that_is_postponed(site):
    await site.monitor("feed", schedule=NIGHTLY | {"cron": "0 1 * * TUE", "when_closed": "next"})
    await site.job("report", after=[{"monitor": "feed"}])
    await site.go("12T01:00")
    assert await site.report("feed") == ["report"]
    await site.end("report")
    assert await site.go("19T01:00") == []
    await close(site, 19)
    assert await site.go("19T12:00") == [], "last week's feed does not count"
    assert await site.go("20T01:00") == []
    assert await site.report("feed") == ["report"]
    assert await site.outcomes("report") == [("succeeded", None), ("claimed", None)]


async def test_closing_the_missed_day_ends_the_incident_that_a_child_has_joined(site):
    await site.monitor("feed", schedule=NIGHTLY, grace="10m")
    await site.job("report", after=[{"monitor": "feed"}])
    await site.go("12T01:00")
    await site.go("12T02:00")
    await site.api.store.check_monitors(check_deadlines, now=site.api.clock.now)
    assert await site.incidents() == [{"feed": "never_reported", "report": "late"}]
    await close(site, 12)
    await site.go("12T02:01")
    assert await site.incidents() == [{"feed": "up", "report": "up"}]


@pytest.mark.slow(except_for=["sqlite-TUE,WED-True"])
@pytest.mark.common_sql
@pytest.mark.parametrize("missed", [True, False])
@pytest.mark.parametrize("days", ["TUE", "TUE,WED"])
async def test_a_standby_covers_a_postponed_run_once(site, days, missed):
    schedule = NIGHTLY | {"cron": f"0 1 * * {days}", "when_closed": "next"}
    await site.monitor("feed", schedule=schedule, grace="10m")
    await site.job("backup", after=[{"monitor": "feed", "on": "missed"}])
    await site.go("12T01:00")
    await site.go("12T01:05")
    await close(site, 12)
    assert await site.go("12T01:10") + await site.go("13T01:00") == []
    assert await site.incidents() == []
    if not missed:
        await site.report("feed")
    assert await site.go("13T01:10") == ["backup"] * missed


async def test_a_child_and_a_standby_follow_a_run_that_is_postponed_twice(site):
    schedule = NIGHTLY | {"cron": "0 1 * * TUE", "when_closed": "next"}
    await site.monitor("feed", schedule=schedule, grace="10m")
    await site.job("backup", after=[{"monitor": "feed", "on": "missed"}])
    await site.job("report", after=[{"monitor": "feed"}])
    await site.go("12T01:00")
    await site.report("feed")
    await site.end("report")
    await site.go("19T01:00")
    await close(site, 19)
    await site.go("20T01:05")
    await site.api.ask("PUT", OFFICE, json={"closed": ["2027-01-19..2027-01-20"]})
    assert await site.go("20T01:10") == []
    assert await site.go("21T01:10") == ["backup"]
    assert await site.report("feed") == ["report"]
