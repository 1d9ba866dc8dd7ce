"""Pruning keeps a job with undone work, stopped, until that work is settled or the job returns."""

import pytest

from tests.api.resources.plans import API, errors, job, send
from tocsin.domain.instant import DAY

PRUNE = {"owner": "shop", "prune": True}
BILL = job("bill", schedule=None, track="every", retry={"max_attempts": 1})


async def fail(api, name="bill"):
    await api.ask("POST", f"{API}/jobs/{name}/trigger", status=202)
    await api.run(ok=False)


async def statuses(api, section="jobs"):
    listed = (
        await api.get(
            f"{API}/{section}",
            **({"status": ["active", "paused", "retired"]} if section == "jobs" else {}),
        )
    )["items"]
    return {item["name"]: item.get("status") for item in listed}


async def count_undone(api):
    return (await api.get(f"{API}/undone"))["total"]


async def test_it_is_retired_keeps_its_list_and_is_deleted_once_that_is_empty(api):
    await send(api.client, "apply", **PRUNE, jobs=[BILL, job("other")])
    await fail(api)
    assert (await api.get(f"{API}/incidents", open=True))["items"]
    (bill, other) = sorted(
        (await send(api.client, "apply", **PRUNE))["steps"], key=lambda step: step["name"]
    )
    assert bill["differences"] == [{"field": "status", "before": "active", "after": "retired"}]
    assert ("1 undone period" in bill["warning"], other["result"]) == (True, "deleted")
    assert (await statuses(api), await count_undone(api)) == ({"bill": "retired"}, 1)
    await api.ask("POST", f"{API}/jobs/bill/trigger", status=409)
    api.clock.now += 2 * DAY
    await api.store.reconcile_alerts(api.clock.now, full=True)
    assert (await api.get(f"{API}/incidents", open=True))["items"] == []
    assert not (await send(api.client, "plan", **PRUNE))["changes"]
    assert (await api.get(f"{API}/export"))["resources"].get("jobs", []) == []

    (entry,) = (await api.get(f"{API}/undone"))["items"]
    mark = {"status": "skipped", "periods": [entry["period"]["id"]]}
    await api.ask("POST", f"{API}/jobs/bill/marks", json=mark)
    await send(api.client, "apply", **PRUNE)
    assert await statuses(api) == {}


async def test_it_continues_with_all_that_it_needs_if_it_returns(api):
    files = {
        "calendars": [{"name": "bank"}, {"name": "unused"}],
        "monitors": [{"name": "feed"}],
        "jobs": [
            job("load", schedule={"cron": "0 1 * * *", "calendar": "bank"}),
            job("tidy", schedule=None),
            BILL | {"after": ["load", {"monitor": "feed"}], "on_failure": "tidy"},
            job("report", schedule=None, after=["bill"]),
        ],
    }
    assert not errors(await send(api.client, "apply", **PRUNE, **files))
    before = await api.get(f"{API}/jobs/bill")
    await api.ask("POST", f"{API}/jobs/bill/trigger", status=202, json={"fire_time": "2025-12-01"})
    await api.run(ok=False)
    assert not errors(await send(api.client, "apply", **PRUNE))
    assert await statuses(api) == dict.fromkeys(("bill", "load", "tidy"), "retired")
    assert await statuses(api, "monitors") == {"feed": "paused"}
    assert list(await statuses(api, "calendars")) == ["bank"]

    done = await send(api.client, "apply", **PRUNE, **files)
    assert not errors(done)
    assert {"field": "status", "before": "retired", "after": "active"} in done["steps"][-2][
        "differences"
    ]
    assert {*(await statuses(api)).values(), *(await statuses(api, "monitors")).values()} == {
        "active"
    }
    assert ((await api.get(f"{API}/jobs/bill"))["id"], await count_undone(api)) == (before["id"], 1)


@pytest.mark.parametrize(
    "stays",
    [
        pytest.param(job("child", schedule=None, after=["bill"]), id="a child"),
        pytest.param(job("user", on_failure="bill"), id="a job that it handles"),
        pytest.param(job("broken", tags=7), id="a refused step"),
    ],
)
async def test_it_is_refused_like_a_deletion_and_the_job_runs_on(api, stays):
    await send(api.client, "apply", **PRUNE, jobs=[BILL, stays])
    await fail(api)
    refused = errors(await send(api.client, "apply", **PRUNE, jobs=[stays]))["job/bill"]
    assert stays["name"] in refused or "still runs" in refused
    assert (await statuses(api))["bill"] == "active"


async def test_work_that_fails_after_the_plan_is_kept_too(api):
    await send(api.client, "apply", **PRUNE, jobs=[BILL])
    (step,) = (await send(api.client, "plan", **PRUNE))["steps"]
    assert step["action"] == "delete"
    await fail(api)
    confirmed = {"if_versions": {"job/bill": step["version"]}}
    await send(api.client, "apply", **PRUNE, options=confirmed)
    assert (await statuses(api), await count_undone(api)) == ({"bill": "retired"}, 1)


async def test_work_that_fails_after_the_plan_keeps_its_job_and_those_after_it(api, monkeypatch):
    await send(api.client, "apply", **PRUNE, jobs=[job("a"), BILL, job("c")])
    count_undone = api.context.services.jobs.count_undone

    async def fail_first(jobs):
        await fail(api)
        return await count_undone(jobs)

    # The plan has services of its own.
    monkeypatch.setattr(api.context.services.jobs, "count_undone", fail_first)
    refused = errors(await send(api.client, "apply", **PRUNE))
    assert "has undone work since the plan" in refused["job/bill"]
    assert "nothing is deleted" in refused["job/c"]
    assert await statuses(api) == {"bill": "active", "c": "active"}
