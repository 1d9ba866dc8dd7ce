"""Stories of undone work. The receiver counts calls per date, and the operator accepts defaults."""

import asyncio

import pytest

from tests.simulation.periods.nights import DATED, NIGHTLY, ONCE, SINCE, fail, nights
from tests.simulation.periods.site import story


@pytest.mark.slow
@story
async def test_a_plain_job_that_fails_and_succeeds_lists_nothing(site):
    await site.add_job("backup", NIGHTLY)
    await fail(site, "backup", 12)
    await site.visit(*nights(13))
    assert (await site.undone(), (await site.press_repair("backup"))["total"]) == ([], 0)


@pytest.mark.slow(except_for=["retry_all"])
@pytest.mark.parametrize("remedy", ["repair", "press_repair", "retry_all", "retry_incident"])
@story
async def test_a_day_is_billed_once_after_failed_triggers(site, remedy):
    await site.add_job("bill", NIGHTLY, **ONCE)
    site.failures["bill"] = 3
    await site.visit(*nights(12))
    for _ in range(2):
        await site.trigger("bill")
    assert await site.undone() == [("bill", "01-12", "not_done")]
    await getattr(site, remedy)(*["bill"] * ("repair" in remedy))
    await site.retry_all()
    assert (site.days("bill"), await site.undone(), await site.down()) == ([12], [], {})


@story
async def test_a_day_needs_a_check_after_a_successful_trigger(site):
    await site.add_job("bill", NIGHTLY, **ONCE)
    await fail(site, "bill", 12)
    await site.trigger("bill")
    await site.repair("bill")
    await site.press_repair("bill")
    assert (site.days("bill"), await site.undone()) == ([12], [("bill", "01-12", "check")])
    await site.mark("bill", "done", "latest")
    assert await site.undone() == []


@pytest.mark.slow
@story
async def test_the_repaired_window_of_a_trigger_puts_no_later_night_in_doubt(site):
    await site.add_job("sync", NIGHTLY, **SINCE)
    site.broken.add("sync")
    await site.visit(*nights(12))
    await site.trigger("sync")
    await fail(site, "sync", 13)
    triggered = (await site.executions("sync"))[1]
    await site.act(f"/executions/{triggered['id']}/retry")
    assert await site.undone() == [("sync", "01-13", "not_done")]
    await site.repair("sync")
    assert await site.undone() == []


@pytest.mark.slow
@pytest.mark.parametrize("overlap", ["allow", "queue"])
@story
async def test_a_repair_runs_each_job_of_a_chain_in_order(site, overlap):
    await site.add_job("load", NIGHTLY)
    await site.add_job("bill", after=["load"], overlap=overlap)
    await site.add_job("mail", after=["bill"])
    await fail(site, "load", 12, 13, 14, 15)
    site.slow.add("bill")  # Its parent is done long before it.
    await site.press_repair("load")
    await asyncio.sleep(60)
    assert [site.days(job) for job in ("load", "bill", "mail")] == [[12, 13, 14, 15]] * 3
    assert (await site.undone(), await site.down()) == ([], {})


@pytest.mark.slow
@story
async def test_a_cancelled_repair_frees_the_run_that_it_held(site):
    await site.add_job("load", NIGHTLY)
    await site.add_job("bill", after=["load"])
    await fail(site, "load", 12, 13)
    site.slow.add("bill")
    await site.repair("load")
    assert site.days("bill") == []
    await site.act("/jobs/bill/backfills:cancel")
    assert site.days("bill")[-1] == 13


