"""Search and an incident's retries, through the API on every SQL store."""

import pytest

from tests.api.access.callers import guarded
from tests.support.build import MINUTE, SECOND
from tocsin.domain.instant import parse_instant

JOB = {"schedule": {"every": "1d"}, "target": {"log": "x"}}


async def put(server, path, body, namespace="default"):
    await server.api.ask("PUT", f"/api/v1/{path}?namespace={namespace}", status=201, json=body)


async def find(client, query, **params):
    response = await client.get("/api/v1/search", params={"q": query, **params})
    assert response.status_code == 200, response.text
    return [f"{one['namespace']}/{one['kind']}/{one['name']}" for one in response.json()["items"]]


async def test_search_matches_words_tags_kinds_and_typos(store):
    async with guarded(store) as server:
        await put(server, "jobs/sync-billing", JOB | {"tags": ["team:Growth", "100%_x"]})
        await put(server, "jobs/sync-billing-eu", JOB | {"tags": ["eu"]}, "payments")
        await put(server, "jobs/sync", JOB | {"description": "Copies the Ledger"}, "payments")
        await put(server, "jobs/gone-billing", JOB | {"tags": ["gone"]})
        await server.api.ask("DELETE", "/api/v1/jobs/gone-billing", status=204)
        await put(server, "monitors/pg-nightly-backup", {"tags": ["eu"]}, "storage")
        hook = {"kind": "webhook", "settings": {"url": "https://hooks.example/hush"}}
        await put(server, "channels/ops", hook)
        await put(server, "rules/ops", {})
        await put(server, "pools/warehouse", {"concurrency": 1})
        await put(server, "secrets/CRM_TOKEN", {"value": "made-up"}, "payments")
        runner = {"name": "db-host", "labels": ["postgres"]}
        await server.api.ask("POST", "/api/v1/runners", status=201, json=runner)
        admin = server.api.client
        billing = ["default/job/sync-billing", "payments/job/sync-billing-eu"]
        for query, expected in {
            "billing sync": billing,
            "biling": billing,
            "billling": billing,
            "bliling SYNC": billing,
            "bolling": billing,
            "bollong": [],
            "sync": ["payments/job/sync", *billing],
            "ledger": ["payments/job/sync"],
            "pg backup": ["storage/monitor/pg-nightly-backup"],
            "team:growth": billing[:1],
            "team:grwth": billing[:1],
            "0%_": billing[:1],
            "s%g": [],
            "s_n": [],
            "\x00 \\ '": [],
            "monitor eu": ["storage/monitor/pg-nightly-backup"],
            "ops": ["default/channel/ops", "default/rule/ops"],
            "channel ops": ["default/channel/ops"],
            "warehose": ["default/pool/warehouse"],
            "postgres": ["default/runner/db-host"],
            "crm token": ["payments/secret/CRM_TOKEN"],
            "first-admin": ["default/key/first-admin"],
            "hush": [],
            "": [],
        }.items():
            assert await find(admin, query) == expected, query
        assert await find(admin, "billing", namespace="payments", limit=1) == billing[1:]

        team = await server.of(namespace="payments")
        assert await find(team, "billing") == billing[1:]
        for hidden in ("ops", "backup", "first-admin", "key"):
            assert await find(team, hidden) == []
        tagged = await server.of(name="tagged", namespace="*", tags=["eu"])
        assert await find(tagged, "sync") == billing[1:]
        assert await find(tagged, "ops") == await find(tagged, "crm") == []

        tags = (await server.api.get("/api/v1/tags"))["items"]
        assert tags == [{"name": "100%_x", "count": 1}, {"name": "team:Growth", "count": 1}]
        assert (await tagged.get("/api/v1/tags")).json()["items"] == []


async def test_names_rank_above_tags_also_with_a_typo(store):
    async with guarded(store) as server:
        await put(server, "jobs/mail", JOB | {"tags": ["billing"]})
        await put(server, "jobs/billing-sync", JOB)
        await put(server, "monitors/dump", {"tags": ["billing"]})
        expected = ["default/job/billing-sync", "default/monitor/dump", "default/job/mail"]
        for query in ("billing", "biling"):
            assert await find(server.api.client, query) == expected
            assert await find(server.api.client, query, limit=1) == expected[:1]


@pytest.mark.slow
@pytest.mark.parametrize("overlap", ["allow", "skip", "replace"])
async def test_an_incident_retries_each_failed_run_once_at_a_pace(store, overlap):
    async with guarded(store) as server:
        api = server.api

        async def run(name, *, ok=False):
            made = (await api.ask("POST", f"/api/v1/jobs/{name}/trigger", status=202)).json()
            await api.run(ok=ok)
            api.clock.now += SECOND
            return made["id"]

        async def retry(**body):
            return (await api.ask("POST", "/api/v1/incidents/2/retry", json=body)).json()

        for name in ("a", "b"):
            await api.create(name=name, retry={"max_attempts": 1}, overlap=overlap)
        await api.create(name="c", retry={"max_attempts": 1}, target={"url": "https://c.example"})
        # An earlier incident of the same job, and later one of another host.
        await run("a")
        await run("a", ok=True)
        api.clock.now += 11 * MINUTE
        failed = [await run(name) for name in "abaab"]
        await run("c")

        assert (await retry(dry_run=True))["found"] == 5
        assert (await retry(latest_only=True))["started"] == 2
        assert (await retry(latest_only=True))["started"] == 0
        # One retry fails again, and the other succeeds.
        assert [one.retry_of for one in await api.run(ok=False)] == [failed[3]]
        api.clock.now += SECOND
        assert [one.retry_of for one in await api.run(ok=True)] == [failed[4]]

        began = api.clock.now
        assert (await retry(interval="10s"))["started"] == 4
        assert (await retry())["started"] == 0
        waiting = (await api.get("/api/v1/executions", state="pending", sort="fire_time"))["items"]
        assert [parse_instant(one["due"]) - began for one in waiting] == [0, 10_000, 20_000, 30_000]
        for original in failed[:4]:
            (result,) = await api.run(ok=True)
            assert result.logical_time == int(original[:8] + original[9:13], 16)
            assert await api.run() == []
            api.clock.now += 10 * SECOND

        # Closed, and long after the idempotency keys have expired.
        assert (await api.get("/api/v1/incidents/2"))["closed_at"]
        api.clock.now += 3_000 * MINUTE
        assert (await retry())["found"] == 0
