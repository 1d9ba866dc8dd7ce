"""Store-wide metadata."""

import asyncio

from tests.support.build import HOUR, MINUTE, NOW, job, timer
from tests.support.store.drive import add, view
from tocsin.services.common.store_metadata import ensure_cluster_id
from tocsin.store.port import Store


async def test_a_fact_is_set_on_condition_of_its_value(store: Store) -> None:
    assert await store.get_metadata("one") is None
    assert not await store.set_metadata("one", "b", if_value="a")
    assert await store.set_metadata("one", "a", if_value=None)
    assert not await store.set_metadata("one", "b", if_value=None)
    assert not await store.set_metadata("one", "b", if_value="c")
    assert await store.get_metadata("one") == "a"
    assert await store.set_metadata("one", "b", if_value="a")
    assert await store.get_metadata("one") == "b"
    assert await store.get_metadata("other") is None


async def test_one_of_several_concurrent_writes_of_a_fact_succeeds(store: Store) -> None:
    for before, after in ((None, "x"), ("x", "y")):
        changed = await asyncio.gather(
            *(store.set_metadata("one", after, if_value=before) for _ in range(4))
        )
        assert sorted(changed) == [False, False, False, True]


async def test_every_caller_gets_the_same_cluster_id(store: Store) -> None:
    ids = iter("abcd")
    told = await asyncio.gather(*(ensure_cluster_id(store, lambda: next(ids)) for _ in range(3)))
    assert len(set(told)) == 1
    assert await ensure_cluster_id(store, lambda: "later") == told[0]


async def test_timers_are_replaced_together_with_a_fact_or_not_at_all(store: Store) -> None:
    first, second = job("first"), job("second")
    await add(store, first, second)
    later = [timer(one, after=NOW + HOUR) for one in (first, second)]
    moves = [
        (one, fire_at)
        for one, fire_at in zip(later, (NOW, NOW + MINUTE), strict=True)
        if one is not None
    ]

    async def fires() -> list[int | None]:
        return [(await view(store, one)).next_fire_at for one in (first, second)]

    assert not await store.replan_timers(moves, key="one", value="b", if_value="a")
    assert await fires() == [NOW, NOW]
    assert await store.replan_timers(moves, key="one", value="b", if_value=None)
    assert await fires() == [NOW + HOUR + MINUTE, NOW], "the second one has moved meanwhile"
    assert await store.get_metadata("one") == "b"
    assert await store.replan_timers([], key="one", value="c", if_value="b")
