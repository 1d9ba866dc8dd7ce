"""Marks and repairs of many jobs, against a receiver that pays for every call that it accepts."""

import asyncio
from collections import Counter
from itertools import pairwise

import pytest

from tests.simulation.periods.world import STEP, at, rfc3339
from tests.simulation.restores.stories import NIGHTLY, ON_STORES, ONCE, TRACKED, story
from tocsin.services.periods import bulk


async def send_batches(site, action, *, batches=100, **body):
    """Follow the cursor as a client does; return the periods taken by job, and those left out."""
    taken, left_out, query = Counter(), Counter(), ""
    for _ in range(batches):
        batch = await site.post(f"/undone/{action}{query}", body)
        for item in batch["items"]:
            taken[item["job_name"]] += item["periods"]
        for item in batch["left_out"]:
            left_out[item["job_name"], item["advice"]] += item["periods"]
        if not batch["next_cursor"]:
            break
        body, query = body | {"as_of": batch["as_of"]}, f"?cursor={batch['next_cursor']}"
        await asyncio.sleep(batch["wait"])
    return taken, left_out


def ledger(site):
    return Counter((call.job, call.fire_time) for call in site.received if call.succeeded)


async def lose_refunds(site, count):
    """List one-off jobs as Check, as a restore does."""
    names = [f"refund-{number:02}" for number in range(count)]
    for name in names:
        await site.add_job(name, schedule={"at": rfc3339(at("01-13T09:00"))}, tags=["pay"], **ONCE)
    await site.restore("01-14T12:00")
    await site.release()
    return names


async def fail_nights(site, *days):
    jobs = {job["name"] for job in await site.items("/jobs")}
    site.broken |= jobs
    await site.visit(*(f"01-{day}T01:00" for day in days))
    site.broken.clear()
    site.received.clear()


@pytest.mark.slow(except_for=["sqlite"])
@pytest.mark.parametrize("store", ON_STORES)
@story
async def test_a_repair_takes_checks_only_if_asked_and_starts_one_run_a_second(site, store):
    names = await lose_refunds(site, 13)
    taken, left_out = await send_batches(site, "repairs", tags=["pay"])
    assert (taken, sorted(name for name, _ in left_out)) == ({}, names)
    taken, _ = await send_batches(site, "repairs:preview", tags=["pay"], repeat_uncertain=True)
    await asyncio.sleep(STEP)
    assert (sorted(taken), site.called()) == (names, [])

    began = site.world.now
    assert await send_batches(site, "repairs", tags=["pay"], repeat_uncertain=True) == (taken, {})
    await asyncio.sleep(10)
    assert (sorted(site.called()), await site.undone()) == (names, [])
    assert all(call.started - began >= number for number, call in enumerate(site.received))
    assert site.received[-1].started - began < 20


@pytest.mark.slow
@story
async def test_an_interrupted_repair_that_is_started_again_pays_nothing_twice(site):
    names = await lose_refunds(site, 24)
    body = {"name": "refund-*", "repeat_uncertain": True}
    site.slow.add("refund-02")  # It is paid, but the node dies before the response.
    await send_batches(site, "repairs", batches=1, **body)
    assert 0 < len(site.received) <= 11
    await site.world.kill()
    await site.world.restart()
    await asyncio.sleep(60)
    assert ("refund-02", "01-13", "check") in await site.undone()

    # Two people start it again at once, and one of them a third time while the runs are waiting.
    await asyncio.gather(*(send_batches(site, "repairs", **body) for _ in range(2)))
    _, left_out = await send_batches(site, "repairs", **body)
    await asyncio.sleep(30)
    assert ledger(site) == {(name, at("01-13T09:00")): 1 for name in names}
    assert await site.undone() == [("refund-02", "01-13", "check")]
    assert any("earlier repair may have done" in advice for _, advice in left_out)


@story
async def test_a_repair_that_got_a_gateway_timeout_is_not_repeated_in_bulk(site):
    await site.add_job("bill", NIGHTLY, **TRACKED)
    await fail_nights(site, 12)
    site.error_status, site.failures["bill"] = 504, 1
    for _ in range(2):
        await send_batches(site, "repairs", name="*", repeat_uncertain=True)
        await asyncio.sleep(STEP)
    assert (site.called(), await site.undone()) == (["bill"], [("bill", "01-12", "check")])


