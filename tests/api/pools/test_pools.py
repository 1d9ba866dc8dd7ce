"""Pools in the API."""

import pytest

from tests.api.access.callers import guarded
from tests.api.executions.deferred import (
    BEATING,
    lab,  # noqa: F401  # a fixture
)
from tests.api.harness import EXECUTIONS, JOB, JOBS
from tests.support import build
from tests.support.build import SECOND
from tests.support.store import drive
from tocsin.cluster.bus import WorkDue
from tocsin.domain.credentials.model import CAPABILITY
from tocsin.domain.instant import format_instant

POOLS = "/api/v1/pools"
DB = f"{POOLS}/db"


async def trigger(api, *names):
    """Trigger jobs a millisecond apart, and return the executions' paths."""
    paths = []
    for name in names:
        api.clock.now += 1
        paths.append(
            (await api.ask("POST", f"{JOBS}/{name}/trigger", status=202)).headers["location"]
        )
    return paths


@pytest.mark.parametrize(
    ("body", "field", "code"),
    [
        ({}, "concurrency", "required"),
        ({"concurrency": -1}, "concurrency", "out_of_range"),
        ({"concurrency": 10_001}, "concurrency", "out_of_range"),
        ({"concurrency": 1, "burst": 2}, "burst", "conflict"),
        ({"concurrency": 1, "max_wait": "0s"}, "max_wait", "out_of_range"),
        ({"concurrency": 1, "expire_after": "0s"}, "expire_after", "out_of_range"),
        ({"concurrency": 1, "paused": True}, "paused", "read_only"),
        ({"concurrency": 1, "running": 0}, "running", "read_only"),
        *(({"rate": one}, "rate", "pattern") for one in ("0/second", "5/day", "off", "1/hour\n")),
    ],
)
async def test_an_invalid_pool_is_rejected(api, body, field, code):
    assert await api.problems("PUT", DB, json=body) == [(field, code)]
    assert (await api.get(POOLS))["items"] == []


async def test_saving_a_pool_wakes_the_nodes(api):
    await api.ask("PUT", DB, status=201, json={"rate": "10/second"}, params={"dry_run": "true"})
    assert api.news == []
    await api.ask("PUT", DB, status=201, json={"rate": "10/second"})
    assert api.news == [WorkDue(at=api.clock.now)]


async def test_a_job_needs_an_existing_pool_and_keeps_it_from_deletion(api):
    await api.ask("PUT", f"{POOLS}/orders-db", status=201, json={"concurrency": 1})
    refused = await api.ask("POST", JOBS, status=422, json=JOB | {"pool": "order-db"})
    assert "did you mean orders-db?" in refused.text
    batch = {"jobs": [JOB | {"pool": "orders-db"}, JOB | {"pool": "db"}]}
    assert await api.problems("POST", f"{JOBS}:batch", json=batch) == [
        ("jobs.1.pool", "unknown_pool")
    ]
    await api.create(name="a", pool="orders-db")
    assert await api.problems("PATCH", f"{JOBS}/a", json={"pool": "db"}) == [
        ("pool", "unknown_pool")
    ]
    conflict = (await api.ask("DELETE", f"{POOLS}/orders-db", status=409)).json()
    assert (conflict["code"], "such as a;" in conflict["detail"]) == ("pool_in_use", True)
    assert "pool" not in (await api.ask("PATCH", f"{JOBS}/a", json={"pool": None})).json()
    await api.ask("DELETE", f"{POOLS}/orders-db", status=204)


async def test_a_one_off_job_releases_its_pool_and_credential_when_its_run_ends(api):
    credential = "/api/v1/credentials/shop"
    await api.ask("PUT", "/api/v1/secrets/TOKEN", status=201, json={"value": "not-a-real-token"})
    oauth = {
        "type": "oauth2",
        "origins": ["https://shop.example"],
        "token_url": "https://shop.example/token",
        "client_id": "tocsin",
        "client_secret": "{{ secret.TOKEN }}",
    }
    await api.ask("PUT", credential, status=201, json=oauth)
    await api.ask("PUT", DB, status=201, json={"concurrency": 1})
    now = api.clock.now + SECOND
    target = {"url": "https://shop.example", "credential": "shop"}
    await api.create(schedule={"at": format_instant(now)}, target=target, pool="db")
    await drive.join(api.store, "inc-a", now=now)
    claim = await drive.claim_one(api.store, now, capabilities=frozenset({CAPABILITY}))
    for path in (DB, credential):
        await api.ask("DELETE", path, status=409)
    await drive.record(api.store, build.succeed(claim, now), now=now)
    for path in (DB, credential):
        await api.ask("DELETE", path, status=204)


async def test_a_waiting_execution_shows_the_pool_and_its_holders(api):
    await api.ask("PUT", DB, status=201, json={"concurrency": 1})
    for name in ("backup", "report"):
        await api.create(name=name, pool="db", overlap="allow")
    holder, _, last = await trigger(api, "backup", "report", "report")
    await api.claim()
    assert "pool_wait" not in await api.get(holder)
    waiting = await api.get(last)
    wait = waiting["pool_wait"]
    assert (waiting["state"], waiting["available_at"]) == ("pending", None)
    assert (wait["pool"], wait["reason"], wait["position"]) == ("db", "concurrency", 2)
    assert wait["description"] == "its slots are used by backup"
    assert holder.endswith(wait["holders"][0]["execution_id"])
    pool = await api.get(DB)
    assert (pool["running"], pool["waiting"], pool["waiting_since"]) == (1, 2, wait["since"])
    queue = await api.get(f"{DB}/queue", limit=1)
    assert queue["running"] == wait["holders"]
    assert [one["job_name"] for one in queue["waiting"]] == ["report"]


