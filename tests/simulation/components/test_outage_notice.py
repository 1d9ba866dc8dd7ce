"""After an outage that cost runs, Tocsin says that it was down."""

from asyncio import sleep

import pytest

from tests.support.stories.installation import MINUTE, STORES, simulate

TARGET = {"url": "https://example.com/job"}


async def go_down(site, seconds):
    await sleep(20)
    await site.kill("node-1")
    await sleep(seconds)
    await site.start("node-1")
    await sleep(MINUTE)


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_skipped_runs_cause_one_message_in_their_namespace(store):
    async def story(site):
        await site.add_channel("team", "shop")
        job = {"schedule": {"every": "1m"}, "target": TARGET}
        await site.api("PUT", "/jobs/poll", job | {"misfire": {"policy": "skip"}}, namespace="shop")
        await site.api("PUT", "/jobs/made-up", job, namespace="shop")
        await go_down(site, 4 * MINUTE + 20)
        runs = await site.api("GET", "/executions?state=skipped", namespace="shop")
        skipped = sum(run["skipped_count"] for run in runs["items"] if run["reason"] == "misfire")
        (problem,) = await site.problems("shop")
        assert problem["kind"] == "outage_skipped_runs"
        assert f"and skipped {skipped} runs of poll, made-up. " in problem["cause"]
        for name in ("poll", "made-up"):
            await site.api("DELETE", f"/jobs/{name}", namespace="shop")
        await site.fast_forward(15 * MINUTE)
        assert await site.problems("shop") == []
        assert (site.events("team"), site.events("ops")) == (["opened", "closed"], [])
        assert (await site.incidents("shop"))[0]["closing"] != "recovered"

    simulate(story, store)


@pytest.mark.slow(except_for=["600-sqlite"])
@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("seconds", [9 * MINUTE + 45, 10 * MINUTE])
def test_runs_that_the_latest_has_made_up_for_are_news_only_from_ten_minutes(seconds, store):
    async def story(site):
        await site.api("PUT", "/jobs/poll", {"schedule": {"every": "1m"}, "target": TARGET})
        await go_down(site, seconds)
        assert (await site.api("GET", "/executions?state=skipped"))["items"]
        if seconds < 10 * MINUTE:
            assert (await site.problems(), site.events()) == ([], [])
            return
        (problem,) = await site.problems()
        assert site.events() == ["opened"]
        assert "was down from Tue 12 Jan 00:00 to Tue 12 Jan 00:10 (UTC)" in problem["cause"]
        assert "log" not in problem["remedy"]

    simulate(story, store)


@pytest.mark.slow
def test_an_outage_whose_runs_are_all_caught_up_is_quiet():
    async def story(site):
        job = {"schedule": {"every": "2m"}, "target": TARGET}
        await site.api("PUT", "/jobs/poll", job)
        await go_down(site, 2 * MINUTE)
        assert (await site.problems(), site.events()) == ([], [])

    simulate(story)


@pytest.mark.parametrize("store", STORES)
def test_a_long_outage_counts_the_runs_that_started_late_and_names_the_longest_delay(store):
    async def story(site):
        for minute in (5, 10, 15, 59):
            schedule = {"at": f"2027-01-12T00:{minute:02}:00Z"}
            await site.api(
                "PUT", f"/jobs/remind-{minute}", {"schedule": schedule, "target": TARGET}
            )
        await go_down(site, 25 * MINUTE - 20)
        (problem,) = await site.problems()
        assert problem["cause"].endswith(
            "(UTC). It was up to 20m late in starting 3 runs of remind-10, remind-15, remind-5"
        )
        assert (site.events(), "skipped" in problem["remedy"]) == (["opened"], False)

    simulate(story, store)


def test_a_job_whose_undone_work_warns_is_not_reported_twice():
    async def story(site):
        job = {"schedule": {"every": "1m"}, "target": TARGET, "track": "every"}
        await site.api("PUT", "/jobs/bill", job)
        await go_down(site, 4 * MINUTE + 20)
        await sleep(MINUTE)
        assert [problem["kind"] for problem in await site.problems()] == ["work_dropped"]

    simulate(story)
