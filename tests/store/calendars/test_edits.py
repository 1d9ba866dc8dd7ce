"""Edits of a calendar reach its jobs, monitors and silences, on each store and through the API."""

from datetime import datetime
from itertools import chain
from zoneinfo import ZoneInfo

import pytest

from tests.api.harness import JOBS, serving
from tests.support.scale import sampled
from tests.support.store.operations import finish_operations
from tocsin.domain.errors import StoreUnavailable
from tocsin.domain.monitors.deadlines import check_deadlines
from tocsin.store.sql.calendars import store as edits
from tocsin.store.sql.dependencies import store as dependencies

BERLIN = ZoneInfo("Europe/Berlin")
CALENDAR = "/api/v1/calendars/office"
PAYDAY = {
    "cron": "0 7 25 * *",
    "timezone": "Europe/Berlin",
    "calendar": "office",
    "when_closed": "skip",
}
DAILY = PAYDAY | {"cron": "0 7 * * *"}
MONITOR = "/api/v1/monitors/feed"


def instant(text):
    """Convert a time in Berlin in 2027, such as ``02-25 07:00``. That day is a Thursday."""
    return int(datetime.fromisoformat(f"2027-{text}").replace(tzinfo=BERLIN).timestamp() * 1000)


def local(text):
    return text and f"{datetime.fromisoformat(text).astimezone(BERLIN):%m-%d %H:%M}"


@pytest.fixture(params=sampled(("sqlite", "postgres", "replicated"), "sqlite", "postgres"))
def store_kind(request):
    return request.param


@pytest.fixture
async def api(store):
    async with serving(store) as api:
        api.clock.now = instant("02-20 12:00")
        await api.ask("PUT", CALENDAR, status=201, json={})
        yield api


async def close(api, *days, at=None):
    api.clock.now = instant(at) if at else api.clock.now
    await api.ask("PUT", CALENDAR, json={"closed": [f"2027-{day}" for day in days]})


async def run(api, at):
    """Run what is due at a time, and return the scheduled times."""
    api.clock.now = instant(at)
    ran = await api.run()
    return [f"{datetime.fromtimestamp(one.fire_time / 1000, BERLIN):%m-%d %H:%M}" for one in ran]


async def next_run(api):
    return local((await api.get(f"{JOBS}/pay"))["next_fire_at"])


async def health(api, at):
    api.clock.now = instant(at)
    await api.store.check_monitors(check_deadlines, now=api.clock.now)
    return (await api.get(MONITOR))["health"]


async def test_a_run_that_has_happened_is_not_repeated_on_its_new_day(api):
    await api.create(name="pay", schedule=PAYDAY | {"when_closed": "previous"})
    await close(api, "02-25")
    assert await run(api, "02-24 07:00") == ["02-24 07:00"]
    await close(api, at="02-24 12:00")
    assert await next_run(api) == "03-25 07:00"
    # None of these may bring it back.
    await api.ask("POST", f"{JOBS}/pay/pause")
    await close(api, "06-01")
    await api.ask("POST", f"{JOBS}/pay/resume")
    await api.ask("PATCH", f"{JOBS}/pay", json={"schedule": {"ends_at": "2030-01-01T00:00:00Z"}})
    assert await run(api, "02-25 07:00") == []
    assert await run(api, "03-25 07:00") == ["03-25 07:00"]


@pytest.mark.parametrize(("policy", "state"), [("latest", "succeeded"), ("skip", "skipped")])
async def test_a_run_that_moves_into_the_past_is_a_misfire(api, policy, state):
    schedule = PAYDAY | {"when_closed": "previous"}
    await api.create(name="pay", schedule=schedule, misfire={"policy": policy})
    await close(api, "02-25", at="02-24 12:00")
    await run(api, "02-24 12:00")
    (execution,) = (await api.get("/api/v1/executions"))["items"]
    assert (local(execution["fire_time"]), execution["state"]) == ("02-24 07:00", state)
    assert await next_run(api) == "03-25 07:00"


