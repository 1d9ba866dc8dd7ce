"""With ``all_runners``, overlap and the limits of output apply to each host on its own."""

import asyncio

import pytest

from tests.api.harness import EXECUTIONS, JOBS
from tests.api.runners.commands import RUNNERS, RUNNING, lab, quick
from tocsin.domain.executions.output import MAX_APPEND
from tocsin.domain.instant import MINUTE, SECOND

__all__ = ["lab", "quick"]

EVERYWHERE = {"all_runners": True}


async def hosts(lab, overlap, **fields):
    runners = [await lab.runner("a"), await lab.runner("b")]
    await lab.job(EVERYWHERE, overlap=overlap, **fields)
    return runners


async def statuses(lab, execution):
    found = await lab.get(execution)
    details = (found.get("open_attempt") or found["attempts"][-1])["details"]
    return {name: one["status"] for name, one in details["runners"].items()}


async def succeed(runner):
    run = await runner.start()
    await runner.send(run, "result", exit_code=0)
    return run.partition(".")[0]


@pytest.mark.slow
@pytest.mark.parametrize("overlap", ["skip", "queue", "replace"])
async def test_an_offline_host_delays_no_other_and_is_named_after_a_minute(quick, overlap):
    a, _ = await hosts(quick, overlap, schedule={"every": "20s"})
    for _ in range(4):
        assert await quick.troubles() == []
        await quick.advance(20 * SECOND)
        assert await quick.fire() == 1
        await succeed(a)
    assert await quick.troubles() == [("stale", "waiting for the runner b (not responding) for 1m")]


async def test_the_runs_that_wait_for_an_offline_host_are_bounded(quick, monkeypatch):
    monkeypatch.setattr("tocsin.domain.runners.run_admission.MAX_OPEN_RUNS", 2)
    a, _ = await hosts(quick, "skip")
    executions = []
    for _ in range(3):
        executions.append(await quick.trigger())
        await succeed(a)
    await quick.advance(5 * SECOND)
    await a.poll()
    assert [(await quick.outcome(one))[0] for one in executions] == ["claimed", "claimed", "failed"]


@pytest.mark.slow
async def test_a_host_that_returns_starts_only_the_newest_run(quick):
    a, b = await hosts(quick, "skip", schedule={"every": "20s"})
    executions = []
    for _ in range(5):
        await quick.advance(20 * SECOND)
        await quick.fire()
        executions.append(await succeed(a))
    await quick.advance(SECOND)
    *old, newest = await b.poll()
    for run in old:
        await b.send(run, "take", 409)
    await b.send(newest, "take")
    await b.send(newest, "result", exit_code=0)
    found = [(await statuses(quick, one))["b"] for one in executions]
    assert (found, await quick.troubles()) == (["skipped"] * 4 + ["succeeded"], [])


async def test_only_the_host_that_is_still_busy_skips_a_run(lab):
    a, b = await hosts(lab, "skip")
    await lab.trigger()
    await succeed(a)
    await b.start()
    second = await lab.trigger()
    await b.send(f"{second}.1", "take", 409)
    assert await succeed(a) == second
    assert await lab.outcome(second) == ("succeeded", None, [None])
    assert await statuses(lab, second) == {"a": "succeeded", "b": "skipped"}

    await lab.trigger()
    await a.start()
    everywhere_busy = await lab.trigger()
    for runner in a, b:
        await runner.send(f"{everywhere_busy}.1", "take", 409)
    assert await lab.outcome(everywhere_busy) == ("skipped", "overlap", [])


async def test_a_host_gets_one_of_two_runs_that_it_requests_at_once(lab):
    a, _ = await hosts(lab, "skip")
    runs = [f"{await lab.trigger()}.1" for _ in range(2)]
    answers = await asyncio.gather(*(a.send(run, "take", None) for run in runs))
    assert sum("id" in one for one in answers) == 1


