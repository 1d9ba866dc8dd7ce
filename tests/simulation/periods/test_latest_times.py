"""An untracked job that runs hourly or less often lists its latest time while that is undone."""

import asyncio

import pytest

from tests.simulation.periods.default_jobs import HOURLY, NIGHTLY, RETRIES, story
from tests.simulation.restores.stories import ON_STORES
from tests.support.stories.clock import DAY, HOUR
from tests.support.stories.installation import simulate_with_email
from tests.support.tables import table

NIGHT, NEXT_NIGHT = "01-12T02:00", "01-13T02:00"
FAILED = [("backup", NIGHT, "not_done")]
ONE_ATTEMPT = {"retry": {"max_attempts": 1}}


@table(
    ("cron", "fields", "is_listed"),
    {
        "the next night is far": (NIGHTLY, {}, True),
        "an hour is far enough": ("0 2-3 * * *", {}, True),
        "59 minutes are not": ("0,59 2 * * *", {}, False),
        "a stated track decides": (NIGHTLY, {"track": "latest"}, False),
        "an emulated API has no list": (NIGHTLY, {"tags": ["scheduled-db"]}, False),
    },
)
@story
async def test_which_failure_is_listed(site, cron, fields, is_listed):
    await site.put("backup", cron, **fields, **ONE_ATTEMPT)
    await site.fail("backup", NIGHT)
    assert await site.entries() == FAILED * is_listed
    assert await site.warned() == []


async def trigger(site, fails=False, **request):
    site.failures["backup"] = fails
    await site.trigger("backup", **request)


async def become_tracked(site):
    await site.edit("backup", track="every")
    await site.visit(NEXT_NIGHT)


async def become_a_poll(site):
    await site.edit("backup", schedule={"cron": "*/5 * * * *"})
    await asyncio.sleep(300)


async def skip_next(site):
    await site.act("/jobs/backup/skip")
    await site.visit(NEXT_NIGHT)


AFTERWARDS = {
    "the next success removes it": (lambda site: site.visit(NEXT_NIGHT), []),
    "the next failure replaces it": (
        lambda site: site.fail("backup", NEXT_NIGHT),
        [("backup", NEXT_NIGHT, "not_done")],
    ),
    "so does a time that a person skips": (skip_next, []),
    "a plain trigger's success removes it": (trigger, []),
    "its failure does not": (lambda site: trigger(site, fails=True), FAILED),
    "a body is other work": (lambda site: trigger(site, body={"a": 1}), FAILED),
    "so are parameters": (lambda site: trigger(site, params={"db": "eu"}), FAILED),
    "an earlier date is the same work": (lambda site: trigger(site, named="2027-01-10"), []),
    "a repair does it": (lambda site: site.repair("backup"), []),
    "so does a bulk repair": (lambda site: site.repair_all(), []),
    "a mark settles it": (lambda site: site.mark("backup", "skipped", "latest"), []),
    "a cancelled job has no latest time": (lambda site: site.act("/jobs/backup/cancel"), []),
    "a new time of day does not do the work": (
        lambda site: site.edit("backup", schedule={"cron": "0 1 * * *"}),
        FAILED,
    ),
    "once every run matters, no success removes it": (become_tracked, FAILED),
    "a poll's success still does": (become_a_poll, []),
}


@pytest.mark.parametrize("store", ON_STORES)
@table(("act", "entries"), AFTERWARDS)
@story
async def test_what_becomes_of_the_entry(site, store, act, entries):
    await site.put("backup", NIGHTLY, params={"db": {"default": "us"}}, **ONE_ATTEMPT)
    await site.fail("backup", NIGHT)
    assert await site.entries() == FAILED
    await act(site)
    assert await site.entries() == entries
    if (await site.require("GET", "/jobs/backup"))["status"] == "active":
        for action in ("pause", "resume"):
            await site.post(f"/jobs/backup/{action}")
        assert await site.entries() == entries


@pytest.mark.parametrize("store", ON_STORES)
@table(
    ("until", "fields", "entries", "warned"),
    {
        "a pause without a time brings the entry back": ("01-12T12:00", {}, FAILED, []),
        "only the last time in a pause is listed": (
            "01-15T12:00",
            {},
            [("backup", "01-15T02:00", "check")],
            ["backup"],
        ),
        "a skipped time replaces it": ("01-15T12:00", {"times": "skipped"}, [], []),
    },
)
@story
async def test_the_end_of_a_pause_works_the_entry_out_again(
    site, store, until, fields, entries, warned
):
    await site.put("backup", NIGHTLY, **ONE_ATTEMPT)
    await site.fail("backup", NIGHT)
    for incident in await site.incidents():
        await site.act(f"/incidents/{incident['id']}/close", {})
    await site.act("/jobs/backup/pause", fields)
    assert await site.entries() == []
    await site.pause("backup", until, **fields)
    await site.settle()
    assert (await site.entries(), await site.warned()) == (entries, warned)


