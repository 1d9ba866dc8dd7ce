"""Monitors and their reports, on each store."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, every
from tests.support.monitors.monitors import monitor, report
from tocsin.domain.errors import CapacityExceeded, InvalidInput, StoreCorrupt
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.deadlines import check_deadlines
from tocsin.domain.monitors.model import REPORTS_KEPT, Health, Monitor
from tocsin.domain.monitors.pauses_and_edits import apply_clock_reset, initial_state, pause
from tocsin.domain.monitors.state import Outage, ReportStatus
from tocsin.store.port import Store
from tocsin.store.port.monitors import MonitorEdit, MonitorQuery, MonitorSort, MonitorWithState
from tocsin.store.sql.common.base import StoreBase

HOSTILE = "long " * 2_000 + "\0 \ud83d \U0001f600 ' \" \\ %s :name {}"


async def add(store: Store, *monitors: Monitor, now: Millis = NOW) -> None:
    for one in monitors:
        await store.add_monitor(
            MonitorWithState(monitor=one, state=initial_state(one.spec, now)), limit=1_000
        )


async def say(
    store: Store, said: ReportStatus, of: Monitor, now: Millis, **fields: object
) -> MonitorWithState:
    (heard,) = await store.ingest_reports([(of.id, report(said, now, **fields))], apply_report)
    assert isinstance(heard, MonitorWithState)
    return heard


async def break_definition(store: Store, of: Monitor) -> None:
    """As a fault, or a machine that knows more time zones, might write it."""
    assert isinstance(store, StoreBase)
    to = f"spec = replace(spec, '\"UTC\"', '\"Mars/Base\"') WHERE id = '{of.id}'"
    await store._db.write(lambda conn: conn.exec_driver_sql(f"UPDATE monitors SET {to}"))


# --- definitions


async def test_a_monitor_is_found_by_each_of_its_identifiers(store: Store) -> None:
    one = monitor("import", every(HOUR), scheduler_id="etl/import", tags=("a", "b"))
    await add(store, one, monitor("export"))
    found = await store.find_monitor("default", "import")
    assert found == MonitorWithState(monitor=one, state=initial_state(one.spec, NOW))
    assert await store.find_monitor("default", one.id) == found
    assert await store.find_by_ping_ids(["none", one.ping_id, one.id]) == [None, found, None]
    assert await store.find_by_scheduler_id("default", "etl/import") == found
    assert await store.find_by_slug("default", "import") == [found]
    for namespace, ref in (("other", "import"), ("other", one.id), ("default", "imp\0ort")):
        assert await store.find_monitor(namespace, ref) is None


async def test_any_text_comes_back_as_it_was(store: Store) -> None:
    one = monitor("import", title=HOSTILE, description=HOSTILE, metadata={"x": HOSTILE})
    await add(store, one)
    found = await store.find_monitor("default", "import")
    assert found is not None
    assert found.monitor == one
    heard = await say(
        store, ReportStatus.FAILED, one, NOW, run=HOSTILE, error=HOSTILE, body=b"\0\xff" * 9
    )
    assert heard.state.health is Health.DOWN
    (stored,) = await store.list_reports(one.id)
    whole = HOSTILE.encode("utf-8", "replace").decode()
    assert (stored.run, stored.error, stored.size) == (whole, whole, 18)
    assert await store.load_report_body(one.id, stored.id) == b"\0\xff" * 9


async def test_monitor_identifiers_are_unique(store: Store) -> None:
    await add(store, monitor("import", scheduler_id="one"), monitor("import", namespace="other"))
    for taken, field in (
        (monitor("import", id=monitor("x").id, ping_id=monitor("x").ping_id), "name"),
        (monitor("x", ping_id=monitor("import").ping_id), "ping_id"),
        (monitor("x", scheduler_id="one"), "scheduler_id"),
    ):
        with pytest.raises(InvalidInput) as refused:
            await add(store, taken)
        assert refused.value.problems[0].field == field
    with pytest.raises(CapacityExceeded):
        await store.add_monitor(
            MonitorWithState(monitor=monitor("x"), state=initial_state(taken.spec, NOW)), limit=2
        )


async def test_a_deleted_monitor_leaves_nothing(store: Store) -> None:
    one = monitor("import")
    await add(store, one)
    await say(store, ReportStatus.FAILED, one, NOW, body=b"text")
    assert await store.delete_monitor(one.id, now=NOW)
    assert not await store.delete_monitor(one.id, now=NOW)
    assert (await store.list_reports(one.id), await store.list_transitions(one.id)) == ([], [])
    assert await store.ingest_reports(
        [(one.id, report(ReportStatus.FAILED, NOW))], apply_report
    ) == [None]


# --- reports


async def test_reports_are_applied_in_their_order(store: Store) -> None:
    one, other = monitor("one"), monitor("other")
    await add(store, one, other)
    said = (
        (one, ReportStatus.FAILED),
        (other, ReportStatus.STARTED),
        (one, ReportStatus.SUCCEEDED),
        (one, ReportStatus.LOG),
    )
    reports = [(of.id, report(what, NOW + at)) for at, (of, what) in enumerate(said)]
    heard = await store.ingest_reports(
        [*reports, ("no id", report(ReportStatus.LOG, NOW))], apply_report
    )
    healths = [one.state.health if isinstance(one, MonitorWithState) else one for one in heard]
    assert healths == [Health.DOWN, Health.UP, Health.UP, Health.UP, None]
    assert [one.status for one in await store.list_reports(one.id)] == [
        ReportStatus.LOG,
        ReportStatus.SUCCEEDED,
        ReportStatus.FAILED,
    ]
    changes = await store.list_transitions(one.id)
    assert [change.health for _, change in changes] == [Health.UP, Health.DOWN]
    assert await store.list_transitions(one.id, before=changes[0][0]) == changes[1:]


async def test_the_newest_reports_stay(store: Store) -> None:
    one = monitor("one")
    await add(store, one)
    total = REPORTS_KEPT + 250
    for start in range(0, total, 250):
        some = range(start, start + 250)
        await store.ingest_reports(
            [(one.id, report(ReportStatus.LOG, NOW + at, body=b"x")) for at in some], apply_report
        )
    kept = await store.list_reports(one.id, limit=2 * total)
    assert REPORTS_KEPT <= len(kept) < REPORTS_KEPT + 100
    assert kept[0].at == NOW + total - 1
    await store.purge_reports(after=None, now=NOW + total, keep=5)
    assert [one.at - NOW for one in await store.list_reports(one.id)] == [
        total - number for number in range(1, 6)
    ]


async def test_a_monitor_sets_its_own_history_limit(store: Store) -> None:
    few, usual = monitor("few", max_reports=10, retention=90 * DAY), monitor("usual")
    short, long = monitor("short", retention=DAY), monitor("long", retention=90 * DAY)
    some = (few, usual, short, long)
    await add(store, *some)
    daily = [
        (one.id, report(ReportStatus.LOG, NOW + day * DAY)) for day in range(40) for one in some
    ]
    await store.ingest_reports(daily, apply_report)
    await store.purge_reports(after=None, now=NOW + 40 * DAY, keep=30 * DAY)
    assert [len(await store.list_reports(one.id)) for one in some] == [10, 30, 1, 40]


async def test_an_unreadable_definition_blocks_no_other_monitor(store: Store) -> None:
    bad, good = monitor("bad", every(HOUR)), monitor("good", every(HOUR))
    await add(store, bad, good)
    await break_definition(store, bad)
    heard = await store.ingest_reports(
        [(one.id, report(ReportStatus.SUCCEEDED, NOW)) for one in (bad, good, bad)], apply_report
    )
    assert [type(one) for one in heard] == [StoreCorrupt, MonitorWithState, StoreCorrupt]
    assert len(await store.list_reports(bad.id)) == 2
    assert await store.check_monitors(check_deadlines, now=NOW + 2 * HOUR) == (
        2,
        NOW + 2 * HOUR + MINUTE,
    )
    found = await store.find_monitor("default", "good")
    assert found is not None
    assert found.state.health is Health.DOWN
    page = await store.list_monitors(MonitorQuery(now=NOW))
    assert [one.monitor.name for one in page.items] == ["good"]
    assert await store.rewind_monitors(apply_clock_reset, after=None, now=NOW) is None
    assert await store.delete_monitor(bad.id, now=NOW)


# --- silence


async def test_monitors_are_checked_at_their_deadlines_in_batches(store: Store) -> None:
    assert await store.next_monitor_check() is None
    monitors = [monitor(f"m{at}", every(HOUR + at * SECOND), grace=0) for at in range(5)]
    await add(store, *monitors, monitor("free"))
    assert await store.next_monitor_check() == NOW + HOUR
    assert await store.check_monitors(check_deadlines, now=NOW + HOUR - 1) == (0, NOW + HOUR)
    later = NOW + HOUR + 3 * SECOND
    assert await store.check_monitors(check_deadlines, now=later, limit=3) == (3, later)
    assert await store.check_monitors(check_deadlines, now=later, limit=3) == (
        1,
        NOW + HOUR + 4 * SECOND,
    )


async def test_a_change_by_hand_is_decided_on_the_present_state(store: Store) -> None:
    one = monitor("one", every(HOUR))
    await add(store, one)
    seen = []

    def change(found: MonitorWithState) -> MonitorEdit | None:
        seen.append(found.state.health)
        step = pause(found.monitor, found.state, NOW, until=None)
        return MonitorEdit(monitor=found.monitor, step=step)

    after = await store.change_monitor(one.id, change)
    assert after is not None
    assert (seen, after.state.health) == ([Health.NEW], Health.PAUSED)
    assert await store.next_monitor_check() is None
    assert await store.change_monitor(one.id, lambda _: None) == after
    assert await store.change_monitor("nothing", change) is None
    others = [monitor(name, every(HOUR)) for name in ("two", "three")]
    await add(store, *others)
    changed = await store.change_monitors([*(other.id for other in others), "nothing"], change)
    assert [found.state.health for found in changed] == [Health.PAUSED] * 2


async def test_a_time_without_a_node_is_an_outage(store: Store) -> None:
    gap = 30 * SECOND
    assert await store.record_availability(NOW, gap=gap) is None
    assert await store.record_availability(NOW + gap, gap=gap) is None
    out = Outage(start=NOW + gap, end=NOW + HOUR)
    assert await store.record_availability(NOW + HOUR, gap=gap) == out
    assert await store.record_availability(NOW + HOUR, gap=gap) is None
    assert await store.outages(NOW) == [out]
    assert await store.outages(NOW + HOUR + 1) == []


async def test_a_clock_rewind_undoes_premature_monitor_changes(store: Store) -> None:
    one = monitor("one", every(HOUR))
    await add(store, one)
    await say(store, ReportStatus.SUCCEEDED, one, NOW)
    await store.record_availability(NOW, gap=SECOND)
    await store.check_monitors(check_deadlines, now=NOW + DAY)
    await store.record_availability(NOW + DAY, gap=SECOND)
    assert await store.rewind_monitors(apply_clock_reset, after=None, now=NOW + MINUTE) is None
    found = await store.find_monitor("default", "one")
    assert found is not None
    assert found.state.health is Health.UNKNOWN
    assert await store.outages(NOW) == []
    (_, newest), *_ = await store.list_transitions(one.id)
    assert newest.health is Health.UNKNOWN


async def test_a_monitor_list_applies_its_filters(store: Store) -> None:
    down, late, up = (
        monitor(name, every(HOUR), tags=(name[0],)) for name in ("down", "late", "up")
    )
    await add(store, down, late, up, monitor("new"), monitor("else", namespace="else"))
    await say(store, ReportStatus.FAILED, down, NOW)
    await say(store, ReportStatus.SUCCEEDED, late, NOW)
    await say(store, ReportStatus.SUCCEEDED, up, NOW + MINUTE)
    now = NOW + HOUR + SECOND

    async def names(**wanted: object) -> list[str]:
        page = await store.list_monitors(MonitorQuery(now=now, **wanted))  # type: ignore[arg-type]
        return [one.monitor.name for one in page.items]

    assert await names() == ["down", "late", "new", "up"]
    assert await names(healths=(Health.LATE,)) == ["late"]
    assert await names(healths=(Health.UP, Health.NEW)) == ["new", "up"]
    assert await names(tags=("d",)) == ["down"]
    assert await names(text="LAT%") == []
    assert await names(text="LAT") == ["late"]
    counted = await store.count_monitors("default", now)
    assert {health: count for health, count in counted.healths.items() if count} == {
        Health.DOWN: 1,
        Health.LATE: 1,
        Health.NEW: 1,
        Health.UP: 1,
    }


async def test_a_damaged_cursor_is_no_database_error(store):
    for sort, cursor in [
        (MonitorSort.HEALTH, (0, "no id")),
        (MonitorSort.HEALTH, ()),
        (MonitorSort.NAME, ("a\0",)),
    ]:
        with pytest.raises(InvalidInput, match="cursor"):
            await store.list_monitors(MonitorQuery(sort=sort, cursor=cursor))
    assert await store.list_deliveries("default", "ops", before="no id") == []
