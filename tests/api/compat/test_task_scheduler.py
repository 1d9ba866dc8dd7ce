"""What clients of ``task-scheduler`` send, and what they are answered."""

from typing import Any

import pytest

from tests.api.access.callers import Guarded
from tests.api.compat.client import NAMESPACE, Client
from tests.support.build import DAY, HOUR, MINUTE

BASE = "/compat/task-scheduler"

TASK = {"description": "Water {{ plants }}", "time": "2026-01-01T08:00:00+02:00", "recurring": True}
ONCE = {**TASK, "recurring": False}


async def create(client: Client, task: dict[str, Any] = TASK, **options: Any) -> dict[str, Any]:
    made: dict[str, Any] = await client.ask("POST", "/tasks", task, **options)
    return made


async def next_fires(client: Client, count: int) -> list[str]:
    """When tasks fire next, one after the other."""
    found = []
    for _ in range(count):
        stats = await client.api.get("/api/v1/stats", namespace=NAMESPACE)
        found += [one["due"] for one in stats["next_fires"]]
        client.api.clock.now += DAY
        await client.api.run()
    return found


async def test_a_task_is_answered_with_an_id(client: Client) -> None:
    for task in (TASK, ONCE):
        made = await create(client, task)
        assert made == {"id": made["id"], **task}
    listed = await client.ask("GET", "/tasks")
    assert [one["recurring"] for one in listed] == [True, False]
    assert listed[1] == made


async def test_unknown_input_causes_a_warning(client: Client) -> None:
    url = f"{client.base}/tasks"
    assert "tocsin-warning" not in (await client.http.post(f"{url}?every=2d", json=TASK)).headers
    response = await client.http.post(f"{url}?evry=2d", json={**TASK, "priority": 1})
    assert response.status_code == 200
    assert response.headers["tocsin-warning"] == (
        'ignored in the body: "priority"; '
        "a query parameter was ignored; valid parameters are every, namespace"
    )


async def test_it_becomes_a_job_of_ours(gate: Guarded, client: Client) -> None:
    made = await create(client, {**TASK, "description": "Water the plants"})
    job = await gate.api.get(f"/api/v1/jobs/{made['id']}", namespace=NAMESPACE)
    assert job["name"] == "water-the-plants"
    assert job["target"] == {"log": "Water the plants"}
    assert job["schedule"]["every"] == "1d"


async def test_a_recurring_task_repeats_daily_at_the_same_time(client: Client) -> None:
    await create(client)
    assert await next_fires(client, 2) == ["2026-01-01T06:00:00Z", "2026-01-02T06:00:00Z"]


async def test_another_interval_is_kept_until_another_is_asked_for(client: Client) -> None:
    made = await create(client, params={"every": "12h"})
    assert await next_fires(client, 1) == ["2026-01-01T06:00:00Z"]
    await client.ask("PUT", f"/tasks/{made['id']}", {"time": "2026-01-03T07:00:00Z"})
    stats = await client.api.get("/api/v1/stats", namespace=NAMESPACE)
    assert stats["next_fires"][0]["due"] == "2026-01-03T07:00:00Z"
    path = f"/api/v1/jobs/{made['id']}"
    assert (await client.api.get(path, namespace=NAMESPACE))["schedule"]["every"] == "12h"
    await client.ask("PUT", f"/tasks/{made['id']}?every=1w", {})
    assert (await client.api.get(path, namespace=NAMESPACE))["schedule"]["every"] == "7d"


@pytest.mark.parametrize(
    ("time", "first"),
    [
        ("2026-01-01T10:30", "2026-01-01T10:30:00Z"),
        ("2026-01-01 10:30:00", "2026-01-01T10:30:00Z"),
        ("20260101T103000Z", "2026-01-01T10:30:00Z"),
        ("2026-01-01T10:30:00.250000Z", "2026-01-01T10:30:00.250Z"),
        ("10:30", "2026-01-01T10:30:00Z"),
        ("00:00", "2026-01-02T00:00:00Z"),
        ("2020-05-05T05:00:00Z", "2026-01-01T05:00:00Z"),
    ],
)
async def test_times_as_iso_8601_has_them(client: Client, time: str, first: str) -> None:
    made = await create(client, {**TASK, "time": time})
    assert made["time"] == time
    assert (await next_fires(client, 1))[0] == first


