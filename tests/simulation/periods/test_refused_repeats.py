"""Which repeats are refused or held without any option, and which harmless ones still run."""

import asyncio

import pytest

from tests.simulation.periods.nights import DATED, NIGHTLY, ONCE
from tests.simulation.periods.payments import TRIGGER, ask, move, once_at
from tests.simulation.periods.site import story
from tests.simulation.periods.world import STEP, at, rfc3339

DUE = "01-12T02:00"  # A Tuesday.
WEEKLY, MONTHLY = "0 2 * * TUE", "0 2 12 * *"
EVERY, LATEST = {"track": "every"}, {"track": "latest"}


async def request_again(site, how, query="", headers=None):
    """Return the status and the response of a request that runs the job ``pay`` again."""
    first = (await site.executions("pay"))[0]["id"]
    path, body = {
        "trigger": ("/jobs/pay/trigger", {}),
        "date": ("/jobs/pay/trigger", {"fire_time": "2027-01-12"}),
        "retry": (f"/executions/{first}/retry", None),
    }[how]
    response = await site.send("POST", path + query, body, headers)
    await asyncio.sleep(STEP)
    return response


@pytest.mark.parametrize(
    ("cron", "fields", "how", "is_refused"),
    [
        pytest.param(NIGHTLY, ONCE, "date", True, id="a date that is paid"),
        pytest.param(NIGHTLY, ONCE, "retry", True, id="a payment that has succeeded"),
        pytest.param(NIGHTLY, ONCE | DATED, "trigger", True, id="it sends the same date"),
        pytest.param(WEEKLY, ONCE, "trigger", True, id="the week is paid"),
        pytest.param(MONTHLY, ONCE, "trigger", True, id="the month is paid"),
        pytest.param(None, ONCE, "trigger", True, id="the refund is made"),
        pytest.param(NIGHTLY, ONCE, "trigger", False, id="a daily sync after a deploy"),
        pytest.param(NIGHTLY, EVERY | DATED, "date", False, id="an import gets late data"),
        pytest.param(MONTHLY, EVERY, "trigger", False, id="being tracked refuses nothing"),
        pytest.param(None, {}, "retry", False, id="a reminder is sent again"),
    ],
)
@story
async def test_a_job_that_must_never_repeat_refuses_unless_asked(
    site, cron, fields, how, is_refused
):
    await site.add_job("pay", cron, **fields, **({} if cron else {"schedule": once_at(DUE)}))
    await site.visit(DUE)
    status, response = await request_again(site, how)
    assert (status, len(site.received)) == ((409, 1) if is_refused else (202, 2))
    if is_refused:
        assert (response["code"], "--repeat" in response["detail"]) == ("repeats_work", True)
        status, _ = await request_again(site, how, "?repeat=true")
        assert (status, len(site.received)) == (202, 2)


@story
async def test_a_payment_that_has_clearly_failed_is_retried_without_an_option(site):
    await site.add_job("pay", MONTHLY, **ONCE)
    site.failures["pay"] = 1
    await site.visit(DUE)
    assert (await request_again(site, "retry"))[0] == 202
    assert site.days("pay") == [12]


@pytest.mark.parametrize("how", ["trigger", "date", "retry"])
@story
async def test_a_replay_gets_its_first_response(site, how):
    await site.add_job("pay", MONTHLY, **ONCE)
    site.failures["pay"] = 1
    await site.visit(DUE)
    first, again = [await request_again(site, how, headers={"idempotency-key": "k"}) for _ in "12"]
    assert (first[0], again[0], again[1]["id"]) == (202, 202, first[1]["id"])
    assert len(site.successes("pay")) == 1


@story
async def test_a_request_cannot_both_ask_for_a_repeat_and_refuse_one(site):
    await site.add_job("pay", NIGHTLY)
    status, response = await site.send("POST", f"{TRIGGER[1]}?repeat=true&refuse_repeat=true", {})
    assert (status, response["errors"][0]["field"]) == (422, "repeat")


