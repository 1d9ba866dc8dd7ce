"""What every store reads about periods."""

from tests.support import build
from tests.support.build import MINUTE, NOW, execution, job, triggered
from tests.support.store.drive import (
    add,
    by_overlap,
    claim_all,
    claim_one,
    join,
    period_states,
    record,
    stored,
    trigger,
)
from tocsin.domain.executions.model import Reason, State, TriggerKind
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.state import PeriodState
from tocsin.store.port.executions import NamedPeriod

ONCE = RetryPolicy(max_attempts=1)
TIMES = [NOW + number * MINUTE for number in range(4)]
LATER = TIMES[-1] + 1_000


async def run_four_times(store):
    """Return a job whose second run failed, and whose fourth is running."""
    load = job(retry=ONCE)
    await add(store, load)
    await join(store)
    for time, end in zip(TIMES, (build.succeed, build.fail, build.succeed, None), strict=True):
        await store.renew("inc-a", now=time, ttl=5 * MINUTE)
        claim = await claim_one(store, time)
        if end is not None:
            await record(store, end(claim, time), now=time)
    return load


async def test_the_state_of_a_period_follows_from_its_runs(store):
    load = await run_four_times(store)
    keys = [PeriodKey(time) for time in (NOW - MINUTE, *TIMES)]
    assert await period_states(store, load, keys, LATER) == [
        PeriodState.DROPPED,
        PeriodState.DONE,
        PeriodState.OPEN,
        PeriodState.DONE,
        PeriodState.IN_PROGRESS,
    ]

    def read(reader):
        return reader.first_unplanned(load), reader.last_start(load), reader.list_parents(load)

    assert await store.read_periods(read, now=LATER) == (TIMES[-1] + MINUTE, TIMES[-1], ())


async def test_keys_are_found_newest_first_with_the_time_from_which_none_is_missing(store):
    load = await run_four_times(store)
    await add(store, other := job())
    await trigger(store, triggered(other, TIMES[1]))

    async def find(first=NOW, last=LATER, **options):
        keys, complete_from = await store.read_periods(
            lambda reader: reader.find_keys(load, first, last, **options), now=LATER
        )
        return sorted(key.time for key in keys), complete_from

    assert await find(limit=10) == (TIMES, NOW)
    assert await find(limit=2) == (TIMES[2:], TIMES[2])
    assert await find(TIMES[1], TIMES[2], limit=10) == (TIMES[1:3], TIMES[1])
    assert await find(limit=10, unsettled=True) == (TIMES[1::2], NOW)


async def test_a_retry_belongs_to_the_period_of_the_trigger_that_it_repeats(store):
    load = job()
    await add(store, load)
    first = triggered(load, NOW - MINUTE)
    fields = {"trigger": TriggerKind.RETRY, "retry_of": first.id}
    retry = execution(load, NOW - 1, salt="retry", original_fire_time=first.fire_time, **fields)
    for run in (first, retry):
        await trigger(store, run)

    def read(reader):
        loaded = reader.load_execution(retry.id)
        return reader.find_periods_of(load, [loaded])[retry.id], reader.load_execution(
            execution(load).id
        )

    key = PeriodKey(first.fire_time, first.id)
    assert await store.read_periods(read, now=NOW) == (key, None)


async def test_a_named_period_supersedes_its_unplanned_run(store):
    load = job()
    await add(store, load)
    await join(store)
    named = triggered(load, NOW + 1, original_fire_time=NOW)
    period = NamedPeriod(key=PeriodKey(NOW), supersedes=True)
    await store.add_execution(named, admit=by_overlap, now=NOW + 1, period=period)
    assert [claim.execution.id for claim in await claim_all(store, NOW + 1)] == [named.id]
    scheduled = await stored(store, execution(load))
    assert (scheduled.state, scheduled.reason) == (State.SKIPPED, Reason.SUPERSEDED)
    assert await period_states(store, load, [period.key], NOW + 1) == [PeriodState.IN_PROGRESS]