@pytest.mark.slow
@pytest.mark.parametrize("alone", [False, True])
async def test_a_busy_host_queues_runs_in_order_beyond_their_start_timeout(quick, alone):
    a, b = await hosts(quick, "queue")
    if alone:
        await quick.api.ask("DELETE", f"{RUNNERS}/a", status=204)
    executions = [await quick.trigger() for _ in range(3)]
    first, *queued = [f"{one}.1" for one in executions]
    for run in () if alone else (first, *queued):
        await a.send(run, "take")
        await a.send(run, "result", exit_code=0)
    await b.send(first, "take")
    for _ in range(14):
        assert await b.poll() == queued
        for run in queued:
            await b.send(run, "take", 409)
        await quick.advance(SECOND)
        assert await b.poll() == []
        await quick.advance(29 * SECOND)
        await b.send(first, "heartbeat")
    assert await quick.troubles() == []
    waits_for = (await quick.get(executions[1]))["open_attempt"].get("waits_for")
    assert waits_for == ("the runner b (busy with an earlier run)" if alone else None)
    await b.send(first, "result", exit_code=0)
    await b.send(queued[1], "take", 409)
    assert [await succeed(b), await succeed(b)] == executions[1:]
    assert [(await quick.outcome(one))[0] for one in executions] == ["succeeded"] * 3


async def test_a_run_is_replaced_only_on_the_host_that_still_runs_it(lab):
    a, b = await hosts(lab, "replace")
    old = await lab.trigger()
    await succeed(a)
    run = await b.start()
    new = await lab.trigger()
    assert await succeed(a) == new
    assert await b.send(run, "heartbeat") == {"cancel": False}
    await b.send(f"{new}.1", "take", 409)
    assert await statuses(lab, new) == {"a": "succeeded", "b": "queued"}
    assert await b.send(run, "heartbeat") == {"cancel": True}
    await b.send(run, "result", stopped="cancel")
    assert await lab.outcome(old) == ("cancelled", "replaced", ["cancelled"])
    assert await succeed(b) == new


async def test_a_manual_retry_waits_for_a_busy_host_and_replaces_nothing(quick):
    a, b = await hosts(quick, "replace")
    failed = await quick.trigger()
    for runner in a, b:
        await runner.send(await runner.start(), "result", exit_code=1)
    await quick.trigger()
    run = await a.start()
    await quick.advance(SECOND)
    retry = (await quick.api.ask("POST", f"{EXECUTIONS}/{failed}/retry", status=202)).json()["id"]
    await quick.fire()
    await a.send(f"{retry}.1", "take", 409)
    assert await a.send(run, "heartbeat") == {"cancel": False}
    await a.send(run, "result", exit_code=0)
    assert await succeed(a) == retry


async def test_a_pause_cancels_a_run_that_every_host_has_queued(quick):
    a, _ = await hosts(quick, "queue")
    await quick.trigger()
    await a.start()
    queued = await quick.trigger()
    await a.send(f"{queued}.1", "take", 409)
    await quick.api.ask("POST", f"{JOBS}/export/pause")
    assert (await quick.outcome(queued))[:2] == ("cancelled", "paused")


