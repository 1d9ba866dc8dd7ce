"""Many sources: their urgency, and those that have retired."""

from tests.api.sources.inventories import MONITORS, entry, inventory
from tests.support.build import DAY, MINUTE

SOURCES = "/api/v1/sources"


async def put(api, name, *entries, status=200, **fields):
    await api.ask("PUT", f"{SOURCES}/{name}", status=status, json=inventory(*entries, **fields))


async def test_sources_are_listed_by_name_with_their_urgency(api):
    await put(api, "f-offline", entry())
    api.clock.now += 5 * MINUTE
    await put(api, "a-retired", retired=True)
    await put(api, "d-error", entry(), error="cron is not running")
    for name, status in (("b-up", "succeeded"), ("c-unknown", "ended"), ("e-down", "failed")):
        await put(api, name, entry())
        report = {"status": status, "run": "1"}
        await api.ask("POST", f"{MONITORS}/{name}.load/reports", status=202, json=report)
    assert [source["urgency"] for source in (await api.get(SOURCES))["items"]] == [*range(6)]


async def test_a_retirement_deletes_the_sources_that_retired_before_the_retention(api):
    for name in ("old", "recent", "silent", "new"):
        await put(api, name, entry())
    await put(api, "silent", entry(), retired=True, status=422)
    for name, days in (("old", 0), ("recent", 2), ("new", 29)):
        api.clock.now += days * DAY
        await put(api, name, retired=True)
    names = [monitor["name"] for monitor in (await api.get(MONITORS))["items"]]
    assert names == ["new.load", "recent.load", "silent.load"]
    assert len((await api.get(SOURCES))["items"]) == 3


async def contact(api, machine, **fields):
    body = {"kind": "host", "instance": machine, "environment": machine, **fields}
    return (await api.ask("PUT", f"{SOURCES}/db", json=body)).json()


async def test_a_name_is_shared_until_the_other_host_is_offline_or_retired(api):
    await contact(api, "prod", entries=[entry()])
    assert not (await contact(api, "prod"))["shared"]
    assert (await contact(api, "stage"))["shared"]
    api.clock.now += 4 * MINUTE
    assert not (await contact(api, "stage"))["shared"]
    await contact(api, "prod", retired=True)
    assert not (await contact(api, "stage"))["shared"]


async def test_the_warning_about_a_shared_name_says_that_failures_do_not_alert(api):
    for _ in range(12):
        api.clock.now += MINUTE // 2
        for machine in ("prod", "stage"):
            await contact(api, machine, entries=[entry(machine)])
    assert (await api.get(f"{MONITORS}/db.prod"))["health"] == "paused"
    assert "paused, and their failures do not alert" in (await api.get(f"{SOURCES}/db"))["error"]
    for _ in range(2):
        api.clock.now += MINUTE // 2
        await contact(api, "prod", entries=[entry("prod")])
    assert (await api.get(f"{MONITORS}/db.prod"))["health"] != "paused"
