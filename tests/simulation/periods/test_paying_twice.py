"""Whatever leads to a second payment, the request that would cause it warns, or is refused."""

import asyncio
import random
from collections import Counter

import pytest

from tests.simulation.periods.nights import DATED, NIGHTLY, ONCE
from tests.simulation.periods.payments import TRIGGER, ask, move, once_at
from tests.simulation.periods.site import story
from tests.simulation.periods.world import STEP, at, rfc3339
from tests.support.scale import seeds

DUE = "01-12T10:00"
FIVE = {"cron": "0 5 * * *"}
EVERY = {"track": "every"}
PATIENT = {"retry": {"max_attempts": 3, "initial": "20m", "max": "20m", "jitter": 0}}


async def pay_refund(site, status=200, **fields):
    await site.add_job("pay", schedule=once_at(DUE), **fields)
    site.failures["pay"], site.error_status = int(status != 200), status
    await site.visit(DUE)


@pytest.mark.slow(except_for=["typo"])
@pytest.mark.parametrize("detour", ["typo", "demand", "cancel", "one-off", "move and cancel"])
@story
async def test_a_day_is_not_billed_again_after_a_detour(site, detour):
    await site.add_job("pay", NIGHTLY, **ONCE)
    await site.visit("01-12T02:00", "01-12T03:00")
    steps = {"typo": {"cron": "0 0 5 * *"}, "demand": None, "one-off": once_at("01-20T00:00")}
    if "move" in detour:
        await site.edit("pay", schedule=FIVE)
    if "cancel" in detour:
        await site.act("/jobs/pay/cancel")
    else:
        await site.edit("pay", schedule=steps[detour])
    assert "due today at 2027-01-12 02:00" in await ask(site, *move(FIVE))
    await site.edit("pay", schedule=FIVE)
    assert "will not run at 2027-01-12 05:00" in site.warning
    await site.visit("01-12T05:00", "01-13T05:00")
    assert (site.days("pay"), await site.undone()) == ([12, 13], [("pay", "01-12", "check")])


@story
async def test_a_move_does_not_repeat_what_an_extra_run_has_paid(site):
    await site.go("01-12T03:00")
    await site.add_job("pay", NIGHTLY, **ONCE)
    assert await ask(site, *TRIGGER) is None
    assert await ask(site, *move(FIVE))
    await site.edit("pay", schedule=FIVE)
    await site.visit("01-12T05:00")
    assert site.days("pay") == [12]


@pytest.mark.slow(except_for=["daily"])
@pytest.mark.parametrize("kind", ["daily", "monthly", "once"])
@story
async def test_work_that_is_marked_as_done_ahead_of_its_time_counts(site, kind):
    before, after = {
        "daily": ({"cron": NIGHTLY}, FIVE),
        "monthly": ({"cron": "0 2 25 * *"}, {"cron": "0 2 26 * *"}),
        "once": (once_at(DUE), once_at("01-12T05:00")),
    }[kind]
    await site.add_job("pay", schedule=before, **ONCE)
    await site.mark("pay", "done", "next")
    assert await ask(site, *move(after))
    assert await ask(site, *TRIGGER)


@story
async def test_a_move_after_a_chosen_repeat_asks_again_but_holds_nothing(site):
    await site.add_job("pay", NIGHTLY, **ONCE)
    await site.trigger("pay")
    assert "`tocsin jobs mark pay skipped next`" in site.warning
    assert await ask(site, *move(FIVE))
    assert not (await site.edit("pay", schedule=FIVE)).get("skipped_fire_at")


@pytest.mark.slow
@story
async def test_another_number_of_runs_is_no_repeat(site):
    await site.add_job("pay", NIGHTLY, **ONCE)
    await site.visit("01-12T02:00")
    assert await ask(site, *move({"cron": "0 5,17 * * *"})) is None
    await site.visit("01-12T05:00", "01-12T17:00", "01-13T05:00")
    assert await ask(site, *move({"cron": "0 9 * * *"})) is None


@pytest.mark.slow(except_for=["retry"])
@pytest.mark.parametrize("waits_for", ["retry", "pool"])
@story
async def test_a_trigger_is_told_when_a_waiting_run_will_call(site, waits_for):
    await site.require("PUT", "/pools/bank", {"concurrency": 1})
    await site.add_job("pay", "0 * * * *", pool="bank", **EVERY, **PATIENT)
    await site.go("01-12T00:59")
    if waits_for == "pool":
        await site.post("/pools/bank/pause")
    site.unreachable.add("pay")
    await site.visit("01-12T01:00")
    when = "which starts now" if waits_for == "retry" else "when the pool bank has room"
    question = await ask(site, *TRIGGER)  # A trigger that stands for the retry repeats nothing.
    assert question is None if waits_for == "retry" else when in question
    assert await ask(site, "POST", "/jobs/pay/trigger", {"body": {"customer": 7}}) is None
    await site.trigger("pay")
    assert when in site.warning


