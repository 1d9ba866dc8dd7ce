"""Which successes end a job's consecutive failures."""

import pytest

from tests.store.rows import ended
from tests.support.build import DAY, MINUTE, NOW, attempt, failed_attempt, job, timer
from tests.support.store.drive import add, change, view
from tocsin.domain.executions.model import State, TriggerKind

CUSTOM = {"trigger": TriggerKind.MANUAL, "input": "{}"}
SUCCESS = {"attempts": (attempt(),)}
FAILURE = {"state": State.FAILED, "attempts": (failed_attempt(),)}


async def count_failures(store, results, *, together):
    """End a run each minute, in one transaction or in one for each."""
    await add(store, of := job())
    times = range(NOW, NOW + DAY, MINUTE)
    runs = [
        ended(of, time, finished_at=time, **fields)
        for time, fields in zip(times, results, strict=False)
    ]
    for batch in [runs] if together else [[run] for run in runs]:
        now = batch[-1].finished_at
        of = await change(store, of, closing=batch, now=now, timer=timer(of, after=now))
    return (await view(store, of, now=now)).failures


@pytest.mark.parametrize("together", [False, True])
@pytest.mark.parametrize(
    ("results", "failures"),
    [
        ([FAILURE, SUCCESS | CUSTOM], 1),
        ([FAILURE | CUSTOM, SUCCESS | CUSTOM], 0),
        ([FAILURE, FAILURE | CUSTOM, SUCCESS | CUSTOM], 2),
        ([FAILURE | CUSTOM, FAILURE, SUCCESS | CUSTOM], 2),
        ([FAILURE, SUCCESS | CUSTOM, SUCCESS], 0),
    ],
)
async def test_a_custom_success_makes_up_only_for_custom_failures(
    store, results, failures, together
):
    assert await count_failures(store, results, together=together) == failures


@pytest.mark.parametrize("together", [False, True])
@pytest.mark.parametrize(("period", "recovers"), [(NOW, False), (NOW + MINUTE, True)])
async def test_a_backfill_recovers_a_job_unless_a_later_period_failed(
    store, period, recovers, together
):
    backfill = SUCCESS | {"trigger": TriggerKind.BACKFILL, "original_fire_time": period}

    failures = await count_failures(store, [FAILURE, FAILURE, backfill], together=together)

    assert (failures == 0) is recovers
