"""Keeping the daily counts of reliability reports."""

import pytest

from tests.store.rows import history_at
from tests.support.build import DAY, MINUTE, NOW, job
from tocsin.engine.maintenance.reliability_counts import RollupUpdater


@pytest.mark.parametrize("trusted", [True, False])
async def test_daily_counts_expire_only_by_a_trusted_clock(store, trusted):
    await store.begin_rollups(now=NOW)
    await history_at(store, job(), NOW)
    updater = RollupUpdater(store=store, keep=DAY, monitor_keep=DAY, trusts=lambda _: trusted)
    await updater.step(NOW + 2 * DAY)
    assert store.rows["reliability_days"]
    await updater.step(NOW + 1_000 * DAY)
    assert bool(store.rows["reliability_days"]) is not trusted


async def test_results_are_counted_before_a_short_retention_deletes_them(store):
    await store.begin_rollups(now=NOW)
    await history_at(store, job(), NOW)
    updater = RollupUpdater(store=store, keep=MINUTE, monitor_keep=DAY, trusts=lambda _: True)
    await updater.step(NOW + MINUTE + 1)
    assert store.rows["reliability_days"]
