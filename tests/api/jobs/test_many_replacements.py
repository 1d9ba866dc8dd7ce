"""The jobs of a batch share a transaction, and end up as after a request each."""

import pytest

from tests.api.harness import JOBS
from tests.api.jobs.upserts import compare, named, put, results
from tests.support.build import HOUR, MINUTE

NOON, MORNING = ({"cron": f"0 {hour} * * *"} for hour in (12, 9))


async def describe(api, name):
    """Return what a change has left of a job, without what tells it from its twin."""
    job = await api.get(f"{JOBS}/{name}")
    entries = (await api.get("/api/v1/audit", subject=name))["items"]
    periods = (await api.get(f"{JOBS}/{name}/periods"))["items"]
    return (
        {field: job[field] for field in ("version", "status", "next_fire_at", "tags")},
        [(entry["action"], entry["before"], entry["after"]) for entry in entries[:-1]],
        [(period["id"], period["status"]) for period in periods],
    )


@pytest.mark.parametrize(
    ("before", "after"),
    [
        pytest.param({"schedule": NOON}, {"schedule": MORNING}, id="today's run is lost"),
        pytest.param({"schedule": MORNING}, {"schedule": NOON}, id="today's run is repeated"),
        pytest.param({"tags": ["a", "b"]}, {"tags": ["b", "c"]}, id="tags"),
    ],
)
async def test_each_job_gets_the_version_audit_entry_and_warning_of_a_put(api, before, after):
    names, strict = ("alone", "first", "second"), {"delivery": "at_most_once"}
    await put(api, *(named(name, **strict, **before) for name in names))
    api.clock.now += 9 * HOUR
    await api.run()
    api.clock.now += HOUR
    single = await api.ask("PUT", f"{JOBS}/alone", json=named("alone", **strict, **after))
    jobs = [named(name, **strict, **after) for name in names[1:]]
    batch = await api.ask("PUT", f"{JOBS}:batch", json={"jobs": jobs})
    assert await describe(api, "alone") == await describe(api, "first")
    assert await describe(api, "alone") == await describe(api, "second")
    for name in names[1:] if "schedule" in after else ():
        warning = single.headers["tocsin-warning"].replace("alone", name)
        assert warning in batch.headers["tocsin-warning"]


async def test_a_job_that_fires_or_is_edited_meanwhile_is_changed_too(api, monkeypatch):
    await put(api, named("fires"), *(named(name, schedule=NOON) for name in ("edited", "idle")))
    change_jobs = api.store.change_jobs

    async def interfere(*arguments, **options):
        api.clock.now += 15 * MINUTE
        await api.run()
        await api.ask("PATCH", f"{JOBS}/edited", json={"description": "by hand"})
        return await change_jobs(*arguments, **options)

    monkeypatch.setattr(api.store, "change_jobs", interfere)
    others = (named(name, schedule=NOON, tags=["new"]) for name in ("edited", "idle"))
    items = await put(api, named("fires", tags=["new"]), *others)
    assert [item["version"] for item in items] == [2, 3, 2]
    assert await api.run() == [], "the time that has fired is not planned again"


async def test_a_child_that_changes_its_parent_does_not_follow_its_former_ancestor(api):
    await put(api, named("top"), named("other", schedule=NOON))
    await put(api, named("middle", schedule=None, after=["top"]))
    await put(api, named("child", schedule=None, after=["middle"]))
    edits = named("top", schedule=MORNING), named("child", schedule=None, after=["other"])
    assert results(await put(api, *edits)) == [(200, "updated")] * 2
    child, other = [await api.get(f"{JOBS}/{name}") for name in ("child", "other")]
    assert (child["after"], child["next_fire_at"]) == (["other"], other["next_fire_at"])


async def test_a_handler_may_get_a_schedule_after_its_last_job_has_left_it(api):
    await put(api, named("handler", schedule=None), named("user", on_failure="handler"))
    for send in (compare, put):
        assert results(await send(api, named("user"), named("handler"))) == [(200, "updated")] * 2