async def test_closing_today_moves_only_the_runs_that_are_not_yet_due(api):
    await api.ask("PUT", "/api/v1/pools/db", status=201, json={"concurrency": 0})
    schedule = PAYDAY | {"cron": "0 7,17 25 * *", "when_closed": "next"}
    await api.create(name="pay", schedule=schedule, pool="db")
    assert await run(api, "02-25 07:00") == []
    await close(api, "02-25", at="02-25 12:00")
    await api.ask("PUT", "/api/v1/pools/db", json={"concurrency": 1})
    assert await run(api, "02-25 17:00") == ["02-25 07:00"], "the waiting run is kept"
    assert await next_run(api) == "02-26 17:00"


async def test_a_waiting_run_of_a_skipped_day_does_not_start(api):
    await api.ask("PUT", "/api/v1/pools/db", status=201, json={"concurrency": 0})
    await api.create(name="pay", schedule=PAYDAY, pool="db")
    assert await run(api, "02-25 07:00") == []
    await close(api, "02-25", at="02-25 12:00")
    await api.ask("PUT", "/api/v1/pools/db", json={"concurrency": 1})
    assert await run(api, "02-25 12:01") == []
    (execution,) = (await api.get("/api/v1/executions"))["items"]
    assert (execution["state"], execution["reason"]) == ("cancelled", "changed")


async def test_a_child_without_a_schedule_follows_its_parents_calendar(api):
    await api.create(name="load", schedule=PAYDAY | {"when_closed": "previous"})
    await api.create(name="pay", schedule=None, after=["load"])
    await close(api, "02-25")
    assert await next_run(api) == "02-24 07:00"
    assert await run(api, "02-24 07:00") == ["02-24 07:00"]
    await close(api, at="02-24 07:01")
    assert await run(api, "02-24 07:01") == ["02-24 07:00"]
    assert await next_run(api) == "03-25 07:00"


async def test_a_skip_follows_the_run_that_moves(api):
    await api.create(name="pay", schedule=PAYDAY | {"when_closed": "next"})
    await api.ask("POST", f"{JOBS}/pay/skip")
    await close(api, "02-25")
    assert await run(api, "02-26 07:00") == []
    assert await next_run(api) == "03-25 07:00"


async def test_a_job_ends_and_returns_with_its_last_day_and_is_counted_right(api):
    await api.create(name="pay", schedule=PAYDAY | {"ends_at": "2027-03-01T00:00:00Z"})
    before = await api.store.storage_usage()
    await close(api, "02-25")
    assert (await api.get(f"{JOBS}/pay"))["status"] == "completed"
    assert list((await api.store.storage_usage()).by_status) == ["completed"]
    await close(api)
    assert await next_run(api) == "02-25 07:00"
    assert await api.store.storage_usage() == before


async def test_a_monitor_raises_no_alarm_on_a_holiday(api):
    await api.ask("PUT", MONITOR, status=201, json={"schedule": DAILY})
    await api.ask("POST", f"{MONITOR}/reports", status=202, json={"status": "succeeded"})
    await close(api, "02-22")
    assert await health(api, "02-22 23:00") == "up"
    assert await health(api, "02-23 09:00") == "down"
    await close(api, "02-22", "12-24")
    assert await health(api, "02-23 09:00") == "down", "an unrelated edit hides no alert"
    await close(api, "02-22", "02-23")
    assert await health(api, "02-23 23:00") == "unknown"
    assert await health(api, "02-24 09:00") == "down"


async def test_a_monitor_expects_a_run_that_moved_into_the_past(api):
    schedule = PAYDAY | {"when_closed": "previous"}
    await api.ask("PUT", MONITOR, status=201, json={"schedule": schedule})
    await api.ask("POST", f"{MONITOR}/reports", status=202, json={"status": "succeeded"})
    await close(api, "02-25", at="02-24 12:00")
    await close(api, "02-25", "12-24", at="02-24 12:10")
    assert await health(api, "02-24 12:30") == "late"
    assert await health(api, "02-24 13:01") == "down"


async def test_a_silence_follows_its_calendar(api):
    path = "/api/v1/silences/window"
    await api.ask("PUT", path, status=201, json={"recurring": DAILY, "duration": "1h"})
    await close(api, "02-22")
    assert local((await api.get(path))["next_at"]) == "02-23 07:00"


