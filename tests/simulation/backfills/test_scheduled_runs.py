"""A backfill shares its job's queue with scheduled runs, and uses the gaps of replace and pools."""

import asyncio
from itertools import combinations

import pytest

from tests.simulation.backfills.site import EVERY_STORE, MINUTELY, NOONS, simulate
from tests.support.scale import sampled
from tests.support.stories.clock import MINUTE
from tests.support.tables import table

PAST = {"from": "2027-01-11T00:00", "to": "2027-01-11T00:11"}


def scheduled(site, job="load"):
    return [one for one in site.calls if one.job == job and one.period.startswith("2027-01-12")]


def overlapping(calls):
    return [(one, other) for one, other in combinations(calls, 2) if other.started < one.ended]


@pytest.mark.slow
@pytest.mark.parametrize(("overlap", "delay"), [("skip", 11), ("queue", 11), ("replace", 0.1)])
def test_a_scheduled_run_waits_for_at_most_one_run_and_overlaps_none(overlap, delay):
    async def story(site):
        await site.add_job(schedule=MINUTELY, overlap=overlap)
        site.duration = 11
        await site.backfill(PAST)
        assert (await site.finish())["succeeded"] == 12
        await site.until(3.5 * MINUTE)
        assert len(scheduled(site)) >= 3
        assert [one.delay for one in scheduled(site) if one.delay > delay] == []
        assert overlapping(site.calls) == []

    simulate(story)


@pytest.mark.slow
@table(
    ("fields", "seconds"),
    {
        "a tracked job's run takes over half of its interval": ({"track": "every"}, 35),
        "a tracked job's run takes nearly all of it": ({"track": "every"}, 50),
        "a poll's run takes over half of it": ({}, 35),
        "twice a run's duration just exceeds the gap": ({"overlap": "queue"}, 21),
    },
)
def test_a_busy_job_takes_turns_with_its_backfill(fields, seconds):
    async def story(site):
        await site.add_job(schedule=MINUTELY, timeout=55, **fields)
        site.duration = seconds
        await asyncio.sleep(2 * MINUTE)
        await site.backfill({"from": "2027-01-11T00:00", "to": "2027-01-11T00:02"})
        assert (await site.finish(within=30 * MINUTE))["succeeded"] == 3
        minutes = [int(one.period[14:16]) for one in scheduled(site)]
        assert minutes == list(range(1, len(minutes) + 1))
        assert max(one.delay for one in scheduled(site)) < 3 * seconds
        assert (overlapping(site.calls), await site.incidents()) == ([], [])

    simulate(story)


TRACKED = {"track": "every"}
REPORT = {"report": {"after": ["load"]}}
LONG_CHAIN = REPORT | {"send": {"after": ["report"]}}


@pytest.mark.slow
@table(
    ("fields", "later", "seconds", "succeeded"),
    {
        "a child outlasts the delay": (TRACKED, REPORT, 42, 2),
        "so does a longer chain": (TRACKED, LONG_CHAIN, 35, 2),
        "a poll queues behind the backfill instead of skipping": ({}, {}, 25, 2),
        "so does a job that states skip": ({"overlap": "skip"}, {}, 25, 2),
        "replace allows a gap that delays nothing": ({"overlap": "replace"}, {}, 25, 2),
        "replace would cancel a run that delays another": ({"overlap": "replace"}, {}, 35, 0),
    },
)
def test_a_backfill_costs_no_scheduled_run(fields, later, seconds, succeeded):
    async def story(site):
        await site.add_job(schedule=MINUTELY, timeout=55, **fields)
        for name, own in later.items():
            await site.add_job(name, None, **own)
        site.duration = lambda call: seconds if call.job == "load" else 20
        await asyncio.sleep(2 * MINUTE)
        await site.backfill({"from": "2027-01-11T00:00", "to": "2027-01-11T00:01"})
        await asyncio.sleep(7 * MINUTE + 50)
        assert (await site.progress())["succeeded"] == succeeded
        for name in ("load", *later):
            assert [int(one.period[14:16]) for one in scheduled(site, name)][:8] == [*range(1, 9)]
        assert await site.incidents() == []

    simulate(story)


@pytest.mark.slow
def test_a_backfill_that_replace_leaves_no_gap_alerts_and_says_why():
    async def story(site):
        await site.add_job(schedule=MINUTELY, timeout=55, overlap="replace")
        site.duration = 45
        await asyncio.sleep(2 * MINUTE)
        await site.backfill({"from": "2027-01-11T00:00", "to": "2027-01-11T00:01"})
        await asyncio.sleep(21 * MINUTE)
        (problem,) = await site.problems()
        assert "a gap between scheduled runs, which would replace it" in problem["cause"]

    simulate(story)