@story
async def test_a_timed_pause_lists_its_time_and_later_pauses_do_not_warn_again(site):
    await site.put("backup", NIGHTLY)
    await site.go("01-12T01:50")
    await site.act("/jobs/backup/pause", {"until": "40m"})
    await site.live_until("01-12T04:00")
    for hour in (5, 7):
        await site.pause("backup", until=f"01-12T0{hour}:00")
        await asyncio.sleep(1.2 * HOUR)
    (entry,) = await site.items("/undone")
    assert entry["period"]["description"] == "The job was paused at this time. No call was made."
    assert (entry["period"]["status"], await site.warned()) == ("check", ["backup"])
    assert await site.statuses("backup") == ["check"]
    await site.select("backup", NIGHT)
    assert (site.successes("backup"), await site.entries()) == ([NIGHT], [])


@story
async def test_a_trigger_during_the_pause_makes_up_for_its_time(site):
    await site.put("backup", NIGHTLY)
    await site.act("/jobs/backup/pause")
    await site.go("01-12T03:00")
    await site.trigger("backup")
    await site.act("/jobs/backup/resume")
    await site.settle()
    assert (await site.entries(), await site.warned()) == ([], [])
    assert (await site.repair("backup"))["remaining"] == []


@pytest.mark.parametrize("times", [None, "skipped"])
@pytest.mark.parametrize("is_in_call", [False, True])
@story
async def test_a_pause_that_ends_the_retries_lists_the_night_and_warns(site, is_in_call, times):
    await site.put("backup", NIGHTLY)
    site.broken.add("backup")
    site.slow |= {"backup"} if is_in_call else set()
    await site.visit(NIGHT)
    await site.pause("backup", until="01-12T02:03", times=times)
    await site.settle()
    assert (await site.entries(), await site.warned()) == (FAILED, ["backup"])


@story
async def test_no_repair_doubles_the_run_that_is_about_to_replace_the_entry(site):
    await site.put("mailing", NIGHTLY)
    await site.fail("mailing", NIGHT)
    site.failures["mailing"] = 3
    await site.visit(NEXT_NIGHT)
    (left,) = (await site.repair("mailing"))["remaining"]
    assert left["advice"].startswith("A later run is under way, and makes up for it.")
    assert (await site.repair_all())["items"] == []
    await asyncio.sleep(RETRIES)
    assert (site.successes("mailing"), await site.entries()) == ([NEXT_NIGHT], [])


@story
async def test_a_resume_lists_no_success_whose_history_has_expired(site):
    await site.put("report", "0 2 * * TUE", retention="1d")
    await site.visit(NIGHT)
    await site.go("01-15T12:00")
    await site.expire_history()
    await site.pause("report", until="01-15T13:00")
    assert (await site.statuses("report"), await site.entries()) == (["check"], [])
    assert (await site.repair("report"))["remaining"] == []


@story
async def test_the_entry_keeps_no_job_from_a_bulk_deletion(site):
    await site.put("backup", HOURLY, **ONE_ATTEMPT)
    await site.fail("backup", "01-12T01:00")
    (item,) = (await site.act("/jobs:delete", {"jobs": ["backup"]}))["items"]
    assert (item["status"], await site.entries()) == (200, [])


@pytest.mark.slow
@pytest.mark.parametrize("is_paused", [False, True])
def test_the_daily_summary_repeats_the_entry_only_if_a_pause_caused_it(is_paused):
    async def tell(site):
        async def fail():
            return 500, None

        site.receivers["vacuum"] = fail
        await site.add_job("vacuum", "0 2 * * TUE")
        if is_paused:
            await site.api("POST", "/jobs/vacuum/pause", {"until": "2h1m"})
        await site.jump(2 * HOUR, stay=300)
        for incident in await site.open_incidents():
            await site.api("POST", f"/incidents/{incident['id']}/close", {})
        await site.jump(4 * HOUR, stay=300)
        site.inbox.clear()
        await site.jump(DAY + 8 * HOUR, stay=150)
        assert (await site.api("GET", "/undone"))["total"] == 1
        assert len(site.inbox) == is_paused

    simulate_with_email(tell)
