"""A trigger or a retry meets a run that waits for its next attempt."""

import asyncio

import pytest

from tests.simulation.periods.default_jobs import DATE, NIGHTLY, RETRIES, story
from tests.simulation.restores.stories import ON_STORES
from tests.support.tables import table

NIGHT = "01-12T02:00"
PARAMS = {"params": {"list": {"default": "all"}}}
STATED = {"overlap": "queue", "retry": {"initial": "1h", "max": "1h", "jitter": 0}}


async def begin(site, start, cron=NIGHTLY, **fields):
    """Return a run that has failed, and waits for its retry while the target works again."""
    await site.put("mailing", cron, **PARAMS, **fields)
    await site.go("01-12T01:00")
    site.broken.add("mailing")
    if start == "schedule":
        await site.visit(NIGHT)
    elif start == "backfill":
        await site.backfill("mailing", "01-10T02:00", "01-10T02:00")
    elif start == "delivery":
        await site.deliver(await site.add_hook("mailing"), 1)
        await asyncio.sleep(20)
    else:
        await site.trigger("mailing", **start)
    site.broken.clear()
    (waiting,) = await site.executions("mailing")
    assert waiting["next_attempt"]
    return waiting


@pytest.mark.parametrize("store", ON_STORES)
@table(
    ("start", "fields", "sent", "is_same"),
    {
        "a scheduled run does the same work": ("schedule", {}, {}, True),
        "so does a plain trigger": ({}, {}, {}, True),
        "also where runs may overlap": ("schedule", {"overlap": "allow"}, {}, True),
        "or a trigger would be skipped": ("schedule", {"overlap": "skip"}, {}, True),
        "or would replace it": ("schedule", {"overlap": "replace"}, {}, True),
        "a default value is no parameter": ("schedule", {}, {"params": {"list": "all"}}, True),
        "a parameter asks for other work": ("schedule", {}, {"params": {"list": "new"}}, False),
        "so does a body": ("schedule", {}, {"body": {"a": 1}}, False),
        "and a date": ("schedule", {}, {"fire_time": "2027-01-10"}, False),
        "a waiting run with a parameter is other work": ({"params": {"list": "b"}}, {}, {}, False),
        "so is one for a date": ({"named": "2027-01-10"}, {}, {}, False),
        "and a backfill's": ("backfill", {}, {}, False),
        "and a delivery": ("delivery", {}, {}, False),
        "two triggers of an on-demand job may be two orders": ({}, {"cron": None}, {}, False),
    },
)
@story
async def test_which_trigger_stands_for_the_waiting_run(site, store, start, fields, sent, is_same):
    waiting = await begin(site, start, **fields)
    run = await site.act("/jobs/mailing/trigger", sent)
    assert (run["id"] == waiting["id"]) is is_same
    if is_same:
        assert site.warning.endswith("was waiting for its retry, which starts now")
        assert len(site.successes("mailing")) == 1
    await asyncio.sleep(RETRIES)
    assert len(site.successes("mailing")) == (1 if is_same else 2)


@story
async def test_triggers_while_the_target_is_broken_add_attempts_and_no_runs(site):
    await site.put("mailing", NIGHTLY)
    site.broken.add("mailing")
    await site.visit(NIGHT)
    for _ in range(3):
        await site.trigger("mailing")
    site.broken.clear()
    await asyncio.sleep(RETRIES)
    (run,) = await site.executions("mailing")
    assert (run["state"], run["attempt_count"] > 4) == ("succeeded", True)
    audited = await site.items("/audit?action=job.trigger")
    assert [entry["after"] for entry in audited] == [{"execution": run["id"]}] * 3


@story
async def test_a_trigger_says_when_a_stated_retry_comes(site):
    waiting = await begin(site, "schedule", **STATED)
    await site.act("/jobs/mailing/trigger")
    assert site.warning == (
        "no new run was created: the run for 2027-01-12 02:00 UTC was waiting for its retry, "
        "which comes at 2027-01-12 03:00 UTC; to start it now, use "
        f"`tocsin runs retry {waiting['id']}`"
    )
    assert site.successes("mailing") == []


@story
async def test_a_job_that_never_repeats_a_call_takes_the_trigger_without_a_refusal(site):
    await site.put("pay", NIGHTLY, DATE, delivery="at_most_once")
    site.unreachable.add("pay")
    await site.visit(NIGHT)
    site.unreachable.clear()
    await site.act("/jobs/pay/trigger?refuse_repeat=true")
    await asyncio.sleep(RETRIES)
    assert (site.successes("pay"), await site.entries()) == ([NIGHT], [])


@pytest.mark.parametrize("store", ON_STORES)
@table(
    ("start", "fields"),
    {
        "a scheduled run": ("schedule", {}),
        "a stated delay gives way to this request": ("schedule", STATED),
        "an on-demand job's run": ({"params": {"list": "new"}}, {"cron": None}),
        "a backfill's run": ("backfill", {}),
    },
)
@story
async def test_any_waiting_retry_can_start_now(site, store, start, fields):
    waiting = await begin(site, start, **fields)
    path, key = f"/executions/{waiting['id']}/retry", {"idempotency-key": "once"}
    for _ in range(2):
        status, run = await site.send("POST", path, None, key)
        assert (status, run["id"], site.warning) == (202, waiting["id"], "")
        await asyncio.sleep(5)
        assert len(site.successes("mailing")) == 1


@story
async def test_a_second_click_during_the_attempt_starts_nothing(site):
    waiting = await begin(site, "schedule")
    site.slow.add("mailing")
    await site.act(f"/executions/{waiting['id']}/retry")
    status, problem = await site.send("POST", f"/executions/{waiting['id']}/retry")
    assert (status, problem["code"]) == (409, "not_final")
    await asyncio.sleep(RETRIES)
    assert site.successes("mailing") == [NIGHT]


@table(
    ("is_early", "query", "answer"),
    {
        "a second click": (True, "", (409, "already_retried")),
        "a button that is out of date": (False, "?refuse_repeat=true", (409, "repeats_work")),
        "a repeat that is asked for": (True, "?repeat=true", (202, None)),
    },
)
@story
async def test_a_request_after_the_retry_has_succeeded(site, is_early, query, answer):
    path = f"/executions/{(await begin(site, 'schedule'))['id']}/retry"
    await (site.act(path) if is_early else asyncio.sleep(RETRIES))
    status, found = await site.send("POST", path + query)
    await asyncio.sleep(5)
    assert (status, found.get("code")) == answer
    assert len(site.successes("mailing")) == (2 if status == 202 else 1)


@story
async def test_a_repair_names_the_work_whose_retry_waits(site):
    await begin(site, "schedule")
    found = await site.send("POST", "/jobs/mailing/repairs:preview", {})
    (entry,) = found[1]["under_way"]
    assert (found[1]["total"], entry["period"]["description"]) == (0, "A run waits for its retry.")
