"""The warnings about what a host's watcher cannot decide: status 1, and hidden results."""

import asyncio
from unittest.mock import patch

import pytest

from tests.simulation.alerts.detection.hourly import HOURLY, headlines, report_hourly
from tests.support.stories.clock import DAY, HOUR
from tests.support.stories.installation import STORES, simulate_with_email
from tocsin.standalone.watch import server
from tocsin.standalone.watch.entries import Entry, Report
from tocsin.standalone.watch.settings import Settings
from tocsin.standalone.watch.unit_runs import UnitRuns

STATUS_1 = {"guarded": True, "exit_status": 1}
PIPE = {"error": "its pipe hides the status", "hint": "Begin the line with set -o pipefail."}


async def exit_with_1(site, name, **fields):
    await site.work(name, "ended", seconds=0, **STATUS_1, **fields)
    await asyncio.sleep(3)


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_status_1_warns_once_and_counts_as_skipped_after_it_is_accepted(store):
    async def story(site):
        await site.add_monitor("payouts", HOURLY)
        await report_hourly(site, ["payouts"], ["succeeded"])
        await site.jump(2 * HOUR)
        await exit_with_1(site, "payouts", message="connecting\nconnection refused")
        ((_, _, text),) = site.inbox
        assert "exit status 1, from its guard or from its work: connection refused" in text
        assert "connecting" in text
        assert '"Status 1 is normal here"' in text
        await report_hourly(site, ["payouts"], ["ended"] * 2, **STATUS_1)
        await report_hourly(site, ["payouts"], ["ended"], **PIPE)
        monitor = await site.api("GET", "/monitors/payouts")
        assert (monitor["health"], monitor["reason"]) == ("unknown", "status_1")
        (warning,) = await site.incidents()
        assert (warning["severity"], warning["accept_sets"]) == ("warning", "accept_status_1")

        await site.api("POST", f"/incidents/{warning['id']}/accept")
        await report_hourly(site, ["payouts"], ["ended"] * 4, **STATUS_1)
        monitor = await site.api("GET", "/monitors/payouts")
        assert (monitor["health"], monitor["accept_unproven"]) == ("up", False)
        assert (await site.api("GET", "/monitors/payouts/reports"))["items"][0][
            "status"
        ] == "skipped"
        assert (len(site.inbox), await site.open_incidents()) == (1, [])
        await report_hourly(site, ["payouts"], ["failed"], exit_status=2)
        assert site.subjects()[1:] == ["Failed: payouts"]

    simulate_with_email(story, store)


@pytest.mark.slow
def test_a_line_whose_guard_is_often_false_warns_once_a_day():
    async def story(site):
        await site.add_monitor("import", HOURLY, misses=100)
        await site.api("PUT", "/rules/any-share", {"failed_percent": 100})
        for _ in range(3):
            await report_hourly(site, ["import"], ["ended"], **STATUS_1)
            assert await site.health("import") == "unknown"
            await report_hourly(site, ["import"], ["succeeded"])
        assert headlines(site) == ["No proven success: import", "Recovered: import"]
        await site.jump(DAY + HOUR)
        await exit_with_1(site, "import")
        assert site.subjects()[-1] == "No proven success: import"

    simulate_with_email(story)


def test_only_the_same_line_on_other_hosts_is_accepted_with_it():
    async def story(site):
        for name in ("web-1.close", "web-2.close", "web-1.pay"):
            monitor = {"tags": [f"source:{name[:5]}"]}
            await site.report(name, "ended", run="1", monitor=monitor, **STATUS_1)
        await asyncio.sleep(3)
        assert sorted(
            sorted(subject["name"] for subject in incident["subjects"])
            for incident in await site.incidents()
        ) == [["web-1.close", "web-2.close"], ["web-1.pay"]]

    simulate_with_email(story)


def test_accepted_unknown_results_do_not_cover_status_1():
    async def story(site):
        for name in ("dump", "other"):
            await site.add_monitor(name, HOURLY)
        await report_hourly(site, ["dump", "other"], ["ended"] * 3, **PIPE)
        await exit_with_1(site, "dump")
        offers = {one["accept_sets"]: one for one in await site.open_incidents()}
        assert [one["down_count"] for one in offers.values()] == [1, 1]
        await site.api("PATCH", "/monitors/dump", {"accept_unproven": True})
        await report_hourly(site, ["dump", "other"], ["ended"], **PIPE)
        assert len(await site.open_incidents()) == 2

    simulate_with_email(story)


def test_a_warning_shows_the_reason_and_cure_and_is_shared_only_for_the_same_cure():
    async def story(site):
        await site.add_monitor("dump", HOURLY)
        await site.api("PUT", "/monitors/daily", {})
        await site.work("daily", "ended", error="the journal has a gap")
        await report_hourly(site, ["dump"], ["ended"] * 3, **PIPE)
        ((_, _, text),) = site.inbox
        assert "unknown result: its pipe hides the status" in text
        assert "Hint: Begin the line with set -o pipefail. If that is as intended" in text
        cure = "Give the script a line of its own. " + "And so on. " * 24
        await site.work("daily", "ended", error="run-parts hides the status", hint=cure)
        await site.api("PATCH", "/monitors/daily", {"owner": "ops"})
        await asyncio.sleep(5)
        assert len(await site.open_incidents()) == 2
        assert f"{cure}If that is as intended, accept unproven results on" in site.inbox[1][2]

    simulate_with_email(story)


