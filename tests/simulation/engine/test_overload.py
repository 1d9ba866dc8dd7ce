"""One namespace's overload, at a tenth of the real rates and batch sizes."""

import asyncio
from collections import Counter
from dataclasses import replace

import pytest

from tests.simulation.engine import faults
from tests.simulation.engine.definitions import URL, at, every
from tests.simulation.engine.faults import random_fates
from tests.simulation.engine.receiver import BUSY, OK, Behaviour
from tests.simulation.engine.world import World
from tests.support.scale import sampled
from tocsin.engine import claim_loops, result_queue
from tocsin.services.common.scope import CallerScope

CAPACITY = 500
"""Runs a second that the store can claim and record."""

START = 2
SECONDS = 5


@pytest.fixture(autouse=True)
def _small_batches(monkeypatch):
    for module in (claim_loops, result_queue):
        monkeypatch.setattr(module, "BATCH", 100)
        monkeypatch.setattr(module, "SMALL_BATCH", 25)


async def create(world, namespace, definitions):
    return await world.create_all(({"target": URL} | fields for fields in definitions), namespace)


async def add_load(world, namespace, rate, **fields):
    """Have ``rate`` runs a second due, each job's two far enough apart for a backlog to grow."""
    fields = {"overlap": "allow"} | fields
    count, half = round(rate * SECONDS / 2), SECONDS / 2
    schedules = (
        every(world, f"{half * 1_000:.0f}ms", start=START + number / rate, until=START + SECONDS)
        for number in range(count)
    )
    return await create(world, namespace, [{"schedule": each} | fields for each in schedules])


async def add_quiet_jobs(world):
    exact = ({"overlap": one, "delivery": "at_most_once"} for one in ("skip", "queue", "allow"))
    kinds = [{"overlap": "allow"}, *exact]
    return await create(
        world,
        "quiet",
        [
            {"schedule": every(world, "1s", start=START + number / 8, until=START + SECONDS)}
            | kinds[number % 4]
            for number in range(8)
        ],
    )


def slow_down_store(world):
    world.calm = False
    world.faults.takes = lambda _method, rows: 0.0005 + rows / CAPACITY / 2


def delays(world, jobs):
    return [call.left_wall - call.fire_time for job in jobs for call in world.receiver.of(job.id)]


def watch_scopes(world):
    """Return a list that receives the scope of each claim request."""
    scopes, asked = [], world.store_asked

    def note(process, method, args):
        if method == "claim":
            scopes.append(args[0].scope)
        asked(process, method, args)

    world.store_asked = note
    return scopes


@pytest.mark.slow
@pytest.mark.parametrize(("fields", "onset"), [({}, 100), ({"delivery": "at_most_once"}, 150)])
def test_another_namespace_is_on_time_with_its_fires_triggers_retries_and_results(fields, onset):
    async def story(world):
        node = world.start_node(horizon=200, max_claimed=800)
        await world.sleep(0.1)
        busy = await add_load(world, "busy", 1.5 * CAPACITY, **fields)
        quiet = await add_quiet_jobs(world)
        retry = {"initial": "1s", "jitter": 0}
        manual, flaky = await create(
            world,
            "quiet",
            [
                {"schedule": at(world, 3_600)},
                {"name": "flaky", "schedule": at(world, START + 3), "retry": retry},
            ],
        )
        world.receiver.by_job["flaky"] = lambda claim: OK if claim.execution.attempts else BUSY
        slow_down_store(world)
        await world.sleep(START + 3)
        triggers = node.triggers.with_scope(CallerScope(namespace="quiet"))
        for _ in range(4):
            await node.ask(lambda: triggers.trigger(manual.id, {}))
            await world.sleep(0.4)
        (new,) = await create(world, "quiet", [{"schedule": at(world, 0.15)}])
        await world.sleep(0.7)
        assert max(delays(world, busy)) > 500
        late = delays(world, [*quiet, new])
        assert len(late) == 8 * SECONDS + 2
        assert max(late) < onset
        assert max(max(delays(world, [job])[1:]) for job in quiet) < 100
        # A trigger first waits for its own commit.
        assert [late < 150 for late in delays(world, [manual])] == [True] * 4
        first, second = world.receiver.of(flaky.id)
        assert second.left_at - first.ended_at < 1.1
        for job in quiet:
            for call in world.receiver.of(job.id):
                stored, _ = world.history[call.execution_id][-1]
                assert stored.at - call.ended_at < 0.2
        await asyncio.sleep(8)
        assert not node.engine.core.dispatcher.yielding

    World().run(story)


def test_the_calls_that_the_largest_job_catches_up_on_are_spread_out():
    async def story(world):
        world.start_node()
        await world.sleep(0.1)
        fields = {"schedule": every(world, "1s", start=1, until=20), "misfire": {"grace": "1h"}}
        fields["overlap"] = "allow"
        target = URL | {"body": [[]] * 85_000}
        (large,) = await create(world, "busy", [fields | {"target": target}])
        medium = {"target": URL | {"body_text": "x" * 17_000}}
        (small,) = await create(world, "busy", [fields | medium])
        await world.living[0].stop()
        await world.sleep(30)
        world.start_node()
        await world.sleep(15)
        large_calls, small_calls = (
            sorted(call.left_at for call in world.receiver.of(job.id)) for job in (large, small)
        )
        assert len(large_calls) == len(small_calls) == 20
        assert small_calls[-1] - small_calls[0] < 0.1
        # Six fill the namespace's share, and each counts for a second.
        assert all(large_calls[at + 7] - large_calls[at] > 0.9 for at in range(13))

    World().run(story)


