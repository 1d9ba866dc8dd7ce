"""A deadline follows from the schedule and the last run, whenever the monitor was edited."""

import pytest

from tests.api.databases import ON_EACH_DATABASE
from tests.api.monitors.single_monitor import SYNC, ping_url, send, wait_until
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND
from tocsin.domain.instant import format_instant

pytestmark = ON_EACH_DATABASE
NIGHTLY = {"cron": "0 2 * * *"}
DUE = NOW + 2 * HOUR


async def start(api, schedule, **fields):
    await ping_url(api, schedule=schedule, **fields)
    await send(api, "succeeded")


async def edit(api, at, schedule):
    await wait_until(api, at)
    return (await api.ask("PATCH", SYNC, json={"schedule": schedule})).json()


async def test_an_edit_keeps_an_overdue_run(api):
    await start(api, NIGHTLY)
    found = await edit(api, DUE + MINUTE, NIGHTLY | {"jitter": "1s"})
    assert (found["health"], found["due_at"]) == ("late", format_instant(DUE))
    assert (await wait_until(api, DUE + HOUR + SECOND))["health"] == "down"


async def test_an_edit_keeps_a_miss_that_the_new_schedule_also_has(api):
    await start(api, NIGHTLY)
    assert (await edit(api, DUE + 2 * HOUR, {"cron": "0 2,14 * * *"}))["health"] == "down"


async def test_an_edit_keeps_the_misses_below_the_threshold(api):
    await start(api, NIGHTLY, misses=3)
    await edit(api, DUE + DAY + 2 * HOUR, NIGHTLY | {"jitter": "1s"})
    assert (await wait_until(api, DUE + 2 * DAY))["health"] != "down"
    assert (await wait_until(api, DUE + 2 * DAY + 2 * HOUR))["health"] == "down"


@pytest.mark.parametrize("before", [{"every": "24h"}, {"every": "1h"}, NIGHTLY, None])
async def test_a_new_interval_counts_from_the_last_run(api, before):
    await start(api, before)
    found = await edit(api, NOW + 50 * MINUTE, {"every": "2h"})
    assert found["due_at"] == format_instant(NOW + 2 * HOUR)


async def test_an_interval_that_has_already_passed_gets_its_grace_from_the_edit(api):
    await start(api, {"every": "24h"})
    await edit(api, NOW + 5 * HOUR, {"every": "1h"})
    assert (await wait_until(api, NOW + 5 * HOUR + 5 * MINUTE))["health"] == "late"
    assert (await wait_until(api, NOW + 5 * HOUR + 6 * MINUTE))["health"] == "down"


async def test_a_time_that_passed_before_it_was_scheduled_is_not_missed(api):
    await start(api, {"cron": "0 20 * * *"})
    await edit(api, NOW + 15 * HOUR, {"cron": "0 9 * * *"})
    found = await edit(api, NOW + 16 * HOUR, {"cron": "0 10 * * *"})
    assert (found["health"], found["due_at"]) == ("up", format_instant(NOW + DAY + 10 * HOUR))


async def test_an_early_run_still_counts_after_an_edit(api):
    api.clock.now = DUE - 2 * MINUTE
    await start(api, NIGHTLY)
    found = await edit(api, DUE - MINUTE, NIGHTLY | {"jitter": "1s"})
    assert found["due_at"] == format_instant(DUE + DAY)


@pytest.mark.slow
@pytest.mark.parametrize(
    "versions",
    [({"every": "10m"}, {"every": "11m"}), ({"cron": "10 * * * *"}, {"cron": "40 * * * *"})],
)
async def test_versions_that_alternate_schedules_do_not_hide_a_dead_program(api, versions):
    await start(api, versions[0], grace="5m")
    for step in range(12):
        await edit(api, NOW + (2 * step + 1) * MINUTE, versions[step % 2])
    changes = (await api.get(f"{SYNC}/transitions"))["items"]
    assert "down" in {change["health"] for change in changes}


