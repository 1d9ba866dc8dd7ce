"""An incident warns before a calendar's dates end. Each story begins on 12 January 2027."""

from asyncio import sleep

from tests.simulation.components.installation import MINUTE, simulate


def test_the_end_of_the_dates_is_announced_and_stops_no_job():
    async def story(site):
        async def set_end(until):
            await site.api("PUT", "/calendars/office", {"until": until})
            await sleep(2 * MINUTE)
            return [(one["kind"], one["critical"]) for one in await site.problems()]

        assert await set_end("2027-04-13") == []
        assert await set_end("2027-04-12") == [("calendar_ending", False)]
        assert site.events() == ["opened"]
        assert "dates end on 2027-04-12" in str(site.messages["ops"])
        schedule = {"cron": "* * * * *", "calendar": "office"}
        await site.api("PUT", "/jobs/report", {"schedule": schedule, "target": {"log": "x"}})
        assert await set_end("2027-01-11") == [("calendar_ending", True)]
        states = [one["state"] for one in (await site.api("GET", "/executions"))["items"]]
        assert states == ["succeeded"] * 2
        assert await set_end("2028-12-31") == []
        assert [one["closed_at"] is not None for one in await site.incidents()] == [True]

    simulate(story)
