"""The search for the jobs that an edit of a parent reaches."""

from tests.support.build import job
from tests.support.drive import add
from tocsin.domain.dependencies.model import Parent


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