async def test_a_calendar_in_use_cannot_be_deleted(api):
    await api.create(name="pay", schedule=DAILY)
    await api.create(name="unrelated", metadata={"calendar": "office"})
    await api.ask("PUT", MONITOR, status=201, json={"schedule": DAILY})
    silence = {"recurring": DAILY, "duration": "1h"}
    await api.ask("PUT", "/api/v1/silences/window", status=201, json=silence)
    users = {
        "job pay": "jobs/pay",
        "monitor feed": "monitors/feed",
        "silence window": "silences/window",
    }
    while users:
        refusal = await api.ask("DELETE", CALENDAR, status=409)
        assert f"used by {', '.join(users)};" in refusal.json()["detail"]
        await api.ask("DELETE", f"/api/v1/{users.popitem()[1]}", status=204)
    await api.ask("DELETE", CALENDAR, status=204)


@pytest.mark.slow(except_for=["sqlite-change_monitor-monitors/feed-body3"])
@pytest.mark.parametrize(
    ("method", "resource", "body"),
    [
        ("create_job_batches", "jobs/new", {"schedule": DAILY, "target": {"log": "x"}}),
        ("change_job", "jobs/pay", {"schedule": DAILY, "target": {"log": "x"}}),
        ("add_monitor", "monitors/new", {"schedule": DAILY}),
        ("change_monitor", "monitors/feed", {"schedule": DAILY}),
        ("put_document", "silences/new", {"recurring": DAILY, "duration": "1h"}),
    ],
)
async def test_a_schedule_is_not_stored_with_outdated_days(
    api, monkeypatch, method, resource, body
):
    await api.create(name="pay")
    await api.ask("PUT", MONITOR, status=201, json={})
    write = getattr(api.store, method)

    async def edit_first(*args, **options):
        monkeypatch.undo()
        await close(api, "02-22")
        return await write(*args, **options)

    monkeypatch.setattr(api.store, method, edit_first)
    refusal = await api.ask("PUT", f"/api/v1/{resource}", status=409, json=body)
    assert "the calendar office was changed" in refusal.json()["detail"]
    assert (await api.client.put(f"/api/v1/{resource}", json=body)).is_success


async def close_interrupted(api, monkeypatch, *days, at=None):
    """Edit the calendar, which reaches only the user that is due first."""

    def fail(*_, **__):
        raise StoreUnavailable("the database is gone")

    with monkeypatch.context() as patch:
        patch.setattr("tocsin.store.sql.calendars.outdated_users.MAX_WRITE_COST", 1)
        patch.setattr(type(api.store), "_continue_calendar_edit", fail)
        await close(api, *days, at=at)


async def test_a_run_on_a_reopened_day_is_not_lost_if_the_edit_is_finished_after_it(
    api, monkeypatch
):
    await close(api, "02-25")
    await api.create(name="first", schedule=PAYDAY | {"cron": "0 7 1 * *"})
    await api.create(name="pay", schedule=PAYDAY)
    await close_interrupted(api, monkeypatch, at="02-25 06:00")
    api.clock.now = instant("02-25 08:00")
    await finish_operations(api.store, api.clock.now)
    assert await run(api, "02-25 08:00") == ["02-25 07:00"]
    assert await next_run(api) == "03-25 07:00"


async def test_a_run_on_its_old_day_is_not_repeated_if_the_edit_is_finished_after_it(
    api, monkeypatch
):
    await api.create(name="first", schedule=PAYDAY | {"cron": "0 7 22 * *"})
    await api.create(name="pay", schedule=PAYDAY | {"when_closed": "next"})
    await close_interrupted(api, monkeypatch, "02-22", "02-25")
    assert await run(api, "02-25 07:00") == ["02-25 07:00"]
    await finish_operations(api.store, instant("02-25 08:00"))
    assert await run(api, "02-26 07:00") == []