@story
async def test_a_day_that_a_run_by_hand_may_have_billed_is_not_repeated_in_bulk(site):
    await site.add_job("bill", NIGHTLY, **ONCE)
    await fail_nights(site, 12)
    await site.trigger("bill")
    taken, left_out = await send_batches(site, "repairs", name="*", repeat_uncertain=True)
    assert (taken, [advice[:11] for _, advice in left_out]) == ({}, ["Another run"])


@pytest.mark.slow
@story
async def test_the_interval_also_separates_the_runs_of_one_job(site):
    await site.add_job("bill", NIGHTLY, **TRACKED)
    await fail_nights(site, 12, 13, 14)
    await send_batches(site, "repairs", name="bill", interval="30s")
    await asyncio.sleep(90)
    assert site.days("bill") == [12, 13, 14]
    assert all(29 < later.started - call.started < 35 for call, later in pairwise(site.received))


@pytest.mark.slow
@story
async def test_a_chain_is_repaired_once_and_in_order_across_batches(site, monkeypatch):
    monkeypatch.setattr(bulk, "JOBS_PER_BATCH", 1)
    await site.add_job("bill", NIGHTLY, **TRACKED)
    await site.add_job("other", NIGHTLY, **TRACKED)
    await site.add_job("report", after=["bill"], wait="1h")
    await fail_nights(site, 12, 13)
    await site.visit("01-13T03:00")
    expected = ({"bill": 2, "other": 2, "report": 2}, {})
    assert await send_batches(site, "repairs:preview", name="*") == expected
    assert await send_batches(site, "repairs", name="*", interval=0) == expected
    await asyncio.sleep(30)
    assert [site.days(job) for job in ("bill", "other", "report")] == [[12, 13]] * 3
    assert (site.called().index("bill") < site.called().index("report"), await site.undone()) == (
        True,
        [],
    )


@pytest.mark.slow
@pytest.mark.parametrize("store", ON_STORES)
@story
async def test_a_mark_takes_both_states_by_tag_name_and_time(site, store, monkeypatch):
    monkeypatch.setattr(bulk, "JOBS_PER_BATCH", 1)
    monkeypatch.setattr(bulk, "JOBS_SEARCHED", 2)
    for name, tags in (("x", ["eu", "pay"]), ("a-1", ["pay"]), ("a-2", ["eu", "pay"])):
        await site.add_job(name, NIGHTLY, tags=tags, **TRACKED)
    await site.add_job("a-3", NIGHTLY, tags=["eu", "pay"], **TRACKED)
    await fail_nights(site, 12, 13)
    site.error_status = 504
    await fail_nights(site, 14, 15)
    before = await site.undone()
    body = {"tags": ["eu", "pay"], "name": "a-*", "from": "2027-01-13", "to": "2027-01-14"}
    for action, listed in (("marks:preview", 16), ("marks", 12)):
        assert await send_batches(site, action, status="done", **body) == ({"a-2": 2, "a-3": 2}, {})
        assert len(await site.undone()) == listed
    assert {*before} - {*await site.undone()} == {
        (name, *entry)
        for name in ("a-2", "a-3")
        for entry in (("01-13", "not_done"), ("01-14", "check"))
    }
    assert (await site.statuses("a-2"), site.called()) == (
        ["not_done", "done", "done", "check"],
        [],
    )


@pytest.mark.slow
@story
async def test_what_fails_after_the_preview_is_not_marked(site):
    await site.add_job("bill", NIGHTLY, **TRACKED)
    await fail_nights(site, 12)
    body = {"name": "*", "status": "skipped"}
    as_of = (await site.post("/undone/marks:preview", body))["as_of"]
    await fail_nights(site, 13)
    await send_batches(site, "marks", as_of=as_of, **body)
    assert await site.undone() == [("bill", "01-13", "not_done")]


@pytest.mark.slow
@story
async def test_a_job_that_is_refused_does_not_keep_the_others_from_being_marked(site):
    await site.add_job("sync", NIGHTLY, query="?since={{ since }}")
    await site.add_job("bill", NIGHTLY, **TRACKED)
    await fail_nights(site, 12, 13)
    taken, left_out = await send_batches(site, "marks", status="done", **{"from": "2027-01-13"})
    ((name, advice),) = left_out
    assert (taken, name, "cannot have a gap" in advice) == ({"bill": 1}, "sync", True)


@pytest.mark.slow
@story
async def test_named_jobs_are_repaired_even_if_they_are_not_tracked(site):
    for name in ("poll", "other"):
        await site.add_job(name, NIGHTLY)
    await fail_nights(site, 12, 13)
    await send_batches(site, "repairs", jobs=["poll"])
    await asyncio.sleep(STEP)
    assert (site.called(), site.days("poll")) == (["poll"], [13])


