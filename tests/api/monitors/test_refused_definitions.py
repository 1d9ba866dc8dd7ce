"""A run is never discarded because of its monitor's definition."""

import pytest

from tests.api.access.callers import guarded
from tests.api.databases import ON_EACH_DATABASE
from tests.api.monitors.single_monitor import SYNC, ping_url, send

pytestmark = ON_EACH_DATABASE
SATURDAY = {"cron": "0 0 * * saturday"}


@pytest.mark.parametrize(
    "refused",
    [
        {"schedule": SATURDAY},
        {"schedule": {"cron": "0 0 * * *", "calendar": "unknown"}},
        {"schedule": {"at": "2020-01-01T00:00:00Z"}},
        {"grace": "soon"},
        {"failures": 0},
        {"colour": "red"},
        {"failures": "many", "schedule": SATURDAY},
    ],
)
async def test_a_monitor_is_created_without_the_refused_fields(api, refused):
    found = await send(api, "failed", error="disk full", monitor={"owner": "finance", **refused})
    assert (found["health"], found["error"], found["owner"]) == ("down", "disk full", "finance")
    assert found["schedule"] is None
    assert found["ignored_fields"] == [f"monitor.{name}" for name in refused]
    assert all(f"monitor.{name}" in found["warning"] for name in refused)


async def test_the_history_has_the_reason_and_a_correction_applies(api):
    await send(api, "started", monitor={"schedule": SATURDAY})
    (start,) = (await api.get(f"{SYNC}/reports"))["items"]
    assert "three letters" in start["error"]
    found = await send(api, "succeeded", monitor={"schedule": {"cron": "0 0 * * sat"}})
    assert (found["schedule"]["cron"], "warning" in found) == ("0 0 * * sat", False)


async def test_a_refused_change_keeps_the_definition(api):
    await send(api, "succeeded", monitor={"schedule": {"every": "1h"}})
    found = await send(api, "failed", monitor={"schedule": SATURDAY, "owner": "finance"})
    assert (found["health"], found["schedule"]["every"], found["owner"]) == ("down", "1h", None)
    assert found["ignored_fields"] == ["monitor.owner", "monitor.schedule"]


async def test_a_mistake_is_named_although_a_user_has_defined_the_monitor(api):
    await ping_url(api)
    report = {"status": "failed", "monitor": {"colour": None}}
    response = await api.ask("POST", f"{SYNC}/reports", status=202, json=report)
    assert "monitor.colour" in response.json()["warning"]
    assert "not valid" in response.headers["tocsin-warning"]


async def test_a_definition_that_drops_the_tag_of_its_key_keeps_the_run(store):
    async with guarded(store) as keyed, await keyed.of(role="editor", tags=["shop"]) as client:
        for status, tags in (("started", ["shop"]), ("failed", [])):
            report = {"status": status, "monitor": {"tags": tags}}
            found = (await client.post(f"{SYNC}/reports", json=report)).json()
        assert (found["health"], found["tags"]) == ("down", ["shop"])


async def test_runs_under_an_invalid_name_go_to_a_monitor_of_their_own(api):
    names = []
    for name in ("shop.tasks.SendMail", "Отчёт db", "Копия db", "备份"):
        url = f"/api/v1/monitors/{name}/reports"
        await api.ask("POST", url, status=202, json={"status": "started", "monitor": {}})
        found = (await api.ask("POST", url, status=202, json={"status": "failed"})).json()
        assert (found["health"], found["name"] in found["warning"]) == ("down", True)
        names.append(found["name"])
    assert (names[0], len(set(names))) == ("shop.tasks.sendmail", 4)


async def test_a_program_with_a_refused_schedule_is_registered(api):
    program = {"scheduler_id": "sync", "service_name": "a", "job_name": "b", "schedule": SATURDAY}
    for _ in range(2):
        found = (await api.ask("POST", "/schedulers/register", status=201, json=program)).json()
        assert (found["ignored_fields"], "three letters" in found["warning"]) == (
            ["schedule"],
            True,
        )
    await api.ask("PUT", "/schedulers/sync/status", json={"status": "failed"})
    assert (await api.get(SYNC))["health"] == "down"
