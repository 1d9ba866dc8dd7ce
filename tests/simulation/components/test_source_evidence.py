"""A source's monitor is green only with evidence, and alerts only past its scheduler's limits."""

import asyncio
from asyncio import sleep

import pytest

from tests.support.stories.installation import MINUTE, simulate
from tocsin.domain.instant import DAY, SECOND, format_instant, parse_instant

SHOP, JOB = "/sources/shop", "/monitors/shop.job"
MINUTELY, DAILY = {"cron": "* * * * *"}, {"every": "24h"}


async def start_source(site, *entries, **fields):
    """Send a request at every interval; return its body, which the caller may change."""
    body = {"kind": "test", "instance": "a", "entries": list(entries) or None, **fields}

    async def send():
        while True:
            await site.api("PUT", SHOP, body)
            await sleep(15)

    site.tasks.append(asyncio.create_task(send()))
    await sleep(1)
    return body


async def report(site, status, **fields):
    return await site.api("POST", f"{JOB}/reports", {"status": status, "run": "1", **fields})


def only_alert(site):
    assert site.events() == ["opened"]
    return site.messages["ops"][0]["data"]["incident"]["subjects"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fields", "quiet_for"),
    [
        ({"status": "failed", "will_retry": True, "resumes_in": "3m"}, 4),
        ({"status": "started"}, 1),
    ],
    ids=["retry", "none"],
)
def test_a_delayed_retry_postpones_the_one_alert(fields, quiet_for):
    async def story(site):
        await start_source(site, {"key": "job", "schedule": MINUTELY})
        await site.api("PATCH", JOB, {"owner": "me"})
        assert (await report(site, **fields))["health"] == "new"
        await sleep(quiet_for * MINUTE)
        assert site.events() == []
        await sleep(2.5 * MINUTE)
        assert only_alert(site)[0]["trouble"] == "overrun"

    simulate(story)


@pytest.mark.slow
@pytest.mark.parametrize("setting", ["grace", "longest_run"])
def test_a_users_setting_wins_over_the_limits(setting):
    async def story(site):
        limits = {"max_wait": "1h", "max_duration": "1h"}
        await start_source(site, {"key": "job", "schedule": MINUTELY, **limits})
        await site.api("PATCH", JOB, {setting: "10s"})
        if setting == "longest_run":
            await report(site, "failed", will_retry=True, resumes_in="1h")
        await sleep(2.5 * MINUTE)
        only_alert(site)

    simulate(story)


@pytest.mark.slow
def test_a_blocked_run_must_start_again_within_the_grace():
    async def story(site):
        await start_source(site, {"key": "job", "schedule": DAILY, "grace": "20s"})
        await report(site, "started")
        await report(site, "log", error="no node", blocked=True)
        await report(site, "started")
        await sleep(1.5 * MINUTE)
        await report(site, "log", error="no image", blocked=True)
        await sleep(1.5 * MINUTE)
        assert only_alert(site)[0]["error"] == "no image"

    simulate(story)


@pytest.mark.slow
def test_entries_that_are_broken_at_discovery_give_one_alert():
    async def story(site):
        now = parse_instant((await site.api("PUT", "/monitors/clock", {}))["created_at"])

        def entry(key, status, age, **fields):
            last = {"status": status, "at": format_instant(now - age), "error": f"{key}!"}
            return {"key": key, "schedule": DAILY, "last_run": last, **fields}

        statuses = "failed", "waiting", "idle", "started"
        await start_source(
            site,
            *(entry(status, status, 900 * DAY) for status in statuses),
            *(entry(f"just-{status}", status, SECOND) for status in statuses[1:]),
            entry("suspended", "failed", DAY, enabled=False),
            entry("tolerant", "failed", DAY, failures=2),
        )
        await sleep(10)
        troubles = {each["title"]: each["trouble"] for each in only_alert(site)}
        assert troubles == dict(
            zip(statuses, ("failed", "missed", "missed", "overrun"), strict=True)
        )
        await sleep(3 * MINUTE)
        only_alert(site)
        for key in statuses:
            await site.api("POST", f"/monitors/shop.{key}/reports", {"status": "succeeded"})
        await sleep(MINUTE)
        assert site.events()[-1] == "closed"

    simulate(story)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("has_worked", "still_lists", "kind"),
    [
        (False, False, "source_problem"),
        (True, False, "source_offline"),
        (True, True, "source_problem"),
    ],
)
def test_an_adapters_own_trouble_gives_one_alert_with_its_cause(has_worked, still_lists, kind):
    async def story(site):
        entries = [{"key": "job"}]
        body = await start_source(site, *entries * has_worked)
        error = "no access to redis://shop:hunter2@db"
        body |= {"entries": entries if still_lists else None, "error": error}
        await sleep(5 * MINUTE)
        (alert,) = only_alert(site)
        assert [problem["kind"] for problem in await site.problems()] == [kind]
        assert ("no access" in alert["error"], "hunter2" in alert["error"]) == (True, False)
        body |= {"entries": entries, "error": None}
        await sleep(1.5 * MINUTE)
        assert site.events() == ["opened", "closed"]

    simulate(story)


def test_the_removal_of_the_last_entry_gives_no_alert():
    async def story(site):
        body = await start_source(site, {"key": "job", "schedule": MINUTELY}, complete=True)
        body["entries"] = []
        await sleep(3 * MINUTE)
        assert ((await site.api("GET", JOB))["health"], site.events()) == ("paused", [])

    simulate(story)


@pytest.mark.slow
def test_a_skipped_run_ends_a_miss_but_no_failure():
    async def story(site):
        async def run(*numbers):
            for number in numbers:
                shown = await report(site, "skipped", run=str(number), skip_reason="nothing_to_do")
                await sleep(MINUTE)
            return shown["health"], len((await site.api("GET", "/incidents?open=true"))["items"])

        await start_source(site, {"key": "job", "schedule": MINUTELY})
        assert await run(1, 2, 3) == ("up", 0)
        await sleep(2 * MINUTE)
        assert only_alert(site)
        assert await run(4) == ("unknown", 0)
        await report(site, "failed", run="5")
        assert await run(6) == ("down", 1)

    simulate(story)
