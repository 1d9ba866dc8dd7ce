"""Who may update a source, and how sources combine with files and with jobs that wait."""

import pytest

from tests.api.access.callers import guarded
from tests.api.databases import ON_EACH_DATABASE
from tests.api.harness import JOBS, KEYS
from tests.api.sources.inventories import LOAD, SHOP, entry, healths, inventory, send
from tests.support.build import DAY

pytestmark = ON_EACH_DATABASE
PING = {"role": "operator", "actions": ["ping"]}


async def put(keyed, key, *entries, path=SHOP):
    async with keyed.client(key["key"]) as client:
        return await client.put(path, json=inventory(*entries))


@pytest.mark.slow
async def test_the_first_key_owns_a_source_until_it_is_revoked(store):
    async with guarded(store) as keyed:
        first, second = await keyed.make(name="a", **PING), await keyed.make(name="b", **PING)
        assert (await put(keyed, first, entry())).status_code == 200
        assert (await put(keyed, second, entry("other"))).status_code == 409
        await send(keyed.api, entry())
        assert (await keyed.api.get(SHOP))["owner"] == "a"
        await keyed.api.client.delete(f"{KEYS}/{first['id']}")
        assert (await put(keyed, second, entry())).status_code == 200
        assert (await keyed.api.get(SHOP))["owner"] == "b"


async def test_a_run_counts_by_the_key_of_its_scheduler_and_not_of_its_worker(store):
    async with guarded(store) as keyed:
        keys = {name: await keyed.make(name=name, **PING) for name in ("live", "staging", "worker")}
        # The third request must not turn the owner's environment into a refused one.
        for name, environment in (("live", "a"), ("staging", "b"), ("staging", "a")):
            async with keyed.client(keys[name]["key"]) as client:
                await client.put(SHOP, json=inventory(entry(), environment=environment))
        assert "with the key staging" in (await keyed.api.get(SHOP))["error"]
        async with keyed.client(keys["worker"]["key"]) as client:
            for environment, status, health in (
                ("b", "succeeded", "new"),
                (None, "succeeded", "up"),
                ("b", "failed", "up"),
                ("a", "failed", "down"),
            ):
                report = {"status": status, "environment": environment}
                await client.post(f"{LOAD}/reports", json=report)
                assert await healths(keyed.api) == {"shop.load": health}


async def test_a_key_reaches_only_the_sources_of_its_namespace_and_tags(store):
    async with guarded(store) as keyed:
        await send(keyed.api, entry())
        team = await keyed.make(namespace="team", **PING)
        assert (await put(keyed, team, entry("other"))).status_code == 200
        tagged = await keyed.make(name="tagged", role="editor", tags=["source:mine"])
        assert (await put(keyed, tagged, entry("other"))).status_code == 403
        assert (await put(keyed, tagged, entry(), path="/api/v1/sources/mine")).status_code == 200
        async with keyed.client(tagged["key"]) as client:
            listed = (await client.get("/api/v1/sources")).json()["items"]
            assert [source["name"] for source in listed] == ["mine"]
            assert (await client.delete(SHOP)).status_code == 404
        assert await healths(keyed.api) == {"mine.load": "new", "shop.load": "new"}


async def test_a_monitor_that_a_job_follows_is_rescheduled_only_by_an_editor_and_is_kept(store):
    def daily(hour, **fields):
        return {"key": "load", "schedule": {"cron": f"0 {hour} * * *"}, **fields}

    async def crons():
        load, child = await api.get(LOAD), await api.get(f"{JOBS}/child")
        return [load["schedule"]["cron"], child["inherited_schedule"]["cron"]]

    async with guarded(store) as keyed:
        api, key = keyed.api, await keyed.make(**PING)
        await put(keyed, key, daily(2))
        await api.create(name="child", schedule=None, after=[{"monitor": "shop.load"}])
        (warning,) = (await put(keyed, key, daily(3, grace="7m"))).json()["warnings"]
        assert "needs the permission define" in warning["message"]
        assert (await crons(), (await api.get(LOAD))["grace"]) == (["0 2 * * *"] * 2, "7m")
        await send(api, daily(3))
        assert await crons() == ["0 3 * * *"] * 2
        assert (await api.get("/api/v1/audit", action="job.update"))["items"]
        await send(api, entry("other"))
        api.clock.now += 31 * DAY
        await send(api, entry("other"))
        await api.ask("DELETE", SHOP, status=409)
        assert await healths(api) == {"shop.load": "paused", "shop.other": "new"}


async def test_files_hold_only_the_settings_of_users_and_prune_nothing(api):
    async def apply(*monitors):
        body = {"owner": "team", "prune": True, "resources": {"monitors": monitors}}
        response = await api.ask("POST", "/api/v1/apply", json=body)
        return [step["action"] for step in response.json()["steps"]]

    entries = entry(), entry("Other")
    await send(api, *entries)
    await api.ask("PATCH", LOAD, json={"grace": "9m"})
    (exported,) = (await api.get("/api/v1/export"))["resources"]["monitors"]
    assert exported == {"name": "shop.load", "grace": "9m", "tags": ["source:shop"]}
    assert await apply(exported) == ["keep"]
    assert await apply(exported | {"schedule": {"every": "2h"}}) == ["refuse"]
    assert await apply() == []
    assert len(await healths(api)) == 2

    await api.ask("DELETE", SHOP, status=204)
    assert await apply(exported) == ["create"]
    await send(api, *entries)
    assert await apply(exported) == ["keep"]
    found = await api.get(LOAD)
    assert (found["source"], found["grace"], found["schedule"]["every"]) == ("shop", "9m", "1h")
