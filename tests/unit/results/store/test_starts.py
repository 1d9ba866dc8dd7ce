"""The runs that the success of a parent without a schedule starts."""

from functools import partial

import pytest

from tests.support.build import DAY, MINUTE, NOW, at, fail, succeed, triggered
from tests.support.monitors.monitors import report
from tests.support.store.drive import add, claim_one, trigger
from tests.unit.store.scenarios import (
    ON_DEMAND,
    add_monitor,
    check_waits,
    finish,
    hourly,
    reasons,
    runs_of,
    start,
)
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.executions.model import Reason
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.state import ReportStatus
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.marks import Mark, MarkKind
from tocsin.domain.periods.state import Cause

on_demand = partial(hourly, schedule=ON_DEMAND)
ROOT = on_demand("root")


@pytest.fixture
def small_pages(monkeypatch):
    for limit in ("CHILDREN_PER_PAGE", "WAITS_PER_TRANSACTION"):
        monkeypatch.setattr(f"tocsin.store.sql.results.starts.{limit}", 2)


async def run_root(store, now=NOW, **fields):
    await trigger(store, triggered(ROOT, now, **fields), now=now)
    await finish(store, now, root=succeed)


async def test_only_unscheduled_children_of_the_first_parent_get_a_run(store):
    await start(
        store,
        ROOT,
        on_demand("other"),
        on_demand("first", "root", "other"),
        on_demand("second", "other", "root"),
        on_demand("paused", "root", status=JobStatus.PAUSED),
        on_demand("cancelled", "root", status=JobStatus.CANCELLED),
        hourly("scheduled", "root", schedule=at(NOW + DAY)),
    )

    await run_root(store)

    found = {run.job_name: run.reason for run in store.executions.values()}
    assert found == {"root": None, "first": Reason.UPSTREAM, "paused": Reason.PAUSED}
    assert (await store.stats(since=NOW, now=NOW)).totals.skipped == 1


async def test_a_grandchild_inherits_the_time_the_trigger_and_the_origin(store):
    await start(store, ROOT, on_demand("child", "root"), last := on_demand("last", "child"))
    await run_root(store)

    await finish(store, NOW + MINUTE, child=succeed)

    (run,) = runs_of(store, last)
    assert (run.fire_time, run.context.trigger_id, run.context.origin) == (
        NOW,
        triggered(ROOT).id,
        ROOT.id,
    )


@pytest.mark.usefixtures("small_pages")
@pytest.mark.parametrize("after", [["root"], ["root", "other"]])
async def test_each_success_reaches_every_page_of_a_large_family(store, after):
    children = [on_demand(name, *after) for name in "abc"]
    await start(store, ROOT, on_demand("other"), *children)
    for now in (NOW, NOW + 1):
        await run_root(store, now)

    await check_waits(store, NOW + 2)

    assert [len(runs_of(store, child)) for child in children] == [2, 2, 2]


@pytest.mark.usefixtures("small_pages")
async def test_a_gradual_start_is_expected_only_by_the_children_that_existed(store):
    *old, new = sorted((on_demand(name, "root") for name in "abcd"), key=lambda child: child.id)
    await start(store, ROOT, *old)
    await run_root(store, original_fire_time=NOW)
    await add(store, new)

    assert await reasons(store, old[-1], 0) == [Cause.EXPECTED]
    assert await reasons(store, new, 0) == [Cause.NOT_STARTED]
    await check_waits(store, NOW)
    assert [len(runs_of(store, child)) for child in (*old, new)] == [1, 1, 1, 0]


async def test_a_child_that_was_run_or_marked_for_the_time_is_not_started(store):
    await start(
        store,
        ROOT,
        done := on_demand("done", "root"),
        marked := on_demand("marked", "root"),
        on_demand("open", "root"),
    )
    for child in (done, marked):
        await trigger(store, triggered(child, NOW + 1, original_fire_time=NOW))
    await finish(store, NOW + 1, done=succeed, marked=fail)
    await store.mark_periods({marked.id: [PeriodKey(NOW)]}, Mark(kind=MarkKind.DONE, at=NOW + 2))

    await run_root(store, NOW + 3, original_fire_time=NOW)

    assert (await claim_one(store, NOW + 3)).job.name == "open"


@pytest.mark.parametrize(
    "status", [ReportStatus.STARTED, ReportStatus.FAILED, ReportStatus.LOG, ReportStatus.SUCCEEDED]
)
async def test_only_a_success_of_a_monitor_starts_its_child(store, status):
    feed = await add_monitor(store, "feed")
    await start(store, on_demand("child", Parent(kind=SubjectKind.MONITOR, name="feed")))

    await store.ingest_reports([(feed.id, report(status, NOW))], apply_report)

    assert bool(store.executions) is (status is ReportStatus.SUCCEEDED)
