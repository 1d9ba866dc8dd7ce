"""A run on some of its job's runners: a narrowed trigger, and a retry of the hosts that failed."""

import pytest

from tests.api.harness import EXECUTIONS, JOBS
from tests.api.runners.commands import RUNNERS, lab, quick
from tocsin.domain.instant import HOUR, MINUTE, SECOND, format_instant

__all__ = ["lab", "quick"]

TRIGGER = f"{JOBS}/export/trigger"
HOURLY, ON_DEMAND = {"every": "1h"}, {"on_demand": True}
SCHEDULES = pytest.mark.parametrize("schedule", [HOURLY, ON_DEMAND], ids=["hourly", "on demand"])


async def set_up(lab, schedule=ON_DEMAND, *, everywhere=True, **fields):
    hosts = {name: await lab.runner(name) for name in "abc"}
    await lab.runner("web", labels=["web"])
    fields = {"schedule": schedule, "retry": {"max_attempts": 1}, "track": "every", **fields}
    await lab.job({"all_runners": everywhere}, **fields)
    return hosts


async def work(lab, hosts, *, failing=""):
    """Let each host do what it is offered; return the names of those that ran something."""
    await lab.advance(SECOND)
    await lab.fire()
    ran = ""
    for name, runner in hosts.items():
        for offer in await runner.poll():
            await runner.send(offer, "take")
            await runner.send(offer, "result", exit_code=int(name in failing))
            ran += name
    return ran


async def trigger(lab, names="", **body):
    body |= {"runners": list(names)} if names else {}
    return (await lab.api.ask("POST", TRIGGER, status=202, json=body)).json()


async def fail_on(lab, hosts, schedule, failing):
    await (lab.advance(HOUR) if schedule == HOURLY else trigger(lab))
    assert await work(lab, hosts, failing=failing) == "abc"
    return (await lab.api.get(EXECUTIONS, job="export"))["items"][0]


@pytest.mark.parametrize(("everywhere", "names"), [(True, "b"), (True, "bc"), (False, "c")])
async def test_only_the_named_runners_take_the_run_and_its_retry(lab, everywhere, names):
    hosts = await set_up(lab, everywhere=everywhere)
    run = await trigger(lab, names)
    assert (run["runners"], await work(lab, hosts, failing=names)) == (list(names), names)
    await lab.api.ask("POST", f"{EXECUTIONS}/{run['id']}/retry", status=202)
    assert await work(lab, hosts) == names


@pytest.mark.parametrize("name", ["web", "nobody", "db"])
async def test_a_run_is_never_widened(quick, name):
    await set_up(quick)
    refusal = await quick.api.ask("POST", TRIGGER, status=422, json={"runners": ["a", name]})
    assert refusal.json()["errors"][0]["field"] == "runners.1"
    assert "which has a, b, c" in refusal.json()["detail"]


async def test_a_runner_that_has_lost_the_jobs_label_does_not_take_the_run(quick):
    hosts = await set_up(quick)
    run = await trigger(quick, "b")
    await quick.api.ask("PATCH", f"{JOBS}/export", json={"target": {"runner": ["a"]}})
    assert await work(quick, hosts) == ""
    await quick.advance(6 * MINUTE)
    assert (await quick.outcome(run["id"]))[0] == "failed"


async def test_a_job_without_runners_refuses_them(quick):
    await quick.api.create(name="export")
    assert await quick.api.problems("POST", TRIGGER, json={"runners": ["a"]}) == [
        ("runners", "conflict")
    ]


@SCHEDULES
@pytest.mark.parametrize("is_dated", [False, True])
async def test_a_narrowed_success_does_no_period_and_starts_no_child(quick, schedule, is_dated):
    hosts = await set_up(quick, schedule)
    await quick.api.create(name="mail", schedule=ON_DEMAND, after=["export"])
    failed = await fail_on(quick, hosts, schedule, "bc")
    before = await quick.troubles(), (await quick.api.get("/api/v1/undone"))["total"]
    await trigger(quick, "b", **{"fire_time": failed["fire_time"]} if is_dated else {})
    assert await work(quick, hosts) == "b"
    await quick.api.store.check_dependencies(now=quick.now())
    assert (await quick.troubles(), (await quick.api.get("/api/v1/undone"))["total"]) == before
    assert (await quick.api.get(f"{JOBS}/export"))["failures_in_a_row"] == 1
    children = (await quick.api.get(EXECUTIONS, job="mail"))["items"]
    assert [run["reason"] for run in children] == (["upstream"] if schedule == HOURLY else [])


@SCHEDULES
@pytest.mark.parametrize(("names", "is_down"), [("a", True), ("b", False), ("ab", False)])
async def test_a_narrowed_failure_ends_only_with_its_own_hosts(quick, schedule, names, is_down):
    hosts = await set_up(quick, schedule)
    await trigger(quick, "b")
    await work(quick, hosts, failing="b")
    await trigger(quick, names)
    await work(quick, hosts)
    assert (await quick.api.get(f"{JOBS}/export"))["failures_in_a_row"] == int(is_down)


