"""Incidents about a calendar's dates and weekend. Each story begins on 12 January 2027."""

from asyncio import sleep

import pytest

from tests.support.stories.installation import MINUTE, simulate
from tocsin.domain.errors import Conflict
from tocsin.store.sql.store import SqlStore


@pytest.mark.slow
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


def test_a_winter_break_does_not_hide_the_end_of_the_dates():
    async def story(site):
        closed = ["2026-05-01 May Day", "2026-12-24..2027-01-01 Winter break"]
        await site.api("PUT", "/calendars/office", {"closed": closed})
        await sleep(2 * MINUTE)
        assert [problem["kind"] for problem in await site.problems()] == ["calendar_ending"]

    simulate(story)


@pytest.mark.slow
def test_an_apply_that_fails_after_a_new_weekend_reports_the_stopped_job(monkeypatch):
    async def refuse(_store, writes, **_):
        return [Conflict("somebody changed it") for _ in writes]

    async def story(site):
        async def apply(weekend, day):
            schedule = {"cron": f"0 9 * * {day}", "calendar": "office", "when_closed": "skip"}
            resources = {
                "calendars": [{"name": "office", "weekend": weekend}],
                "jobs": [{"name": "pay", "schedule": schedule, "target": {"log": "x"}}],
            }
            await site.api("POST", "/apply", {"resources": resources})
            await sleep(3 * MINUTE)
            status = (await site.api("GET", "/jobs/pay"))["status"]
            return status, [problem["kind"] for problem in await site.problems()]

        assert await apply(["sat", "sun"], "FRI") == ("active", [])
        with monkeypatch.context() as patch:
            patch.setattr(SqlStore, "change_jobs", refuse)
            assert await apply(["fri", "sat"], "SUN") == ("completed", ["calendar_blocking"])
        assert "job pay" in str(site.messages["ops"])
        assert await apply(["fri", "sat"], "SUN") == ("active", [])

    simulate(story)
