"""A key that is limited to tags sees and changes only its own part of a shared incident."""

import pytest

from tests.api.access.callers import guarded
from tests.api.job_runs import fail, run
from tests.api.monitors.single_monitor import SYNC, ping_url
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import MINUTE, every
from tests.support.store.stores import InMemory
from tocsin.store.port.alerts import MAX_LISTED_SUBJECTS

INCIDENTS = "/api/v1/incidents"


@pytest.mark.slow(except_for=["1"])
@pytest.mark.parametrize("others", [1, 51])
async def test_other_subjects_are_neither_listed_nor_counted(others):
    async with guarded(InMemory()) as server:
        for number in range(others):
            await fail(server.api, f"payroll-{number}", "finance")
        await fail(server.api, "cleanup", 'é"%')
        assert (await server.api.get(f"{INCIDENTS}/1"))["subject_count"] == others + 1
        client = await server.of(tags=['é"%'])
        (listed,) = (await client.get(INCIDENTS)).json()["items"]
        for incident in (listed, (await client.get(f"{INCIDENTS}/1")).json()):
            assert [one["name"] for one in incident["subjects"]] == ["cleanup"]
            assert (incident["subject_count"], incident["down_count"]) == (1, 1)
        assert (await client.get(f"{INCIDENTS}?subject=payroll-0")).json()["items"] == []
        assert (await client.get("/api/v1/alerting")).json()["undeliverable_incidents"] == [1]

        stranger = await server.of(name="stranger", tags=["cleanup"])
        assert (await stranger.get(f"{INCIDENTS}/1")).status_code == 404
        assert (await stranger.get(INCIDENTS)).json()["items"] == []
        assert (await stranger.get("/api/v1/alerting")).json()["undeliverable_count"] == 0


@pytest.mark.parametrize("action", ["acknowledge", "close"])
async def test_changes_are_rejected_while_another_subject_is_down(action):
    async with guarded(InMemory()) as server:
        await fail(server.api, "payroll", "finance")
        await fail(server.api, "cleanup", "ops")
        before = await server.api.get(f"{INCIDENTS}/1")
        client = await server.of(role="operator", tags=["ops"])
        assert (await client.post(f"{INCIDENTS}/1/{action}")).status_code == 403
        assert await server.api.get(f"{INCIDENTS}/1") == before

        await run(server.api, "payroll", ok=True)
        response = await client.post(f"{INCIDENTS}/1/{action}")
        assert [one["name"] for one in response.json()["subjects"]] == ["cleanup"]


async def test_a_limited_key_finds_an_incident_by_any_of_its_own_subjects(store):
    async with guarded(store) as server:
        for name in ("cleanup", "backup"):
            await fail(server.api, name, "ops")
        client = await server.of(tags=["ops"])
        [listed] = (await client.get(f"{INCIDENTS}?subject=backup")).json()["items"]
        assert listed["subject_count"] == 2


async def test_a_job_that_has_left_a_keys_tags_is_not_retried_through_an_old_incident(store):
    async with guarded(store) as server:
        await fail(server.api, "cleanup", "ops")
        await server.api.ask("POST", f"{INCIDENTS}/1/close")
        await server.api.ask("PATCH", "/api/v1/jobs/cleanup", json={"tags": ["finance"]})
        client = await server.of(role="operator", tags=["ops"])
        assert (await client.post(f"{INCIDENTS}/1/retry")).json()["found"] == 0
        assert (await server.api.client.post(f"{INCIDENTS}/1/retry")).json()["started"] == 1
        events = (await client.get(f"{INCIDENTS}/1/timeline")).json()["items"]
        assert "retried" not in [event["kind"] for event in events]


@pytest.mark.parametrize(("tag", "status"), [("ops", 200), ("finance", 404)])
async def test_a_limited_key_ends_only_the_silences_of_its_own_monitors(store, tag, status):
    async with guarded(store) as server:
        await ping_url(server.api, tags=[tag])
        [silence] = (
            await server.api.client.post(f"{SYNC}/silence", json={"duration": "1h"})
        ).json()["items"]
        client = await server.of(role="operator", tags=["ops"])
        assert (await client.post(f"/api/v1/silences/{silence['name']}/end")).status_code == status


async def test_a_limited_key_silences_only_its_own_part_of_a_large_incident(store):
    desk, own = (
        AlertDesk(store),
        [f"shard-{number:02}" for number in range(MAX_LISTED_SUBJECTS + 1)],
    )
    for name in (*own, "payroll"):
        await desk.monitor(name, schedule=every(MINUTE), tags=("ops",) if name in own else ())
    await desk.wait(2 * MINUTE)
    async with guarded(store) as server:
        client = await server.of(role="operator", tags=["ops"])
        [silence] = (await client.post(f"{INCIDENTS}/1/silence", json={"duration": "1h"})).json()[
            "items"
        ]
        assert silence["when"]["names"] == own


async def list_numbers(client, query):
    return [found["number"] for found in (await client.get(f"{INCIDENTS}?{query}")).json()["items"]]


async def test_an_incident_has_the_state_of_the_visible_subjects(store):
    async with guarded(store) as server:
        api = server.api
        await fail(api, "payroll", "finance")
        api.clock.now += 47_000
        await fail(api, "refund", "support")
        client = await server.of(tags=["support"])
        down = (await client.get(f"{INCIDENTS}/1")).json()
        assert (down["opened_at"], down["closed_at"]) == (down["subjects"][0]["since"], None)
        (item,) = (await client.get("/api/v1/attention")).json()["items"]
        assert item["since"] == down["opened_at"]
        assert await list_numbers(client, "open=true") == [1]
        assert await list_numbers(client, "open=false") == []

        api.clock.now += 41_000
        await run(api, "refund", ok=True)
        api.clock.now += 10 * MINUTE
        seen = (await client.get(f"{INCIDENTS}/1")).json()
        assert seen["closing"] == "recovered"
        assert seen["closed_at"] == seen["subjects"][0]["recovered_at"]
        assert 41_000 <= seen["downtime_ms"] < 47_000
        assert await list_numbers(client, "open=true") == []
        assert await list_numbers(client, "open=false") == [1]
        assert (await client.get("/api/v1/alerting")).json()["undeliverable_count"] == 0
        assert (await api.get(f"{INCIDENTS}/1"))["closed_at"] is None

        await api.ask("POST", f"{INCIDENTS}/1/close")
        (listed,) = (await client.get(INCIDENTS)).json()["items"]
        assert (listed["closing"], listed["downtime_ms"]) == ("recovered", seen["downtime_ms"])
        finance = await server.of(name="finance", tags=["finance"])
        assert (await finance.get(f"{INCIDENTS}/1")).json()["closing"] == "by_hand"


async def test_a_limited_key_retries_the_failures_before_a_relapse():
    async with guarded(InMemory()) as server:
        await fail(server.api, "payroll", "finance")
        await fail(server.api, "refund", "support")
        for ok in (True, False):
            server.api.clock.now += 5_000
            await run(server.api, "refund", ok=ok)
        client = await server.of(role="operator", tags=["support"])
        response = await client.post(f"{INCIDENTS}/1/retry", json={"dry_run": True})
        assert response.json()["found"] == 2
