"""Clocks that are ahead for a while, and are set right."""

from dataclasses import replace
from typing import Any

import pytest

from tests.simulation.engine.definitions import URL, at, every, states
from tests.simulation.engine.receiver import OK
from tests.simulation.engine.world import World
from tocsin.domain.executions.model import State
from tocsin.domain.instant import DAY, HOUR, format_instant
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.engine import recorder

YEARS = 3_653 * DAY


def hours(*, overlap: str = "allow", policy: str = "latest", **schedule: Any) -> dict[str, Any]:
    return {
        "schedule": schedule,
        "target": URL,
        "overlap": overlap,
        "misfire": {"policy": policy},
    }


def fired(world: World, job: Job) -> list[int]:
    """The fire times that were called for, each once, in the order of their calls."""
    calls = [call.fire_time for call in world.receiver.of(job.id)]
    assert len(set(calls)) == len(calls), "nothing fires twice"
    return calls


@pytest.mark.slow
@pytest.mark.parametrize(
    ("ahead", "store_clock"), [(200_000, True), (2 * HOUR, False), (YEARS, True)]
)
def test_a_clock_that_was_ahead_for_a_moment_holds_up_nothing(
    store_clock: bool, ahead: int
) -> None:
    world = World(store_clock=store_clock, trace=True)

    async def story(world: World) -> None:
        for host in ("a", "b"):
            world.start_node(host)
        await world.sleep(6)
        ends = format_instant(world.now() + 240_000)
        jobs = [
            await world.create(hours(**schedule, ends_at=ends, overlap=overlap, policy=policy))
            for schedule in ({"cron": "*/20 * * * * *"}, {"every": "1m"})
            for overlap, policy in (
                ("allow", "latest"),
                ("skip", "skip"),
                ("queue", "latest"),
                ("replace", "skip"),
            )
        ]
        await world.sleep(20)
        world.jump(ahead)
        await world.sleep(13)
        world.jump(-ahead)
        back = world.now()
        await world.sleep(215)
        for job in jobs:
            due = set(job.spec.schedule.preview(back, 100))
            calls = world.receiver.of(job.id)
            early = {call.fire_time for call in calls if world.instant(call.left_at) <= back}
            # What the wrong clock called for is not called for again; nothing else is missing.
            assert len(due & early) <= 2, "the last one that was missed, and one on time"
            assert due <= set(fired(world, job))
            for call in calls:
                left_at = world.instant(call.left_at)
                assert left_at <= back or left_at - call.fire_time <= 1_100
            assert world.state.jobs[job.id].status is JobStatus.COMPLETED

    world.run(story)
    assert world.trace is not None
    assert sum(" log clock.set_back " in line for line in world.trace) == 2


@pytest.mark.slow
@pytest.mark.parametrize("policy", ["latest", "all", "skip"])
def test_an_outage_after_the_clock_was_ahead_leaves_no_gap(policy: str) -> None:
    world = World()

    async def story(world: World) -> None:
        world.start_node("a")
        await world.sleep(6)
        ends = format_instant(world.now() + 50_000)
        for overlap in ("allow", "skip", "queue", "replace"):
            await world.create(
                hours(cron="* * * * * *", ends_at=ends, overlap=overlap, policy=policy)
            )
        await world.sleep(2)
        world.jump(20_000)
        await world.sleep(3)
        world.jump(-20_000)
        await world.sleep(15)
        world.faults.down = True
        await world.sleep(15)
        world.faults.down = False
        await world.sleep(20)

    world.run(story)


@pytest.mark.slow
def test_a_node_that_starts_after_the_clock_was_mended_takes_back_what_it_planned() -> None:
    world = World()

    async def story(world: World) -> None:
        node = world.start_node("a")
        await world.sleep(6)
        job = await world.create(hours(cron="* * * * *", policy="skip"))
        world.jump(5 * DAY)
        await world.sleep(6)
        await node.stop()
        world.jump(-5 * DAY)
        await world.sleep(1_000)
        again = world.start_node("a")
        back = world.now()
        await world.sleep(130)
        due = [one for one in job.spec.schedule.preview(back, 3) if one <= world.now()]
        assert fired(world, job)[-len(due) :] == due
        await again.ask(lambda: again.jobs.delete(job.id))

    world.run(story)


