"""A repair sends what the run sent, and the command in an alert repairs the work that it names."""

import asyncio
import re
import shlex

import pytest

from tests.simulation.periods.nights import DATED, NIGHTLY, ONCE, fail, nights
from tests.simulation.periods.site import story

BY_REGION = {"query": "?region={{ param.region }}"}


def regions(site, job="bill"):
    return [call.query["region"] for call in site.received if call.job == job]


@story
async def test_a_repair_sends_the_parameters_of_the_run_that_it_repeats(site):
    await site.add_job("bill", NIGHTLY, params={"region": {"default": "eu"}}, **BY_REGION)
    await site.add_job("mail", after=["bill"])
    await fail(site, "bill", 12)
    await site.edit("bill", params={"region": {"default": "us"}})
    (step, *_) = (await site.post("/jobs/bill/repairs:preview"))["steps"]
    assert step["params"] == [{"region": "eu"}]
    await site.repair("bill")
    await site.visit(*nights(13))
    assert (regions(site), site.days("mail")) == (["eu", "eu", "us"], [12, 13])
    assert await site.undone() == []


@story
async def test_a_period_that_never_ran_gets_todays_defaults(site):
    await site.add_job("bill", NIGHTLY, params={"region": {"default": "eu"}}, **BY_REGION)
    await site.edit("bill", params={"region": {"default": "us"}})
    await site.select("bill", "01-11T02:00")
    assert regions(site) == ["us"]


@story
async def test_parameters_that_the_job_no_longer_accepts_are_left_to_a_person(site):
    await site.add_job("bill", NIGHTLY, params={"region": {"default": "eu"}}, **BY_REGION)
    await fail(site, "bill", 12)
    await site.edit("bill", params={"region": {"default": "us", "pattern": "us"}})
    (left,) = (await site.repair("bill"))["remaining"]
    assert "run `tocsin jobs trigger bill --for 2027-01-12T02:00" in left["advice"]
    assert regions(site) == ["eu"]


async def miss_nights(site, last):
    await site.world.kill()
    await site.go(f"01-{last}T09:00")
    await site.world.restart()


async def hold_a_run(site):
    await site.visit(*nights(12))
    await site.edit("bill", schedule={"cron": "0 5 * * *"})
    await site.visit("01-12T05:00")


@pytest.mark.parametrize(
    ("fields", "accident", "days"),
    [
        pytest.param(DATED, lambda site: miss_nights(site, 13), [12, 13], id="a lost night"),
        pytest.param(DATED, lambda site: miss_nights(site, 14), [12, 13, 14], id="two of them"),
        pytest.param(ONCE, hold_a_run, [12, 12], id="a run that was held back"),
    ],
)
@story
async def test_the_command_in_an_alert_repairs_its_work(site, fields, accident, days):
    await site.add_job("bill", NIGHTLY, **fields)
    await accident(site)
    await asyncio.sleep(300)
    problems = (await site.require("GET", "/alerting"))["problems"]
    (problem,) = [problem for problem in problems if problem["kind"] == "work_dropped"]
    command = shlex.split(re.search("`(.*?)`", problem["remedy"])[1])
    assert command[:5] == ["tocsin", "jobs", "repair", "bill", "--period"]
    assert command[6:] == ["--namespace", site.name]
    await site.act("/jobs/bill/repairs", {"periods": [{"period": command[5]}]})
    assert (sorted(site.days("bill")), await site.undone()) == (days, [])