async def test_a_narrowed_trigger_does_not_hold_a_one_off_jobs_own_run(quick):
    once = {"at": format_instant(quick.now() + HOUR)}
    hosts = await set_up(quick, once, delivery="at_most_once")
    await trigger(quick, "a")
    assert await work(quick, hosts) == "a"
    await quick.advance(HOUR)
    assert await work(quick, hosts) == "abc"


@SCHEDULES
@pytest.mark.parametrize("way", ["retry", "bulk retry", "repair"])
async def test_a_retry_or_repair_covers_only_the_hosts_that_have_not_succeeded(
    quick, schedule, way
):
    hosts = await set_up(quick, schedule, delivery="at_most_once")
    await fail_on(quick, hosts, schedule, "bc")
    for failing, expected in (("c", "bc"), ("", "c")):
        newest = (await quick.api.get(EXECUTIONS, job="export"))["items"][0]
        path, body = {
            "retry": (f"{EXECUTIONS}/{newest['id']}/retry", None),
            "bulk retry": (f"{EXECUTIONS}:retry", {"since": "2020-01-01T00:00:00Z"}),
            "repair": (f"{JOBS}/export/repairs", {}),
        }[way]
        assert (response := await quick.api.client.post(path, json=body)).is_success, response.text
        await advance_backfills(quick)
        assert await work(quick, hosts, failing=failing) == expected
        await advance_backfills(quick)
    assert (await quick.api.get("/api/v1/undone"))["total"] == 0
    newest = (await quick.api.get(EXECUTIONS, job="export"))["items"][0]
    assert (newest["state"], newest["done_runners"]) == ("succeeded", ["a", "b"])
    await quick.api.ask("POST", f"{EXECUTIONS}/{newest['id']}/retry?repeat=true", status=202)
    assert await work(quick, hosts) == "abc", "a user has asked to repeat a success"


@pytest.mark.parametrize(("everything", "expected"), [(False, "b"), (True, "abc")])
async def test_a_backfill_repeats_the_hosts_that_succeeded_only_with_all(
    quick, everything, expected
):
    hosts = await set_up(quick, HOURLY)
    time = (await fail_on(quick, hosts, HOURLY, "b"))["fire_time"]
    body = {"from": time, "to": time, "all": everything}
    await quick.api.ask("POST", f"{JOBS}/export/backfills", status=202, json=body)
    await advance_backfills(quick)
    assert await work(quick, hosts) == expected


async def test_a_trigger_for_a_date_makes_up_only_for_the_hosts_that_failed(quick):
    hosts = await set_up(quick, HOURLY)
    time = (await fail_on(quick, hosts, HOURLY, "b"))["fire_time"]
    for expected in ("b", "abc"):
        await trigger(quick, fire_time=time)
        assert await work(quick, hosts) == expected


@pytest.mark.parametrize(("method", "action"), [("DELETE", ""), ("POST", "/drain")])
async def test_a_retry_succeeds_once_the_host_that_failed_is_out_of_service(quick, method, action):
    hosts = await set_up(quick, HOURLY)
    failed = await fail_on(quick, hosts, HOURLY, "b")
    assert (await quick.api.client.request(method, f"{RUNNERS}/b{action}")).is_success
    del hosts["b"]
    retry = await quick.api.ask("POST", f"{EXECUTIONS}/{failed['id']}/retry", status=202)
    assert await work(quick, hosts) == ""
    await quick.advance(MINUTE)
    done = await quick.get(retry.json()["id"])
    assert (done["state"], await quick.troubles()) == ("succeeded", [])
    assert done["latest_attempt"]["warning"].startswith("nothing ran")


@pytest.mark.parametrize(("fixed", "expected"), [("b", "c"), ("bc", "")])
async def test_a_repair_leaves_out_a_host_on_which_a_narrowed_run_did_that_date(
    lab, fixed, expected
):
    hosts = await set_up(lab, HOURLY, delivery="at_most_once")
    time = (await fail_on(lab, hosts, HOURLY, "bc"))["fire_time"]
    await trigger(lab, fixed, fire_time=time)
    assert await work(lab, hosts) == fixed
    await lab.api.ask("POST", f"{JOBS}/export/repairs", status=202, json={})
    await advance_backfills(lab)
    assert await work(lab, hosts) == expected
    await lab.advance(MINUTE)
    assert (await lab.api.get("/api/v1/undone"))["total"] == 0


async def advance_backfills(lab):
    for backfill_id in await lab.api.store.list_due_backfills(lab.now() + MINUTE):
        await lab.api.store.advance_backfill(backfill_id, now=lab.now())


async def test_the_history_has_the_most_memory_of_any_host(quick):
    hosts = await set_up(quick)
    await quick.trigger()
    for size, runner in zip((5, 9, 7), hosts.values(), strict=True):
        await runner.send(await runner.start(), "result", exit_code=0, peak_memory_bytes=size)
    assert (await quick.api.get(EXECUTIONS))["items"][0]["peak_memory_bytes"] == 9
