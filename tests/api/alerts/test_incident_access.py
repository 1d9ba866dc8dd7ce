"""A key that is limited to tags sees and changes only its own part of a shared incident."""

import pytest

from tests.api.access.callers import guarded
from tests.api.job_runs import fail, run
from tests.support.stores import InMemory

INCIDENTS = "/api/v1/incidents"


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