@pytest.mark.slow
@pytest.mark.parametrize(("action", "paid"), [("cancel", []), ("trigger", [12])])
@story
async def test_a_blocked_payroll_that_a_person_has_touched_stays_listed(site, action, paid):
    await site.add_job("hours", "0 2 12 1 *", retention="30d")
    await site.add_job("pay", after=["hours"], retention="30d", **ONCE)
    await fail(site, "hours", 12)
    (waiting,) = await site.executions("pay")
    await site.act(
        f"/executions/{waiting['id']}/cancel"
        if action == "cancel"
        else "/jobs/pay/trigger?repeat=true"
    )
    await site.repair("hours")
    await site.press_repair("hours")
    await site.go("03-15T00:00")
    await site.expire_history()
    assert (site.days("pay"), await site.undone()) == (paid, [("pay", "01-12", "check")])
    await site.select("pay", *nights(12))
    assert (site.days("hours"), site.days("pay"), await site.undone()) == ([12], [*paid, 12], [])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fields", "ran"),
    [({}, 14), ({"misfire": {"policy": "all"}, "overlap": "skip"}, 12)],
    ids=["default", "catching up"],
)
@story
async def test_the_nights_of_an_outage_warn_once_and_run_only_if_selected(site, fields, ran):
    await site.add_job("load", NIGHTLY, **fields, **DATED)
    await site.add_job(
        "bill", **({"after": ["load"]} if not fields else {"cron": NIGHTLY, **fields})
    )
    await site.world.kill()
    await site.go("01-14T09:00")
    await site.world.restart()
    await asyncio.sleep(120)
    lost = sorted({12, 13, 14} - {ran})
    assert await site.undone() == [
        (job, f"01-{day}", "check") for job in ("bill", "load") for day in lost
    ]
    warned = [
        (incident["severity"], *sorted(subject["name"] for subject in incident["subjects"]))
        for incident in await site.incidents()
    ]
    assert sorted(warned) == [
        ("warning", "outage/tocsin"),
        ("warning", "undone/bill", "undone/load"),
    ]
    assert (await site.repair("bill"))["remaining_total"] == 2
    await site.press_repair("load")
    assert site.days("load") == site.days("bill") == [ran]
    for job in ("load", "bill"):
        await site.select(job, *nights(*lost))
    assert (site.days("bill"), await site.undone()) == ([ran, *lost], [])


@pytest.mark.slow
@story
async def test_the_deliveries_that_a_pause_drops_are_repaired_in_order(site):
    await site.add_job("deploy", overlap="queue")
    hook = await site.add_hook("deploy")
    site.slow.add("deploy")
    for number in range(10):
        if number == 5:
            await site.post("/jobs/deploy/pause")
        await site.deliver(hook, number)
        await asyncio.sleep(1)
    await asyncio.sleep(30)
    await site.act("/jobs/deploy/resume")
    plain = await site.repair("deploy")
    assert (plain["total"], plain["remaining_total"], plain["other_entries_total"]) == (9, 0, 0)
    times = [call.fire_time for call in site.received]
    assert (len(times), times, await site.undone()) == (10, sorted(set(times)), [])


@pytest.mark.slow
@story
async def test_a_rule_loses_times_and_a_person_skips_them(site):
    await site.require("PUT", "/rules/stop", {"pause_after": 1})
    await site.add_job("bill", NIGHTLY, **DATED)
    await site.add_job("mail", "0 3 14 1 *", after=["bill"])
    await fail(site, "bill", 12)
    await site.go("01-13T09:00")
    await site.act("/jobs/bill/resume")
    await site.press_repair("bill")
    assert site.days("bill") == [12, 13]
    await site.act("/jobs/bill/pause", {"times": "skipped"})
    await site.visit("01-14T03:00")
    await site.act("/jobs/bill/resume")
    await site.repair("mail")
    assert await site.statuses("bill") == ["done", "done", "skipped"]


@pytest.mark.slow(except_for=["fields0-1"])
@pytest.mark.parametrize(("fields", "listed"), [({}, 1), ({"track": "latest"}, 0), (None, 1)])
@story
async def test_a_failed_deploy_is_listed_unless_only_the_latest_counts(site, fields, listed):
    await site.add_job("deploy", **fields or {})
    if fields is not None:
        await site.add_hook("deploy")
    site.failures["deploy"] = 1
    for commit in range(2):
        await site.trigger("deploy", body={"commit": commit})
    assert len(await site.undone()) == (await site.press_repair("deploy"))["total"] == listed


@pytest.mark.slow
@story
async def test_a_window_takes_failures_off_the_list_but_not_an_uncertain_call(site):
    await site.add_job("sync", NIGHTLY, **SINCE, **ONCE)
    await fail(site, "sync", 12, 13)
    assert len(await site.undone()) == 2
    await site.visit(*nights(14))
    site.error_status = 504
    await fail(site, "sync", 15)
    await site.visit(*nights(16))
    expected = ["done", "done", "done", "check", "done"]
    assert (await site.statuses("sync"), await site.undone()) == (
        expected,
        [("sync", "01-15", "check")],
    )
    await site.edit("sync", delivery="at_least_once", target=site.definition("sync")["target"])
    assert (await site.statuses("sync"), (await site.repair("sync"))["total"]) == (expected, 0)