async def test_a_child_that_has_the_new_days_before_its_parent_blocks_nothing(api, monkeypatch):
    await api.create(name="pay", schedule=PAYDAY)
    await api.create(name="child", schedule=None, after=["pay"])
    await api.ask("POST", f"{JOBS}/pay/pause")
    await close_interrupted(api, monkeypatch, "02-25")
    await api.ask("POST", f"{JOBS}/child/pause")
    await api.store.check_dependencies(now=api.clock.now)
    await finish_operations(api.store, api.clock.now)
    await api.store.check_dependencies(now=api.clock.now)
    assert (await api.store.pending_work(api.clock.now, key="")).dependencies_at is None


async def test_children_that_cannot_follow_yet_are_not_retried_ahead_of_others(api, monkeypatch):
    async def check_all():
        for _ in range(10):
            if not await api.store.check_dependencies(now=api.clock.now):
                return
        pytest.fail("it keeps reporting more work")

    monkeypatch.setattr(dependencies, "STALE_PER_STEP", 2)
    names = ["child-0", "child-1"]
    await api.create(name="pay", schedule=PAYDAY)
    await api.create(name="other")
    await api.create(name="follower", schedule=None, after=["other"])
    for name in names:
        await api.create(name=name, schedule=None, after=["pay"])
    await api.ask("POST", f"{JOBS}/pay/pause")
    with monkeypatch.context() as patch:
        find = edits.find_outdated_users  # The paused parent is due last.
        patch.setattr(edits, "find_outdated_users", lambda *of: [[*chain(*find(*of)[:-1])]])
        await close_interrupted(api, monkeypatch, "02-25")
    for name in names:
        await api.ask("POST", f"{JOBS}/{name}/pause")
    api.clock.now += 1
    with monkeypatch.context() as patch:
        patch.setattr(dependencies, "EDITS_PER_TRANSACTION", 0)
        await api.ask("PATCH", f"{JOBS}/other", json={"name": "renamed"})
    await check_all()
    assert (await api.get(f"{JOBS}/follower"))["after"] == ["renamed"]
    assert (await api.store.pending_work(api.clock.now, key="")).dependencies_at is not None
    await finish_operations(api.store, api.clock.now)
    await check_all()
    assert (await api.store.pending_work(api.clock.now, key="")).dependencies_at is None


@pytest.mark.parametrize("gains_user", [False, True])
async def test_a_deletion_misses_no_user_that_is_created_after_its_first_search(
    api, monkeypatch, gains_user
):
    read, search, searches = api.store._db.read, edits.require_unused_calendar, []

    async def create_after_search(work):
        count = len(searches)
        found = await read(work)
        if len(searches) > count:
            monkeypatch.undo()
            searches.clear()
            if gains_user:
                await api.create(name="pay", schedule=PAYDAY)
        return found

    monkeypatch.setattr(
        edits, "require_unused_calendar", lambda *key: searches.append(search(*key))
    )
    monkeypatch.setattr(api.store._db, "read", create_after_search)
    await api.ask("DELETE", CALENDAR, status=409 if gains_user else 204)
    assert not searches


@pytest.mark.parametrize("interrupted", [False, True])
async def test_an_edit_reaches_many_users_in_turn_and_the_next_run_first(
    api, monkeypatch, interrupted
):
    monkeypatch.setattr("tocsin.store.sql.calendars.outdated_users.MAX_WRITE_COST", 1)
    for name, day in (("late", 26), ("pay", 25)):
        await api.create(name=name, schedule=PAYDAY | {"cron": f"0 7 {day} * *"})
    child = {"name": "child", "after": ["late"], "target": {"url": "https://example.com/"}}
    await api.ask("POST", JOBS, status=201, json=child)
    await api.ask("PUT", MONITOR, status=201, json={"schedule": PAYDAY | {"cron": "0 7 26 * *"}})
    if interrupted:
        await close_interrupted(api, monkeypatch, "02-25", "02-26")
    else:
        await close(api, "02-25", "02-26")
    assert await next_run(api) == "03-25 07:00"
    if interrupted:
        assert local((await api.get(f"{JOBS}/late"))["next_fire_at"]) == "02-26 07:00"
        await finish_operations(api.store, api.clock.now)
    assert await run(api, "02-26 07:00") == []
    for name in ("late", "child"):
        assert local((await api.get(f"{JOBS}/{name}"))["next_fire_at"]) == "03-26 07:00"
    assert await health(api, "02-27 12:00") == "new"
