"""Retention per job and for successes: what goes, what stays, and what is still true afterwards."""

import random
from dataclasses import replace

import pytest

from tests.api.dependencies.driver import Site, instant
from tests.api.harness import EXECUTIONS, JOB, JOBS
from tests.growth.store.rows import add_ended
from tests.support import build
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, HOUR, MINUTE, NOW
from tests.support.store.drive import executions
from tocsin.domain.executions.model import Reason, State, TriggerKind, execution_id
from tocsin.domain.executions.retention import Retention
from tocsin.domain.instant import format_instant
from tocsin.engine.maintenance import reliability_counts, retention
from tocsin.engine.maintenance.reliability_counts import RollupUpdater
from tocsin.engine.maintenance.retention import ExecutionRetention
from tocsin.store.sql.executions.tables import output_chunks
from tocsin.store.sql.maintenance import job_retention

pytestmark = pytest.mark.smoke

NEWEST_KEPT = 50
ONCE = {"retry": {"max_attempts": 1}}


@pytest.fixture(
    params=[
        "sqlite",
        *(pytest.param(kind, marks=pytest.mark.exhaustive) for kind in ("postgres", "replicated")),
    ]
)
def store_kind(request):
    return request.param


@pytest.fixture(autouse=True)
def _small_batches(monkeypatch):
    monkeypatch.setattr(retention, "PAUSE", 0)
    monkeypatch.setattr(retention, "BATCH", 23)
    monkeypatch.setattr(reliability_counts, "BACKFILL_DELAY", 0)


async def expire(api, *, days=30, success_days=None):
    options = {"store": api.store, "keep": days * DAY, "trusts": lambda _: True}
    await RollupUpdater(monitor_keep=DAY, **options).step(api.clock.now)
    successes = success_days and success_days * DAY
    await ExecutionRetention(keep_successes=successes, **options).step(api.clock.now)


async def run(api, count, step, *, fails=lambda: False):
    """Let time pass in steps and run what is due; return the results."""
    results = []
    for _ in range(count):
        api.clock.now += step
        ended = [
            (build.fail if fails() else build.succeed)(claim, api.clock.now)
            for claim in await api.claim()
        ]
        await api.record(*ended)
        results += ended
    return results


async def test_a_large_batch_visits_a_bounded_number_of_jobs(api, monkeypatch):
    monkeypatch.setattr(job_retention, "MAX_JOBS", 2)
    for number in range(5):
        await api.create(name=f"job-{number}", schedule={"every": "1h"})
    await run(api, 1, HOUR)
    options = {"now": api.clock.now + 2 * DAY, "default": Retention(executions=DAY), "limit": 5_000}
    start = None
    for left in (3, 1, 0):
        start = await api.store.trim_job_histories(start=start, **options)
        assert len(await executions(api.store)) == left
    assert start is None


SETTINGS = {
    "plain": ({}, 6, 3),
    "longer": ({"retention": "9d"}, 9, 9),
    "shorter": ({"retention": "2d"}, 2, 2),
    "both": ({"retention": "9d", "success_retention": "4d"}, 9, 4),
    "successes": ({"success_retention": "1d"}, 6, 1),
    "successes-longer": ({"success_retention": "8d"}, 6, 6),
}
"""A job's fields, and its days for executions and successes, if the server has 6 and 3."""


@pytest.mark.slow
async def test_each_job_keeps_exactly_what_its_settings_say(api):
    jobs = {
        name: await api.create(name=name, schedule={"every": "1h"}, **ONCE, **fields)
        for name, (fields, *_) in SETTINGS.items()
    }
    chance, ran = random.Random(1), []
    for _ in range(4):
        ran += await run(api, 65, HOUR, fails=lambda: chance.random() < 0.2)
        await expire(api, days=6, success_days=3)
        for name, (_, days, success_days) in SETTINGS.items():
            own = [one for one in ran if one.job_name == name]
            kept = {
                one.id
                for one in own
                if (age := api.clock.now - one.fire_time) <= days * DAY
                and (
                    one.state is State.FAILED
                    or age <= success_days * DAY
                    or one in own[-NEWEST_KEPT:]
                )
            }
            job_id = jobs[name]["id"]
            assert {one.id for one in await executions(api.store, job_id=job_id)} == kept, name
            lost = [o.fire_time for o in own if o.state is State.SUCCEEDED and o.id not in kept]
            since = await api.store.successes_complete_since(job_id)
            # Never too early, and late only by the server's retention of all executions.
            assert max(lost, default=-1) < since or not lost, name
            assert since <= max([*(at + 1 for at in lost), api.clock.now - 6 * DAY]), name
    report = await api.get("/api/v1/reliability", **{"from": format_instant(NOW)[:10]})
    assert report["current"]["succeeded"] == sum(one.state is State.SUCCEEDED for one in ran)
    assert report["current"]["failed"] == sum(one.state is State.FAILED for one in ran)


