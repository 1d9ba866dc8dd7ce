"""A job's trigger URL, called as other services call webhooks."""

import asyncio
import json

import pytest
from limits import RateLimitItemPerMinute
from structlog.testing import capture_logs

from tests.api.harness import EXECUTIONS, JOBS, serving
from tests.api.hooks.deliveries import PARAMS, PUSH, READ, call, new_url
from tests.api.single_job import JOB, api, outcomes
from tests.support.build import DAY
from tests.support.store.stores import InMemory
from tocsin.api.auth.rate_limit_counters import RateCounters

__all__ = ["api"]


@pytest.fixture
async def url(api):
    await api.create(name="job", schedule=None, params=PARAMS)
    return await new_url(api)


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, {"ref": "main", "commit": ""}),
        ({"json": PUSH}, READ),
        ({"content": json.dumps(PUSH).encode("utf-8-sig")}, READ),
        ({"data": {"payload": json.dumps(PUSH)}}, READ),
        ({"data": {"ref": "b", "other": "c"}}, {"ref": "b", "commit": ""}),
        ({"json": PUSH, "params": {"ref": "q", "fire_time": "2020-01-01"}}, READ | {"ref": "q"}),
        ({"json": [1]}, {"ref": "main", "commit": ""}),
    ],
)
async def test_only_declared_parameters_are_read(api, url, options, expected):
    answer = await call(api, url, **options)
    run = await api.store.get_execution(answer["execution_id"])
    assert (run.context.params, run.input, run.original_fire_time) == (expected, None, None)


@pytest.mark.parametrize(
    "options", [{"json": {"ref": "a;b"}}, {"json": {"ref": {}}}, {"content": b"<xml/>"}]
)
async def test_a_refused_delivery_is_logged_and_may_be_repeated(api, url, options):
    headers = {"webhook-id": "msg_1"}
    with capture_logs() as lines:
        await call(api, url, 422, headers=headers, **options)
    assert [line["job"] for line in lines if line["event"] == "hook.refused"] == ["job"]
    assert (await call(api, url, headers=headers))["result"] == "accepted"


async def test_null_does_not_stand_for_a_default(api):
    params = {"customer": {"default": "all", "path": "data.customer"}, "note": {"default": ""}}
    await api.create(name="job", schedule=None, params=params)
    url, refused = await new_url(api), [("params.customer", "type")]
    for body in ({"data": {"customer": None}}, {"data": None}):
        assert await api.problems("POST", url, json=body) == refused
    trigger = {"params": {"customer": None}}
    assert await api.problems("POST", f"{JOB}/trigger", json=trigger) == refused
    await call(api, url, json={"data": {}, "note": None})
    assert [run.context.params for run in await api.run()] == [{"customer": "all", "note": ""}]


def stripe(event, attempt):
    body = {"id": event, "object": "event", "pending_webhooks": attempt}
    return {"headers": {"Stripe-Signature": f"t={attempt},v1=ab"}, "json": body}


def by_header(name):
    return lambda event, attempt: {"headers": {name: event}, "json": {"attempt": attempt}}


SENDERS = {"stripe": stripe} | {
    name: by_header(name)
    for name in (
        "X-GitHub-Delivery",
        "svix-id",
        "webhook-id",
        "X-Shopify-Event-Id",
        "shopify-webhook-id",
        "Idempotency-Key",
    )
}


@pytest.mark.slow(except_for=["sqlite-X-GitHub-Delivery"])
@pytest.mark.parametrize("sender", SENDERS)
async def test_a_repeated_delivery_runs_once_for_a_week(api, url, sender):
    send = SENDERS[sender]
    answers = await asyncio.gather(*(call(api, url, **send("evt_1", n)) for n in range(3)))
    assert sorted(one["result"] for one in answers) == ["accepted", "duplicate", "duplicate"]
    assert len({one["execution_id"] for one in answers}) == len(await api.run()) == 1
    for days, result in ((6, "duplicate"), (2, "accepted")):
        api.clock.now += days * DAY
        assert (await call(api, url, **send(f"other_{days}", 1)))["result"] == "accepted"
        await api.store.delete_history(before=api.clock.now - DAY, limit=100)
        assert (await call(api, url, **send("evt_1", 9)))["result"] == result


