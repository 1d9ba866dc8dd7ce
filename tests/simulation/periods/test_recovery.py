"""A success recovers its job, unless a later period has failed and is not done."""

import pytest

from tests.simulation.periods.site import story

DAYS = ("01-12T03:00", "01-13T03:00", "01-14T03:00")


async def fail_twice(site):
    await site.add_job("load", "0 3 * * *")
    site.broken.add("load")
    await site.visit(*DAYS[:2])
    site.broken.clear()
    return await site.executions("load")


@pytest.mark.slow
@pytest.mark.parametrize(("retried", "down"), [(0, {"load": "failed"}), (1, {})])
@story
async def test_only_a_retry_of_the_latest_failure_recovers_the_job(site, retried, down):
    failures = await fail_twice(site)
    await site.act(f"/executions/{failures[retried]['id']}/retry")
    assert await site.down() == down


@pytest.mark.slow
@pytest.mark.parametrize(("backfilled", "down"), [(0, {"load": "failed"}), (1, {})])
@story
async def test_a_backfill_recovers_the_job_as_a_retry_does(site, backfilled, down):
    await fail_twice(site)
    await site.act("/jobs/load/skip")
    await site.visit(DAYS[2])
    await site.backfill("load", DAYS[backfilled], DAYS[backfilled])
    assert await site.down() == down


@pytest.mark.slow(except_for=["01-14T03:00-down1-trigger"])
@pytest.mark.parametrize("action", ["backfill", "trigger"])
@pytest.mark.parametrize(("day", "down"), [(DAYS[0], {"load": "missed"}), (DAYS[2], {})])
@story
async def test_only_the_last_of_several_missed_periods_recovers_the_job(site, action, day, down):
    await site.add_job("load", "0 3 * * *", misfire={"policy": "skip"})
    await site.visit("01-14T12:00")
    await site.act("/jobs/load/skip")
    await site.visit("01-15T03:00")
    assert await site.down() == {"load": "missed"}
    if action == "backfill":
        await site.backfill("load", day, day)
    else:
        await site.trigger("load", f"2027-{day[:5]}")
    await site.visit("01-15T03:10")
    assert await site.down() == down
