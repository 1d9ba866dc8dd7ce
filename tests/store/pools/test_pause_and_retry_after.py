"""A user's pause or a 429 response stops a whole pool."""

from tests.store.pools.waiters import (
    add_due,
    first_wait,
    one_offs,
    set_paused,
    started,
    usage,
)
from tests.support.build import HOUR, MINUTE, NOW, SECOND, failed_attempt
from tests.support.store import drive
from tests.support.store.drive import claim, claim_all, claim_one, record
from tests.support.store.pools import put_pool
from tocsin.domain.executions.after_attempt import settle_attempt
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.store.port.documents import DocumentKind


def result_of(running, status, retry_after, now=NOW):
    attempt = failed_attempt(http_status=status)
    return settle_attempt(
        running.execution,
        attempt,
        running.job.spec,
        now=now,
        request_written=True,
        retry_after=retry_after,
    )


async def respond(store, running, status, retry_after, now=NOW):
    await record(store, result_of(running, status, retry_after, now), now=now)


async def test_a_pause_outlasts_edits_but_not_the_pool(store):
    await set_paused(store)
    await put_pool(store, concurrency=1)
    await put_pool(store, concurrency=1, namespace="shop")
    assert not (await usage(store)).paused, "it did not exist"
    await set_paused(store)
    await add_due(store, *one_offs("ab"), *one_offs("x", namespace="shop"))
    assert await started(store) == ["x"]
    await put_pool(store, concurrency=5)
    assert await started(store, incarnation="inc-b") == []
    assert ((await usage(store)).paused, (await first_wait(store)).reason) == (True, "paused")
    await set_paused(store, False)
    assert await started(store) == ["a", "b"]

    await set_paused(store)
    await store.delete_document(DocumentKind.POOL, "default", "db")
    await put_pool(store, concurrency=1)
    assert not (await usage(store)).paused


async def test_a_429_holds_back_the_pool_for_its_longest_retry_after(store):
    await put_pool(store, concurrency=2)
    await add_due(store, *one_offs("abcd", retry=RetryPolicy(max_attempts=1)))
    first, second = await claim_all(store)
    await respond(store, first, 429, MINUTE)
    await respond(store, second, 429, SECOND)
    result = await claim(store, NOW + 2 * SECOND, incarnation="inc-b")
    assert (list(result.claims), result.exact_at) == ([], NOW + MINUTE)
    wait = await first_wait(store)
    assert (wait.reason, wait.throttled_until) == ("retry_after", NOW + MINUTE)
    assert (await usage(store)).throttled_until == NOW + MINUTE
    assert await started(store, NOW + MINUTE - 1) == []
    assert await started(store, NOW + MINUTE) == ["c", "d"]
    assert (await usage(store, NOW + MINUTE)).throttled_until is None


async def test_only_a_429_with_retry_after_holds_and_the_hold_can_be_ended(store):
    await put_pool(store, concurrency=1)
    await add_due(store, *one_offs("abcde"))
    await respond(store, await claim_one(store), 503, MINUTE)
    await respond(store, await claim_one(store), 429, None)
    await respond(store, await claim_one(store), 429, 100 * HOUR)
    assert (await usage(store)).throttled_until == NOW + HOUR
    await set_paused(store, False)
    await respond(store, await claim_one(store), 429, MINUTE)
    await drive.rewind_all(store, NOW - 1)
    assert (await usage(store)).throttled_until is None, "the clock was ahead"


async def test_of_429s_that_are_recorded_together_the_longest_holds(store):
    await put_pool(store, concurrency=3)
    await add_due(store, *one_offs("abcd", retry=RetryPolicy(max_attempts=1)))
    delays = zip(await claim_all(store), (SECOND, MINUTE, SECOND), strict=True)
    await record(store, *(result_of(running, 429, delay) for running, delay in delays))
    assert await started(store, NOW + MINUTE - 1) == []
    assert await started(store, NOW + MINUTE) == ["d"]
