"""The search for the jobs that an edit of a parent reaches."""

from msgspec.structs import replace

from tests.support.build import job
from tests.support.drive import add
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.kinds import OnDemand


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
    *children, last = await store.list_followers(root)
    found = {follower.job.name: (follower.parent_id, follower.position) for follower in children}
    assert found == {"heir": (root.id, 0), "scheduled": (root.id, 0), "join": (root.id, 1)}
    assert (last.job.name, last.parent_id) == ("grandchild", job("heir").id)
    assert await store.list_followers(last.job) == []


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
    found = await store.list_followers(root, unscheduled=True)
    assert [follower.job.name for follower in found] == ["heir", "grandchild"]
