"""Manual retries and edits: what every store does to the executions that wait."""

from tests.support.build import MINUTE, NOW, execution, job, timer, triggered
from tests.support.drive import add, by_overlap, change, claim, join, trigger
from tocsin.domain.executions.model import Reason, State, TriggerKind
from tocsin.domain.jobs.model import Overlap
from tocsin.store.port.executions import KnownRetries


def retry(of, first, now, period=NOW - MINUTE):
    fields = {"trigger": TriggerKind.RETRY, "retry_of": first.id, "original_fire_time": period}
    return execution(of, now, salt="retry", **fields)


async def test_a_retry_that_the_caller_has_not_seen_is_returned_instead(store):
    one = job()
    await add(store, one)
    first = execution(one, NOW - MINUTE)

    async def store_retry(new, *seen):
        known = KnownRetries(executions=frozenset({first.id, *seen}), since=NOW)
        return (await store.add_execution(new, admit=by_overlap, now=NOW, known=known))[0]

    earlier, later = retry(one, first, NOW), retry(one, first, NOW + 1)
    other_period = retry(one, first, NOW + 2, period=NOW - 1)
    assert await store_retry(earlier) == earlier
    assert await store_retry(later) == earlier
    assert await store_retry(other_period) == other_period
    assert await store_retry(later, earlier.id) == later
    assert set(await store.list_retries({one.id: NOW + 1})) == {later, other_period}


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