@pytest.mark.parametrize("path", ["put", "patch", "batch"])
@story
async def test_refuse_repeat_protects_an_untracked_call(site, path):
    await site.add_job("pay", schedule=once_at(DUE), **LATEST)
    await site.visit(DUE)
    later = site.definition("pay", schedule=once_at("01-12T03:00"), **LATEST)
    if path == "batch":
        batch = await site.require("PUT", "/jobs:batch?refuse_repeat=true", {"jobs": [later]})
        assert "repeats_work" in str(batch)
    else:
        request = ("PUT", "/jobs/pay", later) if path == "put" else move(later["schedule"])
        assert "may have made its call" in await ask(site, *request)
    await site.visit("01-12T03:00")
    assert len(site.received) == 1
    await site.edit("pay", schedule=once_at("01-12T04:00"))
    await site.visit("01-12T04:00")
    assert len(site.received) == 2


@story
async def test_refuse_repeat_protects_an_untracked_job_that_waits_for_its_retry(site):
    await site.add_job("pay", NIGHTLY, retry={"max_attempts": 2, "initial": "20m", "max": "20m"})
    site.failures["pay"] = 1
    await site.visit(DUE)
    assert await ask(site, *TRIGGER) is None
    await asyncio.sleep(25 * 60)
    assert site.successes("pay") == [DUE]
    site.failures["pay"] = 1
    await site.act(f"/executions/{(await site.executions())[0]['id']}/retry")
    assert "will call again" in await ask(site, *TRIGGER)


@pytest.mark.parametrize(
    ("before", "after", "fields", "days"),
    [
        pytest.param(MONTHLY, "0 2 14 * *", {}, [12], id="a payroll is not paid twice"),
        pytest.param("0 2 12 1 *", "0 2 14 1 *", {}, [12], id="nor a yearly renewal"),
        pytest.param(MONTHLY, "0 2 14 * *", LATEST, [12, 14], id="only the latest run matters"),
        pytest.param(WEEKLY, "0 2 * * THU", EVERY, [12, 14], id="a weekly backup gets no gap"),
        pytest.param(WEEKLY, "0 2 14 * *", {}, [12, 14], id="a first monthly run is other work"),
    ],
)
@story
async def test_an_edit_holds_the_second_run_of_a_month(site, before, after, fields, days):
    await site.add_job("pay", before, **fields)
    await site.visit(DUE)
    await site.edit("pay", schedule={"cron": after})
    is_held = days == [12]
    assert ("tocsin jobs unskip pay" in site.warning) == is_held
    await site.visit("01-14T02:00")
    assert site.days("pay") == days
    assert await site.undone() == [("pay", "01-14", "check")] * is_held


@story
async def test_a_held_monthly_run_starts_after_unskip(site):
    await site.add_job("pay", MONTHLY)
    await site.visit(DUE)
    await site.edit("pay", schedule={"cron": "0 2 14 * *"})
    await site.act("/jobs/pay/unskip")
    await site.visit("01-14T02:00")
    assert (site.days("pay"), await site.undone()) == ([12, 14], [])


@pytest.mark.parametrize("way", ["backfill", "bulk retry"])
@pytest.mark.parametrize(
    ("status", "fields", "runs_again"),
    [
        pytest.param(504, {}, False, id="a timeout may have worked, and is not retried"),
        pytest.param(504, LATEST, False, id="whether or not the job is tracked"),
        pytest.param(502, {}, True, id="the policy retries a proxy's 502"),
        pytest.param(
            504, {"retry": {"max_attempts": 1, "on": ["504"]}}, True, id="or what it lists"
        ),
        pytest.param(400, {}, True, id="a refusal needs no check"),
    ],
)
@story
async def test_many_runs_leave_out_a_check_that_the_job_would_not_retry(
    site, way, status, fields, runs_again
):
    async def run_again(**options):
        if way == "backfill":
            await site.backfill("pay", DUE, DUE, **options)
        else:
            await site.act("/executions:retry", {"since": rfc3339(at(DUE)), **options})

    await site.add_job("pay", NIGHTLY, **DATED, **fields)
    site.failures["pay"], site.error_status = 1, status
    await site.visit(DUE)
    if not runs_again:
        await run_again()
        assert (site.days("pay"), "--repeat-uncertain" in site.warning) == ([], True)
    await run_again(**({} if runs_again else {"repeat_uncertain": True}))
    assert site.days("pay") == [12]
