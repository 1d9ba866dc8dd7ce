"""A check-in's schedule that Tocsin cannot read is not taken for no schedule."""

from asyncio import sleep

import pytest

from tests.support.stories.installation import MINUTE, STORES, simulate_with_email


async def check_in(site, slug, cron, status="ok"):
    config = cron and {"schedule": {"type": "crontab", "value": cron}}
    body = {"status": status, "monitor_config": config}
    found, _ = await site.deployment.request("POST", f"/api/1/cron/{slug}/key/", body)
    assert found < 300


async def monitor(site, slug):
    listed = (await site.api("GET", "/monitors"))["items"]
    return next(one for one in listed if one["name"].endswith(slug))


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("status", ["ok", "in_progress"])
def test_one_warning_names_the_monitors_without_a_schedule_until_they_have_one(status, store):
    async def story(site):
        await check_in(site, "kept", "0 3 * * *")
        schedules = {"mail": "every day at five", "sync": "61 * * * *", "kept": "x", "plain": None}
        for slug, cron in schedules.items():
            await check_in(site, slug, cron, status)
        await sleep(3 * MINUTE)
        await check_in(site, "late", "noon", status)
        await sleep(3 * MINUTE)
        ((_, subject, text),) = site.inbox
        assert ("would go unnoticed" in subject, "61 * * * *" in text) == (True, True)
        (warning,) = await site.open_incidents()
        named = {one["name"].rpartition("-")[2] for one in warning["subjects"]}
        assert (warning["severity"], named) == ("warning", {"mail", "sync", "late"})
        advice = (await monitor(site, "sync"))["advice"]
        assert ("`61 * * * *`" in advice, "use 0-59" in advice) == (True, True)

        await check_in(site, "sync", "0 4 * * *", status)
        assert (await monitor(site, "sync"))["advice"] is None
        mail, late = await monitor(site, "mail"), await monitor(site, "late")
        await site.api("PATCH", f"/monitors/{mail['name']}", {"schedule": {"cron": "0 5 * * *"}})
        await site.api("DELETE", f"/monitors/{late['name']}")
        await sleep(3 * MINUTE)
        assert await site.open_incidents() == []

    simulate_with_email(story, store)


@pytest.mark.slow
def test_the_warning_stays_if_an_edit_keeps_the_corrected_schedule_from_applying():
    async def story(site):
        await check_in(site, "mail", "noon")
        name = (await monitor(site, "mail"))["name"]
        await site.api("PATCH", f"/monitors/{name}", {"tags": ["shop"]})
        await check_in(site, "mail", "0 12 * * *")
        await sleep(3 * MINUTE)
        assert len(await site.open_incidents()) == 1
        assert "does not apply" in (await monitor(site, "mail"))["advice"]

    simulate_with_email(story)


@pytest.mark.slow
def test_a_miss_of_the_earlier_schedule_names_the_refused_one():
    async def story(site):
        await check_in(site, "mail", "30 * * * *")
        await check_in(site, "mail", "noon")
        await site.jump(40 * MINUTE, stay=MINUTE)
        assert "`noon` is refused" in site.inbox[0][2]

    simulate_with_email(story)
