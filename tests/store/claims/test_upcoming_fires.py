"""Reading the fires that are due soon, without claiming them."""

from typing import Any

from tests.support.build import NOW, SECOND, at, job, triggered
from tests.support.store.drive import add, claim, join, trigger
from tests.support.store.pools import put_pool
from tocsin.domain.jobs.model import DeliveryMode, Job, Overlap
from tocsin.domain.targets.http import HttpTarget
from tocsin.store.port import Store


def due(name: str, seconds: int, host: str = "one", **fields: Any) -> Job:
    target = HttpTarget(url=f"https://{host}.example/")
    return job(name, at(NOW + seconds * SECOND), target=target, **fields)


async def upcoming(store: Store, **changes: Any) -> list[str]:
    asked = {"skip_lanes": frozenset(), "per_lane": 100, "limit": 100, **changes}
    fires = await store.upcoming_fires(after=NOW, until=NOW + 10 * SECOND, **asked)
    return [fire.job.name for fire in fires]


async def test_unclaimed_fires_of_the_period_are_returned_in_order(store: Store) -> None:
    exact = due("exact", 4, delivery=DeliveryMode.AT_MOST_ONCE)
    await add(store, due("now", 0), due("last", 10), due("later", 11), exact, due("first", 1))
    assert await upcoming(store) == ["first", "exact", "last"]
    (fire,) = await store.upcoming_fires(
        after=NOW + SECOND, until=NOW + 4 * SECOND, skip_lanes=frozenset(), per_lane=1, limit=1
    )
    assert (fire.job, fire.due_at, fire.lane) == (exact, NOW + 4 * SECOND, exact.spec.lane)
    assert fire.exact is True
    await join(store)
    assert len((await claim(store, NOW + SECOND)).claims) == 2
    assert await upcoming(store) == ["exact", "last"]


async def test_a_crowded_lane_gives_way_to_the_others(store: Store) -> None:
    crowd = [due(f"crowd-{seconds}", seconds) for seconds in range(1, 6)]
    await add(store, *crowd, due("lone", 9, "two"))
    assert await upcoming(store, per_lane=2) == ["crowd-1", "crowd-2", "lone"]
    assert await upcoming(store, limit=2) == ["crowd-1", "lone"]
    assert await upcoming(store, skip_lanes=frozenset({crowd[0].spec.lane})) == ["lone"]


async def test_a_burst_does_not_hide_the_next_fire_of_its_lane(store: Store) -> None:
    await add(store, *(due(f"burst-{number}", 1) for number in range(10)), due("lone", 2))
    for bound in ({"per_lane": 3}, {"limit": 4}):
        *burst, last = await upcoming(store, **bound)
        assert (len(burst), last) == (3, "lone")


async def test_fires_that_overlap_would_skip_or_queue_are_left_out(store: Store) -> None:
    jobs = [due(one.value, seconds, overlap=one) for seconds, one in enumerate(Overlap, 1)]
    await add(store, *jobs)
    assert await upcoming(store) == ["allow", "skip", "queue", "replace"]
    for one in jobs:
        await trigger(store, triggered(one))
    assert await upcoming(store) == ["allow", "replace"]


async def test_only_the_fires_that_a_pool_will_start_are_returned(store: Store) -> None:
    await join(store)
    await add(store, *(due(name, 1, pool="db") for name in "abcd"), due("later", 3, pool="db"))
    assert await upcoming(store) == [], "the pool is missing"
    await put_pool(store, rate="30/minute")
    assert (await upcoming(store))[1:] == ["later"]
    await put_pool(store, concurrency=2)
    await store.set_pool_paused("default", "db", paused=True, now=NOW)
    assert await upcoming(store) == []
    await store.set_pool_paused("default", "db", paused=False, now=NOW)
    expected = await upcoming(store)
    claims = (await claim(store, NOW + SECOND)).claims
    assert sorted(expected) == sorted(one.job.name for one in claims)
    await put_pool(store, concurrency=3)
    assert await upcoming(store) == [], "others wait for the free slot"


async def test_exact_fires_are_left_out_if_another_node_may_claim_them(
    store: Store, store_kind: str
) -> None:
    await add(store, due("ordinary", 1), due("exact", 2, overlap=Overlap.REPLACE))
    await join(store, "inc-a", "inc-b")
    only_leader_claims = store_kind == "replicated"
    assert await upcoming(store) == ["ordinary", "exact"][: 1 + only_leader_claims]
