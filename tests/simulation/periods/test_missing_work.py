"""The neighbours of the rule for missing work: stories that a simpler rule would get wrong."""

import asyncio

import pytest

from tests.simulation.components import office
from tests.simulation.periods.default_jobs import (
    DATE,
    FIVE_MINUTES,
    MINUTELY,
    NIGHTLY,
    RETRIES,
    SINCE,
    TIME,
    story,
)
from tests.simulation.periods.world import STEP, at, rfc3339
from tests.support.stories.clock import HOUR
from tests.support.stories.installation import simulate_with_email
from tests.support.tables import table

SKIPS_MISFIRES = {"misfire": {"policy": "skip"}}
ONE_ATTEMPT = {"retry": {"max_attempts": 1}}


@pytest.mark.slow
@story
async def test_a_minutely_job_with_its_time_lists_each_run_while_its_target_is_down(site):
    await site.add_channel()
    await site.put("log", MINUTELY, TIME)
    site.broken.add("log")
    await site.live_until("01-12T03:00:59")
    site.broken.clear()
    await site.live_until("01-12T03:10:30")
    listed = {time for _, time, _ in await site.entries()}
    assert len(listed | set(site.successes("log"))) == 190
    assert 175 <= (await site.count_entries())["log", "not_done"] == len(listed) <= 180
    assert site.notices() == ["opened", "closed"]


@pytest.mark.slow
@story
async def test_the_same_job_needs_a_check_for_each_time_of_an_outage(site):
    await site.put("log", MINUTELY, TIME)
    await site.live_until("01-12T00:01:30")
    await site.outage(until="01-12T03:01:30")
    assert await site.count_entries() == {("log", "check"): 178}


@pytest.mark.slow
@story
async def test_its_nightly_child_warns_of_the_missing_times(site):
    await site.put("log", MINUTELY, TIME)
    await site.put("report", "5 3 * * *", after=["log"])
    await site.live_until("01-12T00:01:30")
    await site.outage(until="01-12T03:00:30")
    await site.live_until("01-12T03:08")
    assert site.successes("report") == ["01-12T03:05"]
    assert "dependency/report" in await site.down()


@story
async def test_a_frequent_job_that_sends_only_its_date_lists_nothing_after_an_outage(site):
    await site.put("sync", FIVE_MINUTES, DATE)
    await site.live_until("01-12T00:05:30")
    await site.outage(until="01-12T03:00:30")
    assert await site.entries() == []


@pytest.mark.slow
@story
async def test_a_frequent_job_with_outputs_lists_nothing_while_its_target_is_down(site):
    await site.put("sync", FIVE_MINUTES, outputs=["file"])
    site.broken.add("sync")
    await site.live_until("01-12T03:00")
    assert (len(site.received) > 36, await site.entries()) == (True, [])


@pytest.mark.slow
def test_a_minutely_job_with_since_may_take_80_seconds():
    async def tell(site):
        durations = iter([80])

        async def respond():
            await asyncio.sleep(next(durations, 1))
            return 200, None

        site.hosts["slow.example.com"] = respond
        target = {"url": f"https://slow.example.com/{SINCE}"}
        await site.api("PUT", "/jobs/sync", {"schedule": {"cron": MINUTELY}, "target": target})
        await site.until(290)
        runs = (await site.api("GET", "/jobs/sync/executions"))["items"]
        assert ({run["state"] for run in runs}, site.inbox) == ({"succeeded"}, [])

    simulate_with_email(tell)


@pytest.mark.slow
@story
async def test_a_job_of_every_second_lists_1000_times_of_an_outage_and_counts_the_rest(site):
    await site.put("tick", "* * * * * *", TIME)
    await site.outage(until="01-12T00:30")
    found = await site.require("GET", "/undone?limit=1")
    assert found["total"] == 1_000
    assert found["total"] + found["expired"] + len(site.received) >= site.world.now - 5


PARKED = {"backup": NIGHTLY, "vacuum": "30 2 * * *", "newsletter": "0 9 * * MON"}


@pytest.mark.slow
def test_jobs_that_are_parked_for_a_month_get_only_the_weekly_reminder():
    async def tell(site):
        for name, cron in PARKED.items():
            target = {"url": f"https://app.example.com/{name}"}
            await site.api("PUT", f"/jobs/{name}", {"schedule": {"cron": cron}, "target": target})
            await site.api("POST", f"/jobs/{name}/trigger")
            await asyncio.sleep(5)
            await site.api("POST", f"/jobs/{name}/pause")
        for day in range(1, 36):
            await site.mornings(day)
            assert (await site.api("GET", "/undone"))["total"] == 0
        assert (len(site.summaries()), site.alerts()) == (4, [])

    office.run(tell)


@story
async def test_their_resume_lists_three_checks_warns_once_and_a_bulk_repair_calls_none(site):
    await site.add_channel()
    for name, cron in PARKED.items():
        await site.put(name, cron)
    await site.act("/jobs:pause", {"jobs": [*PARKED]})
    await site.go("02-12T12:00")
    await site.act("/jobs:resume", {"jobs": [*PARKED]})
    await site.settle()
    await site.repair_all()
    assert await site.entries() == [
        ("backup", "02-12T02:00", "check"),
        ("newsletter", "02-08T09:00", "check"),
        ("vacuum", "02-12T02:30", "check"),
    ]
    assert (site.notices(), site.received) == (["opened"], [])


