"""Runs that are announced before their fire time, and takes that wait for it."""

import asyncio

import pytest
from msgspec.structs import replace
from starlette.responses import JSONResponse

from tests.api.harness import JOBS
from tests.api.runners.commands import RUNNERS, lab, quick
from tests.support import build
from tests.support.tables import table
from tocsin.cluster.bus import CommandsWaiting
from tocsin.domain.claims.misfire_and_overlap import plan_fires
from tocsin.domain.errors import StoreUnavailable
from tocsin.domain.instant import MINUTE, SECOND

__all__ = ["lab", "quick"]

EVERY_MINUTE = {"cron": "* * * * *"}


async def second_before_the_minute(lab):
    await lab.advance(MINUTE - lab.now() % MINUTE - SECOND)


async def claim_ahead(lab):
    await lab.api.store.register(build.current_node(now=lab.now()))
    request = build.claim_request(lab.now(), ahead=SECOND, capabilities=frozenset({"command"}))
    return (await lab.api.store.claim(request, plan_fires)).claims


async def waiting_take(lab, runner, run, status=200):
    """Send a take, and return its task once it has found that the run is not there yet."""
    store, looked = lab.api.store, asyncio.Event()
    get_run = store.get_run

    async def observed(*key):
        found = await get_run(*key)
        looked.set()
        return found

    store.get_run = observed
    task = asyncio.create_task(runner.send(run, "take", status, wait=50))
    await looked.wait()
    del store.get_run
    return task


@pytest.fixture(params=["this node", "another node"])
def place(request):
    """Make a lab start its claims on the node at which the runners wait, or on another."""

    def move(lab):
        if request.param == "another node":
            lab.hand_over = lab.hand_over_elsewhere

    return move


def hold_hand_over(lab):
    """Return events for a hand-over that has reached the store, and that lets it continue."""
    store, reached, proceed = lab.api.store, asyncio.Event(), asyncio.Event()
    defer_attempts = store.defer_attempts

    async def held(*arguments):
        del store.defer_attempts
        reached.set()
        await proceed.wait()
        return await defer_attempts(*arguments)

    store.defer_attempts = held
    return reached, proceed


@pytest.mark.slow(except_for=["sqlite-this node-skip-False"])
@pytest.mark.parametrize(("overlap", "claimed"), [("allow", True), ("skip", False)])
async def test_announced_runs_are_granted_at_their_fire_time_to_one_claim(
    lab, place, overlap, claimed
):
    place(lab)
    runner, other = await lab.runner("db-1"), await lab.runner("db-2")
    for number in range(3):
        await lab.job(name=f"job-{number}", schedule=EVERY_MINUTE, overlap=overlap)
    assert await runner.upcoming() == []
    await second_before_the_minute(lab)
    claims = await claim_ahead(lab)
    assert len(claims) == 3 * claimed
    runs = await runner.upcoming()
    assert (len(runs), await other.upcoming(), await runner.poll()) == (3, [], [])
    await runner.send(runs[0], "take", 409)
    await runner.send(runs[0], "take", 409, wait=0.01)
    takes = [await waiting_take(lab, one, run, None) for run in runs for one in (runner, other)]
    await lab.advance(SECOND)
    assert not any(take.done() for take in takes)
    await asyncio.gather(*map(lab.hand_over, claims), lab.fire())
    assert sorted(filter(None, [(await take).get("id") for take in takes])) == sorted(runs)


async def test_a_run_is_stored_and_assigned_in_one_transaction(lab):
    runner = await lab.runner("db-1")
    await lab.job(schedule=EVERY_MINUTE)
    await second_before_the_minute(lab)
    (run,) = await runner.upcoming()
    take = await waiting_take(lab, runner, run)
    events = []
    lab.api.bus.listen(events.append)
    await lab.advance(SECOND)
    await lab.fire()
    assert not any(isinstance(event, CommandsWaiting) for event in events)
    assert (await take)["id"] == run
    await runner.send(run, "result", exit_code=0)
    assert (await lab.outcome(run.partition(".")[0]))[0] == "succeeded"


async def stall_hand_over(quick):
    """Stop a hand-over for which a runner waits; it continues when ``proceed`` is set."""
    runner = await quick.runner("db-1")
    await quick.job(schedule=EVERY_MINUTE)
    await second_before_the_minute(quick)
    (run,) = await runner.upcoming()
    take = await waiting_take(quick, runner, run)
    reached, proceed = hold_hand_over(quick)
    await quick.advance(SECOND)
    firing = asyncio.create_task(quick.fire())
    await reached.wait()
    return runner, run, take, firing, proceed


