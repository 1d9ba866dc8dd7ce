"""Reports through the API, and what they make of a monitor."""

import pytest

from tests.api.access.callers import guarded
from tests.api.harness import Api
from tests.support.build import DAY, HOUR, MINUTE, NOW
from tocsin.domain.instant import format_instant

SYNC = "/api/v1/monitors/sync"


async def ping_url(api, **fields):
    return (await api.ask("PUT", SYNC, status=201, json=fields)).json()["ping_url"]


@pytest.mark.parametrize(
    ("fields", "end", "body", "health", "error"),
    [
        ({"success_codes": [24]}, "/24", "", "up", None),
        ({"success_codes": [24]}, "/23", "a\nb\n", "down", "exit status 23: b"),
        (
            {"success_codes": [24], "failure_keywords": ["ü"]},
            "/24",
            "ü",
            "down",
            'the output contains "ü"',
        ),
        ({"failure_keywords": ["ERROR"]}, "", "0 errors", "up", None),
        ({"success_keywords": ["done"]}, "", "", "down", "the output contains no success keyword"),
        ({"success_keywords": ["done"]}, "/start", "", "up", None),
        ({"success_keywords": ["done"]}, "/fail", "done", "down", "done"),
        ({"success_keywords": ["done"], "unmatched": "ignore"}, "", "x", "new", None),
        ({"shortest_run": "1m"}, "", "", "up", None),
    ],
)
async def test_filters_decide_what_a_ping_means(api, fields, end, body, health, error):
    await api.client.post(await ping_url(api, **fields) + end, content=body)
    found = await api.get(SYNC)
    assert (found["health"], found["error"]) == (health, error)


async def test_a_run_below_the_minimum_duration_fails(api):
    url = await ping_url(api, shortest_run="1m")
    for took, status, health in ((MINUTE - 1, "failed", "down"), (MINUTE, "succeeded", "up")):
        await api.client.get(f"{url}/start")
        api.clock.now += took
        await api.client.get(url)
        assert (await api.get(SYNC))["health"] == health
        assert (await api.get(f"{SYNC}/reports"))["items"][0]["status"] == status
    await api.ask("PATCH", SYNC, status=422, json={"longest_run": "30s"})


async def test_post_only_applies_at_once_and_the_history_says_why(api):
    url = await ping_url(api)
    await api.client.get(url)
    await api.ask("PATCH", SYNC, status=200, json={"post_only": True})
    await api.client.get(f"{url}/fail")
    last = (await api.get(f"{SYNC}/reports"))["items"][0]
    assert (last["status"], last["error"]) == ("log", "ignored: sent by GET, and only POST counts")


async def test_the_error_of_a_traceback_is_its_last_line(api):
    error = 'Traceback (most recent call last):\n  File "a.py", line 1\nOSError: disk full'
    report = {"status": "failed", "error": error, "monitor": {}}
    response = await api.ask("POST", f"{SYNC}/reports", status=202, json=report)
    assert response.json()["error"] == "OSError: disk full"


@pytest.mark.parametrize(
    ("skew", "delay"),
    [(-15 * MINUTE, 0), (2 * HOUR, 0), (-2 * HOUR, 10 * MINUTE), (2 * HOUR, 10 * MINUTE)],
)
async def test_a_delay_counts_but_the_error_of_a_clock_does_not(api, skew, delay):
    await ping_url(api, schedule={"every": "1h"})
    api.clock.now += HOUR + delay
    headers = {"Tocsin-Sent-At": format_instant(api.clock.now + skew)} if delay else {}
    report = {"status": "succeeded", "at": format_instant(NOW + HOUR + skew)}
    response = await api.client.post(f"{SYNC}/reports", json=report, headers=headers)
    assert response.json()["due_at"] == format_instant(NOW + 2 * HOUR)


async def test_a_ping_key_neither_reads_a_monitor_nor_redefines_that_of_another_key(store):
    async with guarded(store) as keyed:

        async def send(key_name, status, **definition):
            async with await keyed.of(name=key_name, role="operator", actions=["ping"]) as client:
                report = {"status": status, "monitor": definition}
                return await client.post(f"{SYNC}/reports", json=report)

        await send("web1", "started", owner="finance")
        same = (await send("web2", "succeeded", owner="finance")).json()
        assert (same["health"], same["owner"], same["ping_url"]) == ("up", None, None)
        assert (await send("web2", "failed", channels=[])).status_code == 409
        found = await keyed.api.get(SYNC)
        assert (found["health"], found["owner"], found["channels"]) == ("down", "finance", None)
        assert found.keys() == same.keys()
        await send("web1", "started", owner="sales")
        assert (await keyed.api.get(SYNC))["owner"] == "sales"


