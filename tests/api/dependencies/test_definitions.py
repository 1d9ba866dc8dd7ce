"""What ``after`` accepts, and how parents and children are saved, applied and deleted together."""

from itertools import permutations

import pytest

from tests.api.dependencies.driver import MONITORS, site
from tests.api.harness import JOBS
from tocsin.domain.access.permissions import Grant, Role
from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.services.common.scope import CallerScope

__all__ = ["site"]

LOG = {"target": {"log": "-"}}
LOAD = {"name": "load", "schedule": {"cron": "0 1 * * *"}, **LOG}
REPORT = {"name": "report", "after": ["load", {"monitor": "feed"}], "wait": "4h", **LOG}
MAIL = {"name": "mail", "after": [{"job": "report"}], **LOG}
FEED = {"name": "feed", "schedule": {"cron": "0 0 * * *"}}


async def apply(site, jobs, monitors=(FEED,), *, path="apply"):
    resources = {"jobs": list(jobs), "monitors": list(monitors)}
    body = {"resources": resources, "owner": "repo", "prune": True}
    answer = await site.api.client.post(f"/api/v1/{path}", json=body)
    return {one["name"]: one for one in answer.json()["steps"]}


def actions(steps):
    return {name: step["action"] for name, step in steps.items() if step["action"] != "keep"}


@pytest.mark.common_sql
@pytest.mark.parametrize(
    ("fields", "field", "words"),
    [
        ({"after": "load"}, "after", "list"),
        ({"after": ["feed"]}, "after.0", "{monitor: feed}"),
        ({"after": [{"monitor": "load"}]}, "after.0", "no monitor 'load'"),
        ({"after": ["load", "load"]}, "after.1", "twice"),
        ({"after": ["Load"]}, "after.0", "lowercase"),
        ({"after": [7]}, "after.0", "a job's name"),
        ({"after": [{"job": "load", "monitor": "feed"}]}, "after.0", "a job's name"),
        ({"after": [{"job": "load", "on": "missed"}]}, "after.0.on", "only to a monitor"),
        ({"after": [{"monitor": "feed", "on": ["failed"]}]}, "after.0.on", "succeeded or missed"),
        ({"after": [{"monitor": "feed", "true": "missed"}]}, "after.0.true", "YAML"),
        ({"after": [{"monitor": "feed", "on": "missed"}]}, "after.0.on", "no schedule"),
        ({"after": ["report"]}, "after", "report after report"),
        ({"after": [f"job-{number}" for number in range(21)]}, "after", "at most 20"),
        ({"wait": "1h"}, "wait", "`after`"),
        ({"after": ["load"], "wait": "32d"}, "wait", "out of range"),
    ],
)
async def test_a_mistake_is_refused_with_its_field_and_fix(site, fields, field, words):
    await site.job("load", "0 1 * * *")
    await site.monitor("feed")
    answer = await site.api.ask("POST", JOBS, status=422, json={"name": "report", **LOG, **fields})
    (error,) = answer.json()["errors"]
    assert error["field"] == field
    assert words in error["message"]


async def test_a_cycle_and_the_deletion_of_a_parent_are_refused(site):
    await apply(site, [LOAD, REPORT, MAIL])
    refused = await site.patch("load", status=422, after=["mail"])
    assert "load after mail after report after load" in refused["errors"][0]["message"]
    for url in (f"{JOBS}/load", f"{MONITORS}/feed"):
        assert "a parent of report" in (await site.api.ask("DELETE", url, status=409)).text
    for url in (f"{JOBS}/mail", f"{JOBS}/report", f"{JOBS}/load", f"{MONITORS}/feed"):
        await site.api.ask("DELETE", url, status=204)