@story
async def test_a_trigger_asks_before_and_after_the_run_of_the_day(site):
    await site.add_job("pay", NIGHTLY, **ONCE)
    await site.add_job("report", NIGHTLY, **EVERY)
    assert "2027-01-12 02:00" in await ask(site, *TRIGGER)
    await site.visit("01-12T02:00")
    assert "which is done" in await ask(site, *TRIGGER)
    assert await ask(site, "POST", "/jobs/report/trigger", {}) is None
    assert site.days("pay") == [12]


@story
async def test_one_of_two_triggers_makes_up_for_a_failure_and_a_replay_is_not_refused(site):
    await site.add_job("pay", NIGHTLY, **ONCE)
    site.failures["pay"] = 1
    await site.visit("01-12T02:00")
    keys = [{"idempotency-key": key} for key in "ab"]
    refusals = await asyncio.gather(*(ask(site, *TRIGGER, key) for key in keys))
    assert refusals.count(None) == 1
    assert await ask(site, *TRIGGER, keys[refusals.index(None)]) is None
    assert site.days("pay") == [12]


@pytest.mark.slow(except_for=["200"])
@pytest.mark.parametrize("status", [200, 504, 500])
@story
async def test_a_refund_that_may_be_paid_asks_on_every_path(site, status):
    await pay_refund(site, status, **ONCE)
    if status == 500:
        assert await ask(site, *move(once_at("01-12T11:00"))) is None
        return
    moved = site.definition("pay", schedule=once_at("01-12T11:00"), **ONCE)
    puts = [("PUT", "/jobs/pay", moved | fields) for fields in ({}, {"delivery": "at_least_once"})]
    for request in (TRIGGER, move(moved["schedule"]), *puts):
        assert "2027-01-12 10:00" in await ask(site, *request)
    batch = {"jobs": [moved, site.definition("other", NIGHTLY)]}
    results = (await site.act("/jobs:batch?refuse_repeat=true", batch, "PUT"))["items"]
    assert [result["status"] for result in results] == [409, 201]
    await site.act("/jobs/pay", moved, "PUT")
    assert "may have made its call at 2027-01-12 10:00" in site.warning
    await site.visit("01-12T11:00")
    assert site.called() == ["pay", "pay"]


@pytest.mark.slow(except_for=["POST-/cancel"])
@pytest.mark.parametrize(("method", "path"), [("POST", "/cancel"), ("DELETE", "")])
@story
async def test_calling_off_warns_only_of_the_call_for_the_present_time(site, method, path):
    for name in ("reused", "reminder"):
        await site.add_job(
            name, schedule=once_at(DUE), **(ONCE if name == "reused" else {"track": "latest"})
        )
    await pay_refund(site, **ONCE)
    await site.edit("reused", schedule=once_at("02-12T10:00"))
    for name in ("pay", "reused", "reminder"):
        await site.act(f"/jobs/{name}{path}", method=method)
        assert ("may have made its call" in site.warning) == (name == "pay")


@pytest.mark.slow(except_for=["move"])
@pytest.mark.parametrize("recovery", ["move", "trigger"])
@story
async def test_the_retry_of_an_incident_leaves_out_what_has_been_done_since(site, recovery):
    await pay_refund(site, 500, **ONCE)
    (incident,) = await site.incidents()
    if recovery == "move":
        await site.edit("pay", schedule={"at": rfc3339(site.world.now + 1)})
    else:
        await site.trigger("pay")
    result = await site.act(f"/incidents/{incident['id']}/retry", {})
    assert (result["started"], site.days("pay")) == (0, [12])
    assert "leaves out 1 period whose work a later run has done" in site.warning


@pytest.mark.parametrize(
    ("status", "command"), [(504, "tocsin undone"), (500, "tocsin runs retry")]
)
@story
async def test_the_alert_offers_a_repeat_only_if_the_call_has_not_worked(site, status, command):
    await pay_refund(site, status, **ONCE)
    (hint,) = {subject["hint"] for found in await site.incidents() for subject in found["subjects"]}
    assert (hint.count("`tocsin"), command in hint) == (1, True)


