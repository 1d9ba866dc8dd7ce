"""A backfill runs exactly the periods that need it, once and in order."""

import asyncio

import pytest

from tests.simulation.backfills.site import EVERY_STORE, MINUTELY, NOONS, WEEK, simulate
from tests.support.stories.clock import HOUR, MINUTE, to_rfc3339

TODAY = {"from": "2027-01-12T00:01"}


def minutes(*numbers):
    return [f"2027-01-12T00:{number:02}:00Z" for number in numbers]


@pytest.mark.slow
@pytest.mark.parametrize("store", EVERY_STORE)
def test_failed_and_skipped_periods_run_and_successes_do_not(store):
    async def story(site):
        await site.add_job(schedule=MINUTELY, misfire={"policy": "skip"}, overlap="allow")
        site.fails = lambda call: call.period in minutes(2)
        await asyncio.sleep(3.2 * MINUTE)
        await site.kill("node-1")
        await asyncio.sleep(4.2 * MINUTE)
        await site.start("node-1")
        await asyncio.sleep(5)
        assert site.periods() == minutes(1, 2, 3, 7)
        site.calls.clear()
        site.fails = lambda call: False

        preview = await site.preview(TODAY)
        assert (preview["scheduled"], preview["total"], preview["succeeded"]) == (7, 4, 3)
        assert (await site.api("GET", "/jobs/load/backfills"))["items"] == []
        await site.backfill(TODAY)
        done = await site.finish()
        assert site.periods() == minutes(2, 4, 5, 6)
        assert (done["state"], done["succeeded"], done["left_out"]) == ("succeeded", 4, 3)

        again = await site.backfill(TODAY)
        assert (again["state"], again["total"]) == ("succeeded", 0)
        retried = await site.api("POST", "/executions:retry", {"since": to_rfc3339(0)})
        assert retried["found"] == 0
        await site.backfill({**TODAY, "to": "2027-01-12T00:03", "all": True})
        await site.finish()
        assert site.periods()[4:7] == minutes(1, 2, 3)

    simulate(story, store)


def test_dates_are_whole_days_in_the_zone_of_the_job():
    async def story(site):
        await site.add_job(schedule={"cron": "30 0,23 * * *", "timezone": "Europe/Berlin"})
        found = await site.preview({"from": "2026-10-25", "to": "2026-10-25"})
        assert found["periods"] == ["2026-10-25T00:30:00+02:00", "2026-10-25T23:30:00+01:00"]
        found = await site.preview({"from": "2026-10-25 23:30", "to": "2026-10-25T23:30:00Z"})
        assert found["periods"] == ["2026-10-25T23:30:00+01:00", "2026-10-26T00:30:00+01:00"]
        found = await site.preview({"from": "2027-01-12", "to": "2030-01-01"})
        assert found["periods"] == ["2027-01-12T00:30:00+01:00"]

    simulate(story)


def test_an_unusable_range_is_refused_with_its_reason():
    refusals = [
        ({"from": "2017-01-12"}, "from", "5,258,881 scheduled times, and a backfill takes at most"),
        ({"from": "2027-01-13"}, "from", "is in the future"),
        ({"from": "2027-01-02", "to": "2027-01-01"}, "to", "is before the start"),
        ({"from": "2027-02-30"}, "from", "expected a date (2026-12-01)"),
        ({"from": "2027-01-01", "to": "yesterday"}, "to", "expected a date"),
        ({"from": "2027-01-01T00:00:10", "to": "2027-01-01T00:00:20"}, "from", "no past scheduled"),
        ({"to": "2027-01-01"}, "from", "required"),
    ]

    async def story(site):
        await site.add_job(schedule=MINUTELY)
        for body, field, text in refusals:
            (error,) = (await site.backfill(body, status=422))["errors"]
            assert (error["field"], text in error["message"]) == (field, True), error
        assert (await site.api("GET", "/jobs/load/backfills"))["items"] == []

    simulate(story)


@pytest.mark.slow
def test_periods_whose_success_may_have_expired_need_all():
    async def story(site):
        await site.add_job(schedule=MINUTELY)
        await asyncio.sleep(12.5 * MINUTE)
        (error,) = (await site.backfill(TODAY, status=422))["errors"]
        assert (error["code"], "all periods" in error["message"]) == ("history_expired", True)
        assert (await site.preview({"from": "2027-01-12T00:08"}))["total"] == 0
        assert (await site.preview({**TODAY, "all": True}))["total"] == 12

    simulate(story, retention="5m")


