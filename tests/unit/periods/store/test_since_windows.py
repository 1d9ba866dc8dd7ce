"""Where the window of a job's next run begins."""

from functools import partial

import pytest

from tests.support.build import HOUR, NOW, fail, job, succeed, timer
from tests.support.store.drive import change, claim_one
from tests.unit.store.scenarios import WINDOWED, add_runs, finish, hourly, result, start
from tocsin.domain.executions.model import State, TriggerKind
from tocsin.domain.executions.run_context import RunContext
from tocsin.domain.jobs.model import DeliveryMode

JOB = hourly("a", target=WINDOWED)


async def next_start(store, hour):
    """Claim the run of an hour, and return the hour at which its window begins."""
    return ((await claim_one(store, NOW + hour * HOUR)).execution.context.since - NOW) / HOUR


@pytest.mark.parametrize(
    ("windows", "expected"), [([(1, 2), (0, 1)], 2), ([(1, 2)], 0), ([(-1, 2), (0, 1)], 2)]
)
async def test_only_adjoining_windows_move_the_start_and_never_back(store, windows, expected):
    await start(store, JOB)
    await finish(store, a=succeed)

    await add_runs(
        store,
        JOB,
        *(result(JOB, end, context=RunContext(since=NOW + since * HOUR)) for since, end in windows),
    )

    assert await next_start(store, 3) == expected


@pytest.mark.parametrize(("status", "expected"), [(503, 0), (504, 1), (524, 1)])
async def test_a_failed_window_is_repeated_unless_it_may_be_done(store, status, expected):
    await start(store, hourly("a", target=WINDOWED, delivery=DeliveryMode.AT_MOST_ONCE))
    await finish(store, a=succeed)

    await finish(store, NOW + HOUR, a=partial(fail, http_status=status))

    assert await next_start(store, 2) == expected


async def test_adding_since_again_begins_at_the_last_scheduled_success(store):
    await start(store, JOB)
    await finish(store, a=succeed)
    of = await change(store, JOB, target=job().spec.target, timer=timer(JOB, after=NOW))
    of = await add_runs(
        store,
        of,
        result(of, 1),
        result(of, 1.5, trigger=TriggerKind.MANUAL),
        result(of, 2, State.FAILED),
    )

    await change(
        store, of, target=WINDOWED, now=of.updated_at, timer=timer(JOB, after=of.updated_at)
    )

    assert await next_start(store, 3) == 1
