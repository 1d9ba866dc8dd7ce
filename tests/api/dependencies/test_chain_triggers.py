"""One request runs a job and the jobs after it, and tells when all of that work is done."""

import pytest

from tests.api.dependencies.fleet import FILE, HANG, NIGHTLY, ON_DEMAND, fleet, on_each_store
from tests.api.harness import JOBS
from tocsin.services.backfills.problems import check_backfills

__all__ = ["fleet", "on_each_store"]

TRIGGER = "jobs/dump/chain/trigger"
ALL_DONE = {"dump": "done", "verify": "done", "upload": "done"}
WHOLE = ["dump@a", "verify@a", "upload@a"]
KINDS = pytest.mark.parametrize("schedule", [NIGHTLY, ON_DEMAND], ids=["nightly", "on demand"])


async def chain(fleet, schedule=NIGHTLY, *, dump=(), **upload):
    """Create three steps. A scheduled chain has done the night of the 12th."""
    await fleet.add("dump", schedule, outputs=["file"], **dict(dump))
    await fleet.add("verify", after=["dump"], params=FILE)
    await fleet.add("upload", **{"after": ["verify"], "params": FILE, **upload})
    await fleet.go("12T01:00")
    await fleet.go("12T09:00")


async def read(fleet, started):
    return (await fleet.api.ask("GET", started.headers["location"])).json()


async def statuses(fleet, started):
    progress = await read(fleet, started)
    found = {step["job_name"]: step["status"] for step in progress["jobs"]}
    assert progress["finished"] is ("in_progress" not in found.values())
    assert progress["done"] is (set(found.values()) == {"done"})
    return found


@KINDS
async def test_the_whole_chain_runs_and_is_done_only_after_its_last_job(on_each_store, schedule):
    fleet = on_each_store
    await chain(fleet, schedule)
    fleet.scripts |= {"dump": lambda _: "file=/now", "upload": lambda _: HANG}
    started = await fleet.post(TRIGGER)
    assert set((await statuses(fleet, started)).values()) == {"in_progress"}
    assert await fleet.settle() == WHOLE
    assert await statuses(fleet, started) == ALL_DONE | {"upload": "in_progress"}
    await fleet.end("upload", "a")
    await fleet.settle()
    assert (await statuses(fleet, started), fleet.got("upload")[-1]) == (ALL_DONE, "/now")


async def test_a_scheduled_chain_runs_its_latest_period_or_the_given_one(fleet):
    await chain(fleet)
    await fleet.go("13T01:00")
    for body, day in (({}, 13), ({"fire_time": "2027-01-12"}, 12)):
        started = await fleet.post(TRIGGER, body)
        assert started.json()["fire_time"].startswith(f"2027-01-{day}T01:00")
        assert await fleet.settle() == WHOLE
        assert {run.day for run in fleet.started[-3:]} == {day}


async def test_a_chain_that_has_never_run_can_be_tried(fleet):
    await fleet.add("dump", NIGHTLY, outputs=["file"])
    await fleet.add("upload", after=["dump"], params=FILE)
    started = await fleet.post(TRIGGER)
    assert await fleet.settle() == ["dump@a", "upload@a"]
    assert (await read(fleet, started))["done"]


async def test_it_finishes_a_night_whose_children_wait_for_a_failed_parent(fleet):
    await chain(fleet)
    fleet.fail("dump")
    await fleet.go("13T01:00")
    fleet.scripts["dump"] = lambda _: "file=/now"
    started = await fleet.post(TRIGGER)
    assert (await fleet.settle(), await statuses(fleet, started)) == (WHOLE, ALL_DONE)


@KINDS
async def test_a_failure_ends_the_wait_and_names_the_cause(fleet, schedule):
    await chain(fleet, schedule)
    fleet.fail("verify")
    started = await fleet.post(TRIGGER)
    assert await fleet.settle() == WHOLE[:2]
    _, verify, upload = (await read(fleet, started))["jobs"]
    assert ("exit status 1" in verify["cause"], "verify" in upload["cause"]) == (True, True)
    assert "in_progress" not in (await statuses(fleet, started)).values()
    assert "done" not in (verify["status"], upload["status"])
    assert await fleet.troubles() or await check_backfills(fleet.api.store, [], fleet.now())


@KINDS
async def test_a_cancelled_run_is_not_done_although_its_date_once_was(fleet, schedule):
    date = {"fire_time": "2027-01-12"}
    await fleet.add("dump", schedule)
    await fleet.go("12T01:00")
    await fleet.post("jobs/dump/trigger", date)
    await fleet.settle()
    fleet.offline.update("abc")
    started = await fleet.post(TRIGGER, date)
    await fleet.settle()
    await fleet.post(f"executions/{(await fleet.last('dump'))['id']}/cancel", status=200)
    await fleet.settle()
    assert await statuses(fleet, started) == {"dump": "not_done"}