@pytest.mark.slow
def test_a_node_that_died_while_the_clock_was_ahead_holds_up_nothing() -> None:
    world = World()

    async def story(world: World) -> None:
        node = world.start_node("a")
        await world.sleep(6)
        job = await world.create(hours(cron="* * * * *"))
        world.jump(2 * HOUR)
        await world.sleep(1.5)
        node.kill()
        world.jump(-2 * HOUR)
        again = world.start_node("a")
        back = world.now()
        await world.sleep(130)
        due = [one for one in job.spec.schedule.preview(back, 3) if one <= world.now()]
        assert fired(world, job)[-len(due) :] == due
        await again.ask(lambda: again.jobs.delete(job.id))

    world.run(story)


@pytest.mark.slow
def test_what_was_made_while_the_clock_was_ahead_begins_at_once() -> None:
    world = World()

    async def story(world: World) -> None:
        node = world.start_node("a")
        world.jump(YEARS)
        await world.sleep(6)
        job = await world.create(hours(every="1m"))
        assert world.state.timers[job.id].fire_at > world.now() + YEARS
        await world.sleep(2)
        world.jump(-YEARS)
        await world.sleep(130)
        assert len(fired(world, job)) == 2
        await node.ask(lambda: node.jobs.delete(job.id))

    world.run(story)


@pytest.mark.slow
def test_a_one_off_that_was_skipped_as_missed_runs_at_its_time() -> None:
    world = World()

    async def story(world: World) -> None:
        world.start_node("a")
        await world.sleep(6)
        job = await world.create(
            {"schedule": at(world, 60), "target": URL, "misfire": {"policy": "skip"}}
        )
        world.jump(2 * HOUR)
        await world.sleep(5)
        assert states(world.rows(job.id)) == {State.SKIPPED: 1}
        world.jump(-2 * HOUR)
        await world.sleep(5)
        assert world.rows(job.id) == []
        await world.sleep(60)
        (call,) = world.receiver.of(job.id)
        assert 0 <= world.instant(call.left_at) - call.fire_time <= 2

    world.run(story)


@pytest.mark.slow
def test_what_was_overdue_at_a_change_while_the_clock_was_ahead_is_not_called_for() -> None:
    world = World()

    async def story(world: World) -> None:
        node = world.start_node("a")
        await world.sleep(6)
        ends = format_instant(world.now() + 40_000)
        schedule = {"every": "9s", "ends_at": ends, "jitter": "1500ms"}
        edited, deleted = [await world.create(hours(**schedule, policy="skip")) for _ in range(2)]
        world.jump(22_000)
        await world.sleep(3)
        other = {"schedule": every(world, "7s", until=40)}
        await node.ask(lambda: node.jobs.patch(edited.id, other))
        await node.ask(lambda: node.jobs.delete(deleted.id))
        world.jump(-22_000)
        called = len(world.receiver.of(deleted.id))
        await world.sleep(50)
        assert len(world.receiver.of(deleted.id)) == called

    world.run(story)


@pytest.mark.slow
def test_an_edit_after_the_clock_was_ahead_plans_from_now() -> None:
    world = World()

    async def story(world: World) -> None:
        node = world.start_node("a")
        await world.sleep(6)
        job = await world.create(hours(cron="* * * * *"))
        world.jump(2 * HOUR)
        await world.sleep(5)
        world.jump(-2 * HOUR)
        await world.sleep(5)
        schedule = {"schedule": every(world, "30s", until=4_000)}
        await node.ask(lambda: node.jobs.patch(job.id, schedule))
        assert world.state.timers[job.id].fire_at <= world.now() + 30_000

    world.run(story)