async def test_raising_a_retention_does_not_pretend_that_successes_are_back(api):
    job = await api.create(name="report", schedule={"every": "1d"})
    await run(api, 10, DAY)
    await expire(api, days=3)
    since = await api.store.successes_complete_since(job["id"])
    assert since == api.clock.now - 3 * DAY
    await api.ask("PATCH", f"{JOBS}/report", json={"retention": "400d"})
    await run(api, 10, DAY)
    await expire(api, days=3)
    assert await api.store.successes_complete_since(job["id"]) == since
    assert len(await executions(api.store)) == 14
    await api.ask("PATCH", f"{JOBS}/report", json={"retention": None})
    await expire(api, days=3)
    await expire(api, days=90)
    assert len(await executions(api.store)) == 4
    assert await api.store.successes_complete_since(job["id"]) == api.clock.now - 4 * DAY + 1


@pytest.mark.slow
async def test_views_and_retries_stay_true_without_the_successes(api):
    await api.create(name="pay", schedule={"every": "1h"}, success_retention="1d", **ONCE)
    await run(api, 2, HOUR)
    (repaired,) = await run(api, 1, HOUR, fails=lambda: True)
    (failed,) = await run(api, 1, HOUR, fails=lambda: True)
    await api.ask("POST", f"{EXECUTIONS}/{repaired.id}/retry", status=202)
    await run(api, 1, MINUTE)
    api.clock.now -= MINUTE
    await run(api, 60, HOUR)
    await api.ask("POST", f"{JOBS}/pay/pause")
    api.clock.now += 2 * DAY
    job_id = failed.job_id
    views = [f"{JOBS}/pay", f"{JOBS}/pay/status", f"{JOBS}:recent?job={job_id}&count=50"]
    before = [(await api.ask("GET", path)).json() for path in views]
    await expire(api)
    assert len(await executions(api.store)) == NEWEST_KEPT + 3
    assert [(await api.ask("GET", path)).json() for path in views] == before

    everything = {"since": format_instant(NOW), "dry_run": True}
    assert (await api.ask("POST", f"{EXECUTIONS}:retry", json=everything)).json()["found"] == 1

    since = format_instant(NOW + 14 * HOUR + 1)
    stats = await api.get(f"{JOBS}/pay/stats", window="7d")
    assert (stats["since"], stats["complete"], stats["executions"]["failed"]) == (since, False, 0)
    assert (await api.get(f"{JOBS}/pay/calendar"))["successes_since"] == since
    week = {"since": format_instant(NOW), "until": format_instant(api.clock.now), "step": "1h"}
    (lane,) = (await api.get("/api/v1/timeline/lanes", **week))["items"]
    assert lane["successes_since"] == since


async def test_the_success_of_a_backfill_stays_with_the_failure_that_it_repairs(api):
    await api.create(name="pay", schedule={"every": "1h"}, success_retention="1d", **ONCE)
    (failed,) = await run(api, 1, HOUR, fails=lambda: True)
    repair = replace(
        failed,
        id=execution_id(failed.job_id, failed.fire_time + 1, "backfill"),
        fire_time=failed.fire_time + 1,
        original_fire_time=failed.fire_time,
        trigger=TriggerKind.BACKFILL,
        state=State.SUCCEEDED,
    )
    await api.store._db.write(lambda conn: api.store._statements.insert_executions(conn, [repair]))
    await run(api, NEWEST_KEPT + 1, HOUR)
    await expire(api)
    assert len(await executions(api.store)) == NEWEST_KEPT + 2
    everything = {"since": format_instant(NOW), "dry_run": True}
    assert (await api.ask("POST", f"{EXECUTIONS}:retry", json=everything)).json()["found"] == 0


