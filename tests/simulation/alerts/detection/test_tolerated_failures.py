"""A failure that a rule tolerates sends no warning about its undone work."""

import pytest

from tests.support.stories.clock import DAY, HOUR, MINUTE
from tests.support.stories.installation import STORES, simulate_with_email

NIGHTLY = "0 2 * * *"
RULES = [{"failures": 3, "severity": "critical"}, {"on": ["missed"]}]


async def add_billing(site, rule):
    await site.api("PUT", "/rules/billing", rule)
    await site.add_job("bill", NIGHTLY, track="every")


async def refuse():
    return 500, None


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("rule", RULES, ids=["failures", "on"])
def test_the_failure_is_listed_and_summarized_but_opens_no_incident(rule, store):
    async def story(site):
        await add_billing(site, rule)
        site.receivers["bill"] = refuse
        await site.jump(2 * HOUR, stay=5 * MINUTE)
        assert (await site.incidents(), site.inbox) == ([], [])
        assert len((await site.api("GET", "/undone"))["items"]) == 1
        del site.receivers["bill"]
        await site.jump(DAY + 2 * HOUR)
        await site.jump(DAY + 8 * HOUR, stay=2 * MINUTE)
        ((_, _, summary),) = site.inbox
        assert "bill" in summary

    simulate_with_email(story, store)


@pytest.mark.slow
def test_the_third_failure_alerts():
    async def story(site):
        await add_billing(site, RULES[0])
        site.receivers["bill"] = refuse
        for night in range(3):
            assert await site.incidents() == []
            await site.jump(night * DAY + 2 * HOUR, stay=3 * MINUTE)
        (incident,) = await site.incidents()
        assert [subject["name"] for subject in incident["subjects"]] == ["bill"]

    simulate_with_email(story)


@pytest.mark.slow(except_for=["on"])
@pytest.mark.parametrize("rule", RULES, ids=["failures", "on"])
def test_work_that_is_undone_for_another_reason_still_warns(rule):
    async def story(site):
        await add_billing(site, rule)
        await site.jump(HOUR + 30 * MINUTE)
        await site.api("PATCH", "/jobs/bill", {"schedule": {"cron": "0 1 * * *"}})
        await site.until(site.time + 3 * MINUTE)
        (incident,) = await site.incidents()
        assert [subject["name"] for subject in incident["subjects"]] == ["undone/bill"]

    simulate_with_email(story)