@pytest.mark.slow
def test_an_edit_that_keeps_the_schedule_skips_no_fire_after_the_clock_was_ahead() -> None:
    world = World()

    async def story(world: World) -> None:
        node = world.start_node("a")
        await world.sleep(6)
        job = await world.create(hours(**every(world, "5s", until=70)))
        world.jump(40_000)
        await world.sleep(6)
        world.jump(-40_000)
        await world.sleep(10)
        next_fire = world.state.timers[job.id].fire_at
        await node.ask(lambda: node.jobs.patch(job.id, {"description": "edited"}))
        await world.sleep(30)
        assert set(range(next_fire, world.now(), 5_000)) <= set(fired(world, job))

    world.run(story)


@pytest.mark.slow(except_for=["6000"])
@pytest.mark.parametrize("ahead", [6_000, 2 * HOUR])
def test_a_clock_that_jumps_ahead_ends_no_lease_that_is_kept(ahead: int) -> None:
    world = World()

    async def story(world: World) -> None:
        for host in ("a", "b"):
            world.start_node(host)
        await world.sleep(7)
        job = await world.create({"schedule": at(world, 1), "target": {**URL, "timeout": "9s"}})
        world.receiver.script = lambda _claim: replace(OK, takes=5.0)
        await world.sleep(1.5)
        world.jump(ahead)
        await world.sleep(8)
        assert len(world.receiver.of(job.id)) == 1
        assert not any(one.revoked for one in world.incarnations.values())

    world.run(story)


@pytest.mark.slow
def test_a_queue_that_was_taken_back_has_its_whole_length_again() -> None:
    world = World()

    async def story(world: World) -> None:
        world.start_node("a")
        await world.sleep(6)
        world.receiver.script = lambda _claim: replace(OK, takes=25.0)
        ends = format_instant(world.now() + 12_000)
        job = await world.create(hours(cron="* * * * * *", ends_at=ends, overlap="queue"))
        await world.sleep(8.5)
        assert queued(world, job) == 7
        world.jump(-20_000)
        await world.sleep(1.5)
        assert queued(world, job) < 3
        await world.sleep(8)
        assert queued(world, job) > 7

    world.run(story)


def queued(world: World, job: Job) -> int:
    return sum(row.queued for row in world.rows(job.id))


def test_what_is_rescued_after_the_clock_was_set_back_does_not_wait_for_hours() -> None:
    world = World()

    async def story(world: World) -> None:
        node = world.start_node("a")
        world.jump(2 * HOUR)
        await world.sleep(6)
        job = await world.create(hours(cron="0 12 1 6 *"))
        world.receiver.script = lambda _claim: replace(OK, takes=5.0)
        await node.ask(lambda: node.triggers.trigger(job.id, {}, key=None))
        await world.sleep(1)
        node.kill()
        world.jump(-2 * HOUR)
        again = world.start_node("b")
        await world.sleep(60)
        assert [one.state for one in world.state.executions.values()] == [State.SUCCEEDED]
        await again.ask(lambda: again.jobs.delete(job.id))

    world.run(story)


@pytest.mark.parametrize("stops", [False, True])
def test_a_retry_that_is_stored_after_the_clock_was_set_back_does_not_wait_for_hours(
    monkeypatch: pytest.MonkeyPatch, stops: bool
) -> None:
    monkeypatch.setattr(recorder, "LINGER", 5.0)
    world = World()

    async def story(world: World) -> None:
        node = world.start_node("a")
        world.jump(2 * HOUR)
        await world.sleep(6)
        job = await world.create(hours(cron="0 12 1 6 *"))
        world.receiver.script = lambda claim: (
            OK if claim.execution.attempts else replace(OK, status=503)
        )
        await node.ask(lambda: node.triggers.trigger(job.id, {}))
        await world.sleep(1)
        world.jump(-2 * HOUR)
        if stops:  # It stores the result, and leaves without replanning.
            stopping, node = node, world.start_node("b")
            await world.sleep(3)
            await stopping.stop()
        await world.sleep(60)
        (ended,) = world.state.executions.values()
        assert (ended.state, len(ended.attempts)) == (State.SUCCEEDED, 2)
        await node.ask(lambda: node.jobs.delete(job.id))

    world.run(story)
