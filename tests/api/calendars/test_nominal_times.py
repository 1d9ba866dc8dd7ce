"""A moved run knows the time that it was moved from."""

import pytest

from tests.api.dependencies.driver import instant
from tests.api.dependencies.driver import site as empty_site
from tests.api.harness import EXECUTIONS, JOBS
from tocsin.delivery.compose import RequestComposer, signed_headers

__all__ = ["empty_site"]

OFFICE = "/api/v1/calendars/office"
# 16 January 2027 is a Saturday.
PAYDAY = {"cron": "0 7 16 * *", "calendar": "office", "when_closed": "next"}
TARGET = {"url": "https://example.com/{{ fire_date }}/{{ period_date }}/{{period_date - 16}}"}
MOVED = ("2027-01-18/2027-01-16/2026-12-31", "2027-01-16T07:00:00Z")


@pytest.fixture
async def site(empty_site):
    await empty_site.api.ask("PUT", OFFICE, status=201, json={})
    return empty_site


def sent(site, name):
    """The dates in the URL of a job's running call, and its header ``Tocsin-Period``."""
    (claim,), composer = site.running[name], RequestComposer(None)
    compiled = composer.compile(claim.job, claim.job.spec.target)
    url = composer.render(compiled, claim.job, claim.execution)[0]
    lines = signed_headers(claim.execution, b"", None, 0).splitlines()
    return url.split("/", 3)[3], dict(line.split(": ") for line in lines)["Tocsin-Period"]


async def trigger(site, day, status=202):
    body = {"fire_time": day}
    return (await site.api.ask("POST", f"{JOBS}/pay/trigger", status=status, json=body)).json()


async def test_a_moved_run_its_child_and_its_retry_after_an_edit_name_the_nominal_day(site):
    await site.job("pay", schedule=PAYDAY, target=TARGET)
    await site.job("slips", after=["pay"], target=TARGET, retry={"max_attempts": 1})
    await site.go("18T07:00")
    assert sent(site, "pay") == MOVED
    await site.end("pay")
    assert sent(site, "slips") == MOVED
    await site.end("slips", ok=False)
    await site.patch("pay", schedule={"cron": "0 9 1 * *", "calendar": None})
    (failed,) = await site.runs("slips")
    await site.api.ask("POST", f"{EXECUTIONS}/{failed['id']}/retry", status=202)
    await site.go("18T08:00")
    assert sent(site, "slips") == MOVED


async def test_a_run_that_was_not_moved_stores_nothing_more(site):
    await site.job("pay", schedule=PAYDAY | {"cron": "0 7 12 * *"}, target=TARGET)
    await site.go("12T07:00")
    assert sent(site, "pay") == ("2027-01-12/2027-01-12/2026-12-27", "2027-01-12T07:00:00Z")
    assert site.running["pay"][0].execution.context is None


async def test_a_backfill_names_the_nominal_day(site):
    site.api.clock.now = instant("20T12:00")
    await site.job("pay", schedule=PAYDAY, target=TARGET)
    body = {"from": "2027-01-12"}
    response = await site.api.ask("POST", f"{JOBS}/pay/backfills", status=202, json=body)
    await site.api.store.advance_backfill(response.json()["id"], now=site.api.clock.now)
    await site.go("20T12:01")
    assert sent(site, "pay") == MOVED


@pytest.mark.parametrize("day", ["2027-01-16", "2027-01-18"])
async def test_a_trigger_for_either_day_runs_the_moved_period(site, day):
    await site.job("pay", schedule=PAYDAY, target=TARGET, retry={"max_attempts": 1})
    await site.job("slips", after=["pay"])
    await site.go("18T07:00")
    await site.end("pay", ok=False)
    await site.go("18T08:00")
    await trigger(site, day)
    await site.go()
    assert sent(site, "pay") == MOVED
    assert await site.end("pay") == ["slips"]


async def test_a_trigger_for_a_day_whose_run_is_still_to_come_says_so(site):
    await site.job("pay", schedule=PAYDAY)
    await site.go("17T12:00")
    (error,) = (await trigger(site, "2027-01-16", 422))["errors"]
    assert "was moved to 2027-01-18 07:00 UTC, which is in the future" in error["message"]
    assert await site.runs("pay") == []


@pytest.mark.parametrize(
    ("parent", "child", "expected"),
    [
        (
            PAYDAY,
            {"cron": "0 7,9 17 * *"},
            [
                (
                    "slips waits for the run of pay 32 days earlier instead of that 1 day earlier, "
                    "at 07:00 on 17 January (UTC), because a calendar moves one of the runs"
                )
            ],
        ),
        (PAYDAY, {"cron": "0 7 17 * *"}, []),
        (PAYDAY, {"cron": "0 8 16 * *"}, []),
        (PAYDAY, None, []),
        ({"cron": "0 1 * * *"}, PAYDAY, []),
    ],
)
async def test_a_rehearsal_warns_when_a_move_changes_a_pairing(api, parent, child, expected):
    api.clock.now = instant("11T12:00")
    await api.ask("PUT", OFFICE, status=201, json={})
    jobs = [
        {"name": "pay", "schedule": parent, "target": TARGET},
        {"name": "slips", "schedule": child, "target": TARGET, "after": ["pay"]},
    ]
    found = (await api.ask("POST", f"{JOBS}:rehearse", json={"jobs": jobs})).json()["findings"]
    assert [finding["text"] for finding in found if finding["kind"] == "moved"] == expected
