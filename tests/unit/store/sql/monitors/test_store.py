"""The filters, pages and history of monitors, whose SQL all databases share."""

from dataclasses import replace
from functools import partial

import pytest

from tests.support.alert_desk import AlertDesk
from tests.support.build import DAY, HOUR, NOW
from tests.support.monitors import monitor, report
from tests.support.stores import InMemory
from tocsin.domain.errors import InvalidInput
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.pauses_and_edits import apply_clock_reset
from tocsin.domain.monitors.state import ReportStatus
from tocsin.store.port.monitors import MonitorQuery, MonitorSort


@pytest.fixture
async def desk():
    store = InMemory()
    yield AlertDesk(store)
    await store.close()


@pytest.mark.parametrize("sort", list(MonitorSort))
async def test_filters_apply_together_on_every_page(desk, sort):
    for name in "abcd":
        await desk.monitor(name, tags=("shop", "db"))
    await desk.monitor("registered", tags=("shop", "db"), scheduler_id="1")
    await desk.monitor("untagged", tags=("shop",))
    await desk.fail("a", "registered", "untagged")
    await desk.succeed("b", "c")
    query = MonitorQuery(
        sort=sort, healths=(Health.DOWN, Health.UP), tags=("shop", "db"), registered=False, limit=2
    )
    first = await desk.store.list_monitors(query)
    second = await desk.store.list_monitors(replace(query, cursor=first.next))
    assert sorted(found.monitor.name for found in (*first.items, *second.items)) == ["a", "b", "c"]
    assert second.next is None


@pytest.mark.parametrize(
    "cursor",
    [("sync",), (6, monitor().id), (-1, monitor().id), ("0", monitor().id)],
    ids=["by name", "too high", "negative", "text"],
)
async def test_a_cursor_of_another_list_is_refused(desk, cursor):
    with pytest.raises(InvalidInput):
        await desk.store.list_monitors(MonitorQuery(sort=MonitorSort.HEALTH, cursor=cursor))


async def test_a_queued_report_counts_once_even_within_one_batch(desk):
    sync = await desk.monitor("sync")
    await desk.store.ingest_reports(
        [(sync.id, report(ReportStatus.FAILED, NOW, queued=True))] * 2, apply_report
    )
    found = await desk.store.find_monitor("default", "sync")
    assert (found.reports, found.state.failures) == (1, 1)


async def test_old_reports_are_purged_page_by_page(desk):
    await desk.succeed("a", "b", "c")
    ids = sorted(known.id for known in desk.known.values())
    purge = partial(desk.store.purge_reports, now=NOW + DAY, keep=HOUR, limit=2)
    assert await purge(after=None) == ids[1]
    assert await purge(after=ids[1]) is None
    assert [await desk.store.list_reports(key) for key in ids] == [[], [], []]


async def test_a_rewind_continues_after_its_cursor(desk):
    await desk.succeed("a", "b")
    ids = sorted(known.id for known in desk.known.values())
    await desk.store.rewind_monitors(apply_clock_reset, after=ids[0], now=NOW - HOUR)
    assert [(await desk.store.find_monitor("default", key)).state.succeeded_at for key in ids] == [
        NOW,
        NOW - HOUR,
    ]
