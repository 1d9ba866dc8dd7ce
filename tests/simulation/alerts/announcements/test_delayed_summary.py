"""Quiet hours delay the daily summary, and leave the headline green for what only rests."""

from asyncio import sleep

import pytest

from tests.simulation.components.sources import Instance, report
from tests.support.stories.clock import DAY, HOUR, MINUTE
from tests.support.stories.installation import STORES, simulate_with_email

pytestmark = pytest.mark.slow

NIGHT = {"recurring": {"cron": "0 3 * * *"}, "duration": "8h"}
"""From 22:00 to 06:00 in New York, which includes the summary's 08:00 UTC."""


async def refuse():
    return 500, None


async def pass_the_morning(site, day):
    for time in (8 * HOUR, 11 * HOUR, 11 * HOUR + 10 * MINUTE, 15 * HOUR):
        await site.jump(day * DAY + time, stay=3 * MINUTE)


def summaries(site):
    return [(time // HOUR, text) for time, title, text in site.inbox if "Daily summary" in title]


@pytest.mark.parametrize("store", STORES)
def test_a_backup_that_keeps_failing_is_repeated_once_a_day_after_the_quiet_hours(store):
    async def story(site):
        await site.api("PUT", "/silences/night", NIGHT)
        site.receivers["backup"] = refuse
        await site.add_job("backup", "0 4 * * *")
        for day in range(4):
            await site.jump(day * DAY + 4 * HOUR, stay=30)
            await pass_the_morning(site, day)
        assert (site.inbox[0][0] // HOUR, site.subjects()[0]) == (11, "Failed: backup")
        assert [hour for hour, _ in summaries(site)] == [24 + 11, 48 + 11, 72 + 11]

    simulate_with_email(story, store)


def test_undone_work_of_the_night_is_heard_of_although_the_next_run_has_succeeded():
    async def story(site):
        await site.api("PUT", "/silences/night", NIGHT)
        await site.add_job("payout", "0 4,5 * * *", delivery="at_most_once")
        for time, receivers in ((4, {}), (5, {}), (28, {"payout": refuse}), (29, {})):
            site.receivers = receivers
            await site.jump(time * HOUR, stay=30)
        await pass_the_morning(site, 1)
        ((time, _, text),) = site.inbox
        assert (time // HOUR, "payout" in text) == (24 + 11, True)

    simulate_with_email(story)


def test_what_has_healed_or_still_waits_for_its_next_run_is_left_out():
    async def story(site):
        await site.api("PUT", "/silences/night", NIGHT)
        await site.add_monitor("laptop", "45 4,11 * * *")
        await site.api("PUT", "/monitors/healed", {})
        for time in (4, 11):
            await site.jump(time * HOUR + 45 * MINUTE)
            await site.report("laptop", "succeeded")
        await site.jump(DAY + 5 * HOUR)
        await site.report("healed", "failed")
        await site.jump(DAY + 8 * HOUR, stay=MINUTE)
        await site.report("healed", "succeeded")
        await site.jump(DAY + 11 * HOUR, stay=5 * MINUTE)
        assert site.inbox == []

    simulate_with_email(story)


@pytest.mark.parametrize(
    ("silence", "is_green"),
    [({"recurring": {"cron": "5 0 * * *"}, "duration": "8h"}, True), ({}, False)],
    ids=["recurring", "one-off"],
)
def test_a_source_that_is_off_in_its_quiet_hours_leaves_the_headline_green(silence, is_green):
    async def story(site):
        async def headline():
            return (await site.api("GET", "/attention:summary"))["headline"]

        staging = Instance(site, "staging", "mail", "sync")
        await site.until(5 * MINUTE + 10)
        await site.api("PUT", "/silences/night", silence)
        staging.on = False
        await sleep(15 * MINUTE)
        resting = await headline()
        assert (resting["level"] == "ok", "silenced" in resting["detail"]) == (is_green,) * 2
        await report(site, "mail", "failed")
        await sleep(20)
        assert (await headline())["level"] != "ok"

    simulate_with_email(story)


@pytest.mark.parametrize(
    ("silences", "hours"),
    [
        ([("0 3 * * *", "7h"), ("0 9 * * *", "3h")], [36, 60, 84]),
        ([("0 18 * * WED", "36h")], [32, 78]),
    ],
    ids=["one follows another", "ends before eight"],
)
def test_a_day_has_one_summary_however_the_silences_fall(silences, hours):
    async def story(site):
        await site.api("PUT", "/monitors/backup", {})
        await site.report("backup", "failed")
        for number, (cron, duration) in enumerate(silences):
            body = {"recurring": {"cron": cron}, "duration": duration}
            await site.api("PUT", f"/silences/quiet-{number}", body)
        for day in range(1, 4):
            for hour in (6, 8, 10, 12):
                await site.jump(day * DAY + hour * HOUR, stay=3 * MINUTE)
        assert [hour for hour, _ in summaries(site)] == hours

    simulate_with_email(story)