def test_a_monitor_is_not_up_after_a_false_condition():
    async def story(site):
        await site.add_monitor("backup", HOURLY)
        await report_hourly(site, ["backup"], ["succeeded"])
        await report_hourly(site, ["backup"], ["skipped"], skip_reason="inferred")
        assert (await site.health("backup"), site.inbox) == ("unknown", [])

    simulate_with_email(story)


@pytest.mark.slow
def test_status_0_ends_the_failure_of_a_line_that_can_prove_no_success():
    async def story(site):
        await site.add_monitor("dump", HOURLY)
        await report_hourly(site, ["dump"], ["failed"], exit_status=2)
        await report_hourly(site, ["dump"], ["ended"], error="the journal has lost messages")
        assert await site.health("dump") == "down"
        await report_hourly(site, ["dump"], ["ended"], exit_status=0, **PIPE)
        assert await site.health("dump") == "unknown"
        assert site.subjects() == ["Failed: dump", "No proven success: dump"]
        await report_hourly(site, ["dump"], ["failed"], exit_status=2)
        assert site.subjects()[2:] == ["Failed: dump, 2 in a row"]

    simulate_with_email(story)


async def add_line(site, name):
    """Create a monitor by a report with its source's tag, as a watcher does."""
    await site.report(name, "log", monitor={"tags": ["source:db"], "schedule": {"cron": HOURLY}})


def as_sent(**fields):
    """Return those of a report's fields that the watcher puts in its request."""
    with (
        patch.object(server, "read_machine", str),
        patch.object(server.SourceClient, "_call") as call,
    ):
        server.SourceClient(Settings(name="db")).send_report(Report("a", "ended", "", 0, **fields))
    return {name: value for name, value in call.call_args.args[2].items() if name in fields}


def test_the_watchers_status_0_ends_the_failure_of_a_first_run():
    async def story(site):
        await add_line(site, "db.dump")
        await report_hourly(site, ["db.dump"], ["failed"], **as_sent(exit_status=1))
        await report_hourly(site, ["db.dump"], ["ended"], **as_sent(exit_status=0, **PIPE))
        assert await site.health("db.dump") == "unknown"
        assert site.subjects() == ["Failed: db.dump", "No proven success: db.dump"]

    simulate_with_email(story)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("status", "error"),
    [
        ("skipped", "an earlier run holds its lock"),
        ("skipped", "a condition of the service is false"),
        ("ended", "the service was stopped"),
    ],
)
def test_a_released_watchers_run_without_a_result_is_neither_proof_nor_failure(status, error):
    """It sends no ``skip_reason``, ``guarded`` or ``hint``."""

    async def story(site):
        await add_line(site, "db.dump")
        await report_hourly(site, ["db.dump"], ["succeeded"])
        await report_hourly(site, ["db.dump"], [status], error=error)
        assert site.inbox == []
        await report_hourly(site, ["db.dump"], [status] * 2, error=error)
        assert site.subjects() == ["No proven success: db.dump"]
        await report_hourly(site, ["db.dump"], ["failed"], error="exit status 2")
        await report_hourly(site, ["db.dump"], [status], error=error)
        assert await site.health("db.dump") == "down"

    simulate_with_email(story)


async def stop_timer(site, key):
    """Send what the watcher does for a package's timer that stays stopped."""
    runs = UnitRuns({})
    runs.set_entries([(Entry(key, "systemd", is_stopped=True), {"LogLevelMax": "-1"})])
    [report] = [*runs.report_stopped(1), *runs.report_stopped(HOUR)]
    sent = as_sent(error=report.error, hint=report.hint) | {"run": report.run or None}
    await site.report(f"db.{key}", report.status, monitor={"tags": ["source:db"]}, **sent)


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_a_packages_stopped_timer_is_unknown_and_sends_nothing_for_weeks(store):
    async def story(site):
        await stop_timer(site, "certbot.timer")
        assert await site.health("db.certbot.timer") == "unknown"
        await site.work("db.certbot.timer")
        for day in (1, 2, 3, 4, 8, 15):  # Each start of the watcher repeats the report.
            await stop_timer(site, "certbot.timer")
            await site.jump(day * DAY + 12 * HOUR, stay=70)
            monitor = await site.api("GET", "/monitors/db.certbot.timer")
            assert (monitor["health"], monitor["no_result"]) == (
                "unknown",
                "no run since the timer stopped: see systemctl status certbot.timer",
            )
        await site.work("db.certbot.timer")
        assert await site.health("db.certbot.timer") == "up"
        assert (site.inbox, await site.incidents()) == ([], [])

        await site.work("db.certbot.timer", "failed")
        await stop_timer(site, "certbot.timer")
        await site.jump(17 * DAY + 12 * HOUR, stay=70)
        assert await site.health("db.certbot.timer") == "down"
        assert "summary" in site.subjects()[-1], "this site does send daily summaries"

    simulate_with_email(story, store)
