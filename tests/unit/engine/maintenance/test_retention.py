"""Deleting old history."""

import asyncio
from itertools import count
from unittest.mock import patch

import pytest

from tests.store.rows import history_at
from tests.support.access.access import build_audit
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, HOUR, NOW, job
from tests.support.engine.engine_lab import play
from tests.support.store.stores import InMemory
from tocsin.domain.access.audit import SYSTEM
from tocsin.domain.resources.kinds import DocumentKind
from tocsin.engine.maintenance.retention import (
    BATCH,
    PAUSE,
    AuditRetention,
    ExecutionRetention,
    MonitorRetention,
)
from tocsin.services.common.ids import Uuid7
from tocsin.store.port import AuditQuery


def always(_now: int) -> bool:
    return True


class Full(InMemory):
    """A store with so many old executions."""

    def __init__(self, old: int) -> None:
        super().__init__()
        self.old = old
        self.asked: list[tuple[int, int]] = []

    async def delete_history(self, *, before: int, limit: int) -> int:
        self.asked.append((before, limit))
        deleted = min(self.old, limit)
        self.old -= deleted
        return deleted


def test_old_history_is_deleted_in_small_batches_with_pauses_in_between() -> None:
    async def story() -> None:
        store = Full(2 * BATCH + 10)
        began = asyncio.get_running_loop().time()
        assert (
            await ExecutionRetention(store=store, keep=30 * DAY, trusts=always).step(NOW)
            == 2 * BATCH + 10
        )
        assert store.asked == [(NOW - 30 * DAY, BATCH)] * 3
        assert asyncio.get_running_loop().time() - began == pytest.approx(2 * PAUSE)

    play(story)


@pytest.mark.parametrize("method", ["delete_history", "trim_job_histories"])
@pytest.mark.parametrize("rate", [0, 6_000])
def test_deleting_overtakes_a_busy_node_and_stays_gentle_on_a_quiet_one(method, rate) -> None:
    async def story() -> None:
        store, clock, batches = InMemory(), asyncio.get_running_loop().time, []
        began = clock()

        def stored() -> int:
            return int(rate * (clock() - began))

        async def delete(*, limit, **_):
            await asyncio.sleep(0.25)  # Behind a claim and a batch of results.
            batches.append(min(limit, 200_000 + stored() - sum(batches)))
            if method == "delete_history":
                return batches[-1]
            return "next" if batches[-1] == limit else None

        setattr(store, method, delete)
        retention = ExecutionRetention(store=store, keep=DAY, trusts=always, stored=stored)
        await retention.step(NOW)
        assert retention.is_behind
        assert clock() - began < 60, "reports are updated between steps"
        while retention.is_behind:
            await retention.step(NOW)
            assert clock() - began < 300
        assert sum(batches) == 200_000 + stored()
        assert rate or max(batches) == BATCH

    play(story)


def test_batches_stay_short_where_deleting_cannot_keep_up() -> None:
    async def story() -> None:
        store, clock, seconds = InMemory(), asyncio.get_running_loop().time, []

        async def trim(*, limit, **_):
            seconds.append(limit / 3_000)
            await asyncio.sleep(seconds[-1])
            return "next"

        store.trim_job_histories = trim
        retention = ExecutionRetention(
            store=store, keep=DAY, trusts=always, stored=lambda: int(4_000 * clock())
        )
        for _ in range(2):
            await retention.step(NOW)
        assert 0.3 < max(seconds) <= 0.5

    play(story)


def test_batches_are_small_again_after_a_failure() -> None:
    async def story() -> None:
        store, stored = Full(10**9), count(step=2 * BATCH).__next__
        retention = ExecutionRetention(store=store, keep=DAY, trusts=always, stored=stored)
        for _ in range(2):
            await retention.step(NOW)
        assert store.asked[-1][1] > BATCH
        timeout = patch.object(store, "delete_history", side_effect=TimeoutError)
        with timeout, pytest.raises(TimeoutError):
            await retention.step(NOW)
        store.asked.clear()
        await retention.step(NOW)
        assert {limit for _, limit in store.asked} == {BATCH}

    play(story)


def test_without_old_history_retention_makes_one_query() -> None:
    async def story() -> None:
        store = Full(0)
        assert await ExecutionRetention(store=store, keep=DAY, trusts=always).step(NOW) == 0
        assert len(store.asked) == 1

    play(story)


def test_old_audit_entries_are_deleted_by_whole_days_and_the_deletion_is_recorded() -> None:
    async def story() -> None:
        store = InMemory()
        today = NOW // DAY * DAY
        ages = [today - 10 * DAY - 1] * (BATCH + 3) + [today - 10 * DAY, NOW]
        for at in ages:
            await store.add_audit([build_audit("job.create", id=Uuid7(lambda at=at: at)(), at=at)])
        new_id = Uuid7(lambda: today + 23 * HOUR)
        retention = AuditRetention(store=store, keep=10 * DAY, new_id=new_id, trusts=always)
        # Whenever it is looked on that day, the same days are too old.
        assert await retention.step(today) == BATCH + 3
        for hours in range(24):
            assert await retention.step(today + hours * HOUR) == 0
        left = (await store.list_audit(AuditQuery())).items
        assert [one.at for one in left if one.action == "job.create"] == [NOW, today - 10 * DAY]
        told = [one for one in left if one.action == "audit.expire"]
        counts = [one.before["count"] for one in told]  # type: ignore[call-overload, index]
        assert sorted(counts) == [3, BATCH]
        assert {one.actor for one in told} == {SYSTEM}
        assert {one.namespace for one in told} == {"*"}

    play(story)


@pytest.mark.parametrize(("trusted", "deleted"), [(True, {"old", "older"}), (False, set())])
async def test_silences_expire_by_their_end_if_the_clock_is_trusted(store, trusted, deleted):
    ends = {"endless": None, "recent": NOW - DAY, "old": NOW - DAY - 1, "older": NOW - 2 * DAY}
    for name, end in ends.items():
        await AlertDesk(store).quiet(name, starts_at=NOW - 9 * DAY, ends_at=end)
    await MonitorRetention(store=store, keep=DAY, trusts=lambda _: trusted).step(NOW)
    left = await store.list_documents(None, DocumentKind.SILENCE)
    assert ends.keys() - {silence.name for silence in left} == deleted


async def test_a_closed_incident_is_kept_for_the_retention_of_monitors(store):
    desk = await AlertDesk(store).open()
    await desk.fail("import")
    await desk.delete("import")
    await desk.wait(HOUR)
    retention = MonitorRetention(store=store, keep=9 * DAY, trusts=always)
    assert [await retention.step(NOW + days * DAY) for days in (9, 10)] == [0, 1]


async def test_no_audit_entry_expires_by_an_untrusted_clock(store):
    new_id = Uuid7(lambda: NOW)
    await store.add_audit([build_audit("job.create", id=new_id(), at=NOW)])
    retention = AuditRetention(store=store, keep=DAY, new_id=new_id, trusts=lambda _: False)
    assert await retention.step(NOW + 9 * DAY) == 0


@pytest.mark.parametrize(("elapsed", "left"), [(HOUR - 1, 1), (HOUR, 0), (-HOUR, 0)])
async def test_the_retention_of_each_job_is_applied_once_an_hour(store, elapsed, left):
    retention = ExecutionRetention(store=store, keep=30 * DAY, trusts=always)
    await retention.step(NOW)
    await history_at(store, job(retention=DAY), NOW - 2 * DAY, NOW)
    await retention.step(NOW + elapsed)
    assert sum(run.fire_time < NOW for run in store.executions.values()) == left
