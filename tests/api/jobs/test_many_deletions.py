"""Deleting a list of jobs gives each the outcome of a request of its own."""

from tocsin.domain.access.permissions import Grant, Role
from tocsin.domain.errors import TocsinError
from tocsin.services.common.scope import CallerScope
from tocsin.services.jobs.deletions import delete_jobs


async def delete(api, *refs, scope=None, **options):
    """Return the code of each refusal, or else the job's status."""
    jobs = api.context.services.jobs.with_scope(scope or CallerScope())
    return {
        ref: outcome.code if isinstance(outcome, TocsinError) else outcome.job.status
        for ref, outcome in (await delete_jobs(jobs, refs, **options)).items()
    }


async def list_names(api):
    return [job["name"] for job in (await api.get("/api/v1/jobs"))["items"]]


async def test_a_family_is_deleted_in_any_order_with_an_audit_entry_for_each_job(api):
    await api.create(name="handler", schedule=None)
    parent = await api.create(name="parent", on_failure="handler")
    await api.create(name="child", after=["parent"])
    refs = "handler", parent["id"].upper(), "parent", "child"
    assert await delete(api, *refs) == dict.fromkeys(refs, "deleted")
    entries = (await api.get("/api/v1/audit", action="job.delete"))["items"]
    assert [entry["subject"]["name"] for entry in entries] == ["handler", "parent", "child"]


async def test_a_job_that_has_to_stay_keeps_only_what_it_needs(api):
    await api.create(name="handler", schedule=None)
    parent = await api.create(name="parent", on_failure="handler")
    await api.create(name="child", after=["parent"])
    await api.create(name="other")
    outcomes = await delete(api, "parent", "handler", "other", "unknown", besides=[parent["id"]])
    assert (outcomes["other"], outcomes["unknown"]) == ("deleted", "not_found")
    assert await list_names(api) == ["child", "handler", "parent"]


async def test_a_hidden_job_is_not_found(api):
    await api.create(name="own", tags=["team"])
    hidden = await api.create(name="hidden")
    scope = CallerScope(grant=Grant(role=Role.EDITOR, tags=frozenset({"team"})))
    outcomes = await delete(api, "own", "hidden", hidden["id"], scope=scope)
    assert list(outcomes.values()) == ["deleted", "not_found", "not_found"]


async def test_a_job_that_is_edited_meanwhile_is_deleted_too(api, monkeypatch):
    for name in "ab":
        await api.create(name=name)
    change_jobs = api.store.change_jobs

    async def edit_first(*arguments, **options):
        await api.ask("PATCH", "/api/v1/jobs/a", json={"description": "new"})
        return await change_jobs(*arguments, **options)

    monkeypatch.setattr(api.store, "change_jobs", edit_first)
    assert await delete(api, "a", "b") == {"a": "deleted", "b": "deleted"}
    assert await list_names(api) == []
