"""After a restore, protected work is neither repeated nor forgotten."""

import asyncio

import pytest

from tests.simulation.periods.world import STEP, at, rfc3339
from tests.simulation.restores.stories import NIGHTLY, ONCE, TRACKED, story
from tests.support.stories.deployment import STORES

pytestmark = pytest.mark.slow(except_for=["sqlite"])

ON_STORES = [
    pytest.param(store, marks=[pytest.mark.needs("postgres")] * (store == "postgres"))
    for store in STORES
]


@pytest.mark.parametrize("store", ON_STORES)
@story
async def test_lost_work_is_listed_and_later_work_runs(site, store):
    await site.add_job("pay", NIGHTLY, **ONCE)
    await site.add_job("report", after=["pay"])
    await site.add_job("import", NIGHTLY, **TRACKED)
    await site.add_job("sync", NIGHTLY, query="?since={{ since }}")
    await site.add_job("poll", NIGHTLY)
    for name, time in (("refund", "01-13T09:00"), ("later", "01-16T09:00")):
        await site.add_job(name, schedule={"at": rfc3339(at(time))}, **ONCE)
    await site.visit("01-12T01:00")
    await site.restore("01-14T12:00")
    await site.stay_held("01-15T12:00")
    tracked = {"pay": 3, "report": 3, "import": 3, "sync": 3}
    assert await site.preview() == {**tracked, "refund": 1, "poll": 0}
    assert site.called() == []

    await site.release()
    assert site.called() == ["poll"]
    for job in tracked:
        assert await site.checks(job) == [13, 14, 15], job
    assert await site.checks("refund") == [13]
    assert (await site.require("GET", "/stats"))["jobs"]["completed"] == 1
    assert not (await site.down()).keys() & {*tracked, "refund"}

    await site.visit("01-16T01:00", "01-16T09:00")
    assert sorted(site.called()[1:]) == sorted([*tracked, "poll", "later"])
    (window,) = [call.query["since"] for call in site.received if call.job == "sync"]
    assert window.startswith("2027-01-15T01:00")

    await site.mark("import", "done", "2027-01-13..2027-01-14")
    await site.select("import", "01-15T01:00")
    await site.select("refund", "01-13T09:00")
    await site.select("sync", "01-14T01:00")
    assert (site.days("import"), site.days("refund")) == ([16, 15], [13])
    assert site.received[-1].query["since"].startswith("2027-01-13T01:00")
    assert await site.checks("import") == await site.checks("refund") == []


@story
async def test_a_one_off_job_of_the_lost_time_is_not_repeated_by_default(site):
    lost, held = ({"at": rfc3339(at(time))} for time in ("01-13T09:00", "01-14T13:00"))
    await site.add_job("refund", schedule=lost)
    await site.add_job("warm-cache", schedule=lost, track="latest")
    await site.add_job("remind", schedule=held, track="latest")
    await site.restore("01-14T12:00")
    await site.stay_held("01-14T14:00")
    assert await site.preview() == {"refund": 1, "warm-cache": 0, "remind": 0}

    await site.release()
    assert sorted(site.called()) == ["remind", "warm-cache"]
    assert await site.checks("refund") == [13]
    await site.select("refund", "01-13T09:00")
    assert (site.days("refund"), await site.undone()) == ([13], [])


@pytest.mark.parametrize("fields", [ONCE, TRACKED], ids=["once", "tracked"])
@story
async def test_only_a_selection_repeats_it(site, fields):
    await site.add_job("pay", NIGHTLY, **fields)
    site.failures["pay"] = 1
    await site.visit("01-12T01:00")
    assert await site.undone() == [("pay", "01-12", "not_done")]
    await site.restore("01-14T12:00")
    await site.release()
    assert await site.checks("pay") == [12, 13, 14]

    await site.retry_all()
    await site.repair("pay")
    await site.backfill("pay", "01-12T01:00", "01-14T01:00")
    choices = (await site.post("/jobs/pay/repairs:preview"))["choices"]
    assert [choice["preselected"] for choice in choices] == [False] * 3
    assert site.called() == []

    await site.select("pay", "01-12T01:00", "01-14T01:00")
    await asyncio.sleep(STEP)
    assert site.days("pay") == [12, 14]
    assert await site.checks("pay") == [13]
    await site.backfill("pay", "01-12T01:00", "01-14T01:00", repeat_uncertain=True)
    assert (site.days("pay"), await site.undone()) == ([12, 14, 13], [])


@pytest.mark.parametrize("overlap", ["queue", "skip", "replace"])
@story
async def test_deliveries_of_the_backup_need_a_check_and_those_of_the_hold_run(site, overlap):
    await site.add_job("pay", overlap="queue", **ONCE)
    hook = await site.add_hook("pay")
    site.slow.add("pay")
    for number in range(3):
        await site.deliver(hook, number)
    await asyncio.sleep(STEP)
    await site.restore("01-13T12:00")
    await site.edit("pay", overlap=overlap)
    for number in range(3, 6):
        assert (await site.deliver(hook, number))[0] == 202
    await asyncio.sleep(STEP)
    assert (site.called(), await site.preview()) == ([], {"pay": 3})

    await site.release()
    assert site.days("pay") == [13] * 3
    assert await site.checks("pay") == [12] * 3