async def test_one_host_cannot_push_out_the_output_of_another(lab):
    a, b = await hosts(lab, "allow")
    execution = await lab.trigger()
    run, _ = await a.start(), await b.start()
    flood = (b"x" * 1_023 + b"\n") * (MAX_APPEND // 1_024)
    for number in range(8):
        await a.output(run, number * MAX_APPEND, flood)
        if number == 2:
            await b.output(run, 0, b"disk full\n")
    await a.output(run, 8 * MAX_APPEND, b"y" * 9_000 + b"\nlast\n")
    output = await lab.output(execution)
    assert "b | disk full\n" in output
    assert output.endswith(f"\na | {'y' * 8_192}\na | {'y' * 808}\na | last\n")
    assert 2**20 < len(output) < 1.2 * 2**20


async def test_removing_a_host_ends_the_runs_that_wait_for_it(quick):
    a, _ = await hosts(quick, "allow")
    execution = await quick.trigger()
    await succeed(a)
    await quick.advance(MINUTE)
    await quick.api.ask("DELETE", f"{RUNNERS}/b", status=204)
    assert await quick.outcome(execution) == ("succeeded", None, [None])
    assert await quick.troubles() == []


async def test_a_run_stops_waiting_for_a_host_that_is_drained(quick):
    a, _ = await hosts(quick, "allow")
    execution = await quick.trigger()
    await succeed(a)
    await quick.api.ask("POST", f"{RUNNERS}/b/drain")
    await quick.advance(MINUTE)
    assert await quick.outcome(execution) == ("succeeded", None, [None])
    assert await quick.troubles() == []


async def test_all_runners_run_once_each_and_a_retry_repeats_only_the_failures(lab):
    a, b = await lab.runner("a"), await lab.runner("b")
    await lab.job({"all_runners": True}, retry={"on": ["exit"]})
    execution = await lab.trigger()
    run = await a.start()
    late = await lab.runner("late", ["db"])
    assert (await late.poll(), await b.start()) == ([], run)
    await lab.api.ask("DELETE", f"{RUNNERS}/late", status=204)
    for runner, offset, data in ((a, 0, b"1\n2\n"), (b, 5, b"x"), (a, 2, b"2\n3\n")):
        await runner.output(run, offset, data)
    assert await lab.output(execution) == "a | 1\na | 2\nb | [5 bytes omitted]\nb | x\na | 3\n"
    await lab.advance(50 * SECOND)
    await a.send(run, "heartbeat")
    await lab.advance(10 * SECOND)
    ((_, error),) = await lab.troubles()
    assert "no heartbeat for 1m from b;" in error
    await a.send(run, "result", exit_code=0)
    assert await lab.outcome(execution) == RUNNING
    await b.send(run, "result", exit_code=2)
    (attempt,) = (await lab.get(execution))["attempts"]
    assert attempt["error"] == "failed on 1 of 2 runners (b: exit status 2 (expected 0))"
    succeeded = {"host": "h", "status": "succeeded", "exit_code": 0}
    assert attempt["details"]["runners"]["a"] == succeeded
    await lab.retry()
    assert await a.poll() == []
    await b.send(await b.start(), "result", exit_code=0)
    assert await lab.outcome(execution) == ("succeeded", None, ["exit", None])


async def test_all_runners_fails_if_one_never_takes_the_command(quick):
    a, offline = await quick.runner("a"), await quick.runner("offline")
    await quick.job({"all_runners": True})
    execution = await quick.trigger()
    run = await a.start()
    await a.send(run, "result", exit_code=0)
    await quick.advance(5 * MINUTE)
    await offline.send(run, "take", 409)
    await a.poll()
    assert await quick.outcome(execution) == ("failed", None, ["not_started"])
    assert "offline: did not take it within 5m" in (await quick.troubles())[0][1]


@pytest.mark.slow
async def test_all_runners_starts_nothing_beyond_its_limit(quick):
    runners = [await quick.runner(f"db-{n}") for n in range(101)]
    await quick.job({"all_runners": True})
    execution = await quick.trigger()
    await runners[0].send(f"{execution}.1", "take", 409)
    assert "101 runners match" in (await quick.get(execution))["error"]


@pytest.mark.slow
@pytest.mark.parametrize("max_open", [3, 100])
async def test_each_host_runs_every_queued_trigger(quick, monkeypatch, max_open):
    monkeypatch.setattr("tocsin.domain.claims.queue_limits.MAX_OPEN_RUNS", max_open)
    runners = await hosts(quick, "queue")
    executions = []
    for _ in range(13):
        await quick.advance(1)
        executions.append(await quick.trigger())
    await runners[0].send(f"{executions[:max_open][-1]}.1", "take", 409)
    monkeypatch.setattr("tocsin.domain.claims.queue_limits.MAX_QUEUED_TRIGGERS", 9)
    if max_open == 3:
        path = f"{JOBS}/{(await quick.get(executions[0]))['job_id']}/trigger"
        assert (await quick.api.ask("POST", path, status=202)).json()["reason"] == "queue_full"
    for execution in executions:
        await quick.fire()
        for runner in runners:
            await runner.send(f"{execution}.1", "take")
            await runner.send(f"{execution}.1", "result", exit_code=0)
    assert [(await quick.outcome(one))[0] for one in executions] == ["succeeded"] * 13


@pytest.mark.slow
async def test_an_offline_host_and_scheduled_runs_do_not_hold_up_queued_triggers(
    quick, monkeypatch
):
    for module in ("claims.queue_limits", "runners.run_admission"):
        monkeypatch.setattr(f"tocsin.domain.{module}.MAX_OPEN_RUNS", 2)
    a, _ = await hosts(quick, "queue", schedule={"every": "20s"})
    triggers, started = [], []
    for _ in range(7):
        await quick.advance(1)
        triggers.append(await quick.trigger())
    for _ in range(24):
        await quick.fire()
        while offered := await a.poll():
            await a.send(offered[0], "take")
            await a.send(offered[0], "result", exit_code=0)
            started.append(offered[0].partition(".")[0])
        await quick.advance(5 * SECOND)
    assert [run for run in started if run in triggers] == triggers


async def test_an_edit_to_all_runners_opens_only_a_part_of_a_long_queue(quick, monkeypatch):
    monkeypatch.setattr("tocsin.domain.claims.queue_limits.MAX_OPEN_RUNS", 2)
    runner = await quick.runner("a")
    await quick.job({}, overlap="queue")
    executions = [await quick.trigger() for _ in range(6)]
    path = f"{JOBS}/{(await quick.get(executions[0]))['job_id']}"
    await quick.api.ask("PATCH", path, json={"target": {"all_runners": True}})
    await quick.fire()
    await runner.poll()
    states = [(await quick.outcome(one))[0] for one in executions]
    assert sorted(states) == ["claimed"] * 3 + ["pending"] * 3


async def start_repair(lab, execution, **request):
    job_id = (await lab.get(execution))["job_id"]
    await lab.advance(SECOND)
    plan = (await lab.api.ask("POST", f"{JOBS}/{job_id}/repairs", json=request, status=202)).json()
    for step in plan["steps"]:
        await lab.api.store.advance_backfill(step["backfill_id"], now=lab.api.clock.now)
    await lab.fire()
    return plan


async def test_a_selected_period_runs_only_on_the_hosts_that_have_not_done_it(quick):
    a, b = await hosts(quick, "allow", schedule={"on_demand": True}, retry={"max_attempts": 1})
    execution = await quick.trigger()
    await succeed(a)
    await b.send(await b.start(), "result", exit_code=1)
    for exit_code in (1, 0):
        await start_repair(quick, execution, periods=[{"period": "latest"}])
        assert await a.poll() == []
        (offer,) = await b.poll()
        run = await b.send(offer, "take")
        assert run["period_key"] == execution != run["execution_id"]
        await b.send(run["id"], "result", exit_code=exit_code)
        for backfill_id in await quick.api.store.list_due_backfills(quick.api.clock.now + MINUTE):
            await quick.api.store.advance_backfill(backfill_id, now=quick.api.clock.now)
    assert await statuses(quick, run["execution_id"]) == {"b": "succeeded"}


@pytest.mark.parametrize("everywhere", [False, True])
async def test_a_killed_command_that_must_not_repeat_needs_a_check(quick, everywhere):
    runner = await quick.runner("a")
    once = {"delivery": "at_most_once", "retry": {"max_attempts": 1}}
    await quick.job({"all_runners": everywhere}, schedule={"on_demand": True}, **once)
    await quick.trigger()
    await runner.send(await runner.start(), "result", signal="SIGKILL")
    (entry,) = (await quick.api.get("/api/v1/undone"))["items"]
    assert (entry["period"]["state"], entry["period"]["status"]) == ("uncertain", "check")
