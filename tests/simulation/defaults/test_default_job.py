"""A job that states no policy, in the troubles that it will meet."""

import asyncio
import inspect

import pytest

from tests.support.stories.clock import EPOCH, HOUR, MINUTE
from tests.support.stories.deployment import NoConnection
from tests.support.stories.installation import simulate_with_email
from tocsin.domain.instant import format_instant

START = 2 * HOUR
NIGHTLY = {"cron": "0 2 * * *"}
POLL = {"cron": "* * * * *", "starts_at": format_instant((EPOCH + START) * 1_000)}
ONCE = {"at": POLL["starts_at"]}


def story(test):
    """Run a coroutine as a test, on a site with one job named ``work``."""

    def run(**case):
        simulate_with_email(
            lambda site: test(Work(site), **case), poll_interval="1s", claim_horizon="2s"
        )

    run.__signature__ = (own := inspect.signature(test)).replace(
        parameters=list(own.parameters.values())[1:]
    )
    return run


class Work:
    def __init__(self, site):
        self.site, self.api, self.inbox = site, site.api, site.inbox
        self.calls, self.at_work, self.most_at_work = [], 0, 0

    async def save(self, schedule, respond, **fields):
        """``respond`` gets the seconds since ``START``, and returns a status or raises."""

        async def receive():
            self.calls.append(round(elapsed := self.site.time - START))
            self.at_work += 1
            self.most_at_work = max(self.most_at_work, self.at_work)
            try:
                answer = await respond(elapsed)
            finally:
                self.at_work -= 1
            return answer if isinstance(answer, tuple) else (answer, None)

        self.site.receivers["work"] = receive
        job = {"schedule": schedule, "target": {"url": "https://app.example.com/work"}}
        await self.api("PUT", "/jobs/work", job | fields)
        await self.site.jump(START - 3, stay=0)

    async def until(self, seconds):
        await self.site.until(START + seconds)

    async def trigger(self, **body):
        return await self.api("POST", "/jobs/work/trigger", body)

    async def deliver(self):
        hook = getattr(self, "_hook", None) or await self.api("POST", "/jobs/work/hook", {})
        self._hook, path = hook, "/" + hook["url"].split("/", 3)[3]
        assert (await self.site.deployment.request("POST", path, {}))[0] == 202

    async def runs(self):
        found = (await self.api("GET", "/executions?job=work&limit=200"))["items"]
        return [run for run in reversed(found) if run["state"] != "claimed" or run["started_at"]]

    async def states(self):
        return [run["state"] for run in await self.runs() if run["finished_at"]]

    async def undone(self):
        return [item["period"]["status"] for item in (await self.api("GET", "/undone"))["items"]]


def takes(seconds, *, until=HOUR):
    async def respond(elapsed):
        await asyncio.sleep(seconds if elapsed < until else 0)
        return 200

    return respond


def fails(failure, *, until=HOUR):
    async def respond(elapsed):
        if elapsed >= until:
            return 200
        if failure is NoConnection:
            await asyncio.sleep(10)
        if isinstance(failure, type):
            raise failure
        return failure

    return respond


@story
async def test_a_call_of_45_seconds_is_made_once(work):
    await work.save(NIGHTLY, takes(45))
    await work.until(60)
    assert (work.calls, await work.states(), work.inbox) == ([0], ["succeeded"], [])


@pytest.mark.slow(except_for=["deploy"])
@pytest.mark.parametrize(
    ("failure", "seconds", "fields"),
    [
        pytest.param(502, 40, {}, id="deploy"),
        pytest.param(503, 270, {}, id="long deploy"),
        pytest.param(521, 40, {}, id="behind Cloudflare"),
        pytest.param(ConnectionRefusedError, 40, {}, id="refused"),
        pytest.param(NoConnection, 25, {}, id="dropped packets"),
        pytest.param(NoConnection, 25, {"schedule": ONCE}, id="dropped packets, once"),
        pytest.param(NoConnection, 25, {"preset": "every"}, id="dropped packets, every"),
        pytest.param(NoConnection, 25, {"preset": "never-twice"}, id="dropped, never twice"),
    ],
)
@story
async def test_an_outage_of_the_application_loses_no_run(work, failure, seconds, fields):
    fields = dict(fields)
    await work.save(fields.pop("schedule", NIGHTLY), fails(failure, until=seconds), **fields)
    await work.until(90 if seconds < MINUTE else 6 * MINUTE)
    assert (await work.states(), work.inbox) == (["succeeded"], [])


@pytest.mark.slow
@story
async def test_a_failing_application_is_called_four_times_and_announced_once(work):
    await work.save(NIGHTLY, fails(500))
    await work.until(7 * MINUTE)
    assert (len(work.calls), await work.states(), len(work.inbox)) == (4, ["failed"], 1)
    assert 4.5 * MINUTE < work.calls[-1] < 6 * MINUTE
    assert await work.undone() == ["not_done"]  # Until the next night makes up for it.


