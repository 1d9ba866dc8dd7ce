"""A backfill has one incident of its own, and leaves what is said about its job true."""

import asyncio
import re

import pytest

from tests.simulation.backfills.site import ALERT_WITHIN, EVERY_STORE, NOONS, simulate
from tests.support.stories.clock import MINUTE

EARLY = {"cron": "1 0 * * *"}


@pytest.mark.slow
@pytest.mark.parametrize("store", EVERY_STORE)
def test_failures_open_one_incident_that_ends_when_their_periods_have_succeeded(store):
    async def story(site):
        await site.add_channel("billing", default=False)
        rule = {"when": {"tags": ["billing"]}, "channels": ["billing"], "pause_after": 1}
        await site.api("PUT", "/rules/billing", rule)
        await site.add_job(tags=["billing"])
        site.fails = lambda call: call.period in NOONS[1::2]
        await site.backfill()
        done = await site.finish()
        assert (done["state"], done["succeeded"], done["failed"]) == ("failed", 4, 3)
        await asyncio.sleep(ALERT_WITHIN)
        assert (await site.down(), site.events("billing")) == ([["backfill/load"]], ["opened"])
        (problem,) = await site.problems()
        assert "2027-01-02 12:00 UTC" in problem["cause"]
        job = await site.api("GET", "/jobs/load")
        assert (job["status"], job["failing_since"]) == ("active", None)

        site.fails = lambda call: False
        await site.api("POST", f"/executions/{done['failures'][0]['execution_id']}/retry")
        await asyncio.sleep(ALERT_WITHIN)
        assert await site.down() == [["backfill/load"]]
        await site.backfill()
        await asyncio.sleep(ALERT_WITHIN)
        assert site.periods()[7:] == NOONS[1::2]
        assert (site.events("billing"), site.events()) == (["opened", "closed"], [])

    simulate(story, store)


@pytest.mark.slow
def test_the_repair_that_the_incident_advises_closes_it():
    async def story(site):
        await site.add_job()
        site.fails = lambda call: call.period == NOONS[1]
        await site.backfill()
        await asyncio.sleep(2 * ALERT_WITHIN)
        (problem,) = await site.problems()
        (since,) = re.findall(r"`tocsin jobs repair load --from (\S+)` repeats", problem["remedy"])
        site.fails = lambda call: False
        await site.api("POST", "/jobs/load/repairs", {"from": since})
        await asyncio.sleep(ALERT_WITHIN)
        assert (site.periods()[7:], site.events()) == ([NOONS[1]], ["opened", "closed"])

    simulate(story)


@pytest.mark.slow
def test_ten_failures_in_a_row_stop_it_and_cancelling_gives_them_up():
    async def story(site):
        await site.add_job()
        site.fails = lambda call: True
        await site.backfill({"from": "2026-12-01", "to": "2026-12-31"})
        done = await site.finish()
        assert (done["state"], done["failed"], done["remaining"]) == ("failed", 10, 21)
        await asyncio.sleep(ALERT_WITHIN)
        (problem,) = await site.problems()
        assert "has stopped" in problem["cause"]
        assert "another backfill runs the rest" in problem["remedy"]
        await site.api("POST", "/jobs/load/backfills:cancel")
        await asyncio.sleep(ALERT_WITHIN)
        assert [one["closing"] for one in await site.incidents()] == ["paused"]

    simulate(story)


@pytest.mark.slow
@pytest.mark.parametrize("trouble", ["failed", "overrun"])
def test_only_a_success_for_the_latest_period_closes_the_incident_of_the_job(trouble):
    async def story(site):
        await site.api("PUT", "/rules/all", {"longest_run": "5s"})
        await site.add_job(schedule=EARLY)
        site.fails, site.duration = lambda call: trouble == "failed", 10
        await asyncio.sleep(2 * MINUTE)
        site.fails, site.duration = lambda call: False, 1
        await site.backfill({"from": "2026-12-01", "to": "2027-01-11"})
        await site.finish()
        await asyncio.sleep(ALERT_WITHIN)
        assert await site.down() == [["load"]]
        await site.backfill({"from": "2027-01-12", "all": True})
        await site.finish()
        assert await site.down() == []

    simulate(story)


