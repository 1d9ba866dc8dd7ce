"""Jobs that forbid overlap start punctually, whether or not they could be claimed ahead."""

import pytest

from tests.simulation.engine.definitions import URL, every, states
from tests.simulation.engine.receiver import OK, Behaviour
from tests.simulation.engine.world import World
from tocsin.domain.executions.model import State

POLICIES = pytest.mark.parametrize("overlap", ["skip", "queue"])


async def create_poll(world: World, overlap: str, *, takes: float, until: float, **options):
    world.receiver.by_job["j"] = lambda _: Behaviour(takes=takes)
    node = world.start_node(**options)
    await world.sleep(0.1)
    schedule = every(world, "4s", start=3, until=until)
    target = URL | {"timeout": "30s"}
    job = await world.create(
        {"name": "j", "schedule": schedule, "target": target, "overlap": overlap}
    )
    return node, job


async def until_claimed(world: World, job) -> None:
    await world.until(lambda: states(world.rows(job.id))[State.CLAIMED] == 1)
    assert world.now() < world.rows(job.id)[0].due


@pytest.mark.slow(except_for=["skip"])
@POLICIES
def test_a_call_that_ends_just_before_the_next_one_does_not_delay_it(overlap) -> None:
    async def story(world: World) -> None:
        _, job = await create_poll(world, overlap, takes=3.95, until=60)
        # Only the runs that are claimed ahead are slow, since an exact one's end wakes the loop.
        slow = world.receiver.by_job["j"]
        world.receiver.by_job["j"] = lambda claim: OK if claim.execution.exact else slow(claim)
        # With other work of both kinds, the two claim loops poll separately and drift apart.
        for interval, delivery in (("1130ms", "at_most_once"), ("1010ms", "at_least_once")):
            schedule = every(world, interval, until=60)
            other = {"schedule": schedule, "delivery": delivery, "overlap": "allow"}
            await world.create({"target": {"log": "-"}, **other})
        await world.sleep(65)
        rows, calls = world.rows(job.id), world.receiver.of(job.id)
        assert [row.exact for row in rows] == [False, True] * 7 + [False]
        assert max(call.left_wall - row.due for row, call in zip(rows, calls, strict=True)) < 20

    World().run(story)


@POLICIES
def test_a_job_that_runs_every_second_is_claimed_ahead_again_after_a_slow_call(overlap) -> None:
    async def story(world: World) -> None:
        slow = iter([OK, Behaviour(takes=0.95)])
        world.receiver.by_job["j"] = lambda _: next(slow, OK)
        world.start_node()
        await world.sleep(0.1)
        schedule = every(world, "1s", until=10)
        job = await world.create(
            {"name": "j", "schedule": schedule, "target": URL, "overlap": overlap}
        )
        await world.sleep(12)
        assert [row.exact for row in world.rows(job.id)] == [False, False, True] + [False] * 7

    World().run(story)


@POLICIES
def test_a_trigger_just_before_a_scheduled_run_starts_as_soon_as_that_has_ended(overlap) -> None:
    async def story(world: World) -> None:
        node, job = await create_poll(world, overlap, takes=0.2, until=4)
        await until_claimed(world, job)
        await node.ask(lambda: node.triggers.trigger("j", {}))
        await world.sleep(3)
        scheduled, triggered = world.receiver.of(job.id)
        assert 0 <= triggered.left_at - scheduled.ended_at < 0.05

    World().run(story)


@POLICIES
def test_an_edit_does_not_release_the_claim(overlap) -> None:
    async def story(world: World) -> None:
        node, job = await create_poll(world, overlap, takes=0.2, until=8)
        await until_claimed(world, job)
        for body in ("new", "newer"):
            await node.ask(lambda body=body: node.jobs.patch("j", {"target": {"body": body}}))
        await world.sleep(2)
        (call,) = world.receiver.of(job.id)
        assert call.body == "newer"
        assert State.PENDING not in {row.state for _, row in world.history[call.execution_id]}

    World().run(story)
