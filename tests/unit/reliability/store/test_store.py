"""When results become daily counts, and when those expire."""

import pytest

from tests.store.rows import history_at
from tests.support.build import DAY, NOW, SECOND, job


@pytest.mark.parametrize(("before", "due"), [(NOW, False), (NOW + 1, True)])
async def test_the_oldest_fire_time_makes_the_journal_due(store, before, due):
    await store.begin_rollups(now=NOW)
    await history_at(store, job(), NOW + 5, NOW)
    await history_at(store, job(), NOW + 9)

    assert await store.roll_up_results(before=before) is due


@pytest.mark.parametrize(("size", "due"), [(3, True), (4, False)])
async def test_the_total_size_makes_the_journal_due(store, monkeypatch, size, due):
    monkeypatch.setattr("tocsin.store.sql.reliability.journal.ROLL_UP_RESULTS", size)
    await store.begin_rollups(now=NOW)
    await history_at(store, job(), NOW, NOW + 1)
    await history_at(store, job(), NOW)

    assert await store.roll_up_results(before=NOW) is due


async def test_the_journal_begins_once_at_the_next_second(store):
    await history_at(store, job(), NOW)

    assert await store.begin_rollups(now=NOW + 1) == NOW + SECOND
    assert await store.begin_rollups(now=NOW + DAY) == NOW + SECOND


@pytest.mark.parametrize(("days", "kept"), [(0, True), (1, False)])
async def test_only_the_counts_of_earlier_days_expire(store, days, kept):
    await store.begin_rollups(now=NOW)
    await history_at(store, job(), NOW)
    await store.roll_up_results(before=NOW + 1)

    await store.expire_rollups(before=NOW // DAY + days)

    assert bool(store.rows["reliability_days"]) is kept
