"""Who may only run a job cannot change what it does, and each run names who has started it."""

import pytest

from tests.api.access.accounts import EMAIL, join, make_key, site_on
from tests.api.access.callers import log
from tests.api.harness import JOBS
from tests.api.operations import API
from tests.api.routes import GUARDED

URL = "https://shop.example.com/refund"
REASON = {"reason": {"choices": ["damaged", "late"], "default": "late"}}
DAILY = {"cron": "0 6 * * *"}


@pytest.fixture
async def site(store):
    async with site_on(store) as made:
        yield made


async def create(site, name="refund", **fields):
    job = {"schedule": None, "target": {"url": URL}, "params": REASON, "tags": ["support"]}
    return await site.api.create(name=name, retry={"max_attempts": 1}, **job | fields)


async def caller(site, who):
    if who.endswith("person"):
        return await join(site, **({"tags": ["support"]} if who == "limited person" else {}))
    limits = {"role": "operator", "tags": ["support"]} if who == "limited key" else {"role": who}
    return site.server.client(await make_key(site.admin, "app", **limits))


IN_JSON, IN_TEXT = {"body": {"why": "{{ param.reason }}"}}, {"body_text": "{{ param.reason }}"}
BODIES = {
    "an operator cannot get past the parameters": ("operator", IN_JSON, False),
    "nor past those in a text": ("operator", IN_TEXT, False),
    "nor can a person": ("person", IN_JSON, False),
    "an editor could change the job anyway": ("editor", IN_JSON, True),
    "an application sends its own body": ("operator", {"body": {"why": "none"}}, True),
    "also if the parameters are elsewhere": (
        "operator",
        {"url": URL + "/{{ param.reason }}"},
        True,
    ),
    "also with a limited key": ("limited key", {}, True),
    "a whole operator may do so": ("person", {}, True),
    "a limited person never": ("limited person", {}, False),
}


@pytest.mark.parametrize("route", ["trigger", "chain/trigger"])
@pytest.mark.parametrize(("who", "target", "is_allowed"), BODIES.values(), ids=BODIES)
async def test_who_may_send_a_body(site, route, who, target, is_allowed):
    await create(site, target={"url": URL, "method": "POST"} | target)
    client = await caller(site, who)
    response = await client.post(f"{JOBS}/refund/{route}", json={"body": {"amount": 5000}})
    assert response.status_code == (202 if is_allowed else 403), response.text
    runs = (await site.api.get(f"{API}/executions"))["items"]
    assert [run["has_body"] for run in runs] == [True] * is_allowed
    entries = await log(site.server, action="job.trigger")
    assert [entry["after"]["has_body"] for entry in entries] == [True] * is_allowed
    assert (await client.post(f"{JOBS}/refund/{route}")).status_code == 202


async def test_a_limited_person_retries_a_body_unchanged_under_their_own_name(site):
    await create(site, target={"url": URL, "method": "POST"} | IN_JSON)
    first = (await site.admin.post(f"{JOBS}/refund/trigger", json={"body": {"amount": 5}})).json()
    await site.api.run(ok=False)
    browser = await caller(site, "limited person")
    retry = (await browser.post(f"{API}/executions/{first['id']}/retry")).json()
    assert (retry["has_body"], retry["started_by"]) == (True, {"type": "user", "name": EMAIL})
    assert first["started_by"]["type"] == "key"


async def test_a_trigger_url_is_named_and_a_scheduled_run_names_nobody(site):
    await create(site)
    url = (await site.admin.post(f"{JOBS}/refund/hook")).json()["url"]
    await site.server.anonymous.post(url[url.index("/hooks/") :], json={"reason": "late"})
    (run,) = (await site.api.get(f"{API}/executions", job="refund"))["items"]
    assert run["started_by"] == {"type": "hook", "name": "trigger URL"}
    await create(site, "poll", schedule={"every": "1m"})
    site.api.clock.now += 60_000
    await site.api.run()
    assert "started_by" not in (await site.api.get(f"{API}/executions", job="poll"))["items"][0]


@pytest.mark.parametrize(
    "path", [path for method, path, _ in GUARDED if method == "POST" and path.endswith("/marks")]
)
async def test_every_mark_needs_trigger_and_retry(site, path):
    for actions, is_refused in {"trigger": True, "retry": True, "trigger retry": False}.items():
        key = await make_key(site.admin, actions, role="operator", actions=actions.split())
        response = await site.server.client(key).post(path.format(ref="nothing"), json={})
        assert (response.status_code == 403) is is_refused


async def send_value(site, how, value):
    params = {"params": {"reason": value}}
    match how:
        case "default":
            return await site.admin.patch(
                f"{JOBS}/refund", json={"params": {"reason": {"default": value}}}
            )
        case "trigger URL":
            url = (await site.admin.post(f"{JOBS}/refund/hook")).json()["url"]
            return await site.admin.post(url[url.index("/hooks/") :], json={"reason": value})
        case "backfills":
            await site.admin.patch(f"{JOBS}/refund", json={"schedule": DAILY})
            params |= {"from": "2025-01-01", "to": "2025-01-02"}
    return await site.admin.post(f"{JOBS}/refund/{how}", json=params)


@pytest.mark.parametrize("how", ["trigger", "chain/trigger", "trigger URL", "backfills", "default"])
async def test_choices_hold_on_every_path(site, how):
    await create(site)
    refused = await send_value(site, how, "bored")
    assert (refused.status_code, "must be one of damaged, late" in refused.text) == (422, True)
    assert (await send_value(site, how, "damaged")).is_success


@pytest.mark.parametrize(
    ("declared", "field"),
    [
        pytest.param({"choices": ["a"], "pattern": "a"}, "choices", id="one rule is enough"),
        pytest.param({"choices": []}, "choices", id="nothing could be chosen"),
        pytest.param({"choices": ["a", ".."]}, "choices.1", id="each must be a valid value"),
    ],
)
async def test_wrong_choices_are_refused(site, declared, field):
    body = {"target": {"url": URL}, "params": {"reason": declared}}
    response = await site.api.ask("PUT", f"{JOBS}/refund", json=body, status=422)
    assert [error["field"] for error in response.json()["errors"]] == [f"params.reason.{field}"]


async def test_numbers_are_choices_as_text_and_a_removed_choice_is_not_retried(site):
    job = await create(site, params={"amount": {"choices": [5, 10]}})
    assert job["params"] == {"amount": {"choices": ["5", "10"]}}
    run = (await site.admin.post(f"{JOBS}/refund/trigger", json={"params": {"amount": 10}})).json()
    await site.api.run(ok=False)
    await site.admin.patch(f"{JOBS}/refund", json={"params": {"amount": {"choices": [5]}}})
    refused = await site.api.ask("POST", f"{API}/executions/{run['id']}/retry", status=409)
    assert "must be one of 5" in refused.text


async def test_in_an_update_choices_and_a_pattern_replace_each_other(site):
    await create(site, params={"reason": {"pattern": "a|b"}})
    for declared in ({"choices": ["a", "b"]}, {"pattern": "a|c"}):
        patched = await site.admin.patch(f"{JOBS}/refund", json={"params": {"reason": declared}})
        assert patched.json()["params"] == {"reason": declared}
