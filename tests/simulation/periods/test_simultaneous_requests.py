"""The promises hold when requests reach other nodes of one PostgreSQL database at the same time."""

import asyncio
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from itertools import combinations

import pytest

from tests.api.harness import make_api
from tests.simulation.periods import sequences
from tests.simulation.periods.world import STEP
from tests.support.scale import sampled, scaled
from tests.support.stories.clock import EPOCH
from tocsin.store.postgres import PostgresStore

pytestmark = pytest.mark.needs("postgres")

THREADS = 20
REMEDIES = ("repair:dump", "bulk", "incident", "downstream:dump", "for:load")
CROWDS = [*combinations(REMEDIES, 2), *zip(REMEDIES[:4], REMEDIES, strict=False), REMEDIES]
FAILURES = ["fail:dump", "fail:dump,expire", "fail:load,expire"]


@contextmanager
def other_nodes(world):
    """Yield a function that makes a request from a thread, to one of two APIs with real stores."""
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever)

    def call(coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, loop).result()

    def clock():
        return EPOCH * 1_000 + round(world.now * 1_000)

    with ExitStack() as stack:
        thread.start()
        stack.callback(loop.close)
        stack.callback(thread.join)
        stack.callback(loop.call_soon_threadsafe, loop.stop)
        stores = [PostgresStore(world.deployment._database) for _ in range(2)]
        for store in stores:
            call(store.open())
            stack.callback(lambda store=store: call(store.close()))
        clients = [make_api(store, clock=clock).client for store in stores]
        senders = stack.enter_context(ThreadPoolExecutor(THREADS))

        async def request(namespace, method, path, body):
            clients.reverse()
            headers = {"tocsin-namespace": namespace}
            sending = clients[0].request(method, f"/api/v1{path}", json=body, headers=headers)
            sent = senders.submit(call, sending)
            while not sent.done():  # The simulated node works meanwhile, at about real speed.
                time.sleep(0.0005)
                await asyncio.sleep(0.001)
            return sent.result().status_code, sent.result().json()

        yield request


def race(shape, opening, crowds):
    """After the same opening, make each crowd's requests at once. A slow call ends among them."""
    timeline, rng = sequences.Timeline(shape, len(crowds), "postgres"), random.Random(0)

    async def end_slow_call(user):
        await asyncio.sleep(rng.uniform(0, 0.02))
        user.hurry.set()

    async def story():
        await timeline.create()
        await timeline.play([opening.split(",") if opening else ()] * len(crowds))
        with other_nodes(timeline.world) as request:
            for user, crowd in zip(timeline.users, crowds, strict=True):
                user.log(f"at once: {', '.join(crowd)}")
                user.submit = lambda *words, user=user: request(user.name, *words)
                await asyncio.gather(end_slow_call(user), *map(user.do, crowd))
                user.submit = user.send
        await asyncio.sleep(2 * STEP)
        await timeline.conclude()

    timeline.world.run(story)
    for user in timeline.users:
        if violations := timeline.violations(user):
            pytest.fail("\n".join([*user.trace(), *map(str, violations)]), pytrace=False)
    return timeline.users


@pytest.mark.slow
@pytest.mark.parametrize("opening", sampled(FAILURES, FAILURES[1]))
def test_all_remedies_at_once_keep_the_promises(opening):
    race("chain", opening, [REMEDIES] * scaled(3))


@pytest.mark.exhaustive
@pytest.mark.parametrize("opening", FAILURES)
def test_any_two_remedies_at_once_keep_the_promises(opening):
    race("chain", opening, CROWDS)


@pytest.mark.exhaustive
@pytest.mark.slow
@pytest.mark.parametrize("opening", ["slow:dump", "slow:load"])
def test_remedies_at_the_moment_of_a_success_keep_the_promises(opening):
    race("chain", opening, [("for:load",), ("for:purge", "repair:dump"), REMEDIES])


@pytest.mark.exhaustive
@pytest.mark.slow
def test_sixty_triggers_from_twenty_threads_run_each_child_sixty_times():
    (user,) = race("unscheduled", "", [["trigger:root"] * 60])
    successes = [call.job for call in user.received if call.succeeded]
    assert [successes.count(job) for job in user.shape.parents] == [60] * 4
