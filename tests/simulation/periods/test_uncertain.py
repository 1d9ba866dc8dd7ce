"""An uncertain period runs again only if a person asks for exactly that."""

import asyncio

import pytest

from tests.simulation.periods.site import story
from tests.simulation.periods.world import STEP
from tocsin.domain.periods.reruns import Consent
from tocsin.services.backfills import service as backfills
from tocsin.services.executions.retry_scheduler import RetryScheduler

NIGHTLY = "0 1 * * *"
NIGHTS = ["01-12T01:00", "01-13T01:00", "01-14T01:00"]
ONCE = {"delivery": "at_most_once"}
REPEAT = {"repeat_uncertain": True}
WARNING = (
    "this leaves out 1 uncertain period, which may have succeeded; to run it again, "
    "use the option repeat_uncertain (--repeat-uncertain)"
)
BULK = "/executions:retry", {"since": "2027-01-12T00:00:00Z"}
INCIDENT = "/incidents/1/retry", {}
BACKFILL = "/jobs/pay/backfills", {"from": "2027-01-12"}


async def preview(site, path, body):
    if path.endswith("backfills"):
        return await site.post(f"{path}:preview", body)
    return await site.post(path, body | {"dry_run": True})


async def fail_and_lose(site):
    """The first night's call fails, and the second one's succeeds without a response."""
    await site.add_job("pay", NIGHTLY, **ONCE)
    site.failures["pay"] = 1
    await site.visit(NIGHTS[0])
    await site.lose_response("pay", NIGHTS[1])


@pytest.mark.slow
@pytest.mark.parametrize(("path", "body"), [BULK, INCIDENT, BACKFILL])
@story
async def test_it_is_left_out_and_counted_until_the_option_is_set(site, path, body):
    await fail_and_lose(site)
    counted = await preview(site, path, body)
    assert (counted["uncertain"], counted.get("found", counted.get("total"))) == (1, 1)
    assert counted.get("succeeded", 0) == 0
    assert ((await site.act(path, body))["uncertain"], site.warning) == (1, WARNING)
    assert await site.states("pay") == {NIGHTS[0]: "done", NIGHTS[1]: "uncertain"}
    assert await site.down() == {"pay": "failed"}
    assert ((await site.act(path, body))["uncertain"], site.warning) == (1, WARNING)
    assert site.successes("pay") == [NIGHTS[1], NIGHTS[0]]

    assert ((await site.act(path, body | REPEAT))["uncertain"], site.warning) == (0, "")
    await site.act(path, body | REPEAT)
    assert site.successes("pay") == [NIGHTS[1], NIGHTS[0], NIGHTS[1]]
    assert await site.down() == {}


@pytest.mark.slow
@pytest.mark.parametrize("action", ["for", "retry", "all"])
@story
async def test_naming_it_or_a_backfill_of_all_periods_repeats_it(site, action):
    await fail_and_lose(site)
    if action == "for":
        await site.trigger("pay", "2027-01-13")
    elif action == "retry":
        await site.act(f"/executions/{(await site.executions('pay'))[1]['id']}/retry?repeat=true")
    else:
        await site.backfill("pay", NIGHTS[1], NIGHTS[1], all=True)
    assert site.successes("pay") == [NIGHTS[1]] * 2


@pytest.mark.slow
@story
async def test_it_stays_uncertain_after_a_repeat_that_failed(site):
    await fail_and_lose(site)
    site.failures["pay"] = 1
    await site.trigger("pay", "2027-01-13")
    assert (await site.retry_all())["uncertain"] == 1
    assert site.successes("pay") == [NIGHTS[1], NIGHTS[0]]


@pytest.mark.slow
@story
async def test_a_downstream_backfill_gives_up_the_child_of_an_uncertain_period(site):
    await site.add_job("pay", NIGHTLY, **ONCE)
    await site.add_job("mail", after=["pay"], wait="10s")
    await site.lose_response("pay", NIGHTS[0])
    await site.backfill("pay", NIGHTS[0], NIGHTS[0], downstream=True)
    assert site.warning == WARNING
    await asyncio.sleep(3 * STEP)
    (child,) = (await site.items("/jobs/pay/backfills"))[0]["children"]
    assert (child["state"], child["blocked"], site.called()) == ("failed", 1, ["pay"])
    assert {"pay", "backfill/mail"} <= (await site.down()).keys()
    await site.backfill("pay", NIGHTS[0], NIGHTS[0], downstream=True, **REPEAT)
    await asyncio.sleep(3 * STEP)
    assert (site.called(), await site.down()) == (["pay", "pay", "mail"], {})


