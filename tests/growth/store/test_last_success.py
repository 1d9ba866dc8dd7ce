"""A job's last success is right, and costs the same, after any number of other runs."""

from functools import partial

import pytest
from sqlalchemy import update

from tests.api.harness import EXECUTIONS, JOBS
from tests.growth.store.costs import require_no_growth
from tests.growth.store.pages import ids, read_pages
from tests.growth.store.rows import add_ended
from tests.support import build
from tests.support.build import DAY, HOUR, MINUTE, NOW
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.executions.retention import Retention
from tocsin.domain.instant import format_instant
from tocsin.store.sql.common import scans
from tocsin.store.sql.executions.success_gaps import find_gap, store_gap
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.maintenance.retention import rewind_positions

pytestmark = pytest.mark.smoke


@pytest.fixture
async def job(api, monkeypatch):
    monkeypatch.setattr(scans, "SCAN_LIMIT", 10)
    created = await api.create(name="pay", schedule=None, retry={"max_attempts": 1})
    return (await api.store.get_jobs([created["id"]]))[created["id"]]


async def add_skips(api, job, hours_ago):
    times = [api.clock.now - hours * HOUR for hours in hours_ago]
    await add_ended(api, job.id, times, State.SKIPPED, Reason.NOT_NEEDED)


async def add_pending(api, job, fire_time):
    run = build.execution(job, fire_time, due=NOW, available_at=NOW)
    await api.store._db.write(lambda conn: api.store._statements.insert_executions(conn, [run]))
    return run


async def visit(api):
    now, keep = api.clock.now, Retention(executions=900 * DAY)
    assert await api.store.trim_job_histories(now=now, default=keep, start=None, limit=9) is None


async def last_success(api):
    last = (await api.get(f"{JOBS}/pay/status"))["last_succeeded"]
    return last and last["id"]


@pytest.mark.slow
@pytest.mark.parametrize("successes", [[], [NOW - 300 * DAY]], ids=["never", "long ago"])
async def test_cost(api, job, successes):
    last = next(iter(await add_ended(api, job.id, successes, State.SUCCEEDED)), None)
    await api.ask("POST", f"{JOBS}/pay/trigger", status=202)
    await api.run(ok=False)
    await add_pending(api, job, NOW - 200 * DAY)

    async def grow(numbers):
        await add_skips(api, job, [number + 1 for number in numbers])
        await visit(api)

    async def status():
        assert await last_success(api) == (last and last.id)

    async def incident():
        (subject,) = (await api.get("/api/v1/incidents/1"))["subjects"]
        assert subject["last_success_at"] == (last and format_instant(last.finished_at))

    work = {"status": status, "incident": incident, "visit": lambda: visit(api)}
    await require_no_growth(api, grow, work)


@pytest.mark.slow
async def test_a_run_that_succeeds_among_later_skips_is_found(api, job):
    await add_skips(api, job, range(1, 100))
    await visit(api)
    late = await add_pending(api, job, NOW - 50 * HOUR - MINUTE)
    assert await last_success(api) is None
    await api.run()
    assert await last_success(api) == late.id
    await visit(api)
    assert await last_success(api) == late.id


async def test_a_punctual_success_among_recent_skips_is_found(api, job):
    await add_skips(api, job, range(1, 100))
    await add_ended(api, job.id, range(NOW - 50, NOW), State.SKIPPED, Reason.OVERLAP)
    run = await add_pending(api, job, NOW - MINUTE)
    await visit(api)
    await api.run()
    assert await last_success(api) == run.id


@pytest.mark.parametrize("run", ["pending", "not claimed yet"])
async def test_a_success_during_a_visit_is_found(api, job, run):
    if run == "pending":
        await add_pending(api, job, NOW + MINUTE)
    else:
        once = {"schedule": {"at": format_instant(NOW + MINUTE)}}
        await api.ask("PATCH", f"{JOBS}/pay", json=once)
    api.clock.now += 50 * HOUR
    await add_skips(api, job, range(1, 100))
    gap = await api.store._db.read(partial(find_gap, job=job, now=api.clock.now))
    (late,) = await api.run()
    await api.store._db.write(partial(store_gap, gap=gap))
    assert await last_success(api) == late.id


async def test_a_success_after_the_clock_was_set_back_is_found(api, job):
    await add_skips(api, job, range(1, 100))
    await visit(api)
    await api.store._db.write(partial(rewind_positions, now=NOW - 60 * HOUR))
    (run,) = await add_ended(api, job.id, [NOW - 50 * HOUR - MINUTE], State.SUCCEEDED)
    assert await last_success(api) == run.id


async def test_an_unreadable_success_does_not_stop_retention(api, job):
    await add_ended(api, job.id, [NOW - 9 * DAY], State.SUCCEEDED)
    await api.store._db.write(lambda conn: conn.execute(update(executions).values(attempts="{")))
    await add_skips(api, job, range(1, 100))
    await visit(api)


@pytest.mark.slow
async def test_lists_have_the_successes_around_each_series(api, job):
    expected = []
    for _ in range(3):
        api.clock.now += 60 * HOUR
        await add_skips(api, job, range(1, 60))
        await visit(api)
        times = [api.clock.now, api.clock.now + 1]
        expected += [one.id for one in await add_ended(api, job.id, times, State.SUCCEEDED)]
        for sort, step in (("fire_time", 1), ("-fire_time", -1)):
            pages = await read_pages(api, EXECUTIONS, job="pay", state="succeeded", sort=sort)
            assert ids(*pages) == expected[::step]