@pytest.mark.slow
@story
async def test_a_marked_night_of_a_monitor_starts_a_waiting_child_once(site):
    await site.post("/monitors", {"name": "feed", "schedule": {"cron": NIGHTLY}, "grace": "5m"})
    await site.add_job("load", after=[{"monitor": "feed"}])
    await site.visit(*nights(12, 13), "01-13T02:10")
    mark = {"status": "done", "periods": ["2027-01-12", "2027-01-13"]}
    assert (await site.act("/monitors/feed/marks:preview", mark))["starts"] == ["load"]
    for _ in range(2):
        await site.act("/monitors/feed/marks", mark)
    assert site.days("load") == [13]
    await site.press_repair("load")
    assert site.days("load") == [13, 12]


@pytest.mark.slow
@story
async def test_a_monthly_child_warns_of_its_parents_failed_nights(site):
    await site.add_job("load", NIGHTLY)
    await site.add_job("invoice", "0 3 13 * *", after=["load"])
    await fail(site, "load", 12)
    await site.visit(*nights(13), "01-13T03:00")
    await asyncio.sleep(60)
    assert (site.days("invoice"), list(await site.down())) == ([13], ["dependency/invoice"])


@pytest.mark.slow
@story
async def test_a_failed_repair_is_a_failure_of_the_job_and_keeps_the_period_key(site):
    await site.add_job("bill", NIGHTLY, **DATED)
    site.failures["bill"] = 2
    await site.visit(*nights(12))
    await site.repair("bill")
    await asyncio.sleep(180)
    assert (len(await site.incidents()), await site.down()) == (1, {"bill": "failed"})
    await site.repair("bill")
    assert await site.down() == {}
    await site.trigger("bill", "2027-01-12")
    await site.backfill("bill", "01-12T02:00", "01-12T02:00", all=True)
    first, *_ = keys = [call.period_key for call in site.received]
    assert [key == first for key in keys] == [True, True, True, False, False]
    assert len({call.execution for call in site.received}) == 5


@story
async def test_a_failed_repair_of_a_healthy_job_opens_its_incident(site):
    await site.add_job("bill", NIGHTLY, **DATED)
    await fail(site, "bill", 12)
    await site.visit(*nights(13))
    site.broken.add("bill")
    await site.repair("bill")
    await asyncio.sleep(180)
    assert await site.down() == {"bill": "failed"}
    await site.act("/jobs/bill/backfills:cancel")
    assert (await site.undone(), (await site.repair("bill"))["total"]) == (
        [("bill", "01-12", "check")],
        0,
    )


@pytest.mark.slow
@story
async def test_a_custom_run_is_no_recovery_for_the_sweep_either(site):
    await site.add_job("hours", NIGHTLY)
    await site.add_job("pay", after=["hours"], wait="1m")
    await fail(site, "hours", 12)
    await site.go("01-12T02:05")
    await site.trigger("pay", body={"dry_run": True})
    await site.act("/rules/any", {"failures": 1}, "PUT")
    await site.visit("01-12T04:00")
    assert "pay" in await site.down()


@pytest.mark.slow
@story
async def test_a_backfill_repeats_no_day_after_an_edit(site):
    params = {"region": {"default": "us"}, "size": {"default": "1"}}
    await site.add_job("bill", "0 3 * * *", params=params, **DATED)
    for _ in range(2):
        await site.backfill("bill", "01-05T00:00", "01-06T23:00", params={"region": "eu"})
        await site.edit("bill", params={"size": {"default": "2"}})
    await site.backfill("bill", "01-08T00:00", "01-10T23:00")
    await site.edit("bill", schedule={"cron": "0 4 * * *"})
    status, refusal = await site.send("POST", "/jobs/bill/backfills", {"from": "2027-01-08"})
    assert (status, refusal["errors"][0]["code"]) == (422, "schedule_changed")
    assert site.days("bill") == [5, 6, 8, 9, 10]