async def test_a_take_waits_for_the_hand_over_that_includes_it(quick):
    _, run, take, firing, proceed = await stall_hand_over(quick)
    quick.api.context.services.command_runs.early_takes.close()
    proceed.set()
    await firing
    assert (await take)["id"] == run


async def test_a_take_is_not_refused_while_a_stalled_hand_over_may_grant_it(quick):
    runner, run, take, firing, proceed = await stall_hand_over(quick)
    await runner.send(run, "take", 503)  # It has given up on the first request.
    proceed.set()
    await asyncio.gather(firing, take)
    assert (await runner.send(run, "take"))["id"] == run


async def test_a_run_whose_commit_was_not_confirmed_stays_with_its_claim(quick):
    runner, other = await quick.runner("db-1"), await quick.runner("db-2")
    await quick.job(schedule=EVERY_MINUTE)
    await second_before_the_minute(quick)
    (run,) = await runner.upcoming()
    take = await waiting_take(quick, runner, run, 503)
    store, defer_attempts = quick.api.store, quick.api.store.defer_attempts

    async def unconfirmed(*arguments):
        del store.defer_attempts
        await defer_attempts(*arguments)
        raise StoreUnavailable("the connection was lost")

    store.defer_attempts = unconfirmed
    await quick.advance(SECOND)
    await quick.fire()
    await take
    await other.send(run, "take", 409)
    assert (await runner.send(run, "take"))["id"] == run


async def test_a_grant_that_a_silent_network_cut_swallows_is_reported_and_runs_once(lab):
    runner, other = await lab.runner("db-1"), await lab.runner("db-2")
    await lab.job(schedule={"cron": "1 0 * * *"})  # Later fire times would be overdue.
    await second_before_the_minute(lab)
    (run,) = await runner.upcoming()
    take = await waiting_take(lab, runner, run)
    await lab.advance(SECOND)
    await lab.fire()
    execution = (await take)["execution_id"]  # The runner never gets this response.

    await lab.advance(MINUTE)
    message = "no heartbeat for 1m from db-1; the work may still be running"
    assert await lab.troubles() == [("stale", message)]
    await lab.advance(60 * MINUTE)
    assert await other.poll() == []
    await other.send(run, "take", 409)

    assert (await runner.send(run, "take"))["id"] == run
    await runner.send(run, "result", exit_code=0)
    assert await lab.outcome(execution) == ("succeeded", None, [None])
    assert await lab.troubles() == []


async def test_a_run_is_announced_only_to_runners_that_may_take_it(quick):
    await quick.job(schedule=EVERY_MINUTE)
    await quick.api.create(name="call", schedule=EVERY_MINUTE)
    others = [
        await quick.runner("web-1", ["web"]),
        await quick.runner("db-2", commands=["other"]),
        await quick.runner("db-3", namespace="other"),
    ]
    runner = await quick.runner("db-1")
    await second_before_the_minute(quick)
    assert [await one.upcoming() for one in others] == [[], [], []]
    assert (await runner.upcoming(0), len(await runner.upcoming())) == ([], 1)


async def test_an_announced_run_that_nobody_takes_is_offered_to_another_runner(quick):
    runner, other = await quick.runner("db-1"), await quick.runner("db-2")
    await quick.job(schedule=EVERY_MINUTE)
    await second_before_the_minute(quick)
    (run,) = await runner.upcoming()
    await quick.advance(SECOND)
    await quick.fire()
    assert await other.poll() == []
    await quick.advance(SECOND)
    assert await other.start() == run


async def test_all_runners_prepare_and_take_their_shares(quick, place):
    place(quick)
    runners = [await quick.runner("a"), await quick.runner("b")]
    await quick.job({"all_runners": True}, schedule=EVERY_MINUTE)
    await second_before_the_minute(quick)
    takes = [await waiting_take(quick, one, *await one.upcoming()) for one in runners]
    await quick.advance(SECOND)
    await quick.fire()
    (run,) = {(await take)["id"] for take in takes}
    for runner in runners:
        await runner.send(run, "result", exit_code=0)
    assert (await quick.outcome(run.partition(".")[0]))[0] == "succeeded"


@pytest.mark.parametrize(("method", "body"), [("DELETE", None), ("PATCH", {"labels": ["web"]})])
async def test_a_runner_that_is_removed_or_relabelled_while_it_waits_gets_nothing(
    quick, place, method, body
):
    place(quick)
    runner, other = await quick.runner("db-1"), await quick.runner("db-2")
    await quick.job(schedule=EVERY_MINUTE)
    await second_before_the_minute(quick)
    (run,) = await runner.upcoming()
    take = await waiting_take(quick, runner, run, 409)
    response = await quick.api.client.request(method, f"{RUNNERS}/db-1", json=body)
    assert response.is_success
    await quick.advance(SECOND)
    await quick.fire()
    await take
    await other.send(run, "take")