async def test_any_part_can_be_updated(client: Client) -> None:
    made = await create(client)
    for part in (
        {"description": "Feed the cat"},
        {"time": "2026-02-01T08:00:00Z"},
        {"recurring": False},
        {"recurring": True, "time": "12:00"},
        {"description": "Feed the cat", "time": "13:00", "recurring": False, "id": "other"},
    ):
        answer = await client.ask("PUT", f"/tasks/{made['id']}", part)
        made = {**made, **part, "id": made["id"]}
        assert answer == made


async def test_a_deleted_task_is_gone(client: Client) -> None:
    made = await create(client)
    assert await client.ask("DELETE", f"/tasks/{made['id']}", status=204) is None
    assert await client.ask("GET", "/tasks") == []
    for method in ("DELETE", "PUT"):
        body = {} if method == "PUT" else None
        answer = await client.ask(method, f"/tasks/{made['id']}", body, status=404)
        assert made["id"] in answer["error"]


async def test_the_log_has_what_each_task_said_when_it_ran(client: Client) -> None:
    assert await client.ask("GET", "/tasks/logs") == []
    path = f"/tasks/{(await create(client))['id']}"
    client.api.clock.now += 6 * HOUR
    await client.api.run()
    await client.ask("PUT", path, {"description": "Sell {{{ them"})
    client.api.clock.now += DAY
    await client.api.run()
    lines = ["2026-01-01T06:00:00Z Water {{ plants }}", "2026-01-02T06:00:00Z Sell {{{ them"]
    assert await client.ask("GET", "/tasks/logs") == lines
    await client.ask("DELETE", path, status=204)
    assert await client.ask("GET", "/tasks/logs") == lines


@pytest.mark.slow
async def test_a_text_that_often_changes_stays_within_bounds(client: Client) -> None:
    path = f"/tasks/{(await create(client))['id']}"
    for number in range(30):
        client.api.clock.now += MINUTE
        text = f"{number} " + "é" * 3_000
        assert (await client.ask("PUT", path, {"description": text}))["description"] == text


@pytest.mark.slow(except_for=["fields4-time"])
@pytest.mark.parametrize(
    ("fields", "field"),
    [
        ({"description": None}, "description"),
        ({"description": ""}, "description"),
        ({"description": 7}, "description"),
        ({"time": None}, "time"),
        ({"time": "tomorrow"}, "time"),
        ({"time": "2026-02-30T00:00:00Z"}, "time"),
        ({"time": "0001-01-01T00:00:00+14:00"}, "time"),
        ({"time": "2025-12-31T00:00:00Z", "recurring": False}, "time"),
        ({"recurring": "yes"}, "recurring"),
    ],
)
async def test_what_is_wrong_is_named_and_changes_nothing(
    client: Client, fields: dict[str, Any], field: str
) -> None:
    made = await create(client)
    refused = [await client.ask("POST", "/tasks", {**TASK, **fields}, status=400)]
    if None not in fields.values() and "" not in fields.values():
        refused.append(await client.ask("PUT", f"/tasks/{made['id']}", fields, status=400))
    for answer in refused:
        assert list(answer) == ["error"]
        assert answer["error"].startswith(f"{field}: ")
    assert await client.ask("GET", "/tasks") == [made]


@pytest.mark.parametrize("every", ["often", "0", "1ms", "9999999d"])
async def test_an_interval_that_is_none_is_refused(client: Client, every: str) -> None:
    answer = await client.ask("POST", "/tasks", TASK, status=400, params={"every": every})
    assert answer["error"].startswith("every: ")
    assert await client.ask("GET", "/tasks") == []


@pytest.mark.parametrize("gate", [{"timezone": "America/New_York"}], indirect=True)
@pytest.mark.parametrize(
    ("time", "first"),
    [
        ("2025-12-31T19:10", "2026-01-01T00:10:00Z"),
        ("2026-07-01T08:00", "2026-07-01T12:00:00Z"),
        ("19:10", "2026-01-01T00:10:00Z"),
        ("18:50", "2026-01-01T23:50:00Z"),
        ("2026-01-01T08:00Z", "2026-01-01T08:00:00Z"),
    ],
)
async def test_times_without_an_offset_are_in_the_configured_zone(client, time, first):
    assert (await create(client, {**ONCE, "time": time}))["time"] == time
    assert await next_fires(client, 1) == [first]