async def test_deliveries_without_an_id_and_those_to_other_jobs_all_run(api, url):
    await api.create(name="other")
    for each in (url, await new_url(api, f"{JOBS}/other")):
        for options in ({"json": {"id": 1}}, {"json": {"id": 1}}, stripe("evt_1", 1)):
            assert (await call(api, each, **options))["result"] == "accepted"
    names = [one["job_name"] for one in (await api.get(EXECUTIONS))["items"]]
    assert sorted(names) == ["job"] * 3 + ["other"] * 3


async def test_a_link_preview_and_githubs_ping_run_nothing(api, url):
    await api.ask("GET", url, status=405)
    assert (await call(api, url, headers={"X-GitHub-Event": "ping"}))["result"] == "ignored"
    assert await outcomes(api) == []


async def test_a_paused_job_keeps_the_delivery_for_a_retry(api, url):
    await api.ask("POST", f"{JOB}/pause")
    run = (await call(api, url, json={"ref": "v2"}))["execution_id"]
    assert await outcomes(api) == [("skipped", "paused")]
    retry = await api.ask("POST", f"{EXECUTIONS}/{run}/retry", status=202)
    assert retry.json()["params"]["ref"] == "v2"


async def test_a_url_outlasts_edits_until_it_is_replaced_or_revoked(api, url):
    await api.ask("PUT", JOB, json={"target": {"log": "edited"}})
    await call(api, url, content=b"<not needed/>")
    second = await new_url(api)
    await call(api, url, 404)
    await call(api, second)
    await api.ask("DELETE", f"{JOB}/hook", status=204)
    await call(api, second, 404)
    assert await api.get(f"{JOB}/hook") == {"created_at": None}
    third = await new_url(api)
    await api.ask("DELETE", JOB, status=204)
    await api.create(name="job")
    await call(api, third, 404)


async def test_each_url_has_its_own_rate_limit(api, url, monkeypatch):
    monkeypatch.setattr("tocsin.api.hooks.routes.RATE", RateLimitItemPerMinute(2, 60))
    await call(api, url)
    await call(api, url)
    assert int((await api.ask("POST", url, status=429)).headers["retry-after"]) > 0
    assert [refusal.reason for refusal in await api.store.list_refusals()] == ["rate"]
    await api.create(name="other")
    await call(api, await new_url(api, f"{JOBS}/other"))
    api.client.headers["Tocsin-Namespace"] = "another"
    await api.create(name="job")
    await call(api, await new_url(api))


async def test_the_limit_of_the_api_does_not_apply():
    async with serving(InMemory(), rates=RateCounters(), rate=RateLimitItemPerMinute(2, 60)) as api:
        await api.create(name="job", schedule=None)
        url = await new_url(api)
        for _ in range(3):
            await call(api, url)
        await api.ask("POST", f"{JOB}/trigger", status=429)


async def test_the_token_is_shown_only_once(api, url):
    with capture_logs() as lines:
        await call(api, url)
        await api.client.get(url)
        await api.client.post(f"{url}/")
    await api.create(name="caller", target={"url": url.replace("http://", "https://")})
    audit = await api.get("/api/v1/audit")
    await api.ask("DELETE", f"{JOBS}/caller", status=204)
    shown = [await api.get(path) for path in (JOB, f"{JOB}/hook", EXECUTIONS, "/api/v1/export")]
    assert "api.request" in str(lines)
    assert url[-40:] not in str([lines, audit, shown])
    entries = [(one["action"], one["actor"]["type"]) for one in audit["items"]]
    assert {("job.trigger", "hook"), ("job.create_hook", "anonymous")} <= set(entries)