async def test_a_job_lists_its_relatives_and_can_be_sent_back(site):
    await apply(site, [LOAD, REPORT, MAIL])
    found = await site.api.get(f"{JOBS}/report/dependencies")
    assert [(one["kind"], one["name"]) for one in found["parents"]] == [
        ("job", "load"),
        ("monitor", "feed"),
    ]
    assert [one["name"] for one in found["children"]] == ["mail"]
    job = await site.api.get(f"{JOBS}/report")
    assert job["inherited_schedule"]["cron"] == "0 1 * * *"
    fields = {one: job[one] for one in ("schedule", "after", "wait", "target")}
    assert (await site.api.ask("PUT", f"{JOBS}/report", json=fields)).json()["version"] == 1


@pytest.mark.parametrize("jobs", list(permutations([LOAD, REPORT, MAIL]))[2::3])
@pytest.mark.parametrize("method", ["POST", "PUT"])
async def test_a_batch_may_have_any_order(site, jobs, method):
    await site.monitor(**FEED)
    answer = await site.api.client.request(method, f"{JOBS}:batch", json={"jobs": jobs})
    assert [one["name"] for one in answer.json()["items"]] == [one["name"] for one in jobs]
    assert (await site.api.get(f"{JOBS}/mail"))["next_fire_at"] == "2027-01-12T01:00:00Z"


@pytest.mark.slow
@pytest.mark.common_sql
async def test_a_file_is_applied_edited_exported_and_pruned_in_any_order(site):
    jobs = [MAIL, REPORT, LOAD]
    created = dict.fromkeys(("feed", "mail", "report", "load"), "create")
    assert actions(await apply(site, jobs, path="plan")) == created
    assert actions(await apply(site, jobs)) == created
    exported = (await site.api.get("/api/v1/export"))["resources"]["jobs"]
    assert ["schedule" in one for one in exported] == [True, False, False]
    assert actions(await apply(site, exported)) == {}
    moved = [MAIL | {"description": "New"}, REPORT, LOAD | {"schedule": {"cron": "0 2 * * *"}}]
    assert actions(await apply(site, moved)) == dict.fromkeys(("mail", "report", "load"), "update")
    assert (await site.api.get(f"{JOBS}/mail"))["next_fire_at"] == "2027-01-12T02:00:00Z"
    turned = [LOAD | {"after": ["report"]}, REPORT | {"after": [{"monitor": "feed"}]}, MAIL]
    assert "refuse" not in actions(await apply(site, turned)).values()
    assert actions(await apply(site, [MAIL], path="plan"))["report"] == "refuse"
    assert set(actions(await apply(site, [], [])).values()) == {"delete"}
    assert (await site.api.get(JOBS))["items"] == []


async def test_a_plan_names_a_cycle_and_warns_of_a_job_that_would_stop_running(site):
    steps = await apply(site, [LOAD | {"after": ["mail"]}, REPORT, MAIL], path="plan")
    assert "load after mail after report after load" in str(steps["load"])
    await apply(site, [LOAD, REPORT, MAIL])
    steps = await apply(site, [LOAD, REPORT, {"name": "mail", **LOG}], path="plan")
    assert "needs a `schedule`" in steps["mail"]["warning"]


async def test_other_namespaces_and_limited_keys_learn_nothing_of_hidden_jobs(site):
    await site.job("load", "0 1 * * *", tags=["a"])
    await site.job("secret", after=["load"])
    await site.job("mine", after=["secret"], tags=["a"])
    jobs = site.api.context.services.jobs
    limited = jobs.with_scope(
        CallerScope(grant=Grant(role=Role.EDITOR, namespace="default", tags=frozenset("a")))
    )
    for caller in (limited, jobs.with_scope(CallerScope(namespace="shop"))):
        with pytest.raises(InvalidInput, match="there is no job 'secret'"):
            await caller.create({"after": ["secret"], "tags": ["a"], **LOG})
    assert (await limited.list_relatives("load")).children == []
    with pytest.raises(Conflict, match="a parent of another job"):
        await limited.delete("load")
    await limited.patch("mine", {"wait": "1h"})