@story
async def test_a_mark_of_the_parent_does_not_start_a_payment_that_follows_it(site):
    await site.add_job("prepare")
    await site.add_job("pay", after=["prepare"], **ONCE)
    site.slow.add("prepare")
    await site.trigger("prepare")
    await site.restore("01-13T12:00")
    await site.release()
    assert await site.checks("prepare") == await site.checks("pay") == [12]

    (entry,) = await site.items("/undone?job=prepare")
    await site.mark("prepare", "done", entry["period"]["id"])
    assert site.called() == []
    await site.act("/jobs/pay/repairs", {"periods": [{"period": entry["period"]["id"]}]})
    assert (site.called(), await site.undone()) == (["pay"], [])


@pytest.mark.parametrize(
    ("path", "body", "method"),
    [
        ("/jobs/pay/pause", {}, "POST"),
        ("/jobs/pay", {"schedule": {"cron": "30 1 * * *"}}, "PATCH"),
    ],
    ids=["pause", "edit"],
)
@story
async def test_a_change_during_the_hold_hides_no_work(site, path, body, method):
    await site.add_job("pay", NIGHTLY, **ONCE)
    await site.visit("01-12T01:00")
    await site.restore("01-13T12:00")
    await site.stay_held("01-14T12:00")
    await site.act(path, body, method)
    await site.release()
    await site.act("/jobs/pay/resume")
    assert (site.called(), await site.checks("pay")) == ([], [13, 14])


@story
async def test_a_pause_that_ended_in_the_lost_time_starts_no_run(site):
    await site.add_job("pay", NIGHTLY, **ONCE)
    await site.visit("01-12T01:00")
    await site.act("/jobs/pay/pause", {"until": rfc3339(at("01-13T12:00"))})
    await site.restore("01-15T01:01")
    await site.stay_held("01-16T01:01")
    await site.release()
    await site.visit("01-17T01:00")
    assert (site.days("pay"), await site.checks("pay")) == ([17], [13, 14, 15, 16])


@story
async def test_a_backfill_waits_for_a_person(site):
    await site.add_channel()
    await site.add_job("load", NIGHTLY)
    site.slow.add("load")
    await site.backfill("load", "01-05T01:00", "01-07T01:00")
    await site.restore("01-12T00:30")
    (job,) = (await site.require("GET", "/restore/release"))["jobs"]
    assert job["backfill"]
    await site.release()
    assert (site.called(), await site.checks("load")) == ([], [5])
    assert "backfill/load" in await site.down()

    await site.act("/jobs/load/backfills:resume")
    await asyncio.sleep(3 * STEP)
    assert site.days("load") == [6, 7]
    assert (await site.send("POST", "/jobs/load/backfills:resume"))[0] == 409


@story
async def test_more_times_than_the_list_holds_are_counted(site):
    await site.add_job("pay", "* * * * *", **ONCE)
    await site.go("01-12T00:00:30")
    await site.restore("01-12T20:00:05")
    await site.go("01-12T20:01:20")
    assert await site.preview() == {"pay": 1_001}
    await site.act("/restore/release")
    page = await site.require("GET", "/undone?limit=1")
    assert (page["total"], page["expired"], site.called()) == (1_000, 201, [])


@story
async def test_a_backup_that_is_put_in_place_by_hand_is_held_and_alerts_at_once(site):
    await site.add_channel()
    await site.add_job("pay", NIGHTLY, **ONCE)
    await site.add_job("import", NIGHTLY, **TRACKED)
    await site.visit("01-12T01:00")
    await site.restore("01-13T12:00", "by_hand")
    assert (await site.require("GET", "/restore"))["held"]
    assert [message["type"] for message in site.messages] == ["incident.opened"]
    assert "Tocsin is held" in str(site.messages)

    await site.release()
    assert (site.called(), await site.checks("pay"), await site.checks("import")) == (
        [],
        [13],
        [13],
    )
    await site.visit("01-14T01:00")
    assert site.days("pay") == site.days("import") == [14]


@pytest.mark.parametrize("store", ON_STORES)
@story
async def test_the_preview_lists_the_runs_that_may_have_been_cancelled(site, store):
    soon, later = ({"at": rfc3339(at(time))} for time in ("01-14T13:00", "01-15T12:30"))
    await site.add_job("reminder", schedule=soon)
    await site.add_job("warm-cache", schedule=soon, track="latest")
    await site.add_job("refund", schedule={"at": rfc3339(at("01-15T11:00"))}, **ONCE)
    await site.add_job("later", schedule=later, **ONCE)
    await site.add_job("pay", "0 1,7 * * *", **TRACKED)
    await site.add_job("poll", NIGHTLY)
    for name in ("paused", "resumes"):
        await site.add_job(name, "0 2 * * *", **ONCE)
    await site.act("/jobs/paused/pause")
    await site.act("/jobs/resumes/pause", {"until": rfc3339(at("01-14T18:00"))})
    await site.restore("01-14T12:00")
    preview = await site.require("GET", "/restore/release")
    assert [(job["name"], job["first"][5:16], job["runs"]) for job in preview["upcoming"]] == [
        ("reminder", "01-14T13:00", 1),
        ("pay", "01-15T01:00", 2),
        ("resumes", "01-15T02:00", 1),
        ("refund", "01-15T11:00", 1),
    ]
    for lost in ("Cancellations", "moves", "skips", "marks", "passwords", "second factors"):
        assert lost in preview["notice"]
    assert "Cancel a one-off job that you moved to an earlier time" in preview["notice"]

    await site.act("/jobs/refund/cancel")
    preview = await site.require("GET", "/restore/release")
    assert "refund" not in [job["name"] for job in preview["upcoming"]]
    await site.release()
    await site.visit("01-15T11:00")
    assert "refund" not in site.called()