@story
async def test_a_cancelled_job_that_is_put_again_says_how_to_bring_it_back(site):
    renewal = site.definition("pay", schedule=once_at(DUE))
    await site.act("/jobs/pay", renewal, "PUT")
    await site.act("/jobs/pay/cancel")
    await site.act("/apply", {"resources": {"jobs": [renewal]}})
    assert not site.warning
    for path, body in (("/jobs/pay", renewal), ("/jobs:batch", {"jobs": [renewal]})):
        await site.act(path, body, "PUT")
        assert "set its schedule again with `tocsin jobs update pay`" in site.warning
    await site.edit("pay", schedule=once_at(DUE))
    await site.visit(DUE)
    await site.act("/jobs/pay/cancel")
    await site.act("/jobs/pay", renewal, "PUT")
    assert (site.warning, site.called()) == ("", ["pay"])


@pytest.mark.slow(except_for=["latest-days0"])
@pytest.mark.parametrize(("track", "days"), [("latest", [12]), ("every", [])])
@story
async def test_a_later_poll_releases_the_child_of_one_that_an_outage_skipped(site, track, days):
    await site.go("01-12T01:54")
    await site.add_job("poll", "*/5 * * * *", track=track, misfire={"policy": "skip"})
    await site.add_job("pay", NIGHTLY, after=["poll"])
    await site.visit("01-12T01:55")
    await site.world.kill()
    await asyncio.sleep(at("01-12T02:02") - site.world.now)
    await site.world.restart()
    assert site.days("pay") == []
    await site.visit("01-12T02:05", "01-12T02:10")
    assert site.days("pay") == days


class Clerk:
    """Sends random requests about one job, always with ``refuse_repeat``."""

    def __init__(self, site, name, rng):
        self.site, self.name, self.rng = site, name, rng
        self.is_once = name.startswith("refund")

    def choose_schedule(self):
        if self.is_once:
            return {"at": rfc3339(int(self.site.world.now) + self.rng.choice([1, 900, 20_000]))}
        return {"cron": f"{self.rng.randrange(60)} {self.rng.randrange(24)} * * *"}

    async def choose_request(self):
        rng, path = self.rng, f"/jobs/{self.name}"
        job, runs = await self.site.require("GET", path), await self.site.executions(self.name)
        is_plain = any(map((job["schedule"] or {}).get, ("cron", "at")))
        detour = None if self.is_once else rng.choice([None, {"cron": "0 0 5 * *"}])
        schedules = [*[self.choose_schedule()] * 4, detour, {}]
        requests = [("PATCH", path, {"schedule": schedule}) for schedule in schedules]
        requests += [("POST", f"{path}/{verb}", None) for verb in ("pause", "cancel")]
        requests += [("POST", f"{path}/resume", None)] * 8 * (job["status"] == "paused")
        requests += [("POST", f"{path}/trigger", None)] * 4 * is_plain
        requests += [("POST", f"{path}/repairs", None)]
        requests += [("POST", "/executions:retry", {"job": self.name, "since": rfc3339(0)})]
        # To retry a success is to ask for its repeat.
        for run in rng.sample(runs, min(3, len(runs))):
            verb = "retry" if run["finished_at"] else "cancel"
            requests += [("POST", f"/executions/{run['id']}/{verb}", None)] * (
                run["state"] != "succeeded"
            )
        return rng.choice(requests)

    async def act(self):
        method, path, body = await self.choose_request()
        asks = method == "PATCH" or path.endswith(("trigger", "retry"))
        status, response = await self.site.send(method, path + "?refuse_repeat=true" * asks, body)
        assert status < 300 or status in {409, 422}, response
        return f"{rfc3339(self.site.world.now)} {method} {path} {body} -> {status}"


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(12))
@story
async def test_no_date_and_no_refund_is_paid_twice(site, seed):
    rng, ledger = random.Random(seed), Counter()
    clerks = [Clerk(site, f"{kind}-{n}", rng) for kind in ("bill", "refund") for n in range(3)]
    logs = {clerk.name: [] for clerk in clerks}

    async def respond(job, query, headers):
        result = rng.choice([200, 200, 504, 500, 500, None, None])
        logs[job].append(f"{rfc3339(site.world.now)}   call for {query['day']}: {result}")
        if result is None:
            raise ConnectionRefusedError
        ledger[job, job.startswith("bill") and query["day"]] += result != 500
        await asyncio.sleep(rng.choice([0.5, 30]))
        return result

    site.respond = respond
    for clerk in clerks:
        await site.add_job(clerk.name, schedule=clerk.choose_schedule(), **ONCE, **DATED, **PATIENT)
    for _ in range(80):
        for clerk in clerks:
            logs[clerk.name].append(await clerk.act())
        await site.world.go(site.world.now + rng.choice([1, STEP, 600, 3_600, 14_400]))
    twice = [paid for paid, count in ledger.items() if count > 1]
    assert not twice, "\n".join([str(twice), *logs[twice[0][0]]])
    assert ledger.total() > len(clerks) // 2, "most jobs have paid"
