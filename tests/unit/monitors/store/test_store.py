"""The filters, pages and history of monitors, whose SQL all databases share."""

from dataclasses import replace
from functools import partial

import pytest

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import (
    DAY,
    HOUR,
    NOW,
)
from tests.support.monitors.monitors import monitor, report
from tests.support.store.stores import InMemory
from tocsin.domain.errors import InvalidInput
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.pauses_and_edits import apply_clock_reset, initial_state
from tocsin.domain.monitors.state import ReportStatus
from tocsin.store.port.monitors import MonitorQuery, MonitorSort, MonitorWithState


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


async def add_in_state(store, made, **state):
    current = MonitorWithState(monitor=made, state=replace(initial_state(made.spec, NOW), **state))
    await store.add_monitor(current, limit=99)


async def test_monitors_sort_by_urgency_and_are_late_only_after_their_due_time(desk):
    await add_in_state(desk.store, monitor("up"), health=Health.UP, due_at=NOW)
    await add_in_state(desk.store, monitor("late"), health=Health.UP, due_at=NOW - 1)
    for health in (Health.PAUSED, Health.NEW, Health.UNKNOWN, Health.DOWN):
        await add_in_state(desk.store, monitor(health.value), health=health, due_at=NOW - 1)

    page = await desk.store.list_monitors(MonitorQuery(sort=MonitorSort.HEALTH, now=NOW))

    assert " ".join(found.monitor.name for found in page.items) == "down unknown late new paused up"
    assert (await desk.store.count_monitors(None, NOW)).healths == dict.fromkeys(Health, 1)


async def test_unknown_monitors_are_in_doubt_and_new_ones_once_they_alert(desk):
    for health in (Health.NEW, Health.UNKNOWN, Health.DOWN):
        for alerting in (False, True):
            made = monitor(f"{health}-{alerting}".lower(), tags=("db",))
            await add_in_state(desk.store, made, health=health, alerting=alerting)
    await desk.monitor("other", tags=("web",))
    await desk.monitor("foreign", tags=("db",), namespace="ops")

    page = await desk.store.list_monitors(MonitorQuery(in_doubt=True))

    names = [found.monitor.name for found in page.items]
    assert names == ["new-true", "unknown-false", "unknown-true"]
    assert (await desk.store.count_monitors("default", NOW, "db")).total == 6


async def test_identifiers_find_only_the_monitors_of_their_namespace(desk):
    own, foreign = [
        await desk.monitor("sync", scheduler_id="1", namespace=name) for name in ("shop", "ops")
    ]
    store = desk.store

    assert await store.find_monitor("shop", foreign.id) is None
    for made in (own, foreign):
        found = await store.find_monitor(made.namespace, "sync")
        assert found.monitor == made
        assert await store.find_by_scheduler_id(made.namespace, "1") == found
        assert await store.find_by_slug(made.namespace, "sync") == [found]


async def test_a_report_limit_spares_transitions_and_other_monitors(desk):
    short, other = await desk.monitor("short", max_reports=1), await desk.monitor("other")
    await desk.fail("other", "short", body=b"log")
    (trimmed,) = await desk.store.list_reports(short.id)

    for _ in range(2):
        await desk.succeed("short")

    (spared,) = await desk.store.list_reports(other.id)
    assert await desk.store.load_report_body(other.id, spared.id) == b"log"
    assert await desk.store.load_report_body(short.id, spared.id) is None
    assert await desk.store.load_report_body(short.id, trimmed.id) is None
    assert len(await desk.store.list_transitions(short.id)) == 2


async def test_a_monitors_own_retention_replaces_the_default_in_either_direction(desk):
    made = [
        await desk.monitor(name, retention=own)
        for name, own in (("a", HOUR), ("b", None), ("c", 2 * DAY))
    ]
    await desk.succeed("a", "b", "c")

    for now, expected in ((NOW + DAY, [0, 1, 1]), (NOW + DAY + 1, [0, 0, 1])):
        await desk.store.purge_reports(after=None, now=now, keep=DAY)
        assert [len(await desk.store.list_reports(each.id)) for each in made] == expected


async def test_a_full_batch_of_a_rewind_returns_its_last_id(desk, monkeypatch):
    monkeypatch.setattr("tocsin.store.sql.monitors.store.CHUNK", 2)
    ids = sorted([(await desk.monitor(name)).id for name in "abc"])

    assert await desk.store.rewind_monitors(apply_clock_reset, after=None, now=NOW) == ids[1]


async def test_new_tags_replace_only_those_of_the_edited_monitor(desk):
    for name in "ab":
        await desk.monitor(name, tags=("old",))

    await desk.revise("a", tags=("new",))

    for tag, name in (("new", "a"), ("old", "b")):
        page = await desk.store.list_monitors(MonitorQuery(any_tags=("unused", tag)))
        assert [found.monitor.name for found in page.items] == [name]


@pytest.mark.parametrize(("since", "starts"), [(0, [10, 40]), (30, [10, 40]), (31, [40]), (61, [])])
async def test_outages_are_the_longer_gaps_that_ended_since_an_instant(desk, since, starts):
    for offset in (0, 10, 30, 40, 60):
        await desk.store.record_availability(NOW + offset, gap=10)

    assert [outage.start - NOW for outage in await desk.store.outages(NOW + since)] == starts
