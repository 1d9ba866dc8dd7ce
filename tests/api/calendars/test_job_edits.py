"""An edit of a job neither repeats nor loses a moved run."""

import pytest

from tests.api.dependencies.driver import instant
from tests.api.dependencies.driver import site as empty_site
from tests.api.harness import JOBS
from tests.support.tables import table

__all__ = ["empty_site"]

# Monday, 25 January 2027 is closed in `shut`, so the run moves to Friday the 22nd.
PAYDAY = {"cron": "0 7 25 * *", "calendar": "shut", "when_closed": "previous"}
FEBRUARY = "2027-02-01T00:00Z"
TARGET = {"log": "paid"}


@pytest.fixture
async def site(empty_site):
    for name, closed in (("shut", ["2027-01-25"]), ("open", [])):
        path = f"/api/v1/calendars/{name}"
        await empty_site.api.ask("PUT", path, status=201, json={"closed": closed})
    return empty_site


async def create(site, **fields):
    await site.job("pay", schedule=PAYDAY | fields, target=TARGET)
    await site.job("slips", after=["pay"], target=TARGET)


async def run_until(site, time):
    if "pay" in await site.go(time):
        await site.end("pay")
        await site.end("slips")


def fired(site):
    """The fire times of the parent, which are also those of its child."""
    pay, slips = ([at for job, at in site.started if job == name] for name in ("pay", "slips"))
    assert pay == slips
    return pay


@pytest.mark.slow(except_for=["sqlite-edits1"])
@pytest.mark.common_sql
@pytest.mark.parametrize(
    "edits",
    [
        [{"calendar": "open"}],
        [{"calendar": None}, {"cron": "0 9 25 * *"}],
        [{"when_closed": "next"}],
        [{"cron": "0 9 25 * *"}],
        [{"calendar": "open"}, {"timezone": "America/New_York"}, {"jitter": "1s"}],
    ],
)
async def test_a_moved_run_that_was_due_is_not_repeated(site, edits):
    await create(site)
    await run_until(site, "22T07:00")
    await run_until(site, "22T08:00")
    for edit in edits:
        job = await site.patch("pay", schedule=edit)
        assert job["next_fire_at"].startswith("2027-02-25")
    await run_until(site, FEBRUARY)
    assert fired(site) == [instant("22T07:00")]


async def test_a_reopened_day_stays_done_at_another_hour(site):
    await create(site)
    await run_until(site, "22T07:00")
    await run_until(site, "22T08:00")
    await site.api.ask("PUT", "/api/v1/calendars/shut", json={})
    await site.patch("pay", schedule={"cron": "0 9 25 * *"})
    await run_until(site, FEBRUARY)
    assert fired(site) == [instant("22T07:00")]


async def test_saving_the_same_definition_again_keeps_the_pins_and_the_version(site):
    await create(site)
    await run_until(site, "22T07:00")
    pay = {"name": "pay", "schedule": {"cron": "0 7 25 * *"}, "target": TARGET}
    slips = {"name": "slips", "after": ["pay"], "target": TARGET}
    for job in (pay, pay, slips):
        saved = (await site.api.ask("PUT", f"{JOBS}/{job['name']}", json=job)).json()
        assert (saved["version"], saved["next_fire_at"]) == (2, "2027-02-25T07:00:00Z")
        assert "pins" not in str(saved)


@pytest.mark.slow(except_for=["sqlite-a new rule for closed days moves it back"])
@pytest.mark.common_sql
@table(
    ("before", "now", "edit", "expected"),
    {
        "a new calendar moves it back": (
            {"calendar": "open"},
            "23T12:00",
            {"calendar": "shut"},
            "22T07:00",
        ),
        "a new rule for closed days moves it back": (
            {"when_closed": "skip"},
            "23T12:00",
            {"when_closed": "previous"},
            "22T07:00",
        ),
        "removing the calendar undoes its postponement": (
            {"when_closed": "next"},
            "25T12:00",
            {"calendar": None},
            "25T07:00",
        ),
        "an earlier hour loses no run": ({}, "22T06:00", {"cron": "0 5 25 * *"}, "22T05:00"),
    },
)
async def test_a_run_that_moves_into_the_past_is_a_misfire(site, before, now, edit, expected):
    await create(site, **before)
    await run_until(site, now)
    await site.patch("pay", schedule=edit)
    await run_until(site, now)
    await run_until(site, FEBRUARY)
    assert fired(site) == [instant(expected)]


async def test_the_misfire_policy_can_skip_such_a_run_and_a_rehearsal_announces_it(site):
    job = {"name": "pay", "target": TARGET, "misfire": {"policy": "skip"}}
    await site.job(**job, schedule=PAYDAY | {"calendar": "open"})
    await site.go("23T12:00")
    body = {"jobs": [job | {"schedule": PAYDAY}]}
    assert "into the past" in (await site.api.ask("POST", f"{JOBS}:rehearse", json=body)).text
    await site.patch("pay", schedule=PAYDAY)
    await site.go()
    assert await site.outcomes("pay") == [("skipped", "misfire")]


async def test_a_misfire_at_a_new_hour_does_not_repeat_a_day_after_it(site):
    await create(site, cron="0 7 23,25 * *", calendar=None, when_closed=None)
    await run_until(site, "23T07:00")
    await run_until(site, "24T12:00")
    await site.patch("pay", schedule=PAYDAY | {"cron": "0 9 23,25 * *"})
    await run_until(site, "24T12:00")
    await run_until(site, FEBRUARY)
    assert fired(site) == [instant("23T07:00"), instant("22T09:00")]


async def test_a_move_to_before_the_job_was_created_does_not_count_as_a_run(site):
    await site.go("23T12:00")
    await create(site)
    job = await site.patch("pay", schedule={"calendar": "open"})
    assert job["next_fire_at"] == "2027-01-25T07:00:00Z"


async def test_the_later_runs_of_a_moved_day_still_take_place(site):
    await create(site, cron="0 7,19 25 * *")
    await run_until(site, "22T07:00")
    await site.patch("pay", schedule={"calendar": "open", "cron": "0 7,20 25 * *"})
    await run_until(site, "25T20:00")
    assert fired(site) == [instant("22T07:00"), instant("25T20:00")]


async def test_a_skip_follows_its_run(site):
    await site.job("pay", schedule=PAYDAY)
    await site.api.ask("POST", f"{JOBS}/pay/skip")
    await site.patch("pay", schedule={"calendar": "open"})
    assert await site.go("25T07:00") == []
    assert await site.outcomes("pay") == [("skipped", "requested")]