@pytest.mark.slow(except_for=["proxy"])
@pytest.mark.parametrize(
    ("respond", "alerted"),
    [(takes(1_000), 300), (fails(504), 0), (fails(524), 0)],
    ids=["hung", "proxy", "Cloudflare"],
)
@story
async def test_a_call_that_may_be_at_work_is_not_repeated(work, respond, alerted):
    await work.save(NIGHTLY, respond)
    await work.until(alerted + 30)
    assert (work.calls, await work.states(), len(work.inbox)) == ([0], ["failed"], 1)


@pytest.mark.slow(except_for=["a router's 503", "a quick 503"])
@pytest.mark.parametrize(
    ("seconds", "answer", "on", "is_retried"),
    [
        pytest.param(30, 503, None, False, id="a router's 503"),
        pytest.param(25, 502, None, False, id="a router's 502"),
        pytest.param(24, 503, None, True, id="a quick 503"),
        pytest.param(30, (503, "5"), None, True, id="with Retry-After"),
        pytest.param(30, 500, None, True, id="the application's own 500"),
        pytest.param(30, 503, [503], True, id="the job names the status"),
        pytest.param(30, 503, [504], True, id="the job retries a 504"),
    ],
)
@story
async def test_a_late_502_or_503_counts_as_a_timeout(work, seconds, answer, on, is_retried):
    async def respond(elapsed):
        await asyncio.sleep(seconds if elapsed < 1 else 0)
        return answer if elapsed < 1 else 200

    await work.save(NIGHTLY, respond, track="every", **({"retry": {"on": on}} if on else {}))
    await work.until(60)
    assert (len(work.calls), await work.undone()) == ((2, []) if is_retried else (1, ["check"]))
    assert is_retried or "raise the proxy's timeout" in " ".join(work.inbox[0][2].split())


@story
async def test_a_call_that_must_never_repeat_alerts_at_any_response(work):
    await work.save(NIGHTLY, fails(503, until=5), preset="never-twice")
    await work.until(30)
    assert (work.calls, len(work.inbox)) == ([0], 1)


@pytest.mark.slow(except_for=["hang"])
@pytest.mark.parametrize(
    "respond",
    [takes(1_000, until=1), fails(504, until=1), fails((503, "3600"), until=1)],
    ids=["hang", "proxy", "Retry-After"],
)
@story
async def test_one_bad_call_of_a_poll_skips_nothing_and_tells_nobody(work, respond):
    await work.save(POLL, respond)
    await work.until(130)
    assert (await work.states(), work.inbox) == (["succeeded"] * 3, [])


@story
async def test_a_poll_waits_as_asked_if_that_ends_before_its_next_run(work):
    await work.save(POLL, fails((429, "30"), until=1))
    await work.until(65)
    assert work.calls == [0, 30, 60]


@story
async def test_a_rate_limit_of_a_minute_costs_a_poll_one_early_call_and_no_alert(work):
    await work.save(POLL, fails((429, "60"), until=59))
    await work.until(125)
    assert (work.calls, work.inbox) == ([0, 51, 60, 120], [])


@story
async def test_a_failure_is_announced_as_one_although_the_next_run_succeeds_at_once(work):
    answers = iter([400])

    async def respond(_):
        await asyncio.sleep(2 if len(work.calls) == 1 else 0)
        return next(answers, 200)

    await work.save(NIGHTLY, respond)
    await work.until(1)
    await work.trigger()
    await work.until(30)
    assert await work.states() == ["failed", "succeeded"]
    assert [subject for _, subject, _ in work.inbox] == ["Failed and recovered: work, after 0 s"]


@pytest.mark.slow
@pytest.mark.parametrize(("track", "within"), [(None, 2 * MINUTE), ("latest", 4 * MINUTE)])
@story
async def test_a_poll_that_keeps_hanging_is_announced_soon(work, track, within):
    await work.save(POLL, takes(1_000), track=track)
    await work.until(within)
    assert (await work.runs())[0]["attempt_count"] == 2
    assert (len(work.inbox), work.most_at_work) == (1, 1)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("track", "states"),
    [(None, ["succeeded", "skipped", "succeeded"]), ("every", ["succeeded"] * 3)],
    ids=["a poll skips", "another job queues"],
)
@story
async def test_slow_runs_do_not_overlap(work, track, states):
    target = {"url": "https://app.example.com/work", "timeout": "5m"}
    await work.save(POLL, takes(70, until=1), target=target, track=track)
    await work.until(130)
    assert (await work.states(), work.most_at_work) == (states, 1)


@pytest.mark.parametrize("how", ["trigger", "deliver"])
@story
async def test_a_poll_drops_no_request(work, how):
    await work.save(POLL, takes(2))
    await work.until(1)
    for _ in range(5):
        await getattr(work, how)()
    await work.until(30)
    assert (await work.states(), work.most_at_work) == (["succeeded"] * 6, 1)


