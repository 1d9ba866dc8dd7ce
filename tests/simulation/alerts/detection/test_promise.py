"""The promise, judged by the ledger of work and the inbox alone."""

import asyncio
import random

import pytest

from tests.simulation.alerts.detection.ways import (
    CRON,
    JOB_WAYS,
    OTHER_REASONS,
    PERIOD,
    PROGRAM_WAYS,
)
from tests.support.stories.clock import DAY, HOUR, MINUTE
from tests.support.stories.installation import simulate_with_email
from tocsin.domain.executions.model import Reason

pytestmark = pytest.mark.slow

SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.exhaustive) for seed in range(1, 20))]


def test_every_reason_for_a_skip_is_tried_or_explained():
    assert set(Reason) == {way for way in JOB_WAYS if isinstance(way, Reason)} | set(OTHER_REASONS)


async def run_program(site, name, ways, rng, breaks_at):
    while True:
        await site.until((site.time // PERIOD + 1) * PERIOD + rng.uniform(0, 5))
        if site.time < breaks_at:
            await site.work(name)
        else:
            await PROGRAM_WAYS[rng.choice(ways)](site, name)


async def assert_announced(site, thresholds):
    """Check that people hear of each subject in the net's time and ten minutes, and again."""
    await site.until((max(thresholds.values()) + 3) * PERIOD + 11 * MINUTE)
    for name, threshold in thresholds.items():
        emails, stopped_at = site.inboxes[name], site.ledger[name][-1]
        assert emails, f"nobody has heard of {name}"
        assert stopped_at < emails[0][0] <= stopped_at + threshold * PERIOD + 11 * MINUTE, name
        assert not emails[-1][1].startswith("Recovered"), name
    for task in site.tasks:
        task.cancel()
    await site.jump(6 * DAY + 8 * HOUR, stay=MINUTE)
    for name in thresholds:
        recent = [text for at, _, text in site.inboxes[name] if at > 6 * DAY]
        assert any(name in text for text in recent), f"{name} is not mentioned again"


@pytest.mark.parametrize("seed", SEEDS)
def test_people_hear_of_a_program_that_stops_doing_its_work(seed):
    async def story(site):
        rng, thresholds = random.Random(seed), {}
        alone = [[way] for way in PROGRAM_WAYS]
        mixed = [rng.sample(sorted(PROGRAM_WAYS), rng.randint(2, 4)) for _ in range(12)]
        for ways in alone + mixed:
            name = f"{'-'.join(ways[0].split())}-{len(thresholds)}"
            fields = {key: rng.choice([1, 3, 3, 4]) for key in ("failures", "misses")}
            thresholds[name] = max(3, *fields.values())
            await site.add_inbox(name)
            await site.add_monitor(name, CRON, channels=[name], **fields)
            program = run_program(site, name, ways, random.Random(rng.random()), 3 * PERIOD)
            site.tasks.append(asyncio.create_task(program))
        await assert_announced(site, thresholds)

    simulate_with_email(story)


@pytest.mark.parametrize("seed", SEEDS[:4])
def test_people_hear_of_a_job_that_stops_doing_its_work(seed):
    async def story(site):
        rng, thresholds = random.Random(seed), {}
        for way in JOB_WAYS:
            name, failures = "-".join(way.split()), rng.choice([1, 3, 4])
            thresholds[name] = max(3, failures)
            await site.add_job(name, CRON)
            await site.add_inbox(name)
            rule = {"when": {"names": [name]}, "failures": failures, "channels": [name]}
            await site.api("PUT", f"/rules/{name}", rule)
        await site.until(2 * PERIOD + 30)
        for name, way in zip(thresholds, JOB_WAYS.values(), strict=True):
            await way(site, name)
        await site.until((max(thresholds.values()) + 3) * PERIOD + 11 * MINUTE)
        unhealthy = await site.api("GET", "/jobs?health=down&health=late&health=unknown")
        assert {job["name"] for job in unhealthy["items"]} >= set(thresholds)
        await assert_announced(site, thresholds)

    simulate_with_email(story)


@pytest.mark.parametrize("seed", SEEDS[:4])
def test_a_healthy_month_sends_nothing(seed):
    async def story(site):
        rng = random.Random(seed)
        await site.add_monitor("two-workers", "0 8 * * *")
        await site.add_monitor("import", "0 8 * * *", failures=3)
        await site.add_monitor("weekly", "0 8 * * 0")
        await site.add_monitor("cron-line", "0 8 * * *", accept_unproven=True)
        await site.add_monitor("busy", "0 8 * * *")
        await site.add_job("bill", "0 8 * * 1-5", overlap="skip")
        for day in range(31):
            weekday = (day + 1) % 7
            await site.jump(day * DAY + 8 * HOUR, stay=0)
            workers = [("succeeded", {}), ("skipped", {"skip_reason": "locked"})]
            runs = [
                site.work(name, status, rng.uniform(0, 3), **fields)
                for name in ["two-workers", "weekly"][: 1 + (weekday == 6)]
                for status, fields in workers
            ]
            result = "skipped" if weekday > 4 else "failed" if day % 10 == 3 else "succeeded"
            runs += [site.work("import", result), site.work("cron-line", "ended")]
            is_locked = day % 7 in {2, 3}
            runs.append(site.work("busy", workers[is_locked][0], **workers[is_locked][1]))
            await asyncio.gather(*runs, asyncio.sleep(20))
            if day % 9 == 4:
                await site.api("POST", "/jobs/bill/pause")
                await site.add_job("bill", "0 8 * * 1-5", overlap="skip", description=str(day))
                await site.kill("node-1")
                await site.start("node-1")
                await site.api("POST", "/jobs/bill/resume")
            await site.jump(day * DAY + 11 * HOUR)
        assert len(site.ledger["bill"]) == 23
        assert site.subjects() == []

    simulate_with_email(story)
