"""A result on all runners describes the hosts as they are."""

import pytest

from tests.api.dependencies.fleet import FILE, NIGHTLY, ON_DEMAND, fleet, on_each_store

__all__ = ["fleet", "on_each_store"]

VERSION = {"version": {"default": "1"}}
LATEST = {"periods": [{"period": "latest"}]}
both_ways = pytest.mark.parametrize(
    "way", ["retry", pytest.param("repair", marks=pytest.mark.slow)]
)
rolling_or_not = pytest.mark.parametrize("at_once", [1, None], ids=["rolling", "together"])


async def add(fleet, at_once=1, schedule=ON_DEMAND, **fields):
    await fleet.add("deploy", schedule, target={"all_runners": True, "at_once": at_once}, **fields)


async def settle(fleet, failing=None):
    """Return the hosts on which the deploy starts, as one word."""
    fleet.fail("deploy", failing or "none")
    return "".join(run[-1] for run in await fleet.settle() if run.startswith("deploy@"))


async def deploy(fleet, failing=None, **params):
    await fleet.post("jobs/deploy/trigger", {"params": params} if params else None)
    await settle(fleet, failing)
    return (await fleet.last("deploy"))["id"]


async def rerun(fleet, way, run, status=202, **repeat):
    if way == "retry":
        return await fleet.post(f"executions/{run}/retry", status=status, **repeat)
    return await fleet.post("jobs/deploy/repairs", LATEST, status)


async def statuses(fleet):
    return [item["period"]["status"] for item in (await fleet.api.get("/api/v1/undone"))["items"]]


@rolling_or_not
@both_ways
@pytest.mark.parametrize(
    ("edit", "begins_again"),
    [
        pytest.param({"args": ["--new"]}, True, id="arguments"),
        pytest.param({"env": {"MODE": "new"}}, True, id="variables"),
        pytest.param({"timeout": "1h"}, False, id="a timeout changes no work"),
    ],
)
async def test_a_rerun_begins_again_after_an_edit(fleet, at_once, way, edit, begins_again):
    await add(fleet, at_once)
    run = await deploy(fleet, "b")
    await fleet.patch("deploy", target=edit)
    await rerun(fleet, way, run)
    assert await settle(fleet) == ("abc" if begins_again else "bc" if at_once else "b")


@rolling_or_not
async def test_so_does_an_automatic_retry(fleet, at_once):
    await add(fleet, at_once, retry={"max_attempts": 2, "on": ["exit"], "initial": "30s"})
    await deploy(fleet, "b")
    await fleet.patch("deploy", target={"args": ["--new"]})
    fleet.scripts.clear()
    assert await fleet.wait(1) == ["deploy@a", "deploy@b", "deploy@c"]


async def test_a_success_since_the_edit_counts(on_each_store):
    fleet = on_each_store
    await add(fleet)
    run = await deploy(fleet, "c")
    await fleet.patch("deploy", target={"args": ["--new"]})
    await rerun(fleet, "retry", run)
    assert await settle(fleet, "b") == "ab"
    await fleet.retry_last("deploy")
    assert await settle(fleet) == "bc"


@rolling_or_not
@both_ways
@pytest.mark.parametrize("is_rollback", [True, False], ids=["a rollback", "a handler on one host"])
async def test_a_rerun_begins_again_after_a_rollback(fleet, at_once, way, is_rollback):
    await fleet.add("undo", target={"all_runners": is_rollback})
    await add(fleet, at_once, on_failure="undo")
    await rerun(fleet, way, await deploy(fleet, "b"))
    assert await settle(fleet) == ("abc" if is_rollback else "bc" if at_once else "b")


@rolling_or_not
@pytest.mark.parametrize("cause", ["an edit", "a rollback", None])
async def test_a_job_that_must_never_repeat_begins_again_only_if_asked(fleet, at_once, cause):
    await fleet.add("undo", target={"all_runners": cause == "a rollback"})
    await add(fleet, at_once, on_failure="undo", delivery="at_most_once")
    run = await deploy(fleet, "b")
    if cause == "an edit":
        await fleet.patch("deploy", target={"args": ["--new"]})
    if cause:
        assert await statuses(fleet) == ["check"]
        assert "has succeeded on a" in (await rerun(fleet, "retry", run, 409)).json()["detail"]
        assert await settle(fleet) == ""
    await rerun(fleet, "retry", run, repeat=bool(cause))
    assert await settle(fleet) == ("abc" if cause else "bc" if at_once else "b")


