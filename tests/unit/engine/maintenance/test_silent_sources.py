"""When the monitors of a source are shown as unknown."""

from dataclasses import replace

import pytest

from tests.support.build import DAY, NOW, SECOND
from tests.support.engine.engine_lab import ManualClock
from tocsin.domain.sources.model import Source
from tocsin.engine.maintenance.silent_sources import SilentSources

SHOP = Source(namespace="ops", name="shop", kind="celery", owner="key", created_at=NOW - DAY)


@pytest.mark.parametrize(
    ("seconds", "unknown"),
    [([0, 30, 45], False), ([0, 30, 46], True), ([0, 31, 46], False), ([0, 30, 29, 46], False)],
)
async def test_a_source_is_silent_only_after_the_node_has_listened_for_three_intervals(
    store, seconds, unknown
):
    await store.add_source(SHOP)
    sources = SilentSources(store=store, clock=ManualClock())
    for second in seconds:
        await sources.step(NOW + second * SECOND)
    assert (await store.find_source("ops", "shop")).shows_unknown is unknown


@pytest.mark.parametrize(("created_at", "unknown"), [(NOW - DAY, True), (NOW, False)])
async def test_a_restart_restores_only_a_source_that_is_not_silent(store, created_at, unknown):
    await store.add_source(replace(SHOP, created_at=created_at, shows_unknown=True))
    await SilentSources(store=store, clock=ManualClock()).step(NOW)
    assert (await store.find_source("ops", "shop")).shows_unknown is unknown


@pytest.mark.parametrize(("intervals", "delay"), [([60], 15), ([60, 6, 30], 2), ([1], 1)])
async def test_checks_follow_the_source_with_the_shortest_interval(store, intervals, delay):
    for seconds in intervals:
        await store.add_source(replace(SHOP, name=f"shop-{seconds}", interval=seconds * SECOND))
    task = SilentSources(store=store, clock=ManualClock()).maintenance_task()
    await task.step(NOW)
    assert task.interval() == delay
