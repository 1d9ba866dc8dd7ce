"""Manual retries and edits: what every store does to the executions that wait."""

from functools import partial

from tests.support.build import MINUTE, NOW, execution, job, timer, triggered
from tests.support.store.drive import add, by_overlap, change, claim, join, trigger
from tocsin.domain.executions.model import Reason, State, TriggerKind
from tocsin.domain.jobs.model import Overlap
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.repeats import find_covering_run
from tocsin.domain.periods.reruns import Consent
from tocsin.store.port.executions import NamedPeriod


def retry(of, first, now, period=NOW - MINUTE):
    fields = {"trigger": TriggerKind.RETRY, "retry_of": first.id, "original_fire_time": period}
    return execution(of, now, salt="retry", **fields)


async def test_a_retry_of_a_period_in_progress_returns_the_existing_run(store):
    one = job()
    await add(store, one)
    first = execution(one, NOW - MINUTE)

    async def store_retry(new, **check):
        period = NamedPeriod(key=PeriodKey(new.original_fire_time), **check)
        return (await store.add_execution(new, admit=by_overlap, now=NOW, period=period))[0].id

    earlier, later = retry(one, first, NOW), retry(one, first, NOW + 1)
    other_period = retry(one, execution(one, NOW - 1), NOW + 2, period=NOW - 1)
    assert (
        await store_retry(earlier, find_duplicate=partial(find_covering_run, consent=Consent(0)))
        == earlier.id
    )
    assert (
        await store_retry(later, find_duplicate=partial(find_covering_run, consent=Consent(0)))
        == earlier.id
    )
    assert await store.get_execution(later.id) is None
    assert (
        await store_retry(
            other_period, find_duplicate=partial(find_covering_run, consent=Consent(0))
        )
        == other_period.id
    )
    assert await store_retry(later) == later.id

    keys = [PeriodKey(NOW - MINUTE), PeriodKey(NOW - 1)]
    periods = await store.read_periods(lambda reader: reader.load_periods(one, keys), now=NOW + 2)
    assert [[run.id for run in periods[key].runs] for key in keys] == [
        [later.id, earlier.id],
        [other_period.id],
    ]


async def test_replace_queues_behind_a_retry(store):
    one = job(overlap=Overlap.REPLACE)
    await add(store, one)
    await join(store)
    kept = retry(one, execution(one, NOW - MINUTE), NOW - 2)
    await trigger(store, kept)
    manual, replaced = await trigger(store, triggered(one, NOW - 1))
    assert (manual.queued, list(replaced)) == (True, [])
    result = await claim(store)
    assert [taken.execution.id for taken in result.claims] == [kept.id]
    assert [(ended.id, ended.reason) for ended in result.closed] == [(manual.id, Reason.REPLACED)]
    assert (await store.get_execution(execution(one).id)).queued


async def test_an_edit_applies_the_new_overlap_policy_to_waiting_executions(store):
    one = job()
    await add(store, one)
    first, second = triggered(one, NOW - 3), triggered(one, NOW - 2)
    waiting = [first, second, retry(one, execution(one, NOW - MINUTE), NOW - 1)]
    for each in waiting:
        await trigger(store, each)
    await change(store, one, timer=timer(one), overlap=Overlap.SKIP)
    stored = [await store.get_execution(each.id) for each in waiting]
    assert [(each.state, each.queued, each.exact) for each in stored] == [
        (State.PENDING, False, True),
        (State.SKIPPED, False, False),
        (State.PENDING, True, True),
    ]