@pytest.mark.exhaustive
@pytest.mark.parametrize("field", ["retention", "success_retention"])
def test_periods_that_a_job_s_own_retention_deleted_need_all_even_after_it_is_raised(field):
    async def story(site):
        schedule = {"cron": "*/10 0-9 0 12 1 *"}
        await site.add_job(schedule=schedule, **{field: "1d"})
        await asyncio.sleep(11 * MINUTE)
        for _ in range(2):  # After a whole day, a node would doubt its clock.
            await site.kill("node-1")
            await asyncio.sleep(13 * HOUR)
            await site.start("node-1")
            await asyncio.sleep(2 * MINUTE)
        await site.api("PATCH", "/jobs/load", {field: "20d"})
        assert len((await site.api("GET", "/executions"))["items"]) < len(site.calls)
        (error,) = (await site.backfill({"from": "2027-01-12T00:00:10"}, status=422))["errors"]
        assert error["code"] == "history_expired"

    simulate(story, retention_interval="1s")


@pytest.mark.slow
def test_periods_that_ran_under_another_schedule_need_all():
    async def story(site):
        await site.add_job(schedule={"cron": "*/2 * * * *"})
        await asyncio.sleep(4.5 * MINUTE)
        await site.api("PATCH", "/jobs/load", {"schedule": {"cron": "1-59/2 * * * *"}})
        (error,) = (await site.backfill(TODAY, status=422))["errors"]
        assert error["code"] == "schedule_changed"

    simulate(story)


def test_only_a_success_with_the_same_parameters_counts():
    async def story(site):
        await site.add_job(params={"customer": {"default": "all", "pattern": r"\w+"}})
        await site.backfill({**WEEK, "params": {"customer": "4 2"}}, status=422)
        await site.backfill({**WEEK, "to": "2027-01-02", "params": {"customer": 42}})
        await site.finish()
        await site.backfill({**WEEK, "from": "2027-01-07"})
        await site.finish()
        runs = (await site.api("GET", "/executions?sort=fire_time"))["items"]
        assert [one["params"]["customer"] for one in runs] == ["42", "42", "all"]
        assert (await site.preview({**WEEK, "params": {"customer": "42"}}))["total"] == 5
        assert (await site.preview())["total"] == 6

    simulate(story)


@pytest.mark.slow
def test_a_period_that_is_retried_meanwhile_is_left_out():
    async def story(site):
        await site.add_job(schedule=MINUTELY)
        site.fails = lambda call: True
        await asyncio.sleep(3.1 * MINUTE)
        site.calls.clear()
        site.fails, site.duration = lambda call: False, 8
        await site.backfill(TODAY)
        await asyncio.sleep(2)
        await site.api("POST", "/executions:retry", {"since": to_rfc3339(0)})
        done = await site.finish()
        assert sorted(site.periods()) == minutes(1, 2, 3)
        assert (done["succeeded"], done["left_out"]) == (1, 2)

    simulate(story)


@pytest.mark.slow
@pytest.mark.parametrize("store", EVERY_STORE)
def test_a_backfill_continues_after_a_kill_and_ignores_a_new_schedule(store):
    async def story(site):
        await site.add_job()
        await site.backfill()
        assert (await site.backfill(status=409))["code"] == "backfill_running"
        while (await site.progress())["succeeded"] < 3:
            await asyncio.sleep(0.01)
        await site.api("PATCH", "/jobs/load", {"schedule": {"cron": "0 6,18 * * *"}})
        await site.kill("node-1")
        await asyncio.sleep(MINUTE)
        await site.start("node-1")
        assert (await site.finish())["succeeded"] == 7
        runs = (await site.api("GET", "/executions?sort=fire_time"))["items"]
        assert list(dict.fromkeys(site.periods())) == NOONS
        assert [(one["trigger"], one["state"]) for one in runs] == [("backfill", "succeeded")] * 7

    simulate(story, store)


@pytest.mark.slow
def test_a_pause_holds_a_backfill_but_one_that_starts_during_a_pause_runs():
    async def story(site):
        await site.add_job()
        await site.backfill()
        await asyncio.sleep(3)
        await site.api("POST", "/jobs/load/pause")
        before = site.periods()
        await asyncio.sleep(20 * MINUTE)
        assert (site.periods(), await site.down()) == (before, [])
        assert (await site.progress())["waiting_for"] == "the job to be resumed"
        await site.api("POST", "/jobs/load/resume")
        await site.finish()
        assert site.periods() == NOONS

        await site.api("POST", "/jobs/load/pause")
        await site.backfill({**WEEK, "all": True})
        assert (await site.finish())["succeeded"] == 7

    simulate(story)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "path"), [("POST", "/backfills:cancel"), ("POST", "/cancel"), ("DELETE", "")]
)
def test_cancelling_the_backfill_or_its_job_stops_it_without_an_alert(method, path):
    async def story(site):
        await site.add_job()
        site.duration = 10
        await site.backfill()
        await asyncio.sleep(15)
        await site.api(method, f"/jobs/load{path}")
        await asyncio.sleep(3 * MINUTE)
        assert (site.periods(), site.events()) == (NOONS[:2], [])
        if method == "POST":
            assert (await site.progress())["state"] == "cancelled"
            assert (await site.api("POST", "/jobs/load/backfills:cancel"))["succeeded"] >= 1

    simulate(story)