@pytest.mark.slow
@pytest.mark.parametrize("status", [500, 504])
@story
async def test_a_day_whose_time_was_moved_is_billed_once(site, status):
    await site.add_job("bill", NIGHTLY, **ONCE)
    site.error_status = status
    await fail_nights(site, 12)
    await site.edit("bill", schedule={"cron": "0 5 * * *"})
    await site.visit("01-12T05:00")
    for _ in range(2):
        await send_batches(site, "repairs", name="*", repeat_uncertain=True)
        await asyncio.sleep(STEP)
    assert site.days("bill") == [12]


@pytest.mark.slow
@story
async def test_a_restored_refund_whose_repair_timed_out_is_not_repeated(site):
    await lose_refunds(site, 1)
    site.error_status, site.failures["refund-00"] = 504, 1
    for _ in range(2):
        await send_batches(site, "repairs", name="*", repeat_uncertain=True)
        await asyncio.sleep(STEP)
    assert site.called() == ["refund-00"]


@pytest.mark.slow
@story
async def test_a_run_that_was_held_during_a_call_that_then_failed_is_not_run_too(site):
    await site.add_job("bill", NIGHTLY, **ONCE)
    site.slow.add("bill")
    site.failures["bill"] = 1
    await site.visit("01-12T01:00")
    await site.edit("bill", schedule={"cron": "0 5 * * *"})
    site.hurry.set()
    await asyncio.sleep(STEP)
    await site.visit("01-12T05:00")
    await send_batches(site, "repairs", name="*", repeat_uncertain=True)
    await asyncio.sleep(30)
    assert site.days("bill") == [12]


@pytest.mark.slow
@pytest.mark.parametrize("is_expired", [False, True])
@pytest.mark.parametrize("other_run", ["held", "trigger", "repair"])
@story
async def test_a_restore_keeps_out_a_day_that_another_run_may_have_billed(
    site, other_run, is_expired
):
    await site.add_job("bill", NIGHTLY, **ONCE)
    if other_run == "held":
        await site.visit("01-12T01:00")
        await site.edit("bill", schedule={"cron": "0 5 * * *"})
        await site.visit("01-12T05:00")
    else:
        await fail_nights(site, 12)
        site.error_status, site.failures["bill"] = 504, int(other_run == "repair")
        await (site.trigger if other_run == "trigger" else site.repair)("bill")
    await site.act("/jobs/bill/pause", {"times": "skipped"})
    if is_expired:
        await site.go("03-12T00:00")
        await site.expire_history()
    await site.restore("03-12T12:00")
    await site.release()
    await site.act("/jobs/bill/resume")
    taken, _ = await send_batches(site, "repairs", name="bill*", repeat_uncertain=True)
    await asyncio.sleep(STEP)
    assert (taken, site.called(), await site.checks("bill")) == ({}, [], [12])


@pytest.mark.slow
@story
async def test_a_restore_does_not_make_both_times_of_a_moved_day_run(site):
    await site.add_job("bill", NIGHTLY, **ONCE)
    await fail_nights(site, 12)
    await site.edit("bill", schedule={"cron": "0 5 * * *"})
    await site.restore("01-12T12:00")
    await site.release()
    _, left_out = await send_batches(site, "repairs", name="*", repeat_uncertain=True)
    await asyncio.sleep(30)
    assert (site.called(), [advice[:11] for _, advice in left_out]) == ([], ["Another run"])


@pytest.mark.slow
@pytest.mark.parametrize("loss", ["timeout", "restore"])
@pytest.mark.parametrize("recovery", ["trigger", "move"])
@story
async def test_an_uncertain_refund_that_was_paid_since_is_not_repeated(site, loss, recovery):
    await site.add_job("refund", schedule={"at": rfc3339(at("01-12T09:00"))}, **ONCE)
    if loss == "timeout":
        site.error_status, site.failures["refund"] = 504, 1
        await site.visit("01-12T09:00")
    else:
        await site.restore("01-12T10:00")
        await site.release()
    if recovery == "trigger":
        await site.trigger("refund")
    else:
        await site.edit("refund", schedule={"at": rfc3339(at("01-12T11:00"))})
    await site.visit("01-12T11:00")
    await send_batches(site, "repairs", name="*", repeat_uncertain=True)
    await asyncio.sleep(STEP)
    assert site.days("refund") == [12]