async def test_an_edit_while_the_take_waits_applies_to_the_run(quick, place):
    place(quick)
    runner = await quick.runner("db-1")
    await quick.job(schedule=EVERY_MINUTE)
    await second_before_the_minute(quick)
    (claim,) = await claim_ahead(quick)
    take = await waiting_take(quick, runner, *await runner.upcoming())
    await quick.api.ask("PATCH", f"{JOBS}/export", json={"target": {"args": ["new"]}})
    await quick.advance(SECOND)
    await quick.hand_over(claim)
    assert (await take)["args"] == ["new"]


@table(
    ("method", "path", "body", "reason"),
    {
        "a paused job does not start": ("POST", "/pause", None, "paused"),
        "a deleted job does not start": ("DELETE", "", None, "deleted"),
        "an outdated run is dropped": ("PATCH", "", {"schedule": {"cron": "0 0 1 1 *"}}, "changed"),
    },
)
async def test_a_change_that_the_claiming_node_missed_prevents_the_start(
    lab, method, path, body, reason
):
    runner = await lab.runner("db-1")
    await lab.job(schedule=EVERY_MINUTE)
    await second_before_the_minute(lab)
    (claim,) = await claim_ahead(lab)
    (run,) = await runner.upcoming()
    assert (await lab.api.client.request(method, f"{JOBS}/export{path}", json=body)).is_success
    await lab.advance(SECOND)
    await lab.hand_over(claim)
    await runner.send(run, "take", 409)
    assert await lab.outcome(claim.execution.id) == ("cancelled", reason, [])


async def test_a_pause_that_missed_the_waiting_run_prevents_the_start(quick):
    runner = await quick.runner("db-1")
    await quick.job(schedule=EVERY_MINUTE)
    await second_before_the_minute(quick)
    (claim,) = await claim_ahead(quick)
    await quick.api.ask("POST", f"{JOBS}/export/pause")
    await quick.advance(SECOND)
    # As on PostgreSQL when both commit at once: the hand-over sees no change of the job.
    await quick.hand_over(replace(claim, job=replace(claim.job, version=claim.job.version + 1)))
    await runner.send(f"{claim.execution.id}.1", "take", 409)
    assert await quick.outcome(claim.execution.id) == ("cancelled", "paused", ["cancelled"])


async def test_a_pause_while_the_take_waits_prevents_the_start(quick, place):
    place(quick)
    runner = await quick.runner("db-1")
    await quick.job(schedule=EVERY_MINUTE)
    await second_before_the_minute(quick)
    (claim,) = await claim_ahead(quick)
    take = await waiting_take(quick, runner, *await runner.upcoming(), 409)
    await quick.api.ask("POST", f"{JOBS}/export/pause")
    await quick.advance(SECOND)
    # The hand-over sees no change of the version, so the assignment has to notice the pause.
    await quick.hand_over(replace(claim, job=replace(claim.job, version=claim.job.version + 1)))
    await take
    assert await quick.outcome(claim.execution.id) == ("cancelled", "paused", ["cancelled"])


async def test_a_stopping_node_sends_waiting_takes_elsewhere(quick):
    runner = await quick.runner("db-1")
    await quick.job(schedule=EVERY_MINUTE)
    await second_before_the_minute(quick)
    take = await waiting_take(quick, runner, *await runner.upcoming(), 503)
    quick.api.context.services.command_runs.early_takes.close()
    await take


async def test_a_run_is_not_assigned_to_a_runner_that_disconnected_while_it_waited(quick, place):
    place(quick)
    runner, other = await quick.runner("db-1"), await quick.runner("db-2")
    await quick.job(schedule=EVERY_MINUTE)
    await second_before_the_minute(quick)
    (run,) = await runner.upcoming()
    transport, disconnect = quick.api.client._transport, asyncio.Event()
    app = transport.app

    async def disconnecting(scope, receive, send):
        transport.app = app
        complete = False

        async def receive_body_only():
            nonlocal complete
            if complete:
                await disconnect.wait()
                return {"type": "http.disconnect"}
            message = await receive()
            complete = not message["more_body"]
            return message

        await app(scope, receive_body_only, send)
        await JSONResponse({})(scope, receive, send)  # The test's client needs a response.

    transport.app = disconnecting
    take = await waiting_take(quick, runner, run, None)
    disconnect.set()
    await take
    await quick.advance(SECOND)
    await quick.fire()
    assert (await other.send(run, "take"))["id"] == run
