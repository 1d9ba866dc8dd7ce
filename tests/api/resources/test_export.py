"""An export can be applied to an empty server, and starts nothing there that was stopped."""

import pytest

from tests.api.harness import serving
from tests.api.resources.plans import API, YEARLY, errors, job, send
from tests.support.store.stores import InMemory


@pytest.fixture
async def elsewhere():
    store = InMemory()
    async with serving(store) as api:
        yield api
    await store.close()


async def test_a_paused_pool_is_created_paused_and_not_paused_again(api, elsewhere):
    await send(api.client, "apply", pools=[{"name": name, "concurrency": 2} for name in "ab"])
    await api.ask("POST", f"{API}/pools/a/pause")
    file = (await api.get(f"{API}/export"))["resources"]
    assert not (await send(api.client, "plan", **file))["changes"]
    assert not errors(await send(elsewhere.client, "apply", **file))
    pools = (await elsewhere.get(f"{API}/pools"))["items"]
    assert [(pool["paused"], pool["concurrency"]) for pool in pools] == [(True, 2), (False, 2)]

    await elsewhere.ask("POST", f"{API}/pools/a/resume")
    file["pools"][0]["concurrency"] = 3
    done = await send(elsewhere.client, "apply", **file)
    assert "is not paused" in done["steps"][0]["warning"]
    assert not (await elsewhere.get(f"{API}/pools/a"))["paused"]


async def test_children_of_an_ended_job_lose_that_parent_only_in_a_paused_copy(api, elsewhere):
    jobs = [
        job("ended"),
        job("live", schedule={"cron": "0 0 2 * *"}),
        job("child", after=["ended"], wait="1h"),
        job("follower", after=["ended", "live"], schedule=None),
        job("grandchild", after=["child"]),
    ]
    assert not errors(await send(api.client, "apply", jobs=jobs))
    await api.ask("POST", f"{API}/jobs/ended/cancel")
    export = await api.get(f"{API}/export")
    assert not errors(await send(elsewhere.client, "apply", **export["resources"]))
    copies = {copy["name"]: copy for copy in (await elsewhere.get(f"{API}/jobs"))["items"]}
    assert {name: (copy["status"], copy.get("after", [])) for name, copy in copies.items()} == {
        "live": ("active", []),
        "child": ("paused", []),
        "follower": ("paused", ["live"]),
        "grandchild": ("active", ["child"]),
    }
    assert copies["follower"]["schedule"]["cron"] == YEARLY["cron"]
    (note,) = export["left_out"]
    assert "child, follower" in note["reason"]

    plan = await send(api.client, "apply", **export["resources"])
    assert not plan["changes"]
    warned = [step["name"] for step in plan["steps"] if "waits for ended" in str(step)]
    assert warned == ["child", "follower"]
    assert not errors(await send(api.client, "apply", jobs=[job("child")]))
    assert not (await api.get(f"{API}/jobs/child")).get("after")


async def test_a_file_that_takes_several_batches_is_applied_and_exported_whole(api, monkeypatch):
    for limit in (
        "job_handler.BATCH",
        "monitor_handler.BATCH",
        "monitor_handler.MAX_LOOKUPS",
        "saving.PART_STEPS",
    ):
        monkeypatch.setattr(f"tocsin.services.resources.{limit}", 2)
    file = {"jobs": [*map(job, "abc")], "monitors": [{"name": name} for name in "abc"]}
    assert not errors(await send(api.client, "apply", **file))
    assert not (await send(api.client, "plan", **file))["changes"]
    exported = (await api.get(f"{API}/export"))["resources"]
    for section in file:
        assert sorted(item["name"] for item in exported[section]) == [*"abc"]


async def test_only_an_ended_parent_is_noted_and_a_paused_child_can_drop_a_live_one(api):
    await send(api.client, "apply", jobs=[*map(job, "abcd"), job("child", after=["b", "d"])])
    for name in "abc":
        await api.ask("POST", f"{API}/jobs/{name}/cancel")
    notes = (await api.get(f"{API}/export"))["left_out"]
    assert [note["name"] for note in notes if "child" in note["reason"]] == ["b"]
    await send(api.client, "apply", jobs=[job("child", after=["b"], status="paused")])
    assert (await api.get(f"{API}/jobs/child"))["after"] == ["b"]