@pytest.mark.slow(except_for=["options0"])
@pytest.mark.parametrize("options", [{}, {"params": {"region": "us"}}])
@story
async def test_a_downstream_backfill_reports_the_uncertain_periods_of_a_child(site, options):
    await site.add_job("load", NIGHTLY, params={"region": {"default": "eu"}})
    await site.add_job("pay", after=["load"], **ONCE)
    await site.lose_response("pay", NIGHTS[0])
    path, body = "/jobs/load/backfills", {"from": "2027-01-12", "downstream": True, **options}
    assert (await preview(site, path, body))["uncertain"] == 1
    (child,) = (await site.act(path, body))["children"]
    assert (child["uncertain"], site.warning, len(site.successes("pay"))) == (1, WARNING, 1)
    await site.act(path, body | REPEAT)
    assert len(site.successes("pay")) == 2


@pytest.mark.slow
@pytest.mark.parametrize("options", [{}, REPEAT, {"all": True}])
@story
async def test_a_running_backfill_leaves_out_a_call_that_came_after_its_request(site, options):
    await site.add_job("pay", NIGHTLY, **ONCE, overlap="allow")
    site.slow.add("pay")
    await site.post("/jobs/pay/backfills", {"from": "2027-01-10", **options})
    await asyncio.sleep(5)
    site.slow.add("pay")
    named = await site.post("/jobs/pay/trigger", {"fire_time": "2027-01-11"})
    await asyncio.sleep(5)
    await site.act(f"/executions/{named['id']}/cancel")
    await asyncio.sleep(STEP)
    (backfill,) = await site.items("/jobs/pay/backfills")
    assert (backfill["succeeded"], backfill["uncertain"], len(site.called())) == (1, 1, 2)
    assert backfill["state"] == "failed"


@pytest.mark.slow
@story
async def test_a_backfill_of_the_released_version_leaves_it_out(site, monkeypatch):
    await fail_and_lose(site)
    select = backfills.select_periods
    with monkeypatch.context() as patch:  # Format 4 stored it among the periods to run.
        patch.setattr(
            backfills,
            "select_periods",
            lambda *given, **options: select(
                *given, **options | {"consent": Consent(2**60, uncertain=True)}
            ),
        )
        assert (await site.act(f"{BACKFILL[0]}?repeat=true", BACKFILL[1]))["total"] == 2
    (backfill,) = await site.items("/jobs/pay/backfills")
    assert (backfill["succeeded"], backfill["uncertain"]) == (1, 1)
    assert site.successes("pay") == [NIGHTS[1], NIGHTS[0]]


@pytest.mark.slow(except_for=["options1"])
@pytest.mark.parametrize("options", [{}, REPEAT])
@story
async def test_a_bulk_retry_leaves_out_a_call_that_came_after_its_selection(
    site, monkeypatch, options
):
    await site.add_job("pay", NIGHTLY, **ONCE)
    site.failures["pay"] = 1
    await site.visit(NIGHTS[0])
    schedule = RetryScheduler.schedule

    async def schedule_late(*given, **options):
        await site.abort("pay", {"fire_time": "2027-01-12"})
        return await schedule(*given, **options)

    monkeypatch.setattr(RetryScheduler, "schedule", schedule_late)
    result = await site.act(BULK[0], BULK[1] | options)
    assert (result["found"], result["uncertain"], site.successes("pay")) == (0, 1, NIGHTS[:1])


@pytest.mark.slow
@story
async def test_a_parent_does_not_start_the_uncertain_period_of_an_unscheduled_child(site):
    await site.add_job("load")
    await site.add_job("pay", after=["load"], **ONCE)
    await site.abort("pay", {"fire_time": "2027-01-10"})
    await site.trigger("load", "2027-01-10")
    assert site.called() == ["pay", "load"]


@pytest.mark.slow
@pytest.mark.parametrize("change", ["pause", "edit"])
@story
async def test_a_lost_call_alerts_although_its_job_was_changed_meanwhile(site, change):
    await site.add_job("pay", NIGHTLY, **ONCE)
    site.slow.add("pay")
    await site.visit(NIGHTS[0])
    if change == "pause":
        await site.post("/jobs/pay/pause")
    else:
        await site.require("PATCH", "/jobs/pay", {"schedule": {"cron": "0 2 1 * *"}})
    await site.world.kill()
    await site.world.restart()
    if change == "pause":
        await site.act("/jobs/pay/resume")
    await asyncio.sleep(STEP)
    assert await site.down() == {"pay": "failed"}
