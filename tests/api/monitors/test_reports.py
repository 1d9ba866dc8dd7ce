"""Reports through the API, and what they make of a monitor."""

import pytest

from tests.api.access.callers import guarded
from tests.api.harness import Api
from tests.api.monitors.single_monitor import SYNC, ping_url, send
from tests.support.build import DAY, HOUR, MINUTE, NOW
from tocsin.domain.instant import format_instant
from tocsin.domain.monitors.state import Report, ReportStatus
from tocsin.services.monitors.json_reports import QueuedMessage, Sender


async def test_the_error_of_a_traceback_is_its_last_line(api):
    error = 'Traceback (most recent call last):\n  File "a.py", line 1\nOSError: disk full'
    report = {"status": "failed", "error": error, "monitor": {}}
    response = await api.ask("POST", f"{SYNC}/reports", status=202, json=report)
    assert response.json()["error"] == "OSError: disk full"


async def test_the_hint_of_a_start_is_advice_until_a_start_without_one(api):
    async def run(name, **start):
        for report in ({"status": "started", "monitor": {}, **start}, {"status": "succeeded"}):
            await api.ask("POST", f"{SYNC}/reports", status=202, json=report | {"run": name})
        monitor = await api.get(SYNC)
        return monitor["health"], monitor["advice"]

    assert await run("1", hint="Add -f to curl") == ("up", "Add -f to curl")
    assert await run("2") == ("up", None)


async def test_a_start_does_not_turn_a_failed_monitor_green_after_a_pause(api):
    async def report(status):
        body = {"status": status, "monitor": {}}
        return (await api.ask("POST", f"{SYNC}/reports", status=202, json=body)).json()["health"]

    await report("failed")
    for verb in ("pause", "resume"):
        await api.ask("POST", f"{SYNC}/{verb}")
    assert (await report("started"), await report("succeeded")) == ("unknown", "up")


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


def test_a_clock_that_is_ahead_dates_no_report_in_the_future():
    message = QueuedMessage(queue="reports", id="1", sent_at=NOW + HOUR, body="")
    sender = Sender(source="reports", sent_at=NOW, queued=message)
    sent = Report(id="1", status=ReportStatus.SUCCEEDED, at=NOW, client_time=NOW + HOUR)
    assert sender.apply_queue_metadata(sent).happened_at == NOW


async def test_a_field_of_a_report_is_refused_without_its_status_or_a_run_id(api):
    await ping_url(api)
    for field, value, others in (
        ("will_retry", True, {"status": "failed"}),
        ("part", "eu", {"status": "failed"}),
        ("new_parts", ["eu"], {"status": "succeeded"}),
        ("blocked", True, {"status": "log", "error": "no worker"}),
    ):
        body = {"run": field, field: value, **others}
        for mistake in ({"run": None}, {"status": "started"}):
            assert await api.problems("POST", f"{SYNC}/reports", json=body | mistake) == [
                (field, "conflict")
            ]
        await send(api, **body)