@pytest.mark.slow
def test_a_stalled_backfill_is_reported_once_and_recovers():
    async def story(site):
        await site.api("PUT", "/pools/db", {"concurrency": 0})
        await site.add_job(pool="db")
        await site.backfill()
        await site.fast_forward(15 * MINUTE)
        assert await site.down() == []
        await asyncio.sleep(MINUTE + ALERT_WITHIN)
        assert await site.down() == [["backfill/load"]]
        assert "stalled, waiting for a slot in the pool" in (await site.problems())[0]["cause"]
        await site.api("PUT", "/pools/db", {"concurrency": 1})
        await asyncio.sleep(ALERT_WITHIN)
        assert (site.periods(), site.events()) == (NOONS, ["opened", "closed"])

    simulate(story)


@pytest.mark.slow
def test_a_run_that_waits_for_a_runner_alerts_only_as_the_backfill():
    async def story(site):
        await site.api("PUT", "/rules/all", {"late": "10s"})
        target = {"command": "work", "runner": ["db"], "start_timeout": "7m", "timeout": "1m"}
        await site.add_job(target=target)
        await site.backfill()
        await asyncio.sleep(7 * MINUTE + ALERT_WITHIN)
        subjects = [one["name"] for each in await site.incidents() for one in each["subjects"]]
        assert subjects == ["backfill/load"]

    simulate(story)


def test_reliability_counts_the_runs_today_and_keeps_what_was_missed_or_late():
    async def story(site):
        await site.add_job(schedule=EARLY, misfire={"policy": "skip"})
        await site.kill("node-1")
        await asyncio.sleep(3 * MINUTE)
        await site.start("node-1")
        await asyncio.sleep(5)
        await site.backfill({"from": "2027-01-10"})
        await site.finish()
        figures = (await site.api("GET", "/reliability"))["current"]
        assert (figures["succeeded"], figures["skipped"], figures["on_time_rate"]) == (3, 1, 0)
        assert await site.down() == []

    simulate(story)


@pytest.mark.slow
@pytest.mark.parametrize(
    "when", [{"names": ["load"]}, {"kinds": ["job"], "names": ["lo*"]}, {"names": ["backfill/l*"]}]
)
def test_a_failure_reaches_those_who_get_the_alerts_of_its_job(when):
    async def story(site):
        await site.add_channel("billing", default=False)
        await site.api("PUT", "/rules/billing", {"when": when, "channels": ["billing"]})
        site.fails = lambda call: True
        for job in ("load", "other"):
            await site.add_job(job)
            await site.backfill(job=job)
        await asyncio.sleep(ALERT_WITHIN)
        assert await site.down() == [["backfill/load"], ["backfill/other"]]
        assert (site.events("billing"), site.events()) == (["opened"], ["opened"])

    simulate(story)


@pytest.mark.slow
def test_a_silence_of_the_job_covers_its_backfill_and_a_limited_key_ends_its_own():
    async def story(site):
        await site.add_job(tags=["billing"])
        await site.api("POST", "/jobs/load/silence", {"duration": "1h"})
        site.fails = lambda call: True
        await site.backfill()
        await asyncio.sleep(ALERT_WITHIN)
        (incident,) = await site.incidents()
        assert (site.events(), len(incident["silences"])) == ([], 1)
        grant = {"name": "billing", "role": "operator", "tags": ["billing"]}
        key = (await site.api("POST", "/keys", grant))["key"]
        await site.api("POST", f"/incidents/{incident['id']}/silence", {"duration": "1h"}, key=key)
        for silence in (await site.incidents())[0]["silences"]:
            await site.api("POST", f"/silences/{silence['name']}/end", key=key)
        await asyncio.sleep(ALERT_WITHIN)
        assert site.events() == ["opened"]

    simulate(story)


@pytest.mark.slow
@pytest.mark.parametrize("store", EVERY_STORE)
@pytest.mark.parametrize("today", ["failed", "succeeded"])
def test_the_last_result_of_a_job_is_not_that_of_an_older_period(today, store):
    async def story(site):
        async def last_result():
            last = (await site.api("GET", "/jobs"))["items"][0]["last_execution"]
            return last["state"], last["trigger"], last["id"]

        await site.add_job(schedule=EARLY)
        site.fails = lambda call: call.period.startswith("2027-01-12") == (today == "failed")
        await asyncio.sleep(2 * MINUTE)
        await site.backfill({"from": "2027-01-01", "to": "2027-01-02"})
        await site.finish()
        assert (await last_result())[:2] == (today, "schedule")
        site.fails = lambda call: False
        shown = []
        for day in ("2027-01-12", "2027-01-03"):
            await site.backfill({"from": day, "to": day, "all": True})
            await site.finish()
            shown.append(await last_result())
        assert shown[0] == shown[1]
        assert shown[0][:2] == ("succeeded", "backfill")

    simulate(story, store)
