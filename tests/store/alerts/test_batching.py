"""Incidents and notifications do not depend on which results share a transaction."""

import random
from functools import partial

import pytest

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import MINUTE, NOW, SECOND, every, fail, succeed, triggered
from tests.support.monitors.monitors import report
from tests.support.scale import scaled
from tests.support.store import drive
from tests.support.store.stores import InMemory
from tocsin.domain.alerts.policy.selectors import SubjectSelector
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.instant import DAY
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.state import ReportStatus

FAILED, SUCCEEDED = ReportStatus.FAILED, ReportStatus.SUCCEEDED


async def ingest(desk: AlertDesk, results: list[tuple[str, ReportStatus]]) -> None:
    reports = [(desk.known[name].id, report(status, desk.clock.now())) for name, status in results]
    await desk.store.ingest_reports(reports, apply_report)


async def test_a_monitors_failure_is_notified_if_it_recovers_in_the_same_transaction(desk):
    await desk.monitor("it")
    await ingest(desk, [("it", FAILED), ("it", SUCCEEDED)])
    await desk.wait(SECOND)
    assert desk.news() == ["ops closed"]
    assert [view.state.channels for view in await desk.incidents()] == [("ops",)]


@pytest.mark.slow
async def test_a_jobs_failure_is_notified_if_it_recovers_in_the_same_transaction(desk):
    await drive.join(desk.store)
    await desk.job("it", schedule=every(MINUTE), retry=RetryPolicy(max_attempts=1))
    first, second = [await drive.claim_one(desk.store, now) for now in (NOW, NOW + MINUTE)]
    desk.clock.pass_by(MINUTE)
    now = desk.clock.now()
    await drive.record(desk.store, fail(first, now), succeed(second, now), now=now)
    await desk.wait(0)
    assert desk.news() == ["ops closed"]


def split(results: list, rng: random.Random | None) -> list[list]:
    """Cut results into random batches, or without ``rng`` into single ones."""
    batches: list[list] = []
    for result in results:
        if not batches or rng is None or rng.random() < 0.25:
            batches.append([])
        batches[-1].append(result)
    return batches


async def describe(desk: AlertDesk) -> tuple[list, list[str]]:
    incidents = [
        (
            (view.state.closing, view.state.severity, view.state.channels, view.state.notified_at),
            [(item.name, item.count, item.recovered_at) for item in view.subjects],
        )
        for view in await desk.incidents()
    ]
    return incidents, sorted(f"{news.at} {news}" for news in desk.channels.news)


async def play_reports(seed: int, batching: random.Random | None) -> list:
    rng, store = random.Random(seed), InMemory()
    desk, seen = await AlertDesk(store, channels=("ops", "dev")).open(), []
    await desk.rule(
        scope=SubjectSelector(names=("b",)), channels=("dev",), recovered=rng.random() < 0.5
    )
    await desk.quiet(scope=SubjectSelector(names=("c",)), ends_at=NOW + rng.randrange(9) * MINUTE)
    for name in "abc":
        await desk.monitor(name)
    for _ in range(4):
        count = rng.randrange(1, 9)
        results = [(rng.choice("abc"), rng.choice((FAILED, SUCCEEDED))) for _ in range(count)]
        for batch in split(results, batching):
            await ingest(desk, batch)
        await desk.wait(rng.choice((SECOND, 2 * MINUTE, 11 * MINUTE)))
        seen.append(await describe(desk))
    await store.close()
    return seen


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(scaled(20)))
async def test_reports_have_the_same_effect_in_any_batches(seed):
    assert await play_reports(seed, random.Random(seed)) == await play_reports(seed, None)


async def play_runs(seed: int, batching: random.Random | None) -> list:
    rng, store = random.Random(seed), InMemory()
    desk, seen = await AlertDesk(store).open(), []
    await desk.rule(failures=rng.randrange(1, 4), longest=rng.choice((None, SECOND)))
    await store.refresh_policies()
    await drive.join(store)
    job = await desk.job("it", schedule=every(DAY), retry=RetryPolicy(max_attempts=1))
    ends = (fail, fail, succeed, partial(succeed, duration_ms=2.0 * SECOND))
    for _ in range(4):
        now = desk.clock.now()
        for number in range(rng.randrange(1, 6)):
            await drive.trigger(store, triggered(job, now - 9 + number), now=now)
        claims = sorted(await drive.claim_all(store, now), key=lambda claim: claim.execution.id)
        for batch in split([rng.choice(ends)(claim, now) for claim in claims], batching):
            await drive.record(store, *batch, now=now)
        await desk.wait(rng.choice((SECOND, 2 * MINUTE, 11 * MINUTE)))
        seen.append(await describe(desk))
    await store.close()
    return seen


@pytest.mark.slow
@pytest.mark.parametrize("seed", sorted({7, *range(scaled(20))}))  # Over 40 % fail with seed 7.
async def test_runs_have_the_same_effect_in_any_batches(seed):
    assert await play_runs(seed, random.Random(seed)) == await play_runs(seed, None)
