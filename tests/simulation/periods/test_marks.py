"""A person's decision about a period lasts."""

import asyncio

import pytest

from tests.simulation.periods.nights import DATED, NIGHTLY, SINCE, fail, nights
from tests.simulation.periods.site import story

MARKS = "/jobs/bill/marks"


@pytest.mark.slow
@pytest.mark.parametrize("status", ["done", "skipped"])
@story
async def test_only_naming_a_marked_period_runs_it(site, status):
    await site.add_job("bill", NIGHTLY, retention="1d", **DATED)
    await fail(site, "bill", 12)
    (period,) = (await site.mark("bill", status, "2027-01-12", note="by hand"))["periods"]
    assert (period["status"], period["mark"]["note"]) == (status, "by hand")
    assert bool(await site.down()) == (status == "skipped")
    await site.retry_all()
    await site.repair("bill")
    await site.select("bill", *nights(12))
    await site.visit(*nights(13, 14))
    await site.expire_history()
    await site.backfill("bill", *nights(12, 12))
    assert (site.days("bill"), await site.undone()) == ([13, 14], [])
    site.broken.add("bill")
    await site.trigger("bill", "2027-01-12")
    assert await site.undone() == [("bill", "01-12", "check" if status == "done" else "not_done")]


@pytest.mark.slow
@story
async def test_done_starts_children_and_skipped_can_skip_them_too(site):
    await site.add_job("bill", NIGHTLY)
    await site.add_job("mail", after=["bill"])
    await site.add_job("file", after=["mail"])
    await fail(site, "bill", 12)
    assert (await site.mark("bill", "done", "latest"))["starts"] == ["mail", "file"]
    await fail(site, "bill", 13)
    blocked = (await site.mark("bill", "skipped", "latest"))["dependents"]
    assert [entry["job_name"] for entry in blocked] == ["mail", "file"]
    assert await site.statuses("file") == ["done", "in_progress"]
    await site.mark("bill", "skipped", "latest", downstream=True)
    await site.visit(*nights(14))
    assert (site.days("file"), await site.undone(), await site.down()) == ([12, 14], [], {})


@pytest.mark.slow
@story
async def test_a_mark_leaves_the_children_alone_if_downstream_is_false(site):
    await site.add_job("bill", NIGHTLY)
    await site.add_job("mail", after=["bill"])
    site.broken.add("bill")
    await site.visit(*nights(12))
    await site.mark("bill", "skipped", "latest", downstream=False)
    assert await site.statuses("bill") == ["skipped"]
    assert await site.statuses("mail") != ["skipped"]


@pytest.mark.slow
@story
async def test_the_next_period_can_be_done_early(site):
    await site.add_job("bill", NIGHTLY)
    await site.add_job("mail", after=["bill"])
    await site.mark("bill", "done", "next")
    await site.visit(*nights(12, 13))
    assert (site.days("bill"), site.days("mail"), await site.incidents()) == ([13], [12, 13], [])


@story
async def test_a_marked_delivery_starts_its_follower(site):
    await site.add_job("bill", delivery="at_most_once")
    await site.add_job("mail", after=["bill"])
    await site.abort("bill")
    assert await site.undone() == [("bill", "01-12", "check")]
    for _ in range(2):
        await site.mark("bill", "done", "latest")
    assert (site.called(), await site.undone()) == (["bill", "mail"], [])


@story
async def test_a_mark_is_refused_during_a_call_and_for_no_period(site):
    await site.add_job("bill", NIGHTLY)
    site.slow.add("bill")
    await site.visit(*nights(12))
    for period, status in (("latest", 409), ("2027-01-14", 422), ("2027-01-12T01:00", 422)):
        assert (await site.send("POST", MARKS, {"status": "done", "periods": [period]}))[
            0
        ] == status
    await asyncio.sleep(20)
    assert (await site.send("POST", MARKS, {"status": "skipped", "periods": ["latest"]}))[0] == 409


@story
async def test_a_mark_moves_the_start_of_the_next_window(site):
    await site.add_job("bill", NIGHTLY, **SINCE)
    await fail(site, "bill", 12, 13)
    _, refusal = await site.send("POST", MARKS, {"status": "done", "periods": ["2027-01-13"]})
    assert refusal["code"] == "window_gap"
    await site.mark("bill", "skipped", "2027-01-12")
    await site.visit(*nights(14))
    assert site.received[-1].query["since"] == "2027-01-12T02:00:00Z"
    assert await site.statuses("bill") == ["skipped", "done", "done"]
