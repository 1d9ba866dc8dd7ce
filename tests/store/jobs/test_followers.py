"""The search for the jobs that an edit of a parent reaches."""

import pytest
from msgspec.structs import replace

from tests.support.build import job
from tests.support.store.drive import add
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.jobs.codec import spec_text
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.kinds import OnDemand
from tocsin.domain.targets.http import BearerAuth, BodyKind, HttpTarget
from tocsin.services.jobs.followers import FollowerWalk


@pytest.fixture(autouse=True)
def small_pages(monkeypatch):
    monkeypatch.setattr("tocsin.store.sql.dependencies.followers.JOBS_PER_READ", 2)


async def list_followers(store, origin, **options):
    """Return the name of each follower, with that of its parent and the parent's position."""
    walk, found = FollowerWalk(store, origin, origin.name, **options), {}
    async for follower, parent in walk:
        found[follower.job.name] = parent, follower.position
        walk.descend(follower, follower.job.name)
    return found


def child(name, *parents, inherits=True):
    after = tuple(Parent(name=parent) for parent in parents)
    return job(name, after=after, inherits_schedule=inherits)


async def test_followers_are_the_children_and_the_jobs_that_inherit_through_them(store):
    root = job("root")
    await add(
        store,
        root,
        job("other"),
        child("heir", "root"),
        child("scheduled", "root", inherits=False),
        child("join", "other", "root"),
        child("grandchild", "heir"),
        child("scheduled-grandchild", "heir", inherits=False),
        child("joining-grandchild", "other", "heir"),
        child("heir-of-scheduled", "scheduled"),
        child("heir-of-join", "join"),
    )
    assert await list_followers(store, root) == {
        "heir": ("root", 0),
        "scheduled": ("root", 0),
        "join": ("root", 1),
        "grandchild": ("heir", 0),
    }
    assert await list_followers(store, job("grandchild")) == {}


async def test_the_followers_that_a_success_starts_are_found_without_the_others(store):
    def unscheduled(name, *parents):
        made = child(name, *parents, inherits=bool(parents))
        return replace(made, spec=replace(made.spec, schedule=Schedule(kind=OnDemand())))

    root = unscheduled("root")
    await add(
        store,
        root,
        unscheduled("other"),
        unscheduled("heir", "root"),
        unscheduled("grandchild", "heir"),
        unscheduled("join", "other", "root"),
        child("scheduled", "root", inherits=False),
    )
    assert list(await list_followers(store, root, unscheduled=True)) == ["heir", "grandchild"]


@pytest.mark.parametrize("text", ["plain", "{{ since }}", "\ud800 {{since}}"], ids=len)
@pytest.mark.parametrize("kind", [str, list, dict])
async def test_a_large_job_is_found_whole_by_name_and_id(store, kind, text):
    body = {str: "x" * 20_000 + text, list: [*[[]] * 500, text], dict: {"a": [[]] * 500, "b": text}}
    target = HttpTarget(url="https://example.com/", body_kind=BodyKind.JSON, body=body[kind])
    target = replace(target, auth=BearerAuth(token="x" * 5_000 + text))
    full = job("heir", after=(Parent(name="root"),), tags=("a",), metadata={"a": 1})
    full = replace(full, spec=replace(full.spec, target=target))
    await add(store, job("root"), full)
    found = await store.resolve_jobs("default", ["heir", full.id, "missing"])
    assert list(found.values()) == [found["heir"]] * 2
    spec = found["heir"].spec
    assert (spec == full.spec, spec != full.spec) == (True, False)
    assert spec.target != replace(target, body="other")
    assert spec_text(spec) == spec_text(full.spec)
    assert spec.target.uses_since == ("since" in text)
    assert await store.resolve_jobs("other", ["heir", full.id]) == {}