async def test_pause_purge_and_resume_are_audited_and_leave_the_definition(api):
    await api.ask("PUT", DB, status=201, json={"concurrency": 1})
    await api.create(name="report", pool="db")
    for _ in range(2):
        pool = (await api.ask("POST", f"{DB}/pause")).json()
    assert (pool["paused"], pool["version"]) == (True, 1)
    first, _ = await trigger(api, "report", "report")
    await api.claim()
    assert (await api.get(first))["pool_wait"]["description"] == "it is paused"

    assert (await api.ask("PUT", DB, json={"concurrency": 2})).json()["paused"]
    problems = await api.problems("PUT", DB, json={"concurrency": 2, "paused": False})
    assert problems == [("paused", "read_only")]

    assert (await api.ask("POST", f"{DB}/purge")).json() == {"purged": 2}
    assert [one.reason for one in api.news[-1].executions] == ["purged", "purged"]
    assert (await api.ask("POST", f"{DB}/purge")).json() == {"purged": 0}
    assert not (await api.ask("POST", f"{DB}/resume")).json()["paused"]
    assert api.news[-1] == WorkDue(at=api.clock.now)
    entries = (await api.get("/api/v1/audit"))["items"]
    assert {one["action"]: one["before"] for one in entries}["pool.purge"] == {"count": 2}
    actions = [one["action"] for one in entries if one["action"].startswith("pool.")]
    assert sorted(actions) == [
        f"pool.{x}" for x in ("create", "pause", "purge", "resume", "update")
    ]


async def test_a_429_to_a_call_that_finishes_later_holds_back_the_pool(lab):  # noqa: F811
    await lab.api.ask("PUT", DB, status=201, json={"concurrency": 5})
    for name in ("export", "import"):
        await lab.create(BEATING, name, pool="db")
    lab.status, lab.retry_after = 429, 30 * SECOND
    await lab.trigger("export")
    wait = (await lab.get(await lab.trigger("import")))["pool_wait"]
    assert (wait["reason"], len(lab.urls)) == ("retry_after", 1)
    assert wait["held_until"] == (await lab.api.get(DB))["held_until"] is not None


async def test_pools_and_holders_are_hidden_outside_a_keys_scope(store):
    async with guarded(store) as server:
        api = server.api
        await api.ask("PUT", DB, status=201, json={"concurrency": 1})
        await api.create(name="payroll", pool="db")
        await api.create(name="report", pool="db", tags=["reports"])
        _, waiting = await trigger(api, "payroll", "report")
        await api.claim()
        limited = await server.of(tags=["reports"])
        response = await limited.get(waiting)
        assert response.json()["pool_wait"]["description"] == "its slots are in use"
        assert "payroll" not in response.text
        assert (await limited.get(f"{DB}/queue")).status_code == 403
        operator = await server.of(role="operator", tags=["reports"])
        for action in ("pause", "resume", "purge"):
            assert (await operator.post(f"{DB}/{action}")).status_code == 403
        other = await server.of(role="editor", namespace="shop")
        assert (await other.get(f"{DB}/queue")).status_code == 404
        assert (await other.post(f"{DB}/purge")).status_code == 404
        assert (await other.post(JOBS, json=JOB | {"pool": "db"})).status_code == 422


async def test_an_execution_that_finishes_later_keeps_its_slot(lab):  # noqa: F811
    api = lab.api
    await api.ask("PUT", DB, status=201, json={"concurrency": 1})
    for name in ("export", "vacuum"):
        await lab.create(BEATING, name, pool="db")
    first, second = await lab.trigger("export"), await lab.trigger("vacuum")

    async def holder():
        await lab.fire()
        (only,) = (await api.get(f"{DB}/queue"))["running"]
        return only["execution_id"]

    await api.store.leave("inc-a")  # It belongs to no node, so none has to survive.
    await drive.rescue_all(api.store)
    await lab.advance(50 * SECOND)
    await lab.report("heartbeat")
    assert await holder() == first
    await api.ask("POST", f"{EXECUTIONS}/{first}/cancel")
    assert (await holder(), len(lab.urls)) == (first, 1), "the target has not confirmed yet"
    await lab.finish("failed")
    assert await holder() == second

    third = await lab.trigger("export")
    await lab.advance(61 * SECOND)  # No heartbeat.
    assert await holder() == third
    await lab.advance(5 * SECOND)
    assert await holder() == third, "the retry waits too"
    await lab.finish("succeeded")
    assert await holder() == second


async def test_a_full_namespace_can_edit_its_pools_but_add_none(api, monkeypatch):
    monkeypatch.setattr("tocsin.services.common.documents.MAX_DOCUMENTS", 1)
    for name, concurrency, status in (("db", 1, 201), ("db", 2, 200), ("other", 1, 507)):
        await api.ask("PUT", f"{POOLS}/{name}", status=status, json={"concurrency": concurrency})


async def test_a_pause_is_explained_by_its_own_last_note(api):
    await api.client.put(DB, json={"concurrency": 1})
    pools = api.context.services.pools
    for note, shown in ((None, None), ("disk", "disk"), (" ", "disk"), ("upgrade", "upgrade")):
        await pools.with_note(note).pause("db")
        assert (await pools.find_pause("db")).note == shown
    await pools.resume("db")
    assert await pools.find_pause("db") is None
    await pools.pause("db")
    assert (await pools.find_pause("db")).note is None


async def test_only_a_changed_pool_gets_a_new_version_and_time(api):
    for concurrency, version, updated in ((1, 1, 0), (1, 1, 0), (0, 2, 2)):
        pool, _ = await api.context.services.pools.put("db", {"concurrency": concurrency})
        assert (pool.version, pool.created_at, pool.updated_at) == (
            version,
            build.NOW,
            build.NOW + updated,
        )
        api.clock.now += 1