@KINDS
@pytest.mark.parametrize("payment", ["dump", "upload"])
async def test_a_done_job_that_must_never_repeat_refuses_unless_asked(fleet, schedule, payment):
    date = {"fire_time": "2027-01-12"}
    await chain(fleet, schedule)
    await fleet.patch(payment, delivery="at_most_once")
    if schedule == ON_DEMAND:
        await fleet.post(TRIGGER, date)
        assert await fleet.settle() == WHOLE
    refused = await fleet.post(TRIGGER, date, 409)
    assert (refused.json()["code"], payment in refused.json()["detail"]) == ("repeats_work", True)
    assert await fleet.settle() == []
    started = await fleet.post(TRIGGER, date, repeat=True)
    assert (await fleet.settle(), await statuses(fleet, started)) == (WHOLE, ALL_DONE)


async def test_any_other_repeat_warns_or_is_refused_on_request(fleet):
    await chain(fleet)
    assert (await fleet.post(TRIGGER, None, 409, refuse_repeat=True)).json()[
        "code"
    ] == "repeats_work"
    assert "this repeats the period" in (await fleet.post(TRIGGER)).headers["tocsin-warning"]


@KINDS
async def test_a_paused_child_is_refused_beforehand(fleet, schedule):
    await chain(fleet, schedule)
    await fleet.post("jobs/upload/pause", status=200)
    assert "upload is paused" in (await fleet.post(TRIGGER, None, 409)).json()["detail"]
    assert await fleet.settle() == []


@KINDS
async def test_a_child_that_is_paused_later_ends_the_wait(fleet, schedule):
    await chain(fleet, schedule)
    started = await fleet.post(TRIGGER)
    await fleet.post("jobs/verify/pause", status=200)
    assert await fleet.settle() == WHOLE[:1]
    progress = await read(fleet, started)
    assert (progress["finished"], progress["done"]) == (True, False)


@KINDS
async def test_a_child_that_another_parent_blocks_ends_the_wait_and_names_it(fleet, schedule):
    await fleet.add("keys", NIGHTLY)
    fleet.fail("keys")
    await chain(fleet, schedule, after=["verify", "keys"])
    started = await fleet.post(TRIGGER)
    assert await fleet.settle() == WHOLE[:2]
    assert await statuses(fleet, started) == ALL_DONE | {"upload": "not_done"}
    assert "keys" in (await read(fleet, started))["jobs"][-1]["cause"]


@KINDS
async def test_a_diamond_waits_for_its_slower_side(fleet, schedule):
    await fleet.add("dump", schedule)
    for name, after in {"left": ["dump"], "right": ["dump"], "join": ["left", "right"]}.items():
        await fleet.add(name, after=after)
    await fleet.go("12T01:00")
    fleet.scripts["right"] = lambda _: HANG
    started = await fleet.post(TRIGGER)
    await fleet.settle()
    assert (await statuses(fleet, started))["join"] == "in_progress"
    await fleet.end("right", "a")
    assert (await fleet.settle(), (await read(fleet, started))["done"]) == (["join@a"], True)


@KINDS
async def test_it_waits_for_a_handler_and_stays_undone(fleet, schedule):
    await fleet.add("clean", ON_DEMAND)
    await chain(fleet, schedule, on_failure="clean")
    fleet.fail("upload")
    fleet.scripts["clean"] = lambda _: HANG
    started = await fleet.post(TRIGGER)
    await fleet.settle()
    assert (await statuses(fleet, started))["clean"] == "in_progress"
    await fleet.end("clean", "a")
    progress = await read(fleet, started)
    assert (progress["finished"], progress["done"]) == (True, False)
    assert (progress["jobs"][-1]["status"], progress["jobs"][-1]["handles"]) == ("done", "upload")


@pytest.mark.parametrize(
    ("body", "field"),
    [
        pytest.param({"params": {"db": "other"}}, "params", id="parameters"),
        pytest.param({"body": {}}, "body", id="a body"),
        pytest.param({"runners": ["a"]}, "runners", id="a runner"),
        pytest.param({"fire_time": "2027-01-12T02:00"}, "fire_time", id="no scheduled time"),
    ],
)
async def test_a_scheduled_chain_refuses_special_work(fleet, body, field):
    await chain(fleet, dump={"params": {"db": {"default": "shop"}}})
    assert (await fleet.post(TRIGGER, body, 422)).json()["errors"][0]["field"] == field
    await fleet.post(TRIGGER, {"params": {"db": "shop"}})


async def test_an_on_demand_chain_takes_parameters_and_a_runner(fleet):
    await chain(fleet, ON_DEMAND, dump={"params": {"db": {}}})
    started = await fleet.post(TRIGGER, {"params": {"db": "shop"}, "runners": ["c"]})
    assert await fleet.settle() == ["dump@c", "verify@c", "upload@c"]
    assert await statuses(fleet, started) == ALL_DONE


@pytest.mark.parametrize("busy", ["dump", "upload", "repair"])
async def test_work_that_is_under_way_is_refused(fleet, busy):
    await chain(fleet)
    if busy == "repair":
        fleet.fail("upload")
        await fleet.go("13T01:00")
        await fleet.post("jobs/upload/repairs", {})
    else:
        fleet.scripts[busy] = lambda _: HANG
        await fleet.go("13T01:00")
    refused = await fleet.post(TRIGGER, None, 409, repeat=True)
    assert refused.json()["code"] in {"not_final", "backfill_running"}