@story
async def test_a_stated_skip_still_drops_a_trigger(work):
    await work.save(POLL, takes(2), overlap="skip")
    await work.until(1)
    assert (await work.trigger())["state"] == "skipped"


@story
async def test_an_edit_that_makes_a_poll_keeps_the_waiting_triggers(work):
    await work.save(NIGHTLY, takes(5))
    await work.until(1)
    await work.trigger()
    await work.trigger()
    assert (await work.api("PATCH", "/jobs/work", {"schedule": POLL}))["overlap"] == "skip"
    await work.until(30)
    assert await work.states() == ["succeeded"] * 3


@story
async def test_a_failing_delivery_holds_up_no_other(work):
    await work.save(None, fails(500, until=1))
    await work.until(0)
    await work.deliver()
    await work.until(2)
    await work.deliver()
    await work.until(4)
    assert (work.calls, await work.states()) == ([0, 2], ["succeeded"])


@story
async def test_a_trigger_after_a_repair_starts_the_retry_instead_of_a_run(work):
    await work.save(NIGHTLY, fails(503, until=20))
    await work.until(25)
    await work.trigger()
    await work.until(28)
    assert (work.calls[2:], await work.states()) == ([25], ["succeeded"])


@pytest.mark.slow
@story
async def test_triggers_during_a_deploy_use_no_attempt_and_move_no_retry(work):
    await work.save(NIGHTLY, fails(503, until=4 * MINUTE))
    for seconds in range(15, 40, 5):
        await work.until(seconds)
        await work.trigger()
    await work.until(6 * MINUTE)
    assert work.calls[2:7] == [15, 20, 25, 30, 35]
    assert 50 < work.calls[7] < 70
    assert (await work.states(), work.inbox) == (["succeeded"], [])


@pytest.mark.slow
@story
async def test_a_flood_of_triggers_makes_few_early_calls(work):
    await work.save(NIGHTLY, fails(503))
    for seconds in range(15, 45):
        await work.until(seconds)
        await work.trigger()
    assert len(work.calls) == 2 + 20


@pytest.mark.parametrize(
    ("how", "fields"),
    [("deliver", {}), ("trigger", {"overlap": "queue", "retry": {"initial": "1m"}})],
    ids=["a delivery", "the job states its overlap and delay"],
)
@story
async def test_what_leaves_a_retry_its_delay(work, how, fields):
    await work.save(NIGHTLY, fails(503), **fields)
    await work.until(3)
    await getattr(work, how)()
    await work.until(7)
    assert work.calls == [0]


@pytest.mark.parametrize(("track", "listed"), [(None, ["not_done"]), ("latest", [])])
@story
async def test_a_lost_one_off_call_is_listed_unless_it_says_latest(work, track, listed):
    await work.save(ONCE, fails(404), track=track)
    await work.until(30)
    ((_, _, text),) = work.inbox
    assert (await work.undone(), "`track: latest`" in text) == (listed, track is None)
    assert (await work.api("GET", "/jobs/work")).get("track") == track


@pytest.mark.parametrize(
    ("request_body", "fields", "listed"),
    [
        pytest.param({"params": {"order": "7"}}, {}, ["not_done"], id="parameters"),
        pytest.param({"body": {"order": 7}}, {}, ["not_done"], id="a body"),
        pytest.param({}, {}, [], id="the next success makes up for a plain run"),
        pytest.param({"body": {"order": 7}}, {"track": "latest"}, [], id="latest"),
    ],
)
@story
async def test_a_success_for_another_customer_makes_up_for_nothing(
    work, request_body, fields, listed
):
    await work.save(None, fails(404, until=0), params={"order": {"default": "0"}}, **fields)
    await work.trigger(**request_body)
    await work.until(1)
    await work.trigger(params={"order": "8"})
    await work.until(3)
    assert (await work.states(), await work.undone()) == (["failed", "succeeded"], listed)


@story
async def test_a_customers_call_that_may_have_worked_is_listed_for_a_check(work):
    await work.save(None, fails(504))
    await work.trigger(body={"order": 7})
    await work.until(30)
    assert await work.undone() == ["check"]
    assert "that call may have worked" in work.inbox[0][2]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("schedule", "calls", "state"),
    [(NIGHTLY, 1, "failed"), (POLL | {"cron": "*/15 * * * *"}, 2, "succeeded")],
    ids=["nightly", "a poll retries one timeout"],
)
@story
async def test_a_restart_ends_a_long_call_as_a_timeout(work, schedule, calls, state):
    await work.save(schedule, takes(100, until=1))
    await work.until(2)
    await work.site.deployment.stop(work.site.deployment.running[0], graceful=True)
    await work.site.start("node-1")
    await work.until(3 * MINUTE)
    (run,) = await work.runs()
    first = (await work.api("GET", f"/executions/{run['id']}"))["attempts"][0]
    assert (len(work.calls), run["state"], first["error_kind"]) == (calls, state, "timeout")
    assert len(work.inbox) == (state == "failed")