def test_another_namespace_gets_slots_at_a_target_that_one_keeps_busy():
    async def story(world):
        world.start_node(max_per_lane=32)
        await world.sleep(0.1)
        busy = await add_load(world, "busy", 160)
        quiet = await add_quiet_jobs(world)
        world.calm = False
        world.receiver.script = lambda claim: (
            Behaviour(takes=0.5) if claim.job.namespace == "busy" else OK
        )
        await world.sleep(START + 1.5)
        settled = world.now()
        await world.sleep(2)
        assert world.living[0].engine.core.dispatcher.yielding == {"busy"}
        await world.sleep(SECONDS - 2)
        assert max(delays(world, busy)) > 1_000
        calls = [call for job in quiet for call in world.receiver.of(job.id)]
        assert len(calls) == 8 * SECONDS + 1
        assert (
            max(call.left_wall - call.fire_time for call in calls if call.fire_time > settled) < 100
        )

    World().run(story)


@pytest.mark.exhaustive
@pytest.mark.slow
def test_two_namespaces_that_are_behind_share_the_node_evenly():
    async def story(world):
        world.start_node(horizon=200, max_claimed=800)
        await world.sleep(0.1)
        jobs = [
            *await add_load(world, "large", 2 * CAPACITY),
            *await add_load(world, "small", 0.7 * CAPACITY),
        ]
        quiet = await add_quiet_jobs(world)
        slow_down_store(world)
        await world.sleep(START + 2)
        first = len(world.receiver.calls)
        await world.sleep(SECONDS - 2)
        namespaces = {job.id: job.namespace for job in jobs}
        calls = Counter(namespaces.get(call.job_id) for call in world.receiver.calls[first:])
        assert 0.75 < calls["small"] / calls["large"] < 1.25
        assert sorted(delays(world, quiet))[-3] < 100

    World().run(story, settle=False)


@pytest.mark.slow
def test_a_backlog_of_skipped_runs_does_not_take_all_turns(monkeypatch):
    # A skipped run then takes as long as one that is claimed and recorded.
    size = faults._size
    monkeypatch.setattr(
        faults,
        "_size",
        lambda method, args, result: (
            size(method, args, result) + (2 * len(result.closed) if method == "claim" else 0)
        ),
    )

    async def story(world):
        world.start_node(horizon=200, max_claimed=800)
        await world.sleep(0.1)
        world.receiver.script = lambda claim: BUSY if claim.job.namespace == "down" else OK
        fields, count = {"overlap": "skip", "retry": {"initial": "1m"}}, round(1.5 * CAPACITY)
        schedules = (
            every(world, "1s", start=0.5 + number / count, until=START + SECONDS)
            for number in range(count)
        )
        await create(world, "down", [{"schedule": each} | fields for each in schedules])
        await add_load(world, "small", 0.7 * CAPACITY, overlap="skip")
        world.calm = False
        await world.sleep(START - 0.3)
        slow_down_store(world)
        await world.sleep(2)
        first = len(world.receiver.calls)
        await world.sleep(2)
        assert world.living[0].engine.core.dispatcher.backlog.behind == {"down", "small"}
        assert len(world.receiver.calls) - first > 2 * CAPACITY / 3

    World().run(story, settle=False)


@pytest.mark.slow(except_for=["750.0-False"])
@pytest.mark.parametrize(("rate", "others"), [(0.2 * CAPACITY, True), (1.5 * CAPACITY, False)])
def test_no_claim_is_added_without_a_backlog_or_without_another_namespace(rate, others):
    async def story(world):
        world.start_node(horizon=200)
        await world.sleep(0.1)
        await add_load(world, "busy", rate)
        if others:
            await add_quiet_jobs(world)
        scopes = watch_scopes(world)
        slow_down_store(world)
        await world.sleep(START + 2)
        assert set(scopes) == {None}

    World().run(story, settle=False)


@pytest.mark.exhaustive
@pytest.mark.slow
def test_a_namespace_with_a_sustainable_load_of_exact_jobs_catches_up_after_a_burst():
    async def story(world):
        node = world.start_node(horizon=200)
        await world.sleep(0.1)
        await add_load(world, "busy", 0.4 * CAPACITY, delivery="at_most_once")
        await create(world, "busy", [{"schedule": at(world, START)}] * 300)
        await add_quiet_jobs(world)
        slow_down_store(world)
        await world.sleep(START + 1)
        assert node.engine.core.dispatcher.yielding == {"busy"}
        await world.sleep(SECONDS - 1)
        assert not node.engine.core.dispatcher.yielding

    World().run(story, settle=False)


@pytest.mark.slow
@pytest.mark.parametrize("seed", sampled(range(12), 0))
def test_every_promise_holds_during_an_overload_with_faults(seed):
    async def story(world):
        nodes = [world.start_node(name, horizon=200, max_claimed=400) for name in "ab"]
        await world.sleep(0.1)
        await add_load(world, "large", 0.4 * CAPACITY)
        await add_load(world, "small", 0.2 * CAPACITY, overlap="queue")
        await add_quiet_jobs(world)
        scopes = watch_scopes(world)
        world.calm = False
        fates = random_fates(world.rng, slow=0.01, fails=0.02, lost=0.02)
        world.faults.decide = lambda process, method: replace(
            fates(process, method), before=0.4 if method == "claim" else 0.01
        )
        await world.sleep(START + 2 + 2 * world.rng.random())
        if seed % 2:
            await nodes[0].stop()
        else:
            nodes[0].kill()
        await world.sleep(4)
        assert any(scopes)

    World(seed, shuffled=True).run(story)