@KINDS
async def test_a_child_with_a_later_schedule_is_named_as_not_awaited(fleet, schedule):
    await chain(fleet, schedule)
    await fleet.add("report", {"cron": "0 18 * * *"}, after=["dump"])
    started = await fleet.post(TRIGGER)
    assert (started.json()["not_awaited"], await fleet.settle()) == (["report"], WHOLE)
    assert await statuses(fleet, started) == ALL_DONE


@KINDS
async def test_a_request_with_the_same_idempotency_key_starts_nothing(fleet, schedule):
    await chain(fleet, schedule)
    options = {"json": {"fire_time": "2027-01-12"}, "headers": {"Idempotency-Key": "k"}}
    for expected in (WHOLE, []):
        started = await fleet.api.ask("POST", f"/api/v1/{TRIGGER}", status=202, **options)
        assert (await fleet.settle(), await statuses(fleet, started)) == (expected, ALL_DONE)


@pytest.mark.parametrize(
    ("schedule", "body", "is_named"),
    [
        pytest.param(NIGHTLY, {}, True, id="an extra run starts no child"),
        pytest.param(NIGHTLY, {"fire_time": "2027-01-12"}, True, id="the child has done that date"),
        pytest.param(NIGHTLY, {"fire_time": "2027-01-13"}, False, id="the child waits for it"),
        pytest.param(ON_DEMAND, {}, False, id="each trigger starts the child"),
        pytest.param(ON_DEMAND, {"fire_time": "2027-01-12"}, True, id="a date starts it once"),
    ],
)
async def test_a_plain_trigger_names_the_children_that_it_does_not_start(
    fleet, schedule, body, is_named
):
    await chain(fleet, schedule)
    await fleet.post("jobs/dump/trigger", {"fire_time": "2027-01-12"})
    await fleet.settle()
    fleet.fail("dump")
    await fleet.go("13T01:00")
    fleet.scripts["dump"] = lambda _: "file=/now"
    warning = (await fleet.post("jobs/dump/trigger", body)).headers.get("tocsin-warning", "")
    assert ("this run does not start verify; to run the whole chain" in warning) is is_named
    if is_named:
        assert (f"--for {body.get('fire_time')}" in warning) is ("fire_time" in body)
        assert ("--for" in warning) is ("fire_time" in body)
    assert ("verify@a" not in await fleet.settle()) is is_named


async def test_a_backfills_preview_promises_no_child_that_another_parent_blocks(fleet):
    await fleet.add("keys", NIGHTLY)
    await chain(fleet, after=["verify", "keys"])
    await fleet.add("prune", after=["upload"])
    fleet.fail("keys")
    await fleet.go("13T01:00")
    body = {"from": "2027-01-12", "to": "2027-01-13", "all": True, "downstream": True}
    preview = (await fleet.api.ask("POST", f"{JOBS}/dump/backfills:preview", json=body)).json()
    assert preview["downstream"] == {"verify": 2, "upload": 1, "prune": 1}
    blocked = [(job["job_name"], job["periods"], job["cause"]) for job in preview["blocked"]]
    assert blocked == [
        ("upload", 1, "it needs keys to do that period first"),
        ("prune", 1, "it needs upload to do that period first"),
    ]
    await fleet.post("jobs/dump/backfills", body)
    started = [run.partition("@")[0] for run in await fleet.settle()]
    assert {name: started.count(name) for name in preview["downstream"]} == preview["downstream"]


async def test_a_job_that_runs_more_often_than_its_parent_runs_only_its_latest_time(fleet):
    await fleet.add("dump", NIGHTLY)
    await fleet.add("sync", {"cron": "5 * * * *"}, after=["dump"])
    started = await fleet.post(TRIGGER)
    assert len(await fleet.settle()) == 2
    periods = (await fleet.api.get("/api/v1/jobs/sync/periods"))["items"]
    assert [own["fire_time"] for own in periods if own["status"] == "done"] == [
        "2027-01-11T11:05:00Z"
    ]
    assert await statuses(fleet, started) == {"dump": "done", "sync": "done"}


async def test_trying_a_new_chain_says_what_another_parent_blocks_and_pages_nobody(fleet):
    await fleet.add("dump", NIGHTLY)
    await fleet.add("other", NIGHTLY)
    await fleet.add("join", after=["dump", "other"])
    started = await fleet.post(TRIGGER)
    assert "join will not run" in started.headers["tocsin-warning"]
    await fleet.wait(2)
    assert (await statuses(fleet, started))["join"] == "not_done"
    assert await fleet.troubles() == await check_backfills(fleet.api.store, [], fleet.now()) == []


async def test_a_second_trigger_continues_a_failed_rolling_run_like_any_for_that_date(fleet):
    await fleet.add("dump", NIGHTLY, target={"all_runners": True, "at_once": 1})
    fleet.fail("dump", "b")
    for expected in ("ab", "b", "bc", "abc"):
        if expected == "bc":
            del fleet.scripts["dump"]
        await fleet.post(TRIGGER)
        assert await fleet.settle() == [f"dump@{host}" for host in expected]