@pytest.mark.parametrize("delivery", ["at_least_once", "at_most_once"])
async def test_a_repair_with_another_inherited_value_begins_again(fleet, delivery):
    await fleet.add("dump", NIGHTLY, outputs=["file"])
    await add(fleet, schedule=None, after=["dump"], params=FILE, delivery=delivery)
    fleet.fail("deploy", "b")
    await fleet.go("12T01:00")
    fleet.scripts["dump"] = lambda _: "file=/new"
    await fleet.post("jobs/dump/trigger", {"fire_time": "2027-01-12"})
    await fleet.settle()
    await fleet.post("jobs/deploy/repairs", {})
    if delivery == "at_most_once":
        assert await settle(fleet) == ""
        await rerun(fleet, "retry", run := (await fleet.last("deploy"))["id"], 409)
        await rerun(fleet, "retry", run, repeat=True)
    assert await settle(fleet, "a") == "a"
    await fleet.retry_last("deploy")
    assert await settle(fleet) == "abc"  # The first host's success was for the old value.


@pytest.mark.parametrize(
    ("later", "failing", "status", "hosts"),
    [
        pytest.param("9", None, "check", "abc", id="a newer version is on all hosts"),
        pytest.param("9", "c", "not_done", "abc", id="a newer version has failed too"),
    ],
)
async def test_an_older_deploy_after_a_later_one(on_each_store, later, failing, status, hosts):
    fleet = on_each_store
    await add(fleet, params=VERSION)
    run = await deploy(fleet, "b", version="8")
    await deploy(fleet, failing, version=later)
    assert (await statuses(fleet))[0] == status
    if status == "check":
        await fleet.api.client.post("/api/v1/jobs/deploy/repairs", json={})
        assert await settle(fleet) == ""
    await rerun(fleet, "retry", run)
    assert await settle(fleet) == hosts


@pytest.mark.parametrize("path", ["jobs/deploy/repairs", "incidents/1/retry"])
async def test_two_failed_deploys_end_with_the_newer_version_everywhere(fleet, path):
    await add(fleet, params=VERSION)
    for version in "89":
        await deploy(fleet, "c", version=version)
    await fleet.api.client.post(f"/api/v1/{path}", json={})
    await settle(fleet)
    await fleet.wait(1)
    assert {run.host: run.env["VERSION"] for run in fleet.started} == dict.fromkeys("abc", "9")
    assert await statuses(fleet) == []


async def test_a_later_deploy_to_chosen_hosts_needs_a_check_too(fleet):
    await add(fleet, params=VERSION)
    await deploy(fleet, "b", version="8")
    await fleet.post("jobs/deploy/trigger", {"params": {"version": "9"}, "runners": list("abc")})
    assert (await settle(fleet), await statuses(fleet)) == ("abc", ["check"])


async def test_runs_without_turns_are_independent_of_later_ones(fleet):
    await add(fleet, None, params=VERSION)
    run = await deploy(fleet, "b", version="8")
    await deploy(fleet, version="9")
    assert await statuses(fleet) == ["not_done"]
    await rerun(fleet, "retry", run)
    assert await settle(fleet) == "b"


@pytest.mark.parametrize("schedule", [ON_DEMAND, NIGHTLY], ids=["on demand", "nightly"])
async def test_an_untracked_run_that_stops_halfway_is_listed_until_a_success(
    on_each_store, schedule
):
    fleet = on_each_store
    await add(fleet, schedule=schedule, track=None)
    for failing in "bc":
        await deploy(fleet, failing)
        assert await statuses(fleet) == ["not_done"]
    await fleet.post("jobs/deploy/trigger", {"runners": ["c"]})
    assert (await settle(fleet), await statuses(fleet)) == ("c", ["not_done"])
    await deploy(fleet)
    assert await statuses(fleet) == []


@pytest.mark.parametrize(
    ("at_once", "track", "listed"),
    [
        pytest.param(None, None, 0, id="a run without turns is not listed"),
        pytest.param(1, "every", 1, id="a tracked job's entry stays"),
    ],
)
async def test_other_runs_are_listed_as_their_jobs_say(fleet, at_once, track, listed):
    await add(fleet, at_once, track=track)
    await deploy(fleet, "b")
    assert len(await statuses(fleet)) == listed
    await deploy(fleet)
    assert len(await statuses(fleet)) == listed


@rolling_or_not
async def test_a_run_names_the_drained_host_that_it_leaves_out(fleet, at_once):
    await add(fleet, at_once)
    await fleet.post("runners/b/drain", status=200)
    asked = await fleet.post("jobs/deploy/trigger")
    assert "deploy leaves out the drained runner b" in asked.headers["tocsin-warning"]
    assert await settle(fleet) == "ac"
    run = await fleet.last("deploy")
    assert run["latest_attempt"]["warning"] == "this run leaves out the drained runner b"


async def test_a_repair_names_the_drained_host_on_which_alone_it_has_failed(fleet):
    await add(fleet)
    await deploy(fleet, "c")
    await fleet.post("runners/c/drain", status=200)
    asked = await fleet.post("jobs/deploy/repairs", {})
    assert "deploy leaves out the drained runner c" in asked.headers["tocsin-warning"]
    assert await fleet.wait(2) == []
    assert "drained runner c" in (await fleet.last("deploy"))["latest_attempt"]["warning"]
