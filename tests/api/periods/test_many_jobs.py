"""A mark or a repair of many jobs stays within the key's namespace and tags."""

import pytest

from tests.api.access.callers import guarded
from tests.api.dependencies.driver import Site, instant
from tests.api.harness import JOBS
from tests.api.periods.chain import NIGHTLY, ONCE

UNDONE = "/api/v1/undone"
ACTIONS = {"marks": {"status": "done"}, "repairs": {}}


@pytest.fixture
async def gate(store):
    """Three jobs have failed, and a job of the other team waits for ``shared``."""
    async with guarded(store) as gate:
        gate.api.clock.now = instant("11T12:00")
        site = Site(gate.api)
        for name, tag in (("ours", "us"), ("theirs", "them"), ("shared", "us")):
            await site.job(name, cron=NIGHTLY, tags=[tag], track="every", **ONCE)
        await site.job("secret", after=["shared"], tags=["them"])
        await site.go("12T01:00")
        for name in ("ours", "theirs", "shared"):
            await site.end(name, ok=False)
        await site.go("12T01:01")
        yield gate


async def list_changed(gate):
    """Return the jobs that have been marked, or have a repair."""
    listed = {item["job_name"] for item in (await gate.api.get(UNDONE))["items"]}
    return [
        name
        for name in ("ours", "theirs", "shared")
        if name not in listed or (await gate.api.get(f"{JOBS}/{name}/backfills"))["items"]
    ]


@pytest.mark.slow(
    except_for=["grant0-changed0-left_out0-repairs", "grant0-changed0-left_out0-marks"]
)
@pytest.mark.parametrize("action", ACTIONS)
@pytest.mark.parametrize(
    ("grant", "changed", "left_out"),
    [({"tags": ["us"]}, ["ours"], ["shared"]), ({"namespace": "other"}, [], [])],
)
async def test_a_limited_key_changes_and_sees_only_its_own_jobs(
    gate, action, grant, changed, left_out
):
    client = await gate.of(role="operator", **grant)
    ids = [job["id"] for job in (await gate.api.get(JOBS))["items"]]
    for selection in ({"name": "*"}, {"jobs": ids}):
        body = selection | ACTIONS[action]
        response = await client.post(f"{UNDONE}/{action}:preview", json=body)
        assert [item["job_name"] for item in response.json()["items"]] == changed
        assert [item["job_name"] for item in response.json()["left_out"]] == left_out
        assert "theirs" not in response.text
        assert "secret" not in response.text
    assert await list_changed(gate) == []
    for selection in ({"tags": ["them"]}, {"name": "*"}, {"jobs": ids}):
        response = await client.post(f"{UNDONE}/{action}", json=selection | ACTIONS[action])
        assert response.status_code == 200
    assert await list_changed(gate) == changed


async def test_a_mark_names_the_jobs_that_it_starts_and_is_audited_for_each_job(gate):
    body = {"name": "*", "status": "done", "note": "By hand"}
    assert (await gate.api.client.post(f"{UNDONE}/marks", json=body)).json()["starts"] == ["secret"]
    entries = (await gate.api.get("/api/v1/audit", action="job.mark"))["items"]
    assert sorted(entry["subject"]["name"] for entry in entries) == ["ours", "shared", "theirs"]
    assert {entry["after"]["note"] for entry in entries} == {"By hand"}


async def test_a_request_that_selects_nothing_or_is_invalid_changes_nothing(gate):
    for body, field in (
        ({}, "name"),
        ({"tags": []}, "name"),
        ({"name": ""}, "name"),
        ({"name": "*", "tag": "us"}, "tag"),
        ({"from": "yesterday"}, "from"),
        ({"name": "*", "interval": "61s"}, "interval"),
    ):
        response = await gate.api.client.post(f"{UNDONE}/repairs", json=body)
        assert (response.status_code, response.json()["errors"][0]["field"]) == (422, field)
    assert await list_changed(gate) == []
