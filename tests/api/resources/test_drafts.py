"""A draft refuses what the store would refuse, and sees its own writes."""

import pytest

from tests.api.harness import JOB, serving
from tests.support.build import job
from tests.support.store.drive import add
from tocsin.domain.errors import CapacityExceeded, Conflict, InvalidInput
from tocsin.services.common.scope import CallerScope
from tocsin.store.port import StorageLimits


async def test_the_limit_of_monitors_counts_other_namespaces_and_earlier_steps(store):
    async with serving(store, max_monitors=2) as api:
        await api.context.services.monitors.with_scope(CallerScope(namespace="team")).put("a", {})
        monitors = api.context.services.draft(CallerScope()).monitors
        await monitors.put("b", {})
        with pytest.raises(CapacityExceeded):
            await monitors.put("c", {})


async def test_a_refused_job_uses_no_room_and_is_no_parent(store):
    await add(store, job(namespace="team"))
    async with serving(store, limits=StorageLimits(max_jobs=2, max_bytes=3_000)) as api:
        jobs = api.context.services.draft(CallerScope()).jobs
        with pytest.raises(CapacityExceeded):
            await jobs.put("large", JOB | {"metadata": {"text": "x" * 3_000}})
        with pytest.raises(InvalidInput, match="after"):
            await jobs.put("child", JOB | {"after": ["large"]})
        await jobs.put("second", JOB)
        with pytest.raises(CapacityExceeded):
            await jobs.put("third", JOB)


@pytest.mark.parametrize(("section", "definition"), [("jobs", JOB), ("monitors", {})])
async def test_a_rename_cannot_take_a_stored_name(api, section, definition):
    services = api.context.services
    for name in "ab":
        await getattr(services, section).put(name, definition)
    with pytest.raises(InvalidInput) as refused:
        await getattr(services.draft(CallerScope()), section).patch("a", {"name": "b"})
    assert refused.value.is_name_taken


async def test_a_drafted_child_protects_its_new_parents_and_frees_its_former_one(api):
    for name in ("former", "first", "second"):
        await api.create(name=name)
    await api.create(name="child", after=["former"])
    jobs = api.context.services.draft(CallerScope()).jobs
    await jobs.patch("child", {"after": ["first", "second"]})
    await jobs.delete("former")
    with pytest.raises(Conflict, match="child"):
        await jobs.delete("second")
