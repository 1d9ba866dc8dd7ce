"""How many runs a poll is offered or told of."""

from tests.api.runners.commands import quick
from tocsin.domain.instant import SECOND

__all__ = ["quick"]


async def test_one_response_gives_a_job_at_most_half_of_the_slots(quick):
    runner = await quick.runner("db-1")
    await quick.job(overlap="allow")
    for _ in range(3):
        await quick.trigger()
    assert len(await runner.poll(capacity=4)) == 2


async def test_announcements_fit_both_the_free_slots_and_the_requested_number(quick):
    runner = await quick.runner("db-1")
    for name in "abcde":
        await quick.job(name=name, schedule={"every": "1m"})
    quick.api.clock.now += 59 * SECOND
    for capacity, wanted in ((2, 8), (8, 2)):
        body = runner.host | {"capacity": capacity, "max_upcoming": wanted, "wait": 0}
        assert len((await runner.post("poll", json=body))["upcoming"]) == 2


async def test_a_run_that_no_runner_can_take_holds_up_no_later_one(quick):
    runner = await quick.runner("db-1")
    await quick.job({"runner": ["web"]}, name="stuck")
    await quick.job()
    await quick.trigger("stuck")
    quick.api.clock.now += SECOND
    execution = await quick.trigger()
    assert await runner.poll() == [f"{execution}.1"]


async def test_a_run_is_offered_again_after_the_clock_was_set_back(quick):
    runner = await quick.runner("db-1")
    await quick.job()
    await quick.trigger()
    quick.api.clock.now += 5 * SECOND
    (run,) = await runner.poll()
    quick.api.clock.now -= 5 * SECOND
    assert await runner.poll() == [run]
