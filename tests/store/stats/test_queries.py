"""The store's statistics and health check."""

from tests.store.rows import FAR, history_at
from tests.support.build import (
    DAY,
    HOUR,
    MINUTE,
    NOW,
    SECOND,
    at,
    every,
    execution,
    fail,
    job,
    succeed,
    timer,
    triggered,
)
from tests.support.store.drive import (
    add,
    change,
    claim,
    claim_one,
    delete,
    join,
    pause,
    record,
    rescue_all,
    trigger,
)
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import DeliveryMode, JobStatus, Misfire, MisfirePolicy, Overlap
from tocsin.domain.stats.counters import ExecutionCounters
from tocsin.store.port import Store


def counts(tally: ExecutionCounters) -> tuple[int, int, int, int]:
    return tally.succeeded, tally.failed, tally.cancelled, tally.skipped


async def stats_counts(store: Store, since: Millis = NOW) -> tuple[int, int, int, int]:
    return counts((await store.stats(since=since, now=NOW + HOUR)).totals)


async def test_an_empty_store_has_empty_statistics(store: Store) -> None:
    stats = await store.stats(since=NOW, now=NOW)
    assert not any(stats.jobs.values())
    assert (stats.pending, stats.claimed) == (0, 0)
    assert stats.totals == ExecutionCounters()
    assert (list(stats.minutes), list(stats.next_fires)) == ([], [])


async def test_jobs_are_counted_by_status(store: Store) -> None:
    await add(store, job(), job(), job(status=JobStatus.COMPLETED), paused := job())
    await pause(store, paused)
    stats = await store.stats(since=NOW, now=NOW)
    assert {s: count for s, count in stats.jobs.items() if count} == {
        JobStatus.ACTIVE: 2,
        JobStatus.COMPLETED: 1,
        JobStatus.PAUSED: 1,
    }


async def test_live_executions_are_counted_through_their_lives(store: Store) -> None:
    of = job(schedule=at(NOW))
    await add(store, of)
    await join(store)

    async def live() -> tuple[int, int]:
        stats = await store.stats(since=NOW, now=NOW)
        return stats.pending, stats.claimed

    assert await live() == (0, 0)
    claimed = await claim_one(store)
    assert await live() == (0, 1)
    await store.release_claims("inc-a", [claimed.execution.id], now=NOW)
    assert await live() == (1, 0)
    claimed = await claim_one(store)
    await record(store, fail(claimed, NOW))
    assert await live() == (1, 0)
    claimed = await claim_one(store, NOW + SECOND)
    await store.leave("inc-a")
    await rescue_all(store, NOW + SECOND)
    assert await live() == (1, 0)
    await trigger(store, triggered(of, NOW + 5))
    assert await live() == (2, 0)
    await store.cancel_executions(reason=Reason.REQUESTED, now=NOW, job_id=of.id)
    assert await live() == (0, 0)


async def test_a_queued_execution_counts_as_pending(store: Store) -> None:
    of = job(schedule=every(SECOND), overlap=Overlap.QUEUE)
    await add(store, of)
    await join(store)
    await claim(store, NOW)
    await claim(store, NOW + SECOND)
    stats = await store.stats(since=NOW, now=NOW)
    assert (stats.pending, stats.claimed) == (1, 1)


async def test_every_final_state_is_counted(store: Store) -> None:
    await join(store)
    # recorded
    await add(
        store, job(schedule=at(NOW)), job(schedule=at(NOW), retry=RetryPolicy(max_attempts=1))
    )
    for claimed in (await claim(store)).claims:
        once = claimed.job.spec.retry.max_attempts == 1
        await record(store, (fail if once else succeed)(claimed, NOW))
    assert await stats_counts(store) == (1, 1, 0, 0)
    # skipped at the claim, a range
    await add(
        store,
        job(
            schedule=every(SECOND, ends_at=NOW + 9 * SECOND),
            misfire=Misfire(policy=MisfirePolicy.SKIP, grace=0),
        ),
    )
    await claim(store, NOW + 30 * SECOND)
    assert await stats_counts(store) == (1, 1, 0, 10)
    # cancelled by hand
    by_hand = job(schedule=at(FAR))
    await add(store, by_hand)
    await trigger(store, triggered(by_hand))
    await store.cancel_executions(reason=Reason.REQUESTED, now=NOW, job_id=by_hand.id)
    assert await stats_counts(store) == (1, 1, 1, 10)
    # cancelled and closed by a change
    await trigger(store, triggered(by_hand, NOW + 1))
    skipped = execution(by_hand, NOW + 2, state=State.SKIPPED, available_at=None, finished_at=NOW)
    await change(store, by_hand, cancel_waiting=Reason.PAUSED, closing=[skipped])
    assert await stats_counts(store) == (1, 1, 2, 11)
    # skipped and replaced by a trigger
    skip, replaced = (
        job(schedule=at(FAR), overlap=overlap) for overlap in (Overlap.SKIP, Overlap.REPLACE)
    )
    for of in (skip, replaced):
        await add(store, of)
        await trigger(store, triggered(of, NOW))
        await trigger(store, triggered(of, NOW + 1))
    assert await stats_counts(store) == (1, 1, 3, 12)
    # replaced at the claim
    await store.cancel_executions(reason=Reason.REQUESTED, now=NOW, job_id=replaced.id)
    of = job(schedule=every(SECOND, anchor=NOW, ends_at=NOW + SECOND), overlap=Overlap.REPLACE)
    await add(store, of)
    await claim(store, NOW)
    await claim(store, NOW + SECOND)
    assert await stats_counts(store) == (1, 1, 5, 12)
    # lost
    await add(store, job(schedule=at(NOW), delivery=DeliveryMode.AT_MOST_ONCE))
    await claim(store, NOW + 2 * SECOND)
    await store.leave("inc-a")
    lost = [one for one in await rescue_all(store, NOW + 3 * SECOND) if one.state.final]
    assert len(lost) == 1
    assert await stats_counts(store) == (1, 2, 5, 12)


