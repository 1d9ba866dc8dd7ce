"""The results of parents that outlive their history."""

import pytest

from tests.support.build import DAY, HOUR, NOW, cron
from tests.support.monitors.monitors import report
from tests.support.store.drive import add, delete
from tests.unit.store.scenarios import add_monitor, add_runs, hourly, result, start
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.dependencies.model import Need, Parent
from tocsin.domain.executions.model import State
from tocsin.domain.executions.run_context import RunContext
from tocsin.domain.jobs.model import Track
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.state import ReportStatus

PARENT, CHILD = hourly("a", track=Track.LATEST), hourly("child", "a")


async def has_result(store, child=CHILD, **wanted):
    def read(reader):
        (parent,) = reader.list_parents(child)
        return reader.has_result(parent, Need(kind=parent.kind, id=parent.id, name="a", **wanted))

    await store.delete_history(before=NOW + 30 * DAY, limit=9)
    return await store.read_periods(read, now=NOW + 30 * DAY)


@pytest.mark.parametrize(
    ("field", "met", "unmet"),
    [("period", NOW, NOW - 1), ("since", NOW, NOW + 1), ("after", NOW + 4, NOW + 5)],
)
async def test_a_success_from_before_the_link_meets_a_need_up_to_its_bound(
    store, field, met, unmet
):
    await start(store, PARENT)
    await add_runs(store, PARENT, result(PARENT, 0, finished_at=NOW + 5))

    await add(store, CHILD)

    assert await has_result(store, **{field: met})
    assert not await has_result(store, **{field: unmet})


@pytest.mark.parametrize("is_linked", [False, True])
async def test_a_run_with_custom_inputs_is_no_result(store, is_linked):
    await start(store, PARENT, *[hourly("sibling", "a")] * is_linked)
    await add_runs(
        store, PARENT, result(PARENT, 0.5, original_fire_time=NOW, context=RunContext(partial=True))
    )

    await add(store, CHILD)

    assert not await has_result(store, since=NOW)


@pytest.mark.parametrize(
    ("hours", "kept"), [([0, 1, 48], [0, 1, 48]), ([0, 1, 49], [1, 49]), ([0, 1, 99], [1, 99])]
)
async def test_the_newest_two_results_and_those_of_two_days_are_kept(store, hours, kept):
    await start(store, PARENT, CHILD)

    await add_runs(store, PARENT, *(result(PARENT, hour) for hour in hours))

    assert [hour for hour in hours if await has_result(store, period=NOW + hour * HOUR)] == kept


@pytest.mark.parametrize(("state", "stays"), [(State.FAILED, False), (State.CANCELLED, True)])
async def test_a_failed_repeat_withdraws_the_result_of_its_period(store, state, stays):
    await start(store, PARENT, CHILD)
    await add_runs(store, PARENT, result(PARENT, 0), result(PARENT, 1))

    await add_runs(store, PARENT, result(PARENT, 1.5, state, original_fire_time=NOW))

    assert await has_result(store, period=NOW) is stays
    assert await has_result(store, period=NOW + HOUR)


async def test_results_stay_while_a_child_is_left(store):
    await start(store, PARENT, CHILD, sibling := hourly("sibling", "a"))
    await add_runs(store, PARENT, result(PARENT, 0))

    await delete(store, sibling)

    assert await has_result(store, period=NOW)


async def test_a_failed_run_of_a_monitor_counts_only_for_a_standby(store):
    feed = await add_monitor(store, "a", cron("0 * * * *"))
    await start(store, child := hourly("child", Parent(kind=SubjectKind.MONITOR, name="a")))

    for now in (NOW, NOW + HOUR):
        await store.ingest_reports([(feed.id, report(ReportStatus.FAILED, now))], apply_report)
        assert await has_result(store, child, period=NOW, standby=True)
        assert not await has_result(store, child, period=NOW)
