"""With ``at_once``, hosts take turns, and a failure keeps the rest from starting."""

import pytest

from tests.api.dependencies.fleet import HANG, NIGHTLY, ON_DEMAND, fleet, on_each_store
from tests.api.harness import JOBS
from tocsin.domain.instant import MINUTE

__all__ = ["fleet", "on_each_store"]


async def roll(fleet, at_once=1, script=HANG, target=(), **fields):
    """Trigger a restart whose commands by default go on until the test ends them."""
    target = {"all_runners": True, "at_once": at_once, **dict(target)}
    await fleet.add("restart", ON_DEMAND, target=target, **fields)
    fleet.scripts["restart"] = script if callable(script) else lambda _: script
    await fleet.post("jobs/restart/trigger")
    return hosts(await fleet.settle())


def hosts(started):
    return [run.partition("@")[2] for run in started]


async def end(fleet, host, status=0, **report):
    await fleet.end("restart", host, status, **report)
    return hosts(await fleet.settle())


async def turns(fleet):
    run = await fleet.last("restart")
    shares = (run.get("open_attempt") or run["attempts"][-1])["details"]["runners"]
    return [(share["turn"], name, share["status"]) for name, share in shares.items()]


def fail_on(name):
    return lambda run: (int(run.host == name), "")


async def test_hosts_run_in_the_natural_order_of_their_names(fleet):
    await fleet.add_hosts("web-10", "web-2", "web-1", labels=["web"])
    assert await roll(fleet, script="", target={"runner": ["web"]}) == ["web-1", "web-2", "web-10"]
    assert (await fleet.last("restart"))["state"] == "succeeded"


async def test_at_most_that_many_hosts_run_and_the_run_shows_each_turn(on_each_store):
    fleet = on_each_store
    await fleet.add_hosts("d")
    assert await roll(fleet, 2) == ["a", "b"]
    assert await end(fleet, "b") == ["c"]
    expected = [
        (1, "a", "running"),
        (2, "b", "succeeded"),
        (3, "c", "running"),
        (4, "d", "pending"),
    ]
    assert await turns(fleet) == expected


async def test_a_host_that_asks_out_of_turn_is_refused(fleet):
    fleet.offline.add("a")
    assert await roll(fleet) == []
    await fleet.hosts["b"].send(f"{(await fleet.last('restart'))['id']}.1", "take", 409)
    assert await turns(fleet) == [(1, "a", "waiting"), (2, "b", "pending"), (3, "c", "pending")]


async def test_after_a_failure_running_hosts_finish_and_the_rest_are_not_reached(on_each_store):
    fleet = on_each_store
    assert await roll(fleet, 2) == ["a", "b"]
    assert await end(fleet, "a", 1) + await end(fleet, "b") == []
    assert await turns(fleet) == [
        (1, "a", "failed"),
        (2, "b", "succeeded"),
        (3, "c", "not_reached"),
    ]
    run = await fleet.last("restart")
    assert run["error"].startswith("failed on 1 of 3 runners (a: ")
    assert (run["state"], run["latest_attempt"]["host"]) == ("failed", "a (h)")


@pytest.mark.parametrize("way", ["automatic retry", "retry", "repair"])
async def test_a_retry_or_repair_continues_at_the_failed_host(fleet, way):
    retry = {"max_attempts": 1 + (way == "automatic retry"), "on": ["exit"], "initial": "30s"}
    assert await roll(fleet, script=fail_on("b"), retry=retry) == ["a", "b"]
    fleet.scripts.clear()
    if way == "retry":
        await fleet.retry_last("restart")
    elif way == "repair":
        await fleet.post("jobs/restart/repairs", {})
    assert hosts(await fleet.wait(1)) == ["b", "c"]
    assert ((await fleet.last("restart"))["state"], await fleet.undone()) == ("succeeded", [])