@pytest.mark.slow
def test_a_run_that_waits_in_a_long_queue_is_no_stall():
    async def story(site):
        await site.add_job(overlap="queue", timeout=200)
        site.duration = 3 * MINUTE
        for _ in range(10):
            await site.api("POST", "/jobs/load/trigger")
        await asyncio.sleep(1)
        await site.backfill({"from": NOONS[0], "to": NOONS[0]})
        assert (await site.finish(within=35 * MINUTE))["succeeded"] == 1
        assert (site.periods()[10:], await site.incidents()) == (NOONS[:1], [])

    simulate(story)


@pytest.mark.slow
def test_a_repair_of_a_job_that_is_busy_most_of_the_time_runs():
    async def story(site):
        await site.add_job(schedule=MINUTELY, timeout=55, track="every")
        site.duration, site.fails = 35, lambda _: len(site.calls) == 1
        await asyncio.sleep(3 * MINUTE)
        await site.api("POST", "/jobs/load/repairs")
        assert (await site.finish(within=3 * MINUTE))["succeeded"] == 1
        assert site.periods().count("2027-01-12T00:01:00Z") == 2

    simulate(story)


@pytest.mark.slow
def test_with_replace_a_run_that_could_time_out_after_the_scheduled_time_does_not_start():
    async def story(site):
        await site.add_job(schedule={"cron": "2 * * * *"}, overlap="replace", timeout=100)
        await asyncio.sleep(MINUTE)
        site.duration = lambda call: 90 if call.delay > MINUTE else 1
        await site.backfill({"from": "2027-01-11T00:00", "to": "2027-01-11T00:59"})
        await site.finish()
        assert site.periods() == ["2027-01-12T00:02:00Z", "2027-01-11T00:02:00Z"]

    simulate(story)


@pytest.mark.slow
@pytest.mark.parametrize("store", EVERY_STORE)
@pytest.mark.parametrize(
    "limit", sampled([{"concurrency": 1}, {"rate": "4/minute"}], {"concurrency": 1})
)
def test_the_scheduled_runs_of_other_jobs_keep_their_place_in_the_pool(limit, store):
    async def story(site):
        await site.api("PUT", "/pools/db", limit)
        await site.add_job("other", MINUTELY, pool="db")
        site.duration = 11
        for name in ("load", "second"):
            await site.add_job(name, pool="db")
        await site.api("POST", "/jobs/second/trigger")
        await site.api("POST", "/jobs/load/trigger")
        await asyncio.sleep(35)
        for name in ("load", "second"):
            await site.backfill(job=name)
        for name in ("load", "second"):
            await site.finish(name)
            assert site.periods(name)[1:] == NOONS
        assert len(scheduled(site, "other")) >= 3
        assert [one.delay for one in scheduled(site, "other") if one.delay > 0.1] == []
        assert overlapping(site.calls) == []

    simulate(story, store)


@pytest.mark.slow
@pytest.mark.parametrize("store", EVERY_STORE)
def test_with_replace_a_long_run_gives_way_and_its_period_runs_once_more(store):
    async def story(site):
        first = "2027-01-11T00:00:00Z"
        await site.add_job(schedule=MINUTELY, overlap="replace", timeout=200)
        site.duration = lambda call: (
            150 if call.period == first and site.periods().count(first) == 1 else 1
        )
        await site.backfill(PAST)
        done = await site.finish()
        assert (done["succeeded"], done["failed"]) == (12, 0)
        assert site.periods().count(first) == 2
        assert {one.delay < 0.1 for one in scheduled(site)} == {True}
        names = {one["name"] for each in await site.incidents() for one in each["subjects"]}
        assert "load" not in names

    simulate(story, store)


@pytest.mark.slow
@pytest.mark.parametrize("rival", ["load", "other"])
def test_the_first_run_of_a_new_job_does_not_start_just_before_a_scheduled_run(rival):
    async def story(site):
        await site.api("PUT", "/pools/db", {"concurrency": 1})
        if rival == "load":
            await site.add_job(schedule=MINUTELY, overlap="skip")
        else:
            await site.add_job("other", MINUTELY, pool="db")
            await site.add_job(pool="db")
        site.duration = 11
        await asyncio.sleep(55)
        await site.backfill({"from": "2027-01-11T12:00", "to": "2027-01-11T12:00"})
        assert (await site.finish())["succeeded"] == 1
        assert [one.delay < 0.1 for one in scheduled(site, rival)] == [True]

    simulate(story)


@pytest.mark.parametrize("store", EVERY_STORE)
def test_a_job_with_the_pool_only_in_its_metadata_does_not_delay_a_backfill(store):
    async def story(site):
        await site.api("PUT", "/pools/db", {"rate": "1/minute"})
        await site.add_job("other", MINUTELY, overlap="skip", metadata={"pool": "db"})
        await site.add_job(pool="db")
        await site.backfill()
        await asyncio.sleep(30)
        assert site.periods() == NOONS[:1]

    simulate(story, store)
