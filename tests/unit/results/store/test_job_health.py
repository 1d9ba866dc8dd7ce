"""Results that are stored together count as they would one by one."""

import pytest

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import HOUR, MINUTE, NOW, SECOND, every, succeed
from tests.support.store.drive import claim_one, record
from tests.unit.store.scenarios import add_runs, hourly, result, start
from tocsin.domain.executions.model import State

STATES = {"F": State.FAILED, "S": State.SUCCEEDED, "C": State.CANCELLED}


async def store_batches(store, batches):
    """Store each word in one transaction, with a letter for the run of each hour."""
    await start(store, of := hourly("a"))
    hours = iter(range(9))
    for batch in batches.split():
        await add_runs(store, of, *(result(of, next(hours), STATES[letter]) for letter in batch))


@pytest.mark.parametrize(
    ("batches", "failures", "first_hour"),
    [("FF", 2, 0), ("F FF", 3, 0), ("F SFF", 2, 2), ("F CF", 2, 0), ("S F", 1, 1)],
)
async def test_failures_count_from_the_last_success(store, batches, failures, first_hour):
    await store_batches(store, batches)

    (health,) = store.table("health").values()
    assert (health.failures, health.since) == (failures, NOW + first_hour * HOUR)


@pytest.mark.parametrize(
    ("batches", "is_open"),
    [("FS", []), ("FSFS", []), ("FFS", [False]), ("F FS", [False]), ("SFF", [True])],
)
async def test_a_threshold_that_is_reached_inside_a_batch_opens_an_incident(
    store, batches, is_open
):
    desk = AlertDesk(store)
    await desk.rule(failures=2)

    await store_batches(store, batches)

    assert [
        incident.subjects[0].recovered_at is None for incident in await desk.incidents()
    ] == is_open


@pytest.mark.parametrize("slow_call", [0, 1])
async def test_a_slow_run_is_reported_wherever_it_is_in_its_batch(store, slow_call):
    desk = AlertDesk(store)
    await desk.rule(longest=SECOND)
    await desk.step()
    await start(store, hourly("a", schedule=every(MINUTE)))
    results = [
        succeed(
            await claim_one(store, now), now, duration_ms=2_000.0 if number == slow_call else 1.0
        )
        for number, now in enumerate([NOW, NOW + MINUTE])
    ]

    await record(store, *results, now=NOW + MINUTE)

    assert len(await desk.incidents()) == 1