@pytest.mark.slow
@story
async def test_100_lines_that_skip_a_reboot_need_a_check_until_the_next_night(site):
    await site.add_channel()
    for number in range(100):
        await site.put(f"line-{number}", NIGHTLY, **SKIPS_MISFIRES)
    await site.go("01-12T01:58")
    await site.outage(until="01-12T02:05")
    await site.settle()
    await site.repair_all()
    assert [status for _, _, status in await site.entries()] == ["check"] * 100
    assert (site.notices(), site.received) == (["opened"], [])
    await site.visit("01-13T02:00")
    assert (len(site.received), await site.entries()) == (100, [])


@story
async def test_a_bulk_repair_leaves_out_a_reminder_that_skips_its_misfire(site):
    await site.put("reminder", schedule={"at": rfc3339(at("01-12T02:00"))}, **SKIPS_MISFIRES)
    await site.outage(until="01-12T02:05")
    found = await site.repair_all()
    assert (found["items"], [item["job_name"] for item in found["left_out"]]) == ([], ["reminder"])
    assert site.received == []


def test_one_failure_of_a_job_that_states_latest_gives_no_entry_and_no_message():
    async def tell(site):
        statuses = iter([200, 500, 200])

        async def respond():
            return next(statuses), None

        site.receivers["prices"] = respond
        await site.add_job("prices", "0 * * * *", track="latest")
        for hour in (1, 2, 3):
            await site.jump(hour * HOUR, stay=120)
            assert ((await site.api("GET", "/undone"))["total"], site.inbox) == (0, [])
        assert len(await site.incidents()) == 1

    simulate_with_email(tell)


@story
async def test_failed_one_off_calls_that_state_latest_are_not_listed(site):
    for name in "abc":
        await site.put(name, schedule={"at": rfc3339(at("01-12T02:00"))}, track="latest")
        site.broken.add(name)
    await site.fail("a", "01-12T02:00")
    assert (len(site.received), await site.entries()) == (12, [])


@story
async def test_a_billing_run_that_is_stopped_before_its_call_needs_a_check(site):
    await site.require("PUT", "/pools/db", {"concurrency": 1})
    await site.act("/pools/db/pause")
    await site.put("bill", NIGHTLY, DATE, pool="db")
    await site.visit("01-12T02:00")
    await site.act("/jobs/bill/stop")
    (entry,) = await site.items("/undone")
    assert entry["period"]["status"] == "check"
    assert entry["period"]["description"] == "Its run was cancelled. No call was made."


@story
async def test_a_bulk_repair_does_not_pay_what_may_have_been_paid_by_hand_in_a_pause(site):
    await site.put("pay", NIGHTLY, DATE)
    await site.pause("pay", until="01-12T12:00")
    await site.repair_all()
    await site.repair("pay")
    assert (await site.entries(), site.received) == ([("pay", "01-12T02:00", "check")], [])


@story
async def test_a_bulk_repair_after_the_upgrade_runs_no_old_check(site):
    async def set_format(number):
        await site.world.kill()
        driver = site.world.deployment.sqlite.driver
        driver.execute("UPDATE tocsin_version SET format = ?", [number])
        await site.world.restart()

    await site.put("bill", NIGHTLY, DATE)
    await site.pause("bill", until="01-15T12:00")
    await set_format(9)
    await site.repair_all()
    assert (await site.count_entries(), site.received) == ({("bill", "check"): 4}, [])


@story
async def test_entries_stay_when_their_job_states_latest_and_succeeds(site):
    await site.put("bill", NIGHTLY, DATE)
    await site.fail("bill", "01-12T02:00", "01-13T02:00")
    await site.edit("bill", track="latest")
    await site.visit("01-14T02:00")
    assert await site.count_entries() == {("bill", "not_done"): 2}


@story
async def test_the_retry_of_an_incident_runs_a_tracked_job_after_a_502(site):
    site.error_status = 502
    await site.put("bill", NIGHTLY, DATE)
    await site.fail("bill", "01-12T02:00")
    assert await site.entries() == [("bill", "01-12T02:00", "check")]
    await site.retry_incident()
    assert (site.days("bill"), await site.entries()) == ([12], [])


@table(
    ("fields", "keys"),
    {
        "the retry starts early": ({}, [None]),
        "stated overlap and delays keep its time": (
            {"overlap": "queue", "retry": {"initial": "2m", "max_attempts": 3}},
            [None],
        ),
        "a repeated key stands for the same run": ({}, ["deploy-7", "deploy-7"]),
    },
)
@story
async def test_a_run_during_a_retry_does_the_work_once(site, fields, keys):
    await site.put("mailing", NIGHTLY, **fields)
    site.broken.add("mailing")
    await site.visit("01-12T02:00")
    site.broken.clear()
    (waiting,) = await site.executions("mailing")
    for key in keys:
        headers = {"idempotency-key": key} if key else {}
        status, run = await site.send("POST", "/jobs/mailing/trigger", {}, headers)
        assert (status, run["id"]) == (202, waiting["id"])
        await asyncio.sleep(STEP)
    await asyncio.sleep(RETRIES)
    assert site.successes("mailing") == ["01-12T02:00"]


@pytest.mark.slow
@story
async def test_after_a_restore_a_job_with_its_time_needs_checks_and_another_catches_up(site):
    await site.put("log", MINUTELY, TIME)
    await site.put("backup", NIGHTLY)
    await site.live_until("01-12T00:01:30")
    await site.restore("01-12T02:59:10")
    await site.release()
    assert await site.count_entries() == {("log", "check"): 179}
    assert site.successes("backup") == ["01-12T02:00"]