@pytest.mark.slow
async def test_timeouts_durations_and_the_deadline_count_from_each_turn(fleet):
    """Each host takes 9 minutes. The whole run exceeds every limit that is meant for one host."""
    await fleet.add_hosts("d", "e", "f")
    await fleet.api.ask("PUT", "/api/v1/rules/all", status=201, json={"longest_run": "10m"})
    limits = {"timeout": "10m", "start_timeout": "2m"}
    assert await roll(fleet, target=limits, expect=["duration<=10m"]) == ["a"]
    await fleet.post("jobs/restart/trigger")
    for host, following in zip("abcdef", "bcdefa", strict=True):
        for _ in range(18):
            await fleet.advance(MINUTE // 2)
            await fleet.hosts[host].send(fleet.hanging["restart", host], "heartbeat")
        await fleet.api.store.reconcile_alerts(fleet.now(), full=True)
        assert await end(fleet, host, duration_ms=9 * MINUTE) == [following]
        assert await fleet.troubles() == []
    assert (await fleet.runs("restart"))[0]["state"] == "succeeded"


async def test_two_runs_never_overlap_even_if_the_job_allows_it(fleet):
    assert await roll(fleet, overlap="allow") == ["a"]
    await fleet.post("jobs/restart/trigger")
    assert hosts(await fleet.settle()) == []
    assert [await end(fleet, host) for host in "abc"] == [["b"], ["c"], ["a"]]


@pytest.mark.parametrize(("absent", "before"), [("a", []), ("b", ["a"])])
async def test_a_host_that_is_offline_at_its_turn_fails_and_stops_the_run(fleet, absent, before):
    fleet.offline.add(absent)
    assert await roll(fleet, script="", target={"start_timeout": "3m"}) == before
    assert await fleet.wait(2) == []
    assert f"waiting for the runner {absent} (" in (await fleet.troubles())[0][1]
    assert await fleet.wait(2) == []
    assert (await turns(fleet))[len(before)][1:] == (absent, "failed")
    assert (await turns(fleet))[-1] == (3, "c", "not_reached")
    assert (await fleet.last("restart"))["state"] == "failed"


async def test_a_host_that_is_offline_before_its_turn_causes_no_alert(fleet):
    fleet.offline.add("c")
    await roll(fleet, target={"start_timeout": "2m"})
    await fleet.wait(4)
    fleet.offline.clear()
    assert (await fleet.troubles(), await end(fleet, "a"), await end(fleet, "b")) == (
        [],
        ["b"],
        ["c"],
    )


async def test_a_silent_host_keeps_its_place_and_alerts(fleet):
    await roll(fleet)
    fleet.offline.add("a")
    assert await fleet.wait(7) == []
    assert "no heartbeat for 1m from a" in (await fleet.troubles())[0][1]
    fleet.offline.clear()
    assert await end(fleet, "a") == ["b"]


async def test_a_repair_goes_on_without_a_drained_host_and_its_preview_names_that(fleet):
    await roll(fleet, script=fail_on("b"))
    await fleet.post("runners/b/drain", status=200)
    preview = await fleet.post("jobs/restart/repairs:preview", {}, 200)
    assert "restart leaves out the drained runner b" in preview.headers["tocsin-warning"]
    await fleet.post("jobs/restart/repairs", {})
    assert hosts(await fleet.settle()) == ["c"]


async def test_a_host_that_is_drained_before_its_turn_is_left_out(fleet):
    await roll(fleet)
    await fleet.post("runners/b/drain", status=200)
    assert await end(fleet, "a") + await end(fleet, "c") == ["c"]
    assert (await fleet.last("restart"))["state"] == "succeeded"


@pytest.mark.parametrize(
    ("action", "state", "why"),
    [
        pytest.param("pause", "cancelled", "the job was paused", id="a pause"),
        pytest.param("cancel", "cancelled", "the run was cancelled", id="a cancellation"),
        pytest.param("edit", "failed", "the job's target was edited", id="an edit of the target"),
    ],
)
async def test_what_stops_a_rolling_run_without_a_success(on_each_store, action, state, why):
    fleet = on_each_store
    await roll(fleet, retry={"max_attempts": 3, "on": ["exit", "connection"], "initial": "1s"})
    if action == "edit":
        await fleet.patch("restart", target={"args": ["--new"]})
    else:
        run = (await fleet.last("restart"))["id"]
        path = "jobs/restart/pause" if action == "pause" else f"executions/{run}/cancel"
        await fleet.post(path, status=200)
    beat = await fleet.hosts["a"].send(fleet.hanging["restart", "a"], "heartbeat")
    assert beat["cancel"] is (action == "cancel")
    assert await end(fleet, "a") + await fleet.wait(1) == []
    run = await fleet.last("restart")
    assert run["state"] == state
    assert f"stopped after 1 of 3 runners, because {why}" in run["error"]
    assert len(await fleet.undone()) == 1
    await fleet.retry_last("restart")
    assert hosts(await fleet.settle()) == ["a" if action == "edit" else "b"]


async def test_an_edit_that_leaves_the_target_alone_stops_nothing(fleet):
    await fleet.add("restart", NIGHTLY, target={"all_runners": True, "at_once": 1})
    fleet.scripts["restart"] = lambda _: HANG
    await fleet.go("12T01:00")
    await fleet.patch("restart", description="new", schedule={"cron": "0 2 * * *"})
    assert await end(fleet, "a") == ["b"]


@pytest.mark.parametrize(("at_once", "expected"), [(None, ["b", "c"]), (2, ["b"])])
async def test_a_run_that_has_not_begun_takes_an_edit(fleet, at_once, expected):
    fleet.offline.add("a")
    await roll(fleet)
    await fleet.patch("restart", target={"at_once": at_once})
    assert hosts(await fleet.wait(1)) == expected


async def test_a_rolling_run_takes_one_slot_and_a_pool_without_at_once_is_explained(fleet):
    await fleet.api.ask("PUT", "/api/v1/pools/one", status=201, json={"concurrency": 1})
    assert await roll(fleet, 2, pool="one") == ["a", "b"]
    saved = await fleet.add("all", ON_DEMAND, target={"all_runners": True}, pool="one")
    assert "to limit the hosts that run at a time, set at_once" in saved.headers["tocsin-warning"]


@pytest.mark.parametrize(
    ("target", "field"),
    [
        pytest.param({"at_once": 1}, "at_once", id="without all_runners"),
        pytest.param({"all_runners": True, "at_once": 0}, "at_once", id="no host"),
        pytest.param({"all_runners": True, "at_once": 101}, "at_once", id="more than can match"),
        pytest.param(
            {"all_runners": True, "at_once": 1, "on_silence": "retry"},
            "on_silence",
            id="a silent host may be down",
        ),
    ],
)
async def test_definitions_that_are_refused(fleet, target, field):
    job = {"target": {"command": "backup", "runner": ["db"], **target}}
    assert [name for name, _ in await fleet.api.problems("POST", JOBS, json=job)] == [
        f"target.{field}"
    ]