async def test_attempts_and_lateness_are_counted_when_an_execution_ends(store: Store) -> None:
    await add(store, job(schedule=at(NOW), retry=RetryPolicy(initial=SECOND, jitter=0)))
    await join(store)
    await record(store, fail(await claim_one(store), NOW + 40))
    assert (await store.stats(since=NOW, now=NOW)).totals.attempts == 0
    again = await claim_one(store, NOW + 2 * SECOND)
    await record(store, succeed(again, NOW + 2 * SECOND))
    tally = (await store.stats(since=NOW, now=NOW)).totals
    assert tally.attempts == 2
    late = tally.percentile(0.5)
    assert late is not None
    assert 30 < late <= 50, "by its first attempt, which left 40 ms late"


async def test_counts_come_by_minute_oldest_first_without_empty_ones(store: Store) -> None:
    of = job(schedule=at(FAR))
    await add(store, of)
    await join(store)
    for minute in (0, 1, 3):
        now = NOW + minute * MINUTE
        await trigger(store, triggered(of, now), now=now)
        await record(store, succeed(await claim_one(store, now, ahead=0), now), now=now)
    await trigger(store, by_hand := triggered(of, NOW + 5))
    await store.cancel_executions(
        reason=Reason.REQUESTED, now=NOW + MINUTE + 9, execution_id=by_hand.id
    )
    stats = await store.stats(since=NOW, now=NOW + HOUR)
    assert [(minute - NOW, counts(tally)) for minute, tally in stats.minutes] == [
        (0, (1, 0, 0, 0)),
        (MINUTE, (1, 0, 1, 0)),
        (3 * MINUTE, (1, 0, 0, 0)),
    ]
    assert counts(stats.totals) == (3, 0, 1, 0)


async def test_counts_of_all_nodes_are_added_up(store: Store) -> None:
    await add(store, *(job(schedule=at(NOW)) for _ in range(3)))
    await join(store, "inc-a", "inc-b")
    for incarnation, limit in (("inc-a", 1), ("inc-b", 2)):
        for claimed in (await claim(store, limit=limit, incarnation=incarnation)).claims:
            await record(store, succeed(claimed, NOW), incarnation=incarnation)
    await store.leave("inc-b")
    stats = await store.stats(since=NOW, now=NOW)
    assert stats.totals.succeeded == 3
    assert [(minute, tally.succeeded) for minute, tally in stats.minutes] == [(NOW, 3)]


async def test_counts_begin_with_the_minute_that_was_asked_for(store: Store) -> None:
    await history_at(store, job(), NOW, NOW + MINUTE, NOW + 2 * MINUTE)
    assert await stats_counts(store, since=NOW + MINUTE) == (2, 0, 0, 0)
    assert await stats_counts(store, since=NOW + 3 * MINUTE) == (0, 0, 0, 0)


async def test_modifying_returned_statistics_does_not_affect_the_store(store: Store) -> None:
    await history_at(store, job(), NOW)
    stats = await store.stats(since=NOW, now=NOW)
    stats.totals.succeeded = 99
    stats.minutes[0][1].succeeded = 99
    assert await stats_counts(store) == (1, 0, 0, 0)


async def test_the_next_fires_are_returned_with_their_due_instants(store: Store) -> None:
    spread = job("spread", every(HOUR, anchor=NOW + HOUR, jitter=MINUTE))
    first = timer(spread)
    assert first is not None
    others = [job(schedule=at(NOW + n * DAY)) for n in (3, 1, 2)]
    await add(store, spread, *others)
    stats = await store.stats(since=NOW, now=NOW, next_fires=3)
    assert [(one.id, due_at) for one, due_at in stats.next_fires] == [
        (spread.id, first.due_at),
        (others[1].id, NOW + DAY),
        (others[2].id, NOW + 2 * DAY),
    ]
    assert stats.next_fires[0][0] == spread


async def test_jobs_that_do_not_fire_are_not_among_the_next(store: Store) -> None:
    paused, deleted, done = (
        job(schedule=at(NOW + 1)),
        job(schedule=at(NOW + 2)),
        job(schedule=at(NOW)),
    )
    await add(store, paused, deleted, done)
    await join(store)
    await pause(store, paused)
    await delete(store, deleted)
    await claim(store)
    with_timer = job(schedule=at(NOW + 3))
    await add(store, with_timer)
    await change(store, with_timer, status=JobStatus.CANCELLED, timer=timer(with_timer))
    assert list((await store.stats(since=NOW, now=NOW)).next_fires) == []


async def test_an_open_store_responds(store: Store) -> None:
    await store.ping()


async def test_a_store_can_be_closed_twice(store: Store) -> None:
    await store.close()
    await store.close()