@pytest.mark.slow(except_for=["sqlite-named"])
@pytest.mark.parametrize("window", [False, True], ids=["named", "window"])
async def test_a_success_stays_with_the_failure_of_a_period_that_it_has_done(api, window):
    target = {"url": "https://app.example.com/pay" + "?since={{ since }}" * window}
    schedule = {"every": "1h"}
    await api.create(name="pay", schedule=schedule, success_retention="1d", target=target, **ONCE)
    (failed,) = await run(api, 1, HOUR, fails=lambda: True)
    if not window:
        named = {"fire_time": format_instant(failed.fire_time)}
        api.clock.now += MINUTE
        await api.ask("POST", f"{JOBS}/pay/trigger", json=named, status=202)
        await run(api, 1, 0)
        api.clock.now -= MINUTE
    await run(api, NEWEST_KEPT + 5, HOUR)
    await expire(api)
    assert len(await executions(api.store)) == NEWEST_KEPT + 2
    assert (await api.ask("POST", f"{JOBS}/pay/repairs:preview")).json()["total"] == 0


async def test_a_backfill_does_not_count_among_the_newest_executions(api):
    await api.create(name="pay", schedule={"every": "1h"}, success_retention="1d", **ONCE)
    ran = await run(api, 3, HOUR)
    api.clock.now += 2 * DAY
    backfill = [
        replace(
            ran[0],
            id=execution_id(ran[0].job_id, api.clock.now - number, "backfill"),
            fire_time=api.clock.now - number,
            original_fire_time=NOW - number * HOUR,
            trigger=TriggerKind.BACKFILL,
        )
        for number in range(NEWEST_KEPT)
    ]
    await api.store._db.write(lambda conn: api.store._statements.insert_executions(conn, backfill))
    await expire(api)
    assert len(await executions(api.store)) == NEWEST_KEPT + 3


@pytest.mark.slow
@pytest.mark.parametrize("failures", [0, NEWEST_KEPT + 5], ids=["recovered", "failing"])
async def test_alerts_and_health_do_not_change(api, failures):
    await api.create(name="pay", schedule={"every": "1h"}, success_retention="1d", **ONCE)
    desk = await AlertDesk(api.store).open()
    await desk.rule(skipped_percent=10)

    async def observe():
        desk.clock.pass_by(api.clock.now - desk.clock.now())
        await desk.step()
        await desk.wait(10 * MINUTE)
        return await api.get(f"{JOBS}/pay/status"), await desk.down()

    await run(api, 2, HOUR)
    await run(api, 1, HOUR, fails=lambda: True)
    await observe()
    await run(api, 3 if failures else NEWEST_KEPT + 3, HOUR)
    await run(api, failures, HOUR, fails=lambda: True)
    status, down = await observe()
    assert list(down.values()) == [["pay"]] * bool(failures)
    assert desk.news()
    count = len(await executions(api.store))
    await expire(api)
    assert len(await executions(api.store)) < count
    api.clock.now += 30 * MINUTE
    assert await observe() == (status, down)
    assert desk.news() == []


@pytest.mark.parametrize("state", [one for one in State if one.final and one != State.SUCCEEDED])
async def test_the_last_success_stays_whatever_follows_it(api, state):
    job = await api.create(name="pay", schedule={"every": "1h"}, success_retention="1d")
    *_, last = await add_ended(api, job["id"], range(NOW, NOW + 60), State.SUCCEEDED)
    await add_ended(api, job["id"], [NOW + HOUR], State.SUCCEEDED, original_fire_time=NOW - DAY)
    await add_ended(
        api, job["id"], range(NOW + 4 * HOUR, NOW + 4 * DAY, HOUR), state, Reason.UPSTREAM
    )
    for days in (4, 9):
        api.clock.now = NOW + days * DAY
        await expire(api)
        assert (await api.get(f"{JOBS}/pay/status"))["last_succeeded"]["id"] == last.id
        assert len(await executions(api.store, states=(State.SUCCEEDED,))) == 1


