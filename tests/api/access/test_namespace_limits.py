"""A job limit and a shortest interval for each namespace."""

import json

import pytest

from tests.api.access.callers import guarded
from tests.api.harness import JOB, JOBS, serving
from tests.api.jobs.streams import NDJSON
from tocsin.domain.schedule import KIND_NAMES
from tocsin.services.jobs.namespace_limits import MAX_AGE

LIMITS = "/api/v1/limits"

SCHEDULES = {
    "cron": ({"cron": "0,59 * * * *"}, {"cron": "*/5 * * * *"}),
    "oncalendar": ({"oncalendar": "*:00\n*:01"}, {"oncalendar": "*:0/5"}),
    "every": ({"every": "299s"}, {"every": "5m"}),
    "at": (None, {"at": "2099-01-01T00:00:00Z"}),
}
"""For each kind, a schedule below five minutes and one that is allowed."""


def stream(client, job):
    return client.post(f"{JOBS}:batch", content=json.dumps(job), headers={"Content-Type": NDJSON})


CREATIONS = {
    "post": lambda client, job: client.post(JOBS, json=job),
    "put": lambda client, job: client.put(f"{JOBS}/{job['name']}", json=job),
    "batch": lambda client, job: client.post(f"{JOBS}:batch", json={"jobs": [job]}),
    "upsert": lambda client, job: client.put(f"{JOBS}:batch", json={"jobs": [job]}),
    "stream": stream,
    "apply": lambda client, job: client.post("/api/v1/apply", json={"resources": {"jobs": [job]}}),
}
EDITS = {
    "put": CREATIONS["put"],
    "upsert": CREATIONS["upsert"],
    "patch": lambda client, job: client.patch(f"{JOBS}/{job['name']}", json=job),
    "apply": CREATIONS["apply"],
    "compare": lambda client, job: client.post(f"{JOBS}:compare", json={"jobs": [job]}),
}


def limit(api, name="default", status=201, **fields):
    return api.ask("PUT", f"{LIMITS}/{name}", status=status, json=fields)


@pytest.mark.slow(except_for=["upsert"])
@pytest.mark.parametrize("create", CREATIONS.values(), ids=CREATIONS)
async def test_new_jobs_keep_both_limits(api, create):
    await limit(api, max_jobs=len(KIND_NAMES), min_interval="5m")
    for kind in KIND_NAMES:
        too_often, allowed = SCHEDULES[kind]
        if too_often:
            response = await create(api.client, JOB | {"name": "no", "schedule": too_often})
            assert "5m (the limit of the namespace default)" in response.text
            assert f"schedule.{kind}" in response.text
        await create(api.client, JOB | {"name": kind, "schedule": allowed})
    response = await create(api.client, JOB | {"name": "no", "schedule": allowed})
    assert "would exceed its limit of 4" in response.text
    assert {job["name"] for job in (await api.get(JOBS))["items"]} == set(KIND_NAMES)
    elsewhere = JOB | {"schedule": {"every": "1s"}}
    await api.ask("POST", JOBS, status=201, json=elsewhere, params={"namespace": "other"})


@pytest.mark.slow(except_for=["upsert"])
@pytest.mark.parametrize("edit", EDITS.values(), ids=EDITS)
async def test_existing_jobs_keep_running_but_get_no_other_short_interval(api, edit):
    job = JOB | {"name": "old", "schedule": {"every": "1s"}}
    await api.create(**job)
    await limit(api, max_jobs=0, min_interval="5m")
    response = await edit(api.client, job | {"description": "edited"})
    assert (response.status_code, "too_often" in response.text) == (200, False)
    for too_often, _ in SCHEDULES.values():
        if too_often:
            assert "too_often" in (await edit(api.client, job | {"schedule": too_often})).text
    api.clock.now += 1_000
    assert len(await api.run()) == 1


async def test_a_plan_foresees_both_limits(api):
    await limit(api, max_jobs=1, min_interval="5m")
    schedules = {"a": "1h", "b": "1h", "c": "1m"}
    jobs = [JOB | {"name": name, "schedule": {"every": every}} for name, every in schedules.items()]
    response = await api.client.post("/api/v1/plan", json={"resources": {"jobs": jobs}})
    assert response.text.count("would exceed its limit of 1") == 1
    assert "too_often" in response.text


async def test_a_preview_warns_of_the_interval(api):
    await limit(api, min_interval="5m")
    body = {"schedule": {"every": "1m"}}
    for namespace, warns in (("default", True), ("other", False)):
        params = {"namespace": namespace}
        response = await api.ask("POST", "/api/v1/schedules:preview", json=body, params=params)
        assert ("too_often" in response.text) is warns


async def test_changes_apply_at_once_and_soon_on_other_nodes(api, store):
    async with serving(store, clock=api.clock) as other:
        await other.ask("POST", "/api/v1/schedules:preview", json={"schedule": {"every": "1m"}})
        await api.create(name="first")
        assert (await limit(api, max_jobs=1)).json()["jobs"] == 1
        await api.ask("POST", JOBS, status=507, json=JOB)
        api.clock.now += MAX_AGE
        await other.ask("POST", JOBS, status=507, json=JOB)
    await api.ask("DELETE", f"{JOBS}/first", status=204)
    await api.create()
    await api.ask("DELETE", f"{LIMITS}/default", status=204)
    await api.create()


@pytest.mark.parametrize(
    ("name", "fields", "field"),
    [
        ("a", {}, "max_jobs"),
        ("a", {"max_jobs": -1}, "max_jobs"),
        ("a", {"min_interval": "2d"}, "min_interval"),
        ("A.b", {"max_jobs": 1}, "name"),
    ],
)
async def test_invalid_limits_are_refused(api, name, fields, field):
    assert (await api.problems("PUT", f"{LIMITS}/{name}", json=fields))[0][0] == field


async def test_a_team_sees_its_own_limit_and_cannot_change_it(store):
    async with guarded(store) as site:
        for name in ("a", "b"):
            await limit(site.api, name, max_jobs=1)
        team = await site.of(role="admin", namespace="a")
        assert [one["name"] for one in (await team.get(LIMITS)).json()["items"]] == ["a"]
        assert (await team.get(f"{LIMITS}/b")).status_code == 404
        assert (await team.put(f"{LIMITS}/a", json={"max_jobs": 9})).status_code == 403
        assert (await team.delete(f"{LIMITS}/a")).status_code == 403


async def test_a_limit_of_zero_closes_only_its_own_namespace(api):
    for name, limit, status in (("a", 1, 201), ("shop", 0, 201), ("Shop", 0, 422)):
        await api.ask("PUT", f"/api/v1/limits/{name}", json={"max_jobs": limit}, status=status)
    for name, status in (("a", 201), ("shop", 507)):
        await api.ask("POST", JOBS, json=JOB, params={"namespace": name}, status=status)