async def test_an_edit_does_not_count_the_time_of_a_pause(api):
    await start(api, {"every": "1h"})
    await api.ask("POST", f"{SYNC}/pause")
    api.clock.now += DAY
    await api.ask("POST", f"{SYNC}/resume")
    found = await edit(api, NOW + DAY + MINUTE, {"every": "2h"})
    assert found["due_at"] == format_instant(NOW + DAY + 2 * HOUR)


async def send_old(api, status, age, **fields):
    return await send(api, status, at=format_instant(api.clock.now - age), **fields)


@pytest.mark.parametrize("by_person", [True, False])
async def test_an_interval_counts_from_a_run_before_the_creation(api, by_person):
    definition = {"schedule": {"every": "24h"}}
    if by_person:
        await ping_url(api, **definition)
    found = await send_old(api, "succeeded", 20 * HOUR, monitor=definition)
    assert found["due_at"] == format_instant(NOW + 4 * HOUR)


@pytest.mark.parametrize(("ages", "health"), [([30], "down"), ([54, 30], "down"), ([30, 6], "up")])
async def test_a_backlog_that_creates_a_monitor_shows_a_miss_once_it_is_delivered(
    api, ages, health
):
    api.clock.now = DUE + 6 * HOUR
    for age in ages:
        await send_old(api, "succeeded", age * HOUR, monitor={"schedule": NIGHTLY})
        assert (await wait_until(api, api.clock.now + 50 * SECOND))["health"] != "down"
    assert (await wait_until(api, api.clock.now + MINUTE))["health"] == health


async def test_an_old_run_does_not_bring_back_the_time_of_a_pause(api):
    await ping_url(api, schedule={"every": "1h"})
    await api.ask("POST", f"{SYNC}/pause")
    api.clock.now += DAY
    await api.ask("POST", f"{SYNC}/resume")
    found = await send_old(api, "succeeded", 2 * DAY)
    assert found["due_at"] == format_instant(NOW + DAY + HOUR)


@pytest.mark.parametrize(
    ("schedule", "minutes"), [({"cron": "*/10 * * * *"}, 40), ({"every": "10m"}, 35)]
)
async def test_a_run_that_is_reported_after_an_edit_was_never_overdue(api, schedule, minutes):
    await start(api, NIGHTLY)
    await edit(api, DUE + 35 * MINUTE, schedule)
    report = {"status": "succeeded", "at": format_instant(DUE)}
    found = (await api.ask("POST", f"{SYNC}/reports", status=202, json=report)).json()
    assert found["due_at"] == format_instant(DUE + minutes * MINUTE)
    assert (await wait_until(api, DUE + 35 * MINUTE + SECOND))["health"] != "down"


@pytest.mark.parametrize("schedule", [NIGHTLY, {"every": "2h"}])
@pytest.mark.parametrize("offset", [-HOUR, -MINUTE, MINUTE])
async def test_a_manual_run_satisfies_no_due_time(api, schedule, offset):
    await start(api, schedule)
    await wait_until(api, DUE + offset)
    assert (await send(api, "succeeded", manual=True))["due_at"] == format_instant(DUE)
    assert (await wait_until(api, DUE + HOUR))["reason"] == "missed"


@pytest.mark.parametrize("has_run", [True, False])
async def test_a_manual_success_ends_the_alert_for_a_miss(api, has_run):
    await (start(api, NIGHTLY) if has_run else ping_url(api, schedule=NIGHTLY))
    await wait_until(api, DUE + 2 * HOUR)
    assert (await send(api, "failed", manual=True))["health"] == "down"
    found = await send(api, "succeeded", manual=True)
    assert (found["health"], found["due_at"]) == ("up", format_instant(DUE + DAY))


async def test_only_a_result_can_be_manual(api):
    await ping_url(api)
    report = {"status": "started", "manual": True}
    assert await api.problems("POST", f"{SYNC}/reports", json=report) == [("manual", "conflict")]
