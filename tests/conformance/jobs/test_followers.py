"""The search for the jobs that an edit of a parent reaches."""

import pytest
from msgspec.structs import replace

from tests.support.build import job
from tests.support.drive import add
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.kinds import OnDemand
from tocsin.domain.targets.command import CommandTarget
from tocsin.domain.targets.http import BearerAuth, BodyKind, HttpTarget
from tocsin.services.jobs.followers import FollowerWalk
from tocsin.store.sql.jobs.outlines import MAX_FIELD_SIZE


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
async def test_an_outline_lacks_only_what_a_call_sends(store, kind, text):
    body = {str: "x" * 20_000 + text, list: [*[[]] * 500, text], dict: {"a": [[]] * 500, "b": text}}
    target = HttpTarget(url="https://example.com/", body_kind=BodyKind.JSON, body=body[kind])
    target = replace(target, auth=BearerAuth(token="x" * 5_000 + text))
    full = job("heir", after=(Parent(name="root"),), tags=("a",), metadata={"a": 1})
    full = replace(full, spec=replace(full.spec, target=target))
    await add(store, job("root"), full)
    found = await store.find_outlines("default", ["heir", full.id, "missing"])
    assert list(found.values()) == [found["heir"]] * 2
    outline = found["heir"].spec
    assert replace(outline, target=target, metadata={"a": 1}) == full.spec
    assert replace(outline.target, body=target.body, auth=target.auth) == target
    assert (type(outline.target.body), outline.target.uses_since) == (kind, "since" in text)
    assert len(str(outline.target.body)) < 4_200 if kind is str else len(outline.target.body) <= 2
    assert await store.find_outlines("other", ["heir", full.id]) == {}


async def test_an_outline_is_readable_if_a_script_has_braces_that_are_no_placeholders(store):
    script = "docker ps --filter since=web --format '{{.Names}}'\n" * 500
    target = CommandTarget(command="sh", runner=("db",), stdin=script)
    await add(store, job("script", target=target))
    assert list(await store.find_outlines("default", ["script"])) == ["script"]


async def test_an_outline_keeps_its_window_if_its_body_is_cut_after_a_brace(store):
    text = "x" * (MAX_FIELD_SIZE - 1) + '{"a": 1}' + "x" * 20_000 + "{{ since }}"
    target = HttpTarget(url="https://example.com/", body_kind=BodyKind.TEXT, body=text)
    await add(store, job("export", target=target))
    assert (await store.find_outlines("default", ["export"]))["export"].spec.target.uses_since