async def test_long_runs_of_a_job_with_its_own_retention_do_not_count_as_deleted(api):
    job = await api.create(retention="400d")
    await add_ended(api, job["id"], [NOW], State.SUCCEEDED, after=3 * HOUR)
    api.clock.now = NOW + 30 * DAY + MINUTE
    await expire(api)
    assert await api.store.successes_complete_since(job["id"]) == 0


async def test_a_long_success_expires_after_the_runs_that_it_made_skip(api):
    job = await api.create(success_retention="1d")
    (long,) = await add_ended(api, job["id"], [NOW], State.SUCCEEDED, after=4 * HOUR)
    await add_ended(api, job["id"], [NOW + HOUR], State.SKIPPED, Reason.OVERLAP)
    await add_ended(api, job["id"], range(NOW + DAY, NOW + DAY + NEWEST_KEPT), State.SUCCEEDED)
    for hours, expected in ((2, long), (4, None)):
        api.clock.now = NOW + DAY + hours * HOUR
        await expire(api)
        assert await api.store.get_execution(long.id) == expected


@pytest.mark.slow(except_for=["sqlite-server-failed"])
@pytest.mark.parametrize("ok", [True, False], ids=["succeeded", "failed"])
@pytest.mark.parametrize("fields", [{}, {"retention": "7d"}], ids=["server", "job"])
async def test_a_run_for_an_old_period_is_kept_as_long_as_any_other(api, fields, ok):
    api.clock.now = instant("11T12:00")
    site = Site(api)
    await site.job("load")
    await site.job("report", after=["load"], **ONCE, **fields)

    async def load():
        await api.ask("POST", f"{JOBS}/load/trigger", status=202, json={"fire_time": "2027-01-03"})
        await site.go()
        return await site.end("load") + await site.go()

    assert await load() == ["report"]
    await site.end("report", ok=ok)
    await site.go("18T10:00")
    await expire(api, days=7)
    assert await load() == []
    assert len(await site.runs("report")) == 1
    await site.go("18T13:00")
    await expire(api, days=7)
    assert await site.runs("report") == []


@pytest.mark.parametrize(("size", "transactions"), [(80, 1), (8_192, 2)])
async def test_only_long_output_takes_further_transactions(api, size, transactions):
    job = await api.create()
    rows = await add_ended(api, job["id"], range(NOW, NOW + 450), State.SUCCEEDED)
    chunk = {"start_offset": 0, "end_offset": size, "attempt": 1, "data": b"x" * size}
    chunks = [chunk | {"execution_id": one.id} for one in rows]
    await api.store._db.write(lambda conn: conn.execute(output_chunks.insert(), chunks).close())
    for _ in range(transactions):
        assert await executions(api.store)
        await api.store.delete_history(before=NOW + DAY, limit=500)
    assert await executions(api.store) == []
    assert await api.store._db.read(lambda conn: conn.execute(output_chunks.select()).all()) == []


async def test_a_deleted_job_keeps_its_own_retention_but_no_newest_successes(api):
    fields = {"retention": "60d", "success_retention": "1d"}
    job = await api.create(name="gone", schedule={"every": "1h"}, **ONCE, **fields)
    failed = await run(api, 1, HOUR, fails=lambda: True)
    await run(api, 2, HOUR)
    await api.ask("DELETE", f"{JOBS}/gone", status=204)
    api.clock.now += 59 * DAY
    await expire(api)
    assert [one.id for one in await executions(api.store)] == [failed[0].id]
    api.clock.now += 2 * DAY
    await expire(api)
    assert await api.store.get_jobs([job["id"]]) == {}


@pytest.mark.parametrize("store_kind", ["sqlite"])
@pytest.mark.parametrize(
    ("fields", "wrong"),
    [
        ({"retention": "23h"}, "retention"),
        ({"retention": "4000d"}, "retention"),
        ({"success_retention": 0}, "success_retention"),
        ({"retention": "2d", "success_retention": "3d"}, "success_retention"),
    ],
)
async def test_limits(api, fields, wrong):
    assert await api.problems("POST", JOBS, json=JOB | fields) == [(wrong, "out_of_range")]