async def test_a_monitor_is_late_since_it_was_due(api: Api) -> None:
    report = {"status": "succeeded", "monitor": {"schedule": {"every": "1h"}}}
    await api.ask("POST", "/api/v1/monitors/sync/reports", status=202, json=report)
    api.clock.now += HOUR + MINUTE
    found = await api.get("/api/v1/monitors/sync")
    assert (found["health"], found["since"]) == ("late", format_instant(NOW + HOUR))


@pytest.mark.parametrize(
    "schedule",
    [{"every": "1h"}, {"cron": "0 * * * *", "timezone": "Asia/Tokyo"}, {"oncalendar": "hourly"}],
)
async def test_only_an_explicit_null_in_a_report_removes_the_schedule(api, schedule):
    async def send(**monitor):
        report = {"status": "succeeded", "monitor": monitor}
        return await api.ask("POST", f"{SYNC}/reports", status=202, json=report)

    await send(schedule=schedule)
    before = await api.get(SYNC)
    api.clock.now += MINUTE
    await send(grace="7m")
    after = await api.get(SYNC)
    assert (after["schedule"], after["grace"]) == (before["schedule"], "7m")
    assert after["due_at"] is not None
    await send(schedule=None)
    assert (await api.get(SYNC))["schedule"] is None


async def test_a_late_report_counts_for_its_own_time_without_the_header(api):
    async def send(status, run, hour):
        report = {"status": status, "run": run, "at": format_instant(NOW + hour * HOUR)}
        return (await api.client.post(f"{SYNC}/reports", json=report)).json()

    await ping_url(api, schedule={"every": "24h"})
    api.clock.now += 20 * HOUR
    assert (await send("succeeded", "new", 3))["due_at"] == format_instant(NOW + 27 * HOUR)
    await send("started", "old", 1)
    found = await send("failed", "old", 2)
    assert (found["health"], found["due_at"]) == ("up", format_instant(NOW + 27 * HOUR))


async def test_a_program_keeps_registering_while_its_key_is_replaced(store):
    async with guarded(store) as keyed:

        async def register(key):
            program = {"scheduler_id": "a", "service_name": "b", "job_name": key["name"]}
            async with keyed.client(key["key"]) as client:
                response = await client.post("/schedulers/register", json=program)
            assert response.status_code == 201
            return response.json()["job_name"], "another key" in response.json().get("warning", "")

        old, new, other = [
            await keyed.make(name=name, role="operator", actions=["ping"])
            for name in ("old", "new", "other")
        ]
        assert await register(old) == ("old", False)
        assert await register(new) == ("old", True)
        assert (await keyed.api.client.delete(f"/api/v1/keys/{old['id']}")).is_success
        assert await register(new) == ("new", False)
        assert await register(other) == ("new", True)


@pytest.mark.parametrize(
    ("fields", "report", "health"),
    [
        ({"success_codes": [24]}, {"status": "failed", "exit_status": 24, "error": "24"}, "up"),
        ({"failure_keywords": ["ERROR"]}, {"message": "ERROR: disk full"}, "down"),
        ({"success_keywords": ["done"]}, {"message": "done"}, "up"),
        ({"success_keywords": ["done"]}, {"message": "begun"}, "down"),
        ({"shortest_run": "1m"}, {"duration": "59s"}, "down"),
    ],
)
async def test_filters_apply_to_reports_too(api, fields, report, health):
    await ping_url(api, **fields)
    await api.ask("POST", f"{SYNC}/reports", status=202, json={"status": "succeeded", **report})
    assert (await api.get(SYNC))["health"] == health


async def test_a_job_fires_and_a_monitor_is_due_at_the_times_of_a_calendar(api):
    schedule = {"oncalendar": "Fri 02:30 Europe/Berlin"}
    await api.create(name="weekly", schedule=schedule)
    url = await ping_url(api, schedule=schedule)
    first = NOW + DAY + 90 * MINUTE
    for due in (first, first + 7 * DAY):
        assert (await api.get(SYNC))["due_at"] == format_instant(due)
        api.clock.now = due - 1
        assert await api.run() == []
        api.clock.now = due
        assert [one.fire_time for one in await api.run()] == [due]
        await api.client.get(url)
