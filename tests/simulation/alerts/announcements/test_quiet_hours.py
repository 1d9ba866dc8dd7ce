"""When a silence ends, a monitor that only missed runs in it gets until its next deadline."""

import pytest

from tests.support.stories.clock import DAY, HOUR, MINUTE
from tests.support.stories.installation import STORES, simulate_with_email

END = 7 * HOUR
SILENCES = {
    "recurring": {"recurring": {"cron": "30 0 * * *"}, "duration": "6h30m"},
    "one-off": {"ends_at": "2027-01-12T07:00:00Z"},
    "deleted": {},
}


async def spend_the_night(site, schedule, silence="recurring", status="succeeded"):
    """Report once in the first hour, and then be off until shortly before the silence ends."""
    await site.api("PUT", "/monitors/laptop", {"schedule": schedule})
    await site.api("PUT", "/silences/night", SILENCES[silence])
    await site.report("laptop", "succeeded")
    await site.jump(31 * MINUTE)
    await site.report("laptop", status)
    for hour in range(1, 7):
        await site.jump(hour * HOUR + 40 * MINUTE)
    await site.jump(END - 10)
    assert await site.health("laptop") == "down"
    if silence == "deleted":
        await site.api("DELETE", "/silences/night")
    await site.until(END + 5)


def headlines(site):
    return [subject.partition(",")[0] for subject in site.subjects()]


async def assert_alert_at(site, time, headline="Missed: laptop"):
    await site.jump(time - 20)
    assert site.inbox == []
    await site.until(time + 5)
    assert headlines(site) == [headline]


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("silence", SILENCES)
def test_a_machine_that_returns_sends_nothing(silence, store):
    async def story(site):
        await spend_the_night(site, {"cron": "30 * * * *"}, silence)
        await site.jump(END + 30 * MINUTE)
        await site.report("laptop", "succeeded")
        await site.jump(END + HOUR)
        assert (site.inbox, await site.open_incidents()) == ([], [])

    simulate_with_email(story, store)


@pytest.mark.exhaustive(except_for=["schedule2-deleted-36"])
@pytest.mark.parametrize(
    ("schedule", "silence", "minutes"),
    [
        *(({"cron": "30 * * * *"}, silence, 36) for silence in SILENCES),
        ({"cron": "0 * * * *"}, "recurring", 6),
        ({"cron": "59 * * * *"}, "recurring", 65),
        ({"every": "1h"}, "recurring", 66),
        ({"every": "100m"}, "recurring", 21),
    ],
)
def test_a_machine_that_stays_off_alerts_at_its_next_deadline(schedule, silence, minutes):
    async def story(site):
        await spend_the_night(site, schedule, silence)
        await assert_alert_at(site, END + minutes * MINUTE)

    simulate_with_email(story)


@pytest.mark.slow(except_for=["30 * * * *-failed-Failed: laptop"])
@pytest.mark.parametrize(
    ("cron", "status", "headline"),
    [("1 */4 * * *", "succeeded", "Missed: laptop"), ("30 * * * *", "failed", "Failed: laptop")],
)
def test_a_distant_run_or_a_failure_is_not_waited_for(cron, status, headline):
    async def story(site):
        await spend_the_night(site, {"cron": cron}, status=status)
        assert headlines(site) == [headline]

    simulate_with_email(story)


@pytest.mark.slow
def test_a_failure_during_the_wait_alerts_at_once():
    async def story(site):
        await spend_the_night(site, {"cron": "30 * * * *"})
        await site.report("laptop", "failed")
        await site.until(END + 10)
        assert headlines(site) == ["Failed: laptop"]

    simulate_with_email(story)


@pytest.mark.slow(except_for=["True"])
@pytest.mark.parametrize("ends", [True, False])
def test_a_run_that_starts_in_time_may_take_as_long_as_any_other(ends):
    async def story(site):
        await spend_the_night(site, {"cron": "0 * * * *"})
        await site.report("laptop", "started")
        await site.jump(END + 20 * MINUTE)
        if ends:
            await site.report("laptop", "succeeded")
            await site.jump(END + 50 * MINUTE)
            assert site.inbox == []
        else:
            await site.jump(END + 65 * MINUTE)
            assert site.inbox == []
            await site.jump(END + 66 * MINUTE)
            assert len(site.inbox) == 1

    simulate_with_email(story)


@pytest.mark.slow
@pytest.mark.parametrize("first_hour", [0, 6])
def test_a_run_that_was_due_in_the_silence_does_not_alert_just_after_it(first_hour):
    async def story(site):
        await site.add_monitor("laptop", "58 * * * *")
        await site.api("PUT", "/silences/night", SILENCES["recurring"])
        for hour in range(7):
            await site.jump(hour * HOUR + 5 * MINUTE)
            if hour <= first_hour:
                await site.report("laptop", "succeeded")
                await site.jump(hour * HOUR + 57 * MINUTE)
            if hour < first_hour:
                await site.report("laptop", "succeeded")
        for minutes in (0, 4):
            await site.jump(END + minutes * MINUTE)
        await assert_alert_at(site, END + 64 * MINUTE)

    simulate_with_email(story)


def test_silences_that_cover_every_deadline_do_not_hide_a_program_that_has_stopped():
    async def story(site):
        await site.add_monitor("laptop", "30 * * * *")
        await site.report("laptop", "succeeded")
        silence = {"recurring": {"cron": "10 * * * *"}, "duration": "40m"}
        await site.api("PUT", "/silences/busy", silence)
        for minutes in (36, 50, 70, 96):
            await site.jump(minutes * MINUTE)
        await assert_alert_at(site, 110 * MINUTE)

    simulate_with_email(story)


@pytest.mark.slow
def test_every_night_ends_quietly():
    async def story(site):
        await spend_the_night(site, {"cron": "30 0-7 * * *"})
        for time in (END + 30 * MINUTE, DAY + 30 * MINUTE):
            await site.jump(time)
            await site.report("laptop", "succeeded")
        for hour in (2, 7):
            await site.jump(DAY + hour * HOUR)
        await assert_alert_at(site, DAY + END + 90 * MINUTE)

    simulate_with_email(story)
