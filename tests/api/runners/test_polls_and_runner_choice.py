"""Long polls, and which runner is offered a run."""

import asyncio

import pytest

from tests.api.runners.commands import quick
from tests.support.stories.manual_clock import until
from tocsin.domain.instant import SECOND

__all__ = ["quick"]


@pytest.mark.parametrize("free", [(5, 2), (2, 5)])
async def test_the_waiting_runner_with_the_most_free_slots_is_preferred(quick, free):
    runners = {slots: await quick.runner(f"db-{n}") for n, slots in enumerate(free)}
    await quick.job()
    polls = {slots: asyncio.create_task(runners[slots].poll(slots, wait=50)) for slots in free}
    service = quick.api.context.services.runner_polls
    await until(lambda: len(service._polls["default"]) == 2)
    execution = await quick.trigger()
    await asyncio.wait(polls.values(), return_when=asyncio.FIRST_COMPLETED)
    service.close()
    assert (await polls[5], await polls[2]) == ([f"{execution}.1"], [])


async def test_an_offer_goes_to_one_runner_and_later_to_another(quick):
    first, second = await quick.runner("db-1"), await quick.runner("db-2")
    await quick.job()
    await quick.trigger()
    assert await first.poll(capacity=0) == []
    (run,) = await first.poll()
    assert await second.poll() == []
    await quick.advance(SECOND)
    assert await second.start() == run
    assert (await first.send(run, "take", 409))["code"] == "run_unavailable"


async def test_a_waiting_poll_is_woken_and_ends_with_the_node(quick):
    runner = await quick.runner("db-1")
    await quick.job()
    poll = asyncio.create_task(runner.poll(wait=50))
    execution = await quick.trigger()
    assert await poll == [f"{execution}.1"]
    quick.api.context.services.runner_polls.close()
    refusal = await runner.post("poll", 503, json={**runner.host, "capacity": 1, "wait": 50})
    assert refusal["code"] == "store_unavailable"
    assert refusal["detail"].startswith("this node is stopping")


@pytest.mark.parametrize("method", ["find_runners", "list_runs"])
async def test_a_node_whose_store_is_silent_sends_its_runners_elsewhere(quick, monkeypatch, method):
    runner = await quick.runner("db-1")
    mended, read = asyncio.Event(), getattr(quick.api.store, method)

    async def cut_off(*arguments, **options):
        await mended.wait()
        return await read(*arguments, **options)

    with monkeypatch.context() as patch:
        polls = "services.runners.polls_and_runner_choice"
        module = "api.runners.protocol" if method == "find_runners" else polls
        patch.setattr(f"tocsin.{module}.STORE_TIMEOUT", 0.01)
        patch.setattr(quick.api.store, method, cut_off)
        await runner.post("poll", 503, json={**runner.host, "capacity": 1, "wait": 50})
    mended.set()
    await quick.job()
    execution = await quick.trigger()
    assert await runner.poll(wait=50) == [f"{execution}.1"]


async def test_a_runner_gets_only_what_its_labels_namespace_and_host_allow(quick):
    await quick.job({"runner": ["db", "eu"]})
    await quick.job({"runner": ["eu-1"], "command": "backup", "shell": "/bin/sh"}, name="free")
    others = [
        await quick.runner("us-1", ["db", "us"]),
        await quick.runner("eu-2", ["db", "eu"], commands=["other"], free_form=True),
        await quick.runner("eu-1", ["db", "eu"], namespace="other", free_form=True),
    ]
    named, free = f"{await quick.trigger()}.1", f"{await quick.trigger('free')}.1"
    for runner in others:
        assert await runner.poll() == []
        for run in (named, free, "nonsense"):
            await runner.send(run, "take", 409)
    right = await quick.runner("eu-1", ["db", "eu"])
    await right.send(free, "take", 409)
    assert await right.start() == named


async def test_a_run_is_announced_only_to_a_runner_with_all_its_labels(quick):
    labels = {"a": ["db"], "b": ["eu"], "c": ["db", "eu"]}
    runners = [await quick.runner(*entry) for entry in labels.items()]
    await quick.job({"runner": ["db", "eu"]}, schedule={"every": "1m"})
    quick.api.clock.now += 59 * SECOND
    body = runners[0].host | {"capacity": 8, "max_upcoming": 4, "wait": 50}
    polls = [asyncio.create_task(runner.post("poll", json=body)) for runner in runners]
    await asyncio.wait(polls, return_when=asyncio.FIRST_COMPLETED)
    quick.api.context.services.runner_polls.close()
    assert [len((await poll)["upcoming"]) for poll in polls] == [0, 0, 1]


async def test_a_waiting_poll_is_served_while_another_namespace_has_none(quick):
    await quick.runner("db-1", namespace="shop")
    runner = await quick.runner("db-1")
    await quick.job()
    execution = await quick.trigger()
    assert await runner.poll(wait=30) == [f"{execution}.1"]
